// The caches of blocks and of open tables stay within their bounds, and never change what a read
// finds. A replaced table stays only for the cursors that read it.
#include <algorithm>
#include <cstdint>
#include <iterator>

#include "tests/kv/storage/items_on_disk.h"

namespace cairn::kv::test {
namespace {

using CachedBlocks = ItemsOnDisk;
using ReplacedTables = ItemsOnDisk;
using OverlappingTables = ItemsOnDisk;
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

TEST_F(CachedBlocks, SecondScan_ReadsNothing_AndTheFirstReadsInPieces) {
  open();
  for (int run = 0; run < 4; ++run) ASSERT_TRUE(write_run(run, 'a') && flush());
  open();
  const std::uint64_t before = disk_->calls(Disk::Call::kRead);
  const Items first = scan();
  const std::uint64_t reads = disk_->calls(Disk::Call::kRead);
  EXPECT_LT(reads - before, database_->garbage().metrics().blocks_read * 2 / 3);
  EXPECT_EQ(scan(), first);
  EXPECT_EQ(disk_->calls(Disk::Call::kRead), reads);
}

TEST_F(CachedBlocks, FullCache_TakesWhatIsReadAgain_AndKeepsItThroughALongScan) {
  options_.block_cache_bytes = 256U << 10;
  open();
  for (int run = 0; run < 10; ++run) ASSERT_TRUE(write_run(run, 'a') && flush());
  ASSERT_EQ(std::ssize(scan()), 10 * kRun);
  const std::string key = prefix_ + name(9 * kRun);
  for (int i = 0; i < 3; ++i) ASSERT_EQ(get(key).front(), 'a');
  ASSERT_EQ(std::ssize(scan()), 10 * kRun);
  const std::uint64_t reads = disk_->calls(Disk::Call::kRead);
  EXPECT_EQ(get(key).front(), 'a');
  EXPECT_EQ(disk_->calls(Disk::Call::kRead), reads);
}

TEST_F(CachedBlocks, OfRemovedTables_LeaveTheirMemoryToTheNext) {
  open();
  ASSERT_TRUE(write_run(0, 'a') && flush());
  (void)scan();
  const std::uint64_t bytes = database_->cached_bytes();
  ASSERT_TRUE(write_run(0, 'b') && flush());
  database_->merge_at(prefix_ + name(1));
  EXPECT_GE(database_->cached_bytes(), bytes);
  EXPECT_EQ(scan().at(name(7)).front(), 'b');
  EXPECT_LT(database_->cached_bytes(), bytes * 11 / 10);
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

TEST_F(CachedBlocks, DamagedBlock_FailsEveryScanThatPassesIt) {
  open();
  ASSERT_TRUE(write_run(0, 'a') && flush());
  for (const auto& [path, bytes] : disk_->image().files)
    if (bytes.size() > 100'000) disk_->flip_bit(path, 50'000, 0);
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_TRUE(scan(database_->moment(), "", 100));
    EXPECT_FALSE(scan(database_->moment()));
  }
}

TEST_F(CachedBlocks, ScansOfMoreThanTheCacheHolds_StayWithinIt) {
  options_.block_cache_bytes = 1u << 20;
  open();
  for (int run = 0; run < 20; ++run) ASSERT_TRUE(write_run(run, 'a') && flush());
  for (int again = 0; again < 3; ++again) {
    EXPECT_EQ(std::ssize(scan()), 20 * kRun);
    EXPECT_LE(database_->cached_bytes() + database_->open_table_bytes(),
              options_.block_cache_bytes);
  }
}

TEST_F(CachedBlocks, MoreTablesThanMayBeOpen_AreClosedAndOpenedAgain) {
  open();
  for (int run = 0; run < 20; ++run) ASSERT_TRUE(write_run(run, 'a') && flush());
  const Items all = scan();
  const std::uint64_t bytes_of_all = database_->open_table_bytes();
  options_.open_files_max = 2;
  open();
  for (int again = 0; again < 2; ++again) {
    const std::uint64_t opens = disk_->calls(Disk::Call::kOpen);
    EXPECT_EQ(scan(), all);
    EXPECT_GE(disk_->calls(Disk::Call::kOpen) - opens, 18U);
    EXPECT_LT(database_->open_table_bytes(), bytes_of_all / 5);
  }
}

TEST_F(CachedBlocks, WithFewDescriptors_FlushesAndMergesKeepNoFurtherTablesOpen) {
  // By these rules, the disk reports each attempt to replace a file that is open.
  int open_tables = 0;
  disk_->keep_rules_of_windows([&open_tables](const std::string&) { ++open_tables; });
  options_.open_files_max = 2;
  open();
  for (int run = 0; run < 20; ++run) ASSERT_TRUE(write_run(run, 'a') && flush());
  database_->merge_at(prefix_ + name(1));
  ASSERT_EQ(std::ssize(scan()), 20 * kRun);
  for (const std::string& file : disk_->list("d").value()) {
    ASSERT_TRUE(disk_->open("other", wal::OpenMode::kCreateTruncate));
    if (is_table(file)) (void)disk_->rename("other", "d/" + file, wal::RenameMode::kReplace);
  }
  EXPECT_TRUE(open_tables >= 1 && open_tables <= 2) << open_tables;
}

TEST_F(ReplacedTables, StayForACursor_ButNotForAMoment) {
  const auto tables = [this] { return std::ranges::count_if(*disk_->list("d"), is_table); };
  const auto rewrite = [this](char mark) {
    RecordBatch batch;
    for (const char* key : {"a", "z"}) batch.put(key, std::string(1, mark));
    ASSERT_TRUE(database_->write(batch, {}) && flush());
    database_->merge_at("m");
  };
  open();
  rewrite('1');
  const Moment moment = database_->moment();
  rewrite('2');
  EXPECT_EQ(tables(), 1);
  {
    Cursor cursor(*database_, "", moment, false, Cursor::Begin::kNowhere);
    rewrite('3');
    EXPECT_EQ(tables(), 2);
    cursor.seek("z");
    ASSERT_TRUE(cursor.valid());
    EXPECT_EQ(cursor.value(), "1");
  }
  while (database_->garbage().has_work(false)) (void)database_->garbage().step(false);
  EXPECT_EQ(tables(), 1);
}

TEST_F(OverlappingTables, OfAStoreThatIsOnlyRead_AreMergedOnceWritesPause) {
  options_.write_buffer_bytes = 4U << 20;
  open();
  for (const char mark : {'a', 'b', 'c', 'd', 'e'}) ASSERT_TRUE(write_run(0, mark) && flush());
  const auto blocks_of_scan = [this] {
    const std::uint64_t before = database_->garbage().metrics().blocks_read;
    EXPECT_EQ(scan().at(name(7)).front(), 'e');
    return database_->garbage().metrics().blocks_read - before;
  };
  const std::uint64_t at_first = blocks_of_scan();
  for (int i = 0; i < 20; ++i) (void)blocks_of_scan();
  EXPECT_FALSE(database_->garbage().has_work(false));
  for (int i = 0; i < 200 && blocks_of_scan() > at_first / 4; ++i)
    while (database_->garbage().has_work(true)) (void)database_->garbage().step(true);
  EXPECT_LE(blocks_of_scan(), at_first / 4);
}

// Gets ask for no merge. They need none, since the filters keep them out of the other tables.
TEST_F(OverlappingTables, AfterManyUpdates_CostAGetAboutOneBlock) {
  options_.write_buffer_bytes = 4U << 20;
  options_.block_cache_bytes = 0;
  open();
  constexpr int kKeys = 10 * kRun, kRounds = 12;
  for (int run = 0; run < 10; ++run) ASSERT_TRUE(write_run(run, 'a'));
  for (int round = 0; round < kRounds; ++round) {
    ASSERT_TRUE(flush());
    RecordBatch batch;
    for (int i = round; i < kKeys; i += 20) batch.put(prefix_ + name(i), std::string(300, 'b'));
    ASSERT_TRUE(database_->write(batch, {}));
  }
  ASSERT_TRUE(flush());
  ASSERT_EQ(database_->level0_files(), 3);  // With one more, LevelDB would merge them.
  const std::uint64_t before = disk_->calls(Disk::Call::kRead);
  for (int i = 0; i < kKeys; ++i)
    ASSERT_EQ(get(prefix_ + name(i)).front(), i % 20 < kRounds ? 'b' : 'a');
  EXPECT_LE(disk_->calls(Disk::Call::kRead) - before, kKeys * 5U / 4);
}

}  // namespace
}  // namespace cairn::kv::test
