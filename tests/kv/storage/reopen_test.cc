// The one reopening that turns compression on: readers neither put it off nor suffer from it.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <thread>

#include "kv/engine/storage/database.h"
#include "wal/memory_file_system.h"
#include "wal/thread_executor.h"

namespace cairn::kv::test {
namespace {

class Reopening : public ::testing::Test {
 protected:
  using Call = wal::MemoryFileSystem::Call;
  static constexpr std::size_t kKeys = 100, kValueBytes = 1000;

  void open(wal::Executor* background = nullptr) {
    std::string detail;
    database_.reset();
    const EngineOptions options{.compression = TableCompression::kOnceAllowed};
    database_ = *Database::open(disk_, "d", options, background, &detail);
  }
  /// Fills the values of a prefix with a letter, and returns whether they could be flushed.
  bool store(const std::string& prefix, char letter) {
    RecordBatch batch;
    for (std::size_t i = 0; i < kKeys; ++i)
      batch.put(prefix + std::to_string(i), std::string(kValueBytes, letter));
    if (!database_->write(batch, {})) return false;
    std::promise<bool> done;
    database_->flush([&done](const auto& point) { done.set_value(point.has_value()); });
    return done.get_future().get();
  }
  /// Returns the letter of all values of a prefix, or '?' if they differ or some are missing.
  char letter_of(const std::string& prefix, const Moment& moment = nullptr) const {
    std::string letters;
    for (Cursor cursor(*database_, prefix, moment, false); cursor.valid(); cursor.next())
      letters += cursor.value().front();
    const bool whole = !letters.empty() && letters == std::string(kKeys, letters.front());
    return whole ? letters.front() : '?';
  }
  [[nodiscard]] bool is_compressed(const std::string& prefix) const {
    return database_->table_bytes(prefix) < kKeys * kValueBytes / 4;
  }
  [[nodiscard]] std::size_t table_files() {
    const auto is_table_file = [](const std::string& name) { return name.ends_with(".ldb"); };
    return static_cast<std::size_t>(std::ranges::count_if(*disk_.list("d"), is_table_file));
  }

  wal::MemoryFileSystem disk_;
  wal::ThreadExecutor thread_{"background"};
  std::unique_ptr<Database> database_;
};

TEST_F(Reopening, ScanThatNeverEnds_DoesNotPutItOff_AndKeepsItsTablesUntilItEnds) {
  open(&thread_);
  ASSERT_TRUE(store("a/", 'x'));
  Moment scan = database_->moment();
  database_->allow_compression();
  ASSERT_TRUE(store("a/", 'y'));
  ASSERT_TRUE(database_->compact(KeyRange{"a", "b"}));
  EXPECT_TRUE(is_compressed("a/"));
  EXPECT_EQ(letter_of("a/"), 'y');
  EXPECT_EQ(letter_of("a/", scan), 'x');
  EXPECT_EQ(table_files(), 2U);
  scan.reset();
  database_.reset();
  EXPECT_EQ(table_files(), 1U);
}

TEST_F(Reopening, ReadsOfAnOldMoment_StartNoCompactionInTheOldInstance) {
  open();
  for (const char letter : {'x', 'y'}) ASSERT_TRUE(store("a/", letter));
  const Moment old = database_->moment();
  database_->allow_compression();
  ASSERT_TRUE(store("b/", 'z'));
  const std::uint64_t changes = disk_.changes();
  std::string value;
  for (int i = 0; i < 1000; ++i) ASSERT_FALSE(*database_->get("a/50-absent", &value, old));
  EXPECT_EQ(disk_.changes(), changes);
}

TEST_F(Reopening, WithoutAFileDescriptor_AllGoesOn_AndTheNextFlushTriesAgain) {
  open();
  ASSERT_TRUE(store("a/", 'x'));
  database_->allow_compression();
  disk_.fail(Call::kOpen, 1, EMFILE);
  ASSERT_TRUE(store("b/", 'y'));
  EXPECT_FALSE(is_compressed("b/"));
  ASSERT_TRUE(store("c/", 'z'));
  EXPECT_TRUE(is_compressed("c/"));
  EXPECT_EQ(letter_of("a/"), 'x');
}

TEST_F(Reopening, DiskThatFailsAtAnyStep_LeavesReadsAlone_AndLosesNothingThatWasFlushed) {
  bool flushed = false;
  for (std::uint64_t step = 1; !flushed; ++step) {
    SCOPED_TRACE(step);
    database_.reset();
    disk_.load({});
    open();
    ASSERT_TRUE(store("a/", 'x'));
    database_->allow_compression();
    disk_.fail_changes(step, ENOSPC);
    flushed = store("b/", 'y');
    EXPECT_EQ(letter_of("a/"), 'x');
    EXPECT_EQ(letter_of("b/"), 'y');
    disk_.crash(wal::MemoryFileSystem::Crash::kRandom, step);
    open();
    EXPECT_EQ(letter_of("a/"), 'x');
    EXPECT_TRUE(!flushed || letter_of("b/") == 'y');
  }
}

TEST_F(Reopening, ReadersOnOtherThreads_NeverSeeAnOlderValueOrAnError) {
  for (int round = 0; round < 5; ++round) {
    open(&thread_);
    ASSERT_TRUE(store("a/", 'a'));
    std::atomic<char> stored{'a'};
    const std::jthread getter([&](const std::stop_token& stop) {
      for (std::string value; !stop.stop_requested(); std::this_thread::yield()) {
        const char floor = stored;
        const auto found = database_->get("a/7", &value);
        ASSERT_TRUE(found && *found);
        ASSERT_GE(value.front(), floor);
      }
    });
    const std::jthread scanner([&](const std::stop_token& stop) {
      for (; !stop.stop_requested(); std::this_thread::yield()) {
        const char floor = stored;
        ASSERT_GE(letter_of("a/"), floor);
      }
    });
    for (const char letter : {'b', 'c', 'd'}) {
      if (letter == 'c') database_->allow_compression();
      ASSERT_TRUE(store("a/", letter));
      stored = letter;
    }
  }
}

TEST_F(Reopening, TablesThatOnlyACursorHasKept_GoOnceWritesPause) {
  open(&thread_);
  for (const char letter : {'x', 'y'}) ASSERT_TRUE(store("a/", letter));
  {
    const Cursor count(*database_, "a/", database_->moment(), false);
    ASSERT_TRUE(database_->compact(KeyRange{"a", "b"}));
    ASSERT_TRUE(store("b/", 'z'));
  }
  EXPECT_EQ(table_files(), 4U);
  while (database_->garbage().has_work(true)) (void)database_->garbage().step(true);
  EXPECT_EQ(table_files(), 2U);
}

}  // namespace
}  // namespace cairn::kv::test
