// The iterator of a snapshot, beside a std::map; and keys that keep the order of their parts.
#include <array>
#include <limits>
#include <map>
#include <random>
#include <thread>
#include <vector>

#include "cairn/kv/ordered_key.h"
#include "kv/store/host/store_impl.h"
#include "tests/kv/store/hanging_disk.h"
#include "tests/kv/store/threads.h"

namespace cairn::kv {
namespace {

class IteratorTest : public StoreFixture, public testing::WithParamInterface<std::uint32_t> {
 protected:
  void SetUp() override {
    open({.partitions = GetParam(), .timeout = seconds{30}, .storage = Storage::kMemory});
    WriteBatch batch;
    for (int i = 0; i < 600; i += 2) users["user/" + std::to_string(i)] = std::to_string(-i);
    for (const auto& [key, text] : users) batch.put(key, text);
    batch.put("user", "before").put("user0", "behind");
    ASSERT_TRUE(eventually(store(), [&] { return store().write(batch).has_value(); }));
  }
  static std::map<std::string, std::string> rest_of(Iterator it) {
    std::map<std::string, std::string> seen;
    for (auto [key, text] : it) seen.emplace(key, text);
    return seen;
  }

  std::map<std::string, std::string> users;
};

TEST_P(IteratorTest, RangeFor_ShowsTheSnapshot_WhichItOutlives) {
  Iterator it = store().snapshot().value().iterator({.prefix = "user/"});
  ASSERT_TRUE(store().remove_prefix("user/"));
  EXPECT_EQ(it.item().version, 1U);
  EXPECT_EQ(rest_of(std::move(it)), users);
}

TEST(StuckIterator, WhoseReadOfTheDiskHangs_StopsNoWriteAndNoFlush) {
  static thread_local bool gets_stuck = false;
  std::promise<void> is_stuck, goes_on;
  const auto disk = std::make_shared<HangingDisk>();
  disk->before_read = [&] {
    if (!std::exchange(gets_stuck, false)) return;
    is_stuck.set_value();
    goes_on.get_future().wait();
  };
  Store store = StoreAccess::open({.data_dir = "/store", .partitions = 1}, disk).value();
  const auto write_and_flush = [&](char letter) {
    WriteBatch batch;
    for (int i = 0; i < 1000; ++i) batch.put(std::to_string(i), std::string(200, letter));
    return store.write(batch) && store.compact();
  };
  ASSERT_TRUE(write_and_flush('a'));
  store.put("0", std::string(200, 'a')).value();
  auto walk = std::async(std::launch::async, [&] {
    int seen = 0;
    for (Iterator it = store.snapshot().value().iterator(); it.valid(); it.next()) {
      seen += it.value() == std::string(200, 'a') ? 1 : 0;
      if (seen == 1) gets_stuck = true;
    }
    return seen;
  });
  EXPECT_EQ(is_stuck.get_future().wait_for(seconds{20}), std::future_status::ready);
  auto writes =
      std::async(std::launch::async, [&] { return write_and_flush('b') && write_and_flush('c'); });
  EXPECT_EQ(writes.wait_for(seconds{20}), std::future_status::ready);
  goes_on.set_value();
  EXPECT_TRUE(writes.get());
  EXPECT_EQ(walk.get(), 1000);
}

TEST_P(IteratorTest, ANewOne_ReadsNothing_AndAnyCallFindsItAtTheFirstItem) {
  ASSERT_TRUE(store().compact());
  const auto reads = [this] {
    double sum = 0;
    for (const Sample& sample : store().metrics())
      if (sample.name == "cairn_engine_scan_blocks_total") sum += sample.value;
    return sum;
  };
  const auto fresh = [this] { return store().snapshot().value().iterator({.prefix = "user/"}); };
  const double before = reads();
  (void)fresh();
  EXPECT_EQ(reads(), before);

  EXPECT_TRUE(fresh().valid());
  EXPECT_GT(reads(), before);
  EXPECT_EQ(fresh().key(), "user/0");
  EXPECT_EQ(fresh().value(), "0");
  EXPECT_EQ(fresh().item().key, "user/0");
  Iterator forward = fresh(), backward = fresh();
  forward.next();
  EXPECT_EQ(forward.key(), "user/10");
  backward.prev();
  EXPECT_FALSE(backward.valid());
}

TEST_P(IteratorTest, RandomMoves_AgreeWithAMap) {
  const Snapshot snapshot = store().snapshot().value();
  Iterator it = snapshot.iterator({.prefix = "user/"});
  auto at = users.begin();
  std::mt19937 random(1);
  for (int round = 0; round < 300; ++round) {
    const std::string key = "user/" + std::to_string(random() % 700);
    if (round % 7 == 0) it.seek_last(), at = std::prev(users.end());
    if (round % 7 == 2) it.seek("a"), at = users.begin();
    if (round % 7 == 4) it.seek(key), at = users.lower_bound(key);
    const bool back = random() % 2 == 0;
    for (auto steps = random() % 60; steps > 0 && at != users.end(); --steps) {
      ASSERT_EQ(it.key(), at->first);
      ASSERT_EQ(it.value(), at->second);
      back ? it.prev() : it.next();
      at = !back ? std::next(at) : at == users.begin() ? users.end() : std::prev(at);
    }
    ASSERT_EQ(it.valid(), at != users.end());
  }
  it.seek("z");
  EXPECT_FALSE(it.valid());
  EXPECT_TRUE(it.status());
}

TEST_P(IteratorTest, Options_BoundTheRange_OrAreRefused) {
  const Snapshot snapshot = store().snapshot().value();
  EXPECT_EQ(rest_of(snapshot.iterator()).size(), users.size() + 2);
  EXPECT_EQ(rest_of(snapshot.iterator({.start = "user/96", .end = "user0", .keys_only = true})),
            (std::map<std::string, std::string>{{"user/96", ""}, {"user/98", ""}}));
  EXPECT_EQ(rest_of(snapshot.iterator({.prefix = "user/", .start = "user/96", .keys_only = true})),
            (std::map<std::string, std::string>{{"user/96", ""}, {"user/98", ""}}));
  EXPECT_EQ(snapshot.iterator({.prefix = "a", .start = "c"}).status().error().code,
            Errc::kBadRequest);
}

TEST_P(IteratorTest, Stop_EndsItWithAnError_ThatARangeForThrows) {
  Iterator it = store().snapshot().value().iterator();
  const std::string_view first = it.value();
  close();
  EXPECT_EQ(first, "before");
  EXPECT_THROW(for ([[maybe_unused]] auto entry : it){}, Exception);
  EXPECT_EQ(it.status().error().code, Errc::kShuttingDown);
}

TEST_P(IteratorTest, CompactionsAndItemsWithATtl_ChangeNothingOfAWalk) {
  ASSERT_TRUE(store().put("user/300", users["user/300"], {.ttl = seconds{3600}}));
  for (const int compacts_after : {1, 200, 1000}) {
    Iterator it = store().snapshot().value().iterator({.prefix = "user/"});
    int steps = 0;
    for (const auto& [key, text] : users) {
      const std::string_view shown = it.value();
      if (++steps == compacts_after) store().compact().value();
      ASSERT_EQ(it.key(), key);
      ASSERT_EQ(shown, text);
      ASSERT_EQ(it.item().ttl > seconds{3000}, key == "user/300");
      it.next();
    }
    EXPECT_FALSE(it.valid());
    EXPECT_TRUE(it.status());
  }
}

TEST_P(IteratorTest, WalksOnOtherThreads_SeeWholeSnapshots_WhileTheStoreCompactsAndStops) {
  const auto walk = [this] {
    while (const Result<Snapshot> snapshot = store().snapshot()) {
      Iterator it = snapshot->iterator({.prefix = "user/"});
      auto expected = users.begin();
      for (; it.valid(); it.next(), ++expected) ASSERT_EQ(it.value(), expected->second);
      ASSERT_TRUE(expected == users.end() || !it.status());
    }
  };
  const std::array<std::jthread, 2> readers{std::jthread(walk), std::jthread(walk)};
  for (int round = 0; round < 10; ++round) {
    put("other", std::to_string(round));
    EXPECT_TRUE(store().compact());
  }
  store().stop();
}

TEST_P(IteratorTest, Guest_SeesOnlyWhatItMayRead) {
  using Action = AuthRequest::Action;
  store().auth({.action = Action::kInit}).value();
  const AuthRequest role{
      .action = Action::kPutRole, .name = "r", .grants = {{.prefix = "user/96", .read = true}}};
  store().auth(role).value();
  store().auth({.action = Action::kPutUser, .name = "ann", .roles = {"r"}}).value();
  const AuthState made = store().auth({.action = Action::kCreateToken, .name = "ann"}).value();
  const Snapshot snapshot = store().as({.token = made.secret}).snapshot().value();
  EXPECT_EQ(rest_of(snapshot.iterator()), (std::map<std::string, std::string>{{"user/96", "-96"}}));
}

INSTANTIATE_TEST_SUITE_P(Partitions, IteratorTest, testing::Values(1U, 5U));

TEST(OrderedKeys, SortLikeTheirParts_ReadBack_AndHaveNoBrace) {
  using Limits = std::numeric_limits<std::int64_t>;
  std::vector<std::string> texts{""};
  for (int byte = 0; byte < 256; ++byte)
    for (const std::string& tail : {std::string(), std::string(1, '\0'), std::string("{\xff")})
      texts.push_back(static_cast<char>(byte) + tail);
  std::string before;
  for (const std::string& text : texts) {
    for (const std::int64_t number :
         std::array<std::int64_t, 6>{Limits::min(), -1, 0, 0x7b, 0x7d7b, Limits::max()}) {
      const std::string key = OrderedKey("t/").add(text).add(number);
      ASSERT_LT(before, key);
      ASSERT_EQ(key.find_first_of("{}"), std::string::npos);
      ASSERT_EQ((read_ordered_key<std::string, std::int64_t>(key, "t/").value()),
                std::tuple(text, number));
      before = key;
    }
  }
}

TEST(OrderedKeys, KeepTheirBytes_AndRefuseOtherParts) {
  const std::string key = OrderedKey("{shop}").add("a {z").add(300).add(-2);
  EXPECT_EQ(key, "{shop}a\"20z7bz7a!p000000000000012cnfffffffffffffffe");
  EXPECT_TRUE((read_ordered_key<std::string, std::uint16_t, std::int8_t>(key, "{shop}")));
  EXPECT_FALSE((read_ordered_key<std::string, std::uint8_t, int>(key, "{shop}")));
  EXPECT_FALSE((read_ordered_key<std::string, int, unsigned>(key, "{shop}")));
  EXPECT_FALSE((read_ordered_key<std::string, int>(key, "{shop}")));
  EXPECT_FALSE((read_ordered_key<std::string, int, int>(key)));
  EXPECT_FALSE(read_ordered_key<std::string>("az7"));
}

}  // namespace
}  // namespace cairn::kv
