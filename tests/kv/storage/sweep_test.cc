// The sweep of an idle store rewrites the tables that hold garbage, and no others.
#include <gtest/gtest.h>

#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <string>

#include "kv/engine/storage/database.h"
#include "wal/memory_file_system.h"
#include "wal/thread_executor.h"

namespace cairn::kv::test {
namespace {

class TableSweep : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string detail;
    const EngineOptions options{.write_buffer_bytes = 64u << 20,
                                .compression = TableCompression::kOnceAllowed};
    database_ = *Database::open(disk_, "d", options, &thread_, &detail);
  }
  /// Its records are small, so that the table's filter and index are larger than a sample.
  void add_table(const std::string& prefix) {
    RecordBatch batch;
    const std::string value(60, 'v');  // about the least that an item takes
    for (int i = 100'000; i < 350'000; ++i) batch.put(prefix + std::to_string(i), value);
    ASSERT_TRUE(database_->write(batch, {}));
    std::promise<bool> done;
    database_->flush([&done](const auto& point) { done.set_value(point.has_value()); });
    ASSERT_TRUE(done.get_future().get());
  }
  void sweep_from(std::optional<std::string> from) {
    while (from) from = database_->sweep(*from, true).value();
  }

  wal::MemoryFileSystem disk_;
  wal::ThreadExecutor thread_{"background"};
  std::unique_ptr<Database> database_;
};

TEST_F(TableSweep, DoesNotTakeTheIndexAtTheEndOfATableForGarbage) {
  add_table("a");
  add_table("b");
  const std::uint64_t changes = disk_.changes();
  for (const char* from : {"a349000", "b349000", ""}) {
    sweep_from(from);
    ASSERT_EQ(disk_.changes(), changes) << from;
  }
}

TEST_F(TableSweep, FreesOverwrittenRecords) {
  add_table("a");
  const std::uint64_t live = database_->all_table_bytes();
  add_table("a");
  ASSERT_GT(database_->all_table_bytes(), live * 3 / 2);
  sweep_from("");
  EXPECT_LT(database_->all_table_bytes(), live * 5 / 4);
}

}  // namespace
}  // namespace cairn::kv::test
