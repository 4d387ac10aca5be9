// An ordered map on disk, for work that must not hold all its records in memory.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/storage/database.h"

namespace cairn::kv {

/// The first error of the disk is kept in status(). After it, all other calls do nothing.
class ScratchMap {
 public:
  /// Creates the map's files in `directory`. The destructor removes that directory.
  ScratchMap(wal::FileSystem& files, std::string directory);
  ~ScratchMap();

  void put(std::string_view key, std::string_view value);
  void erase(std::string_view key);
  [[nodiscard]] std::optional<std::string> find(std::string_view key);
  /// Returns a cursor at the first key with that prefix. The map must not change while it lives.
  [[nodiscard]] EngineResult<std::unique_ptr<Cursor>> walk(std::string_view prefix) const;
  [[nodiscard]] const EngineResult<void>& status() const { return status_; }

 private:
  void write(std::size_t bytes);

  wal::FileSystem& files_;
  const std::string directory_;
  std::unique_ptr<Database> database_;
  RecordBatch batch_;
  std::size_t unflushed_ = 0;
  EngineResult<void> status_;
};

}  // namespace cairn::kv
