// LevelDB's seek compactions are deferred while only writes look keys up. LevelDB does no other
// work meanwhile, so a test hangs if somebody waits for it without ending the deferral.
#include <gtest/gtest.h>

#include <cstdint>
#include <future>
#include <memory>
#include <string>

#include "kv/engine/storage/database.h"
#include "wal/memory_file_system.h"
#include "wal/thread_executor.h"

namespace cairn::kv::test {
namespace {

class SeekCompaction : public ::testing::Test {
 protected:
  static constexpr int kLookUps = 300;

  /// Makes two tables that overlap, and then has LevelDB ask for their merge.
  void defer_one(wal::Executor* background = nullptr) {
    std::string detail;
    const EngineOptions options{.compression = TableCompression::kOnceAllowed};
    database_ = *Database::open(disk_, "d", options, background, &detail);
    ASSERT_TRUE(add_table() && add_table());
    changes_ = disk_.changes();
    look_up_for_writes();
    std::promise<void> idle;
    thread_.post([&idle] { idle.set_value(); });
    idle.get_future().get();
  }
  bool add_table() {
    RecordBatch batch;
    for (const char* key : {"a", "z"}) batch.put(key, "value");
    if (!database_->write(batch, {})) return false;
    std::promise<bool> done;
    database_->flush([&done](const auto& point) { done.set_value(point.has_value()); });
    return done.get_future().get();
  }
  void look_up_for_writes() {
    for (int i = 0; i < kLookUps; ++i) ASSERT_FALSE(*database_->get("m", &value_));
  }
  [[nodiscard]] bool has_merged() { return disk_.changes() != changes_; }

  wal::MemoryFileSystem disk_;
  wal::ThreadExecutor thread_{"background"};
  std::unique_ptr<Database> database_;
  std::uint64_t changes_ = 0;
  std::string value_;
};

TEST_F(SeekCompaction, ThatOnlyWritesAskFor_IsDeferred_AndDroppedAtClose) {
  defer_one();
  database_.reset();
  EXPECT_FALSE(has_merged());
}

TEST_F(SeekCompaction, RunsOnceGetsOutnumberTheWrites) {
  defer_one();
  for (int i = 0; i < 2 * kLookUps; ++i) ASSERT_FALSE(*database_->get_cached("m", &value_));
  EXPECT_TRUE(has_merged());
}

TEST_F(SeekCompaction, RunsOnceScansOutnumberTheWrites) {
  defer_one();
  for (int i = 0; i < 2 * kLookUps; ++i)
    ASSERT_TRUE(Cursor(*database_, "", nullptr, false).valid());
  EXPECT_TRUE(has_merged());
}

TEST_F(SeekCompaction, RunsWhenAFullDiskNeedsTheMerge) {
  defer_one();
  database_->merge_at("m");
  EXPECT_TRUE(has_merged());
}

TEST_F(SeekCompaction, DelaysNeitherFlushesNorTheMergeOfLevelZero) {
  defer_one();
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(add_table());
    look_up_for_writes();
    ASSERT_LT(database_->level0_files(), 4);
  }
}

TEST_F(SeekCompaction, DoesNotDelayAManualCompaction) {
  defer_one(&thread_);
  ASSERT_FALSE(has_merged());
  EXPECT_TRUE(database_->compact(KeyRange{"a", "zz"}));
  EXPECT_TRUE(has_merged());
}

TEST_F(SeekCompaction, DoesNotDelayTheReopeningForCompression) {
  defer_one(&thread_);
  ASSERT_FALSE(has_merged());
  database_->allow_compression();
  EXPECT_TRUE(add_table());
}

}  // namespace
}  // namespace cairn::kv::test
