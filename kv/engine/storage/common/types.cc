#include "kv/engine/storage/common/types.h"

#include <algorithm>
#include <string>

namespace cairn::kv {
namespace {

// Boost's base class has no virtual destructor and needs none: this object is never deleted.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wnon-virtual-dtor"
class Category final : public boost::system::error_category {
 public:
  const char* name() const noexcept override { return "cairn.kv.engine"; }
  std::string message(int value) const override {
    switch (static_cast<EngineError>(value)) {
      case EngineError::kCorrupt:
        return "the database is corrupt";
      case EngineError::kNewerFormat:
        return "written in a newer format";
      case EngineError::kForeign:
        return "the database belongs to another cluster or node";
      case EngineError::kFailed:
        return "the database failed";
      case EngineError::kUnknownCommand:
        return "a command of a newer version";
      case EngineError::kBadChunk:
        return "a snapshot chunk is damaged or out of place";
      case EngineError::kSuperseded:
        return "a newer install began";
      case EngineError::kNoGroup:
        return "no such group here";
      case EngineError::kCompacted:
        return "that revision is no longer kept";
      case EngineError::kNotReached:
        return "that revision is not applied yet";
      case EngineError::kMoved:
        return "those keys belong to another partition";
    }
    return "unknown error";
  }
};
#pragma GCC diagnostic pop

}  // namespace

boost::system::error_code make_error_code(EngineError e) noexcept {
  static const Category category;
  return {static_cast<int>(e), category};
}

std::size_t table_file_bytes(std::size_t write_buffer_bytes) {
  return std::clamp<std::size_t>(write_buffer_bytes / 4, 1u << 20, 8u << 20);
}

/// The index and the filter take about a hundredth of a table with values of 1 KiB. With the
/// smallest values they take twice as much.
int open_tables_within(std::size_t memory_bytes, std::size_t descriptors,
                       std::size_t write_buffer_bytes) {
  constexpr std::size_t kOpenTablesMin = 512, kOpenTablesMax = 50'000;  // LevelDB's maximum
  const std::size_t tables = memory_bytes / (table_file_bytes(write_buffer_bytes) / 100);
  return static_cast<int>(
      std::min(std::clamp(tables, kOpenTablesMin, kOpenTablesMax), descriptors));
}

}  // namespace cairn::kv
