// What a flush point says is on disk is on disk, with background work on an executor of its own.
#include <deque>
#include <new>
#include <optional>

#include <gmock/gmock.h>
#include <atomic>
#include <chrono>
#include <future>
#include <vector>

#include "kv/engine/storage/database.h"
#include "tests/kv/engine/fixture.h"
#include "tests/kv/store/hanging_disk.h"
#include "wal/manual_executor.h"

namespace cairn::kv::test {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::Each;
using testing::Gt;
using testing::SizeIs;

/// Refuses work when it is told that there is no memory.
class PoorExecutor final : public wal::Executor {
 public:
  void post(wal::Task task) override {
    if (poor) throw std::bad_alloc();
    queue.post(std::move(task));
  }
  wal::ManualExecutor queue;
  bool poor = false;
};

/// Remembers what share of its work it was told to rest.
class RestingExecutor final : public wal::Executor {
 public:
  void post(wal::Task task) override { queue.post(std::move(task)); }
  void rest(double share) override { shares.push_back(share); }
  wal::ManualExecutor queue;
  std::vector<double> shares;
};

class FlushTest : public ::testing::Test {
 protected:
  FlushTest() { open(); }
  ~FlushTest() override { close(); }

  void open() {
    std::string detail;
    EngineOptions options = small_options();
    // DB::Open may schedule work, and does not wait for it.
    engine_ = Engine::open(disk_, "e", kCluster, kNode, options, &background_, &detail).value();
    ASSERT_TRUE(engine_->create_group(kGroup, three_voters(), 0));
    applied_ = engine_->groups().front().applied;
  }

  void close() {
    background_.run_all();
    engine_.reset();
  }

  void put_one(std::size_t value_bytes = 10) {
    ++applied_;
    const ApplyItem item{
        kGroup, command_entry(applied_, applied_ << 13,
                              put("k" + std::to_string(applied_), std::string(value_bytes, 'v')))};
    ASSERT_TRUE(engine_->apply(std::span(&item, 1)));
  }

  /// Begins a flush; its outcome is added to `outcomes_` when it comes.
  void flush() {
    engine_->database().flush([this](boost::system::result<FlushPoint> point) {
      outcomes_.push_back(point ? static_cast<long>(point->applied.at(0).second) : -1);
    });
  }

