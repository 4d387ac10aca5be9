// The block cache holds only what can be read again, and pages never change what a scan finds.
#include <cstdint>
#include <iterator>
#include <random>
#include <utility>
#include <vector>

#include "tests/kv/storage/items_on_disk.h"
#include "wal/manual_executor.h"

namespace cairn::kv::test {
namespace {

using CachedBlocks = ItemsOnDisk;
using CachedPages = ItemsOnDisk;
using CachedRecords = ItemsOnDisk;

TEST_F(CachedBlocks, OfRemovedTables_AreDropped) {
  open();
  for (char mark = 'a'; mark < 'k'; ++mark) {
    ASSERT_TRUE(write_run(0, mark) && flush());
    database_->merge_at(prefix_ + name(1));
    for (int i = 0; i < kRun; ++i) ASSERT_EQ(get(prefix_ + name(i)).front(), mark);
    EXPECT_GT(database_->cached_bytes(), kRun * 300u);
    EXPECT_LT(database_->cached_bytes(), database_->all_table_bytes() * 13 / 10);
  }
}

TEST_F(CachedPages, RepeatedScan_ReadsNoBlock_AndKeepsItsRecordsOnce) {
  // A scan caches blocks too, until it has proved to be long.
  constexpr std::uint64_t kFirstBlocksBytes = 24U << 10;
  open();
  ASSERT_TRUE(write_run(0, 'a') && flush());
  const Items first = scan();
  const std::uint64_t blocks = database_->garbage().metrics().blocks_read;
  EXPECT_EQ(scan(), first);
  EXPECT_EQ(database_->garbage().metrics().blocks_read, blocks);
  EXPECT_LT(database_->cached_bytes(), database_->all_table_bytes() + kFirstBlocksBytes);
  ASSERT_TRUE(write_run(1, 'a') && flush());
  EXPECT_LT(database_->cached_bytes(), kFirstBlocksBytes) << "a flush drops all pages";
}

TEST_F(CachedPages, ShortScans_LeaveNoGapsThatCostALaterScanMoreThanAColdCache) {
  constexpr int kRuns = 10;
  open();
  for (int run = 0; run < kRuns; ++run) ASSERT_TRUE(write_run(run, 'a') && flush());
  // Each seek at a gap between two pages asks the cache for another block.
  const auto blocks_of_full_scan = [this] {
    const auto asked = [this] {
      return database_->garbage().metrics().blocks_read + database_->page_hits();
    };
    const std::uint64_t before = asked();
    EXPECT_EQ(std::ssize(scan()), kRuns * kRun);
    return asked() - before;
  };
  open();
  const std::uint64_t cold = blocks_of_full_scan();
  for (const int items : {1, 10, 30, 70}) {
    open();
    for (int first = 0; first < kRuns * kRun; first += items + 3)
      ASSERT_TRUE(scan(database_->moment(), name(first), items));
    EXPECT_LE(blocks_of_full_scan(), cold) << "after scans of " << items << " items";
  }
}

TEST_F(CachedRecords, SpareAWriteTheTables_UntilTheirKeyChanges) {
  options_.block_cache_bytes = 0;
  open();
  const std::string key = prefix_ + name(1);
  std::string value;
  ASSERT_TRUE(write_run(0, 'a') && flush() && database_->get_cached(key, &value));
  const std::uint64_t reads = disk_->calls(Disk::Call::kRead);
  EXPECT_EQ(get(key), std::string(300, 'a'));
  EXPECT_EQ(disk_->calls(Disk::Call::kRead), reads);
  ASSERT_TRUE(write_run(0, 'b'));
  EXPECT_EQ(get(key), std::string(300, 'b'));
  ASSERT_TRUE(flush());
  EXPECT_EQ(get(key), std::string(300, 'b'));
}

TEST_F(CachedPages, OneScanForEachFlush_KeepsItsBlocksInstead) {
  open();
  for (int run = 0; run < 5; ++run) {
    ASSERT_TRUE(write_run(run, 'a') && flush());
    EXPECT_EQ(database_->cached_bytes() > 50'000, run >= 2) << run;
    ASSERT_TRUE(scan(database_->moment(), name(100), 200));
  }
}

TEST_F(CachedPages, DamagedBlock_FailsEveryScanThatPassesIt) {
  open();
  ASSERT_TRUE(write_run(0, 'a') && flush());
  for (const auto& [path, bytes] : disk_->image().files)
    if (bytes.size() > 100'000) disk_->flip_bit(path, 50'000, 0);
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_TRUE(scan(database_->moment(), "", 100));
    EXPECT_FALSE(scan(database_->moment()));
  }
}

TEST_F(CachedPages, ScansOfAnyAge_EqualAMap_WhileFlushesRunAndPagesAreEvicted) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    wal::ManualExecutor background;
    disk_ = std::make_unique<Disk>();
    options_ = {.block_cache_bytes = std::size_t{32u << 10} << seed};
    open(&background);
    Items present;
    std::vector<std::pair<Moment, Items>> views(3, {database_->moment(), present});
    for (int step = 0; step < 100; ++step) {
      RecordBatch batch;
      const bool removes = random() % 4 == 0;
      for (int i = static_cast<int>(random() % 1000), left = 100; left > 0;
           --left, i += 1 + step % 3) {
        present[name(i)] =
            std::to_string(step) + std::string(random() % 3000 == 0 ? 70'000 : random() % 400, 'v');
        removes ? batch.remove(prefix_ + name(i)) : batch.put(prefix_ + name(i), present[name(i)]);
        if (removes) present.erase(name(i));
      }
      ASSERT_TRUE(database_->write(batch, {}));
      if (random() % 8 == 0) (void)flush();
      if (random() % 2 == 0) background.run_one();
      // Pages are made only while scans find them again.
      for (int again = 0; again < 30; ++again)
        EXPECT_TRUE(scan(database_->moment(), name(500), 70));
      views[random() % views.size()] = {database_->moment(), present};
      for (const auto& [moment, items] : views) {
        const std::string from = name(static_cast<int>(random() % 1300));
        const std::size_t limit = 1u << random() % 10;
        Items expected;
        for (auto at = items.lower_bound(from); at != items.end() && expected.size() < limit; ++at)
          expected.insert(*at);
        EXPECT_TRUE(scan(moment, from, limit).value() == expected) << "in step " << step;
      }
    }
    EXPECT_GT(database_->page_hits(), 10u);
    views.clear();
    background.run_all();
    database_.reset();
  }
}

TEST_F(CachedPages, ScansOfMoreThanTheCacheHolds_StayWithinIt) {
  options_.block_cache_bytes = 1u << 20;
  open();
  for (int run = 0; run < 20; ++run) ASSERT_TRUE(write_run(run, 'a') && flush());
  for (int again = 0; again < 3; ++again) {
    EXPECT_EQ(std::ssize(scan()), 20 * kRun);
    EXPECT_LE(database_->cached_bytes(), options_.block_cache_bytes);
  }
}

}  // namespace
}  // namespace cairn::kv::test
