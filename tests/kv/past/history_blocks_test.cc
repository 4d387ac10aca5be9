// How old items are stored: alone at level 3, and in blocks with a sparse index from level 4 on.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/util/bytes.h"
#include "kv/engine/history/history_records.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "kv/engine/storage/database.h"
#include "tests/kv/past/past_fixture.h"

namespace cairn::kv::test {
namespace {

class HistoryBlocksTest : public PastTest {
 protected:
  void begin_at(FeatureLevel level) {
    run(raise_to(level));
    run(keep_history(std::chrono::hours{1}));
  }

  /// Applies the operations as one entry, and notes what the key "k" has afterwards.
  void change(const std::vector<Command>& operations, std::uint64_t elapsed_ms = 0) {
    Command batch;
    for (const Command& one : operations) batch.operations.push_back(one.operations.front());
    const Revision revision = run(batch, elapsed_ms).revision;
    values_[revision] = value("k");
  }
  void put_versions(int count) {
    for (int i = 0; i < count; ++i)
      change({put("k", std::to_string(log_.size()) + std::string(200, 'v'))});
  }

  /// Reads "k" at every revision that is kept, by itself and in a list.
  void expect_the_past() {
    for (auto at = values_.lower_bound(history().oldest); at != values_.end(); ++at) {
      const auto& [revision, expected] = *at;
      ASSERT_EQ(value_at("k", revision), expected);
      const auto page =
          engine_->view()->scan(kGroup, {.start = "k", .end = "l", .revision = revision}).value();
      ASSERT_EQ(page.items.empty() ? "<none>" : page.items[0].value, expected);
    }
    expect_sound_hash(*engine_);
  }

  /// Returns the records of a space, with the space at the front of their keys.
  std::map<std::string, std::string> records_of(Space space) {
    const std::string chunk = chunks_of(*engine_, kGroup, 8u << 20).at(0);
    ChunkReader reader;
    EXPECT_TRUE(reader.read(chunk));
    std::map<std::string, std::string> records;
    while (reader.next().value())
      if (reader.key().front() == static_cast<char>(space))
        records.emplace(reader.key(), reader.value());
    return records;
  }

