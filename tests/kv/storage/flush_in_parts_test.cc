// A run of new keys is flushed as a table of its own, and the flush stays atomic.
#include <cerrno>
#include <cstdint>

#include "tests/kv/storage/items_on_disk.h"
#include "wal/manual_executor.h"

namespace cairn::kv::test {
namespace {

class FlushInParts : public ItemsOnDisk {
 protected:
  /// After so many runs, the next flush makes a compaction of level 0 due between its parts.
  static constexpr int kRunsBefore = 3;

  void begin_with_runs() {
    database_.reset();
    disk_ = std::make_unique<Disk>();
    open();
    for (int run = 0; run < kRunsBefore; ++run) ASSERT_TRUE(write_run(run, 'a') && flush());
    RecordBatch batch;
    batch.put(below_, "a");
    ASSERT_TRUE(database_->write(batch, {}) && flush());
    ASSERT_EQ(database_->level0_files(), 3);
  }
  /// Opens the database, and says whether it has the last run. It must have all of it or nothing.
  bool has_last_run() {
    open();
    const bool has_it = get(below_) == "b";
    EXPECT_EQ(get(above_), get(below_));
    EXPECT_EQ(std::ssize(scan()), (kRunsBefore + has_it) * kRun);
    return has_it;
  }
};

TEST_F(FlushInParts, OrderedLoad_WritesEachItemOnce) {
  open();
  for (int run = 0; run < 30; ++run) ASSERT_TRUE(write_run(run, 'a') && flush());
  EXPECT_EQ(database_->flusher().flushes_in_parts(), 30u);
  EXPECT_LT(database_->table_bytes_written(), database_->all_table_bytes() * 11 / 10);
  open();
  EXPECT_EQ(std::ssize(scan()), 30 * kRun);
}

TEST_F(FlushInParts, OverwritesAndSmallBuffers_StayInOneTable) {
  begin_with_runs();
  ASSERT_TRUE(write_run(1, 'b') && flush());
  EXPECT_EQ(database_->flusher().flushes_in_parts(), std::uint64_t{kRunsBefore});
  options_.write_buffer_bytes *= 4;
  open();
  ASSERT_TRUE(write_run(kRunsBefore, 'b') && flush());
  EXPECT_EQ(database_->flusher().flushes_in_parts(), 0u);
}

TEST_F(FlushInParts, ManyTinyItemsBesideALargeRecord_GetNoTableOfTheirOwn) {
  open();
  RecordBatch batch;
  batch.put(above_, std::string(200'000, 'v'));
  for (int i = 0; i < kRun; ++i) batch.put(prefix_ + name(i), "v");
  ASSERT_TRUE(database_->write(batch, {}) && flush());
  EXPECT_EQ(database_->flusher().flushes_in_parts(), 0u);
}

TEST_F(FlushInParts, KillPowerCutOrFullDiskAtAnyChange_LeavesAllOfTheFlushOrNothing) {
  using enum Disk::Crash;
  for (const Disk::Crash crash : {kKeepAll, kLoseUnsynced, kRandomTorn}) {
    for (const int error : {EIO, ENOSPC}) {
      std::uint64_t change = 0;
      for (bool is_flushed = false; !is_flushed;) {
        SCOPED_TRACE("change " + std::to_string(++change));
        begin_with_runs();
        ASSERT_TRUE(write_run(kRunsBefore, 'b'));
        disk_->fail_changes(change, error, /*sticky=*/error == EIO);
        is_flushed = flush();
        database_.reset();
        disk_->crash(crash, change);
        ASSERT_GE(has_last_run(), is_flushed);
      }
      EXPECT_GT(change, 12u) << "three tables and an edit take more changes";
    }
  }
}

TEST_F(FlushInParts, StopAfterAnyStep_LeavesAllOfTheFlushOrNothing) {
  int steps = 0;
  do {
    begin_with_runs();
    wal::ManualExecutor background;
    open(&background);
    ASSERT_TRUE(write_run(kRunsBefore, 'b'));
    (void)flush();
    for (int step = 0; step < steps; ++step) background.run_one();
    EXPECT_EQ(std::ssize(scan()), (kRunsBefore + 1) * kRun);
    database_->flusher().close();
    background.run_all();  // LevelDB writes the part that it has, and then tries to compact.
    database_.reset();
  } while (!has_last_run() && ++steps < 10);
  EXPECT_EQ(steps, 3);
}

}  // namespace
}  // namespace cairn::kv::test
