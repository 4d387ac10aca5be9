// The cursor of an iterator shows what a scan would, or gives up.
#include "kv/engine/core/item_cursor.h"

#include <future>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kv/engine/storage/lasting_moments.h"
#include "tests/kv/engine/fixture.h"

namespace cairn::kv::test {
namespace {

class ItemCursorTest : public EngineTest {
 protected:
  using Step = ItemCursor::Step;

  static std::string name(int index) { return std::to_string(10'000 + index); }
  void write(int keys, char mark, std::size_t bytes = 200) {
    std::vector<Command> puts;
    for (int i = 0; i < keys; ++i) puts.push_back(put(name(i), std::string(bytes, mark)));
    run_batch(puts);
  }
  void restart_with_cache(std::size_t bytes) {
    close();
    open({.block_cache_bytes = bytes});
  }
  std::unique_ptr<EngineView> snapshot() { return engine_->view(EngineView::Life::kLasting); }
  /// Adds the cursor's items to `seen`, and returns how it has ended.
  Step read_all(ItemCursor& cursor) {
    Step step = Step::kItem;
    while ((step = cursor.next(item)) == Step::kItem) {
      EXPECT_TRUE(seen.empty() || seen.rbegin()->first < item.key);
      seen.emplace(item.key, item.value);
    }
    return step;
  }

  PackedItems::View item;
  std::map<std::string, std::string> seen;
};

TEST_F(ItemCursorTest, ShowsItsRangeOfTheSnapshot_FromTheTablesAndTheBuffer) {
  write(5, 'a');
  ASSERT_TRUE(flush());
  run_batch({remove(name(2)), put(name(3), "new")});
  const auto view = snapshot();
  run(put(name(1), "later"));
  EXPECT_EQ(read_all(*view->cursor(kGroup, {.start = name(1), .end = name(4)})), Step::kEnd);
  EXPECT_EQ(seen, (decltype(seen){{name(1), std::string(200, 'a')}, {name(3), "new"}}));
  EXPECT_EQ(item.version, 2U);
}

TEST_F(ItemCursorTest, Flush_MakesItGiveUp_AndLeavesItsItemAsItWas) {
  write(5, 'a');
  const auto view = snapshot();
  const auto cursor = view->cursor(kGroup, {});
  ASSERT_EQ(cursor->next(item), Step::kItem);
  ASSERT_TRUE(flush());
  EXPECT_EQ(cursor->next(item), Step::kGivenUp);
  EXPECT_EQ(item.key, name(0));
  EXPECT_EQ(item.value, std::string(200, 'a'));
  EXPECT_EQ(view->cursor(kGroup, {}), nullptr);
}

TEST_F(ItemCursorTest, ItemFromATable_OutlivesTheEngine) {
  write(100, 'a');
  ASSERT_TRUE(flush());
  auto view = snapshot();
  const auto cursor = view->cursor(kGroup, {});
  for (int i = 0; i < 50; ++i) ASSERT_EQ(cursor->next(item), Step::kItem);
  view.reset();
  restart_with_cache(1U << 20);
  write(100, 'b');
  ASSERT_TRUE(flush());
  EXPECT_EQ(cursor->next(item), Step::kGivenUp);
  EXPECT_EQ(item.key, name(49));
  EXPECT_EQ(item.value, std::string(200, 'a'));
}

TEST_F(ItemCursorTest, OutlivesItsSnapshotAndTheEngine) {
  write(5, 'a');
  ASSERT_TRUE(flush());
  const auto cursor = snapshot()->cursor(kGroup, {});
  ASSERT_EQ(cursor->next(item), Step::kGivenUp);
  close();
  EXPECT_EQ(cursor->next(item), Step::kGivenUp);
}

TEST_F(ItemCursorTest, UnreadableBlockOfANewerTable_NeverUncoversOlderValues) {
  restart_with_cache(1U << 20);
  for (const char mark : {'a', 'b'}) {
    write(500, mark);
    ASSERT_TRUE(flush());
  }
  restart_with_cache(1U << 20);
  std::string newer;
  for (const auto& [path, bytes] : disk_.image().files)
    if (path.ends_with(".ldb") && bytes.size() > 100'000) newer = std::max(newer, path);
  disk_.set_bad_sector(newer, 60'000);
  const auto view = snapshot();
  EXPECT_EQ(read_all(*view->cursor(kGroup, {})), Step::kGivenUp);
  EXPECT_GT(seen.size(), 100U);
  for (const auto& [key, text] : seen) ASSERT_EQ(text.front(), 'b') << key;
}

TEST_F(ItemCursorTest, LongWalk_StopsFillingAFullCache_AndMissesNoItem) {
  constexpr int kKeys = 12'000;  // They take three times the cache.
  restart_with_cache(16U << 20);
  write(kKeys, 'a', 4000);
  ASSERT_TRUE(flush());
  restart_with_cache(16U << 20);
  const auto view = snapshot();
  EXPECT_EQ(read_all(*view->cursor(kGroup, {})), Step::kEnd);
  EXPECT_EQ(seen.size(), kKeys);
  // A walk that went on filling would have left only its last part in the cache.
  const std::uint64_t before = engine_->metrics().scan_cache_hits;
  seen.clear();
  EXPECT_EQ(read_all(*view->cursor(kGroup, {.end = name(kKeys / 4)})), Step::kEnd);
  EXPECT_GT(engine_->metrics().scan_cache_hits, before);
}

TEST(HeldCursor, AReaderThatIsStuckInAStep_DoesNotHoldUpTheFlush) {
  LastingMoment snapshot(nullptr);
  const std::shared_ptr<HeldCursor> held = snapshot.hold(nullptr);
  std::future<void> flush;
  const std::lock_guard step(held->mutex);
  flush = std::async(std::launch::async, [&] { snapshot.replace(nullptr); });
  EXPECT_EQ(flush.wait_for(std::chrono::seconds{10}), std::future_status::ready);
}

}  // namespace
}  // namespace cairn::kv::test