  std::map<Revision, std::string> values_;
};

TEST_F(HistoryBlocksTest, AtLevel3_AnOldItemHasTheBytesThatOlderBuildsRead) {
  begin_at(kCoordinationLevel);
  const Revision written = run(put("k", "old")).revision;
  const std::string record = records_of(Space::kCurrent).at("\1k");
  const Revision replaced = run(put("k", "new")).revision;

  std::string item_key = "\2", item, index_key("\3k\0\0", 4), index;
  append_be<std::uint64_t>(item_key, 1);
  append_le(item, replaced);
  item += std::string("\1\0k", 3) + record;
  append_be(index_key, replaced);
  append_be<std::uint64_t>(index_key, 1);
  append_le(index, written);
  EXPECT_EQ(records_of(Space::kOldItem).size(), 2u);  // with the head
  EXPECT_EQ(records_of(Space::kOldItem)[item_key], item);
  EXPECT_EQ(records_of(Space::kOldItemIndex), (std::map{std::pair{index_key, index}}));
}

TEST_F(HistoryBlocksTest, WhatLevel3Stored_StaysReadable_AndExpiresFirst) {
  begin_at(kCoordinationLevel);
  put_versions(20);
  change({remove("k")});
  put_versions(5);
  run(raise_to(kHistoryBlocksLevel));
  put_versions(40);
  ASSERT_TRUE(flush());
  reopen();
  put_versions(3);
  EXPECT_LE(history().oldest, values_.begin()->first);
  expect_the_past();

  for (std::uint64_t bound = history().bytes - 1; bound >= 1024; bound -= 700) {
    run(keep_history(std::chrono::hours{1}, bound));
    EXPECT_GT(history().bytes, bound / 2);
    expect_the_past();
  }
  run(keep_history(std::chrono::hours{0}));
  EXPECT_EQ(records_of(Space::kOldItem).size(), 1u);
  EXPECT_TRUE(records_of(Space::kOldItemIndex).empty());
}

TEST_F(HistoryBlocksTest, ManyVersions_TakeFewRecords) {
  begin_at(kHistoryBlocksLevel);
  put_versions(161);
  EXPECT_LE(records_of(Space::kOldItem).size(), 12u);
  EXPECT_EQ(records_of(Space::kOldItemIndex).size(), 10u);
  expect_the_past();
}

TEST_F(HistoryBlocksTest, KeyThatOneEntryChangesTwice_KeepsItsPast) {
  begin_at(kHistoryBlocksLevel);
  change({put("k", "unseen"), remove("k")});
  put_versions(1);
  // Each entry replaces an odd version and then an even one, which nobody can see.
  for (int i = 0; i < 20; ++i) change({put("k", "unseen"), put("k", std::to_string(i))});
  EXPECT_EQ(records_of(Space::kOldItemIndex).size(), 3u);
  change({put("k", "unseen"), remove("k")});
  change({put("other", "v")});
  put_versions(2);
  change({remove("k"), put("k", "again")});
  put_versions(2);
  expect_the_past();
}

TEST_F(HistoryBlocksTest, LargeEntry_IndexesWhatAReaderWouldSearchLongFor) {
  begin_at(kHistoryBlocksLevel);
  std::vector<Command> puts(100);
  for (const char letter : {'a', 'b', 'c'}) {
    for (std::size_t i = 0; i < puts.size(); ++i)
      puts[i] = put(i == 50 ? "k" : std::to_string(i), std::string(1000, letter));
    change(puts);
    put_versions(2);
  }
  EXPECT_GT(records_of(Space::kOldItemIndex).size(), 190u);
  expect_the_past();
}

/// LevelDB has the flushed records but hides them from the view, so each search passes over them.
TEST_F(HistoryBlocksTest, FlushUnderAView_TheListOfThePastStillCostsInProportion) {
  constexpr std::uint64_t kKeys = 8000;
  begin_at(kHistoryBlocksLevel);
  std::vector<Command> puts, removes;
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    const std::string key = std::to_string(i * 7919 % kKeys) + std::string(60, 'k');
    puts.push_back(put(key, "v"));
    removes.push_back(remove(key));
  }
  for (const Command& command : puts) run(command);
  const Revision then = engine_->revision(kGroup);
  for (const Command& command : removes) run(command);
  const auto view = engine_->view();
  engine_->database().flush([](const auto& point) { EXPECT_TRUE(point); });
  for (const bool reverse : {false, true}) {
    const std::uint64_t before = engine_->metrics().garbage.blocks_read;
    const auto page = view->scan(kGroup, {.reverse = reverse, .revision = then}).value();
    EXPECT_EQ(page.items.size(), kKeys);
    EXPECT_LT(engine_->metrics().garbage.blocks_read - before, 4 * kKeys) << reverse;
  }
}

TEST_F(HistoryBlocksTest, Block_IsRefused_BelowItsLevel_OrUnderAnotherKey_OrCut) {
  begin_at(kHistoryBlocksLevel);
  put_versions(20);
  const auto records = records_of(Space::kOldItem);
  ASSERT_EQ(records.size(), 3u);  // the head, a full block and the open one
  const auto& [key, block] = *std::next(records.begin());
  EXPECT_TRUE(acceptable_record(kHistoryBlocksLevel, key, block));
  EXPECT_FALSE(acceptable_record(kCoordinationLevel, key, block));
  EXPECT_FALSE(acceptable_record(kHistoryBlocksLevel, key + "x", block));
  for (std::size_t size = 0; size < block.size(); ++size)
    ASSERT_FALSE(acceptable_record(kHistoryBlocksLevel, key, block.substr(0, size))) << size;
}

}  // namespace
}  // namespace cairn::kv::test
