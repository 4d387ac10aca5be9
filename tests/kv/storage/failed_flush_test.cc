// A database that has run out of room is saved through a second instance.
#include "kv/engine/storage/failed_flush.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <memory>
#include <string>

#include "kv/engine/core/keyspace.h"
#include "kv/engine/storage/database.h"
#include "wal/memory_file_system.h"

namespace cairn::kv::test {
namespace {

using enum FailedFlush::Outcome;

/// It has tables and value files, and unflushed changes to both.
class UnflushedDatabase {
 public:
  using Records = std::map<std::string, std::string>;

  explicit UnflushedDatabase(int flushes) {
    open();
    for (int round = 0; round < flushes; ++round) {
      change(round);
      EXPECT_TRUE(flush());
    }
    flushed = records();
    change(flushes);
    written = records();
  }
  bool flush() {
    bool is_flushed = false;
    database_->flush([&](const auto& point) { is_flushed = point.has_value(); },
                     FlushPace::kSteady);
    return is_flushed && !database_->failed();
  }
  FailedFlush::Outcome retry() { return failed_flush_.retry(*database_, TableCompression::kOn); }
  Records records() const {
    Records all;
    Cursor cursor(*database_, "\x01", nullptr, false);
    for (; cursor.valid(); cursor.next()) all.emplace(cursor.key(), cursor.value());
    EXPECT_TRUE(cursor.status());
    return all;
  }
  Records records_after_power_cut(std::uint64_t seed) {
    disk.crash(wal::MemoryFileSystem::Crash::kRandom, seed);
    database_.reset();
    open();
    for (const std::string& name : database_->value_files().names())
      EXPECT_FALSE(database_->check_value_file(name));
    EXPECT_EQ(database_->value_files().metrics().miscounts, 0u);
    return records();
  }

  wal::MemoryFileSystem disk;
  Records flushed, written;

 private:
  void open() {
    std::string detail;
    database_ = Database::open(disk, "d", {.value_file_threshold = 100}, nullptr, &detail).value();
    database_->allow_value_files();
    database_->allow_value_copies(true);
  }
  void change(int round) {
    RecordBatch batch;
    for (int i = round; i < round + 12; ++i) {
      const std::string key = space_prefix(1, 1, Space::kCurrent) + std::to_string(i);
      std::string record(i % 2 == 0 ? 500 : 5, static_cast<char>('a' + round));
      ItemMeta meta;
      meta.value_size = static_cast<std::uint32_t>(record.size());
      meta.value_hash = hash128(record);
      append_item_trailer(record, meta);
      batch.remove(key);
      if ((i + round) % 3 != 0) batch.put(key, record);
    }
    EXPECT_TRUE(database_->write(batch, {}));
  }

  std::unique_ptr<Database> database_;
  FailedFlush failed_flush_{disk, "d"};
};

TEST(FailedFlushes, WhereverTheFlushAndItsRetriesLackRoom_AllStaysReadable_AndIsSavedInTheEnd) {
  for (int flushes = 0; flushes <= 6; ++flushes) {  // One of these is followed by a compaction.
    for (std::uint64_t kth = 1;; ++kth) {
      SCOPED_TRACE(std::to_string(flushes) + " flushes, change " + std::to_string(kth));
      UnflushedDatabase s(flushes);
      s.disk.fail_changes(kth, ENOSPC);
      if (s.flush()) break;
      FailedFlush::Outcome outcome = kLacksRoom;
      for (std::uint64_t changes = 1; outcome == kLacksRoom && changes < 500; ++changes) {
        s.disk.fail_changes(changes, ENOSPC);
        outcome = s.retry();
        ASSERT_EQ(s.records(), s.written);
      }
      ASSERT_EQ(outcome, kSaved);
      ASSERT_EQ(s.records_after_power_cut(kth), s.written);
    }
  }
}

TEST(FailedFlushes, ARetryThatLacksRoom_LeavesNoTableBehind) {
  UnflushedDatabase s(2);
  s.disk.fail_changes(1, ENOSPC, false);
  ASSERT_FALSE(s.flush());
  const auto tables = [&s] { return std::ranges::count_if(s.disk.list("d").value(), is_table); };
  const auto before = tables();
  for (std::uint64_t kth = 1;; ++kth) {
    s.disk.fail(wal::MemoryFileSystem::Call::kWrite, kth, ENOSPC, true);
    if (s.retry() != kLacksRoom) break;
    ASSERT_EQ(tables(), before) << kth;
  }
  EXPECT_EQ(s.records_after_power_cut(1), s.written);
}

TEST(FailedFlushes, APowerCutDuringTheRetry_LeavesAllChangesOrNone) {
  bool is_saved = false;
  for (std::uint64_t kth = 1; !is_saved; ++kth) {
    ASSERT_LT(kth, 500u);
    UnflushedDatabase s(2);
    s.disk.fail_changes(1, ENOSPC);
    ASSERT_FALSE(s.flush());
    s.disk.fail_changes(kth, EIO);
    is_saved = s.retry() == kSaved;
    const auto found = s.records_after_power_cut(kth);
    ASSERT_TRUE(found == s.written || (!is_saved && found == s.flushed)) << kth;
  }
}

TEST(FailedFlushes, AfterAnIoError_NothingIsWritten) {
  UnflushedDatabase s(1);
  s.disk.fail_changes(1, EIO, false);
  ASSERT_FALSE(s.flush());
  const std::uint64_t changes = s.disk.changes();
  EXPECT_EQ(s.retry(), kFailed);
  EXPECT_EQ(s.disk.changes(), changes);
}

}  // namespace
}  // namespace cairn::kv::test