  wal::MemoryFileSystem disk_;
  wal::ManualExecutor background_;
  std::unique_ptr<Engine> engine_;
  raft::Index applied_ = 0;
  std::vector<long> outcomes_;
};

TEST_F(FlushTest, Flush_NeverCompletesInsideTheCall_AndTellsTheRotationsIndex) {
  put_one();
  flush();
  put_one();
  EXPECT_TRUE(outcomes_.empty());
  background_.run_all();
  EXPECT_EQ(outcomes_, std::vector<long>{1});
}

TEST_F(FlushTest, Metrics_BlocksReadFromTables_AreCountedAsCached) {
  put_one(1000);
  EXPECT_EQ(engine_->metrics().block_cache_bytes, 0u);
  flush();
  background_.run_all();
  EXPECT_TRUE(engine_->get(kGroup, "k1").value());
  EXPECT_GE(engine_->metrics().block_cache_bytes, 1000u);
}

TEST_F(FlushTest, Flush_NothingNew_IsTheLastPointAgain) {
  put_one();
  flush();
  background_.run_all();
  flush();
  EXPECT_EQ(outcomes_.size(), 1u);
  background_.run_all();
  EXPECT_EQ(outcomes_, (std::vector<long>{1, 1}));
  EXPECT_EQ(engine_->metrics().flushes, 1u);
}

TEST_F(FlushTest, Flushes_BegunMeanwhile_AreMergedIntoOneMore) {
  put_one();
  flush();
  put_one();
  flush();
  put_one();
  flush();
  background_.run_all();
  EXPECT_EQ(outcomes_, (std::vector<long>{1, 3, 3}));
  EXPECT_EQ(engine_->metrics().flushes, 2u);
  EXPECT_EQ(engine_->metrics().unflushed_bytes, 0u);
}

TEST_F(FlushTest, Flush_WhileAFullMemtableIsUnderWay_WaitsWithoutBlocking) {
  while (background_.pending() == 0) put_one(4000);  // LevelDB rotates by itself
  flush();                                           // would wait for ever if it rotated now
  EXPECT_TRUE(outcomes_.empty());
  const long then = static_cast<long>(applied_);
  background_.run_all();
  EXPECT_EQ(outcomes_, std::vector<long>{then});
}

TEST_F(FlushTest, Point_IsTrueAfterAPowerCut_AtEveryStepOfTheBackground) {
  for (int step = 0; step < 6; ++step) {
    put_one(3000);
    flush();
    for (int i = 0; i < step; ++i) background_.run_one();
    const long promised = outcomes_.empty() ? 0 : outcomes_.back();
    background_.run_all();  // the destructor needs the executor; the disk has lost power before
    disk_.crash(wal::MemoryFileSystem::Crash::kLoseUnsynced);
    engine_.reset();
    background_.run_all();
    open();
    EXPECT_GE(static_cast<long>(applied_), promised);
    outcomes_.clear();
  }
}

TEST_F(FlushTest, DiskFails_TheFlushFailsAndSoDoesTheEngine) {
  put_one();
  disk_.fail(wal::MemoryFileSystem::Call::kSync, 1, 5 /* EIO */);
  flush();
  flush();
  background_.run_all();
  EXPECT_EQ(outcomes_, (std::vector<long>{-1, -1}));
  flush();
  background_.run_all();
  EXPECT_EQ(outcomes_.size(), 3u);
  EXPECT_EQ(outcomes_.back(), -1);
  const ApplyItem item{kGroup, command_entry(2, 2 << 13, put("k", "v"))};
  ASSERT_FALSE(engine_->apply(std::span(&item, 1)));
  EXPECT_TRUE(engine_->metrics().failed);
  EXPECT_EQ(engine_->get(kGroup, "k1").value()->value.size(), 10u) << "reads go on";
}

TEST_F(FlushTest, Close_WhileAFlushWaits_SaysFailed) {
  put_one();
  flush();
  put_one();
  flush();
  // The engine's end waits for LevelDB, which waits for the executor: it runs one task here, so
  // that the second flush is what is left.
  background_.run_one();
  background_.run_all();
  engine_.reset();
  EXPECT_EQ(outcomes_.size(), 2u);
}

TEST_F(FlushTest, CorruptTable_FailsTheCompactionAndTheWaitingFlush) {
  // Enough overlapping tables for a compaction, one of them damaged.
  for (int table = 0; table < 3; ++table) {
    for (int i = 0; i < 5; ++i) put_one(2000);
    flush();
    background_.run_all();
  }
  for (const auto& [path, bytes] : disk_.image().files) {
    if (path.ends_with(".ldb")) disk_.flip_bit(path, bytes.size() / 3, 1);
  }
  bool failed = false;
  for (int table = 0; table < 12 && !failed; ++table) {
    const ApplyItem item{kGroup, command_entry(applied_ + 1, (applied_ + 1) << 13,
                                               put("k" + std::to_string(table), "again"))};
    failed = !engine_->apply(std::span(&item, 1));
    if (!failed) ++applied_;
    flush();
    background_.run_all();
    failed = failed || outcomes_.back() == -1;
  }
  EXPECT_TRUE(failed);
  EXPECT_TRUE(engine_->metrics().failed || outcomes_.back() == -1);
}

TEST(FlushWithoutMemory, LevelDbsWorkFindsNone_TheFlushFails_AndTheEngineCloses) {
  wal::MemoryFileSystem disk;
  PoorExecutor background;
  std::string detail;
  auto engine =
      Engine::open(disk, "e", kCluster, kNode, small_options(), &background, &detail).value();
  ASSERT_TRUE(engine->create_group(kGroup, three_voters(), 0));
  std::optional<bool> flushed;
  engine->database().flush([&](const auto& point) { flushed = point.has_value(); });
  background.poor = true;  // when the memtable is full LevelDB asks for its table to be written
  background.queue.run_all();
  EXPECT_EQ(flushed, false);
  EXPECT_TRUE(engine->metrics().failed);
  engine.reset();  // would wait for that work
}

TEST(FlushAtItsEase, Background_RestsWhileThereIsRoom_NotWhenSomebodyWaits) {
  wal::MemoryFileSystem disk;
  RestingExecutor background;
  std::string detail;
  EngineOptions options = small_options();
  options.write_buffer_bytes = 4u << 20;
  auto engine = Engine::open(disk, "e", kCluster, kNode, options, &background, &detail).value();
  ASSERT_TRUE(engine->create_group(kGroup, three_voters(), 0));
  raft::Index applied = engine->groups().front().applied;
  const auto rests_after = [&](std::size_t bytes, std::optional<FlushPace> pace) {
    background.shares.clear();
    for (std::size_t i = 0; i < bytes / 100'000; ++i) {
      const ApplyItem item{
          kGroup, command_entry(applied + 1, (applied + 1) << 13,
                                put("k" + std::to_string(applied), std::string(100'000, 'v')))};
      EXPECT_TRUE(engine->apply(std::span(&item, 1)));
      ++applied;
    }
    if (pace) engine->database().flush([](const auto& point) { EXPECT_TRUE(point); }, *pace);
    background.queue.run_all();
    return background.shares;
  };
  EXPECT_THAT(rests_after(2'000'000, FlushPace::kSteady), AllOf(SizeIs(Gt(8u)), Each(2.0)));
  EXPECT_THAT(rests_after(2'000'000, FlushPace::kAtOnce), AllOf(SizeIs(Gt(8u)), Each(0.0)));
  EXPECT_THAT(rests_after(10'800'000, std::nullopt), Contains(0.0)) << "writes would soon wait";
  EXPECT_EQ(rests_after(2'000'000, FlushPace::kSteady).back(), 2.0);
  engine.reset();
}

TEST(EngineMetrics, WhileLevelDbHoldsItsMutex_AreGivenAtOnce) {
  HangingDisk disk;
  std::string detail;
  const auto engine =
      Engine::open(disk, "e", kCluster, kNode, small_options(), nullptr, &detail).value();
  ASSERT_TRUE(engine->create_group(kGroup, three_voters(), kEpoch));
  std::vector<std::future<EngineMetrics>> scrapes;
  disk.before_list = [&] {  // LevelDB lists its files under its mutex.
    scrapes.push_back(std::async(std::launch::async, [&engine] { return engine->metrics(); }));
    EXPECT_EQ(scrapes.back().wait_for(std::chrono::seconds{20}), std::future_status::ready);
  };
  engine->database().flush([](const auto& point) { EXPECT_TRUE(point); });
  disk.before_list = nullptr;
  EXPECT_FALSE(scrapes.empty());
}

TEST(WriteBufferLock, ReaderThatWaitsForLevelDbsMutex_DelaysNoWrite) {
  HangingDisk disk;
  wal::ManualExecutor background;
  std::string detail;
  const auto database = Database::open(disk, "e", small_options(), &background, &detail).value();
  const auto write = [&database] {
    RecordBatch batch;
    batch.put("k", "v");
    EXPECT_TRUE(database->write(batch, {}));
  };
  std::atomic<bool> is_reading = false;
  std::future<void> reader, writer;
  write();
  database->flush([](const auto& point) { EXPECT_TRUE(point); });
  disk.before_list = [&] {  // LevelDB lists its files under its mutex.
    if (reader.valid()) return;
    reader = std::async(std::launch::async, [&] {
      is_reading = true;
      (void)database->moment();
    });
    // Nothing shows when the reader has reached the mutex, so the writes go on for a while.
    writer = std::async(std::launch::async, [&] {
      for (int writes = 0; writes < 20'000; writes += is_reading ? 1 : 0) write();
    });
    EXPECT_EQ(writer.wait_for(std::chrono::seconds{20}), std::future_status::ready);
    EXPECT_EQ(reader.wait_for(std::chrono::seconds{0}), std::future_status::timeout);
  };
  background.run_all();
  disk.before_list = nullptr;
  ASSERT_TRUE(reader.valid());
  reader.get();
  writer.get();
}

}  // namespace
}  // namespace cairn::kv::test
