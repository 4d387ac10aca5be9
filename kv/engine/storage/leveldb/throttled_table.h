// A table file whose reads, like table writes, let a compaction pause and report its progress.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "kv/engine/storage/leveldb/leveldb_env.h"

namespace cairn::kv {

/// A compaction of deleted keys writes almost nothing, so its reads have to report its progress.
/// The reads that open a table may hold LevelDB's mutex, but are too few to trigger a call of
/// rest().
class ThrottledTable final : public LevelDbBase<leveldb::RandomAccessFile> {
 public:
  ThrottledTable(std::unique_ptr<leveldb::RandomAccessFile> table, const LevelDbEnv& env)
      : table_(std::move(table)), env_(env) {}

  leveldb::Status Read(std::uint64_t offset, std::size_t n, leveldb::Slice* result,
                       char* scratch) const noexcept override {
    constexpr std::uint64_t kReadsPerRest = 64;
    if (++reads_ % kReadsPerRest == 0) env_.rest();  // Only the background thread pauses.
    return table_->Read(offset, n, result, scratch);
  }

 private:
  const std::unique_ptr<leveldb::RandomAccessFile> table_;
  const LevelDbEnv& env_;
  mutable std::atomic<std::uint64_t> reads_{0};
};

}  // namespace cairn::kv
