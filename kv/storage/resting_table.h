// A table whose reads let the background rest, as its writes do.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "kv/storage/leveldb_env.h"

namespace cairn::kv {

/// A merge of deleted keys writes next to nothing, so its reads have to show that it advances. The
/// reads that open a table may hold LevelDB's mutex, and are too few to rest.
class RestingTable final : public LevelDbBase<leveldb::RandomAccessFile> {
 public:
  RestingTable(std::unique_ptr<leveldb::RandomAccessFile> table, const LevelDbEnv& env)
      : table_(std::move(table)), env_(env) {}

  leveldb::Status Read(std::uint64_t offset, std::size_t n, leveldb::Slice* result,
                       char* scratch) const noexcept override {
    constexpr std::uint64_t kReadsPerRest = 64;
    if (++reads_ % kReadsPerRest == 0) env_.rest();  // Other threads than the background go on.
    return table_->Read(offset, n, result, scratch);
  }

 private:
  const std::unique_ptr<leveldb::RandomAccessFile> table_;
  const LevelDbEnv& env_;
  mutable std::atomic<std::uint64_t> reads_{0};
};

}  // namespace cairn::kv
