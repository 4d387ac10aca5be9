// A file with a few keys from within each long range of deleted keys in the tables, so that a start
// finds those ranges again (kv/FORMAT.md). The keys only say where to look. The file is never
// synced, and it does no harm if it is missing, damaged or out of date.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "wal/file_system.h"

namespace cairn::kv {

/// Loads and saves the hint file. Only one thread at a time may use it.
class GapHints {
 public:
  /// `directory` is the database's directory, which holds the hint file.
  GapHints(wal::FileSystem& files, const std::string& directory)
      : files_(files), path_(directory + "/deleted-ranges") {}

  /// Returns the saved keys, or nullopt if the file is missing or damaged.
  [[nodiscard]] std::optional<std::set<std::string>> load();
  /// Writes the file, unless it has these keys already.
  void save(const std::set<std::string>& keys);

 private:
  wal::FileSystem& files_;
  const std::string path_;
  std::optional<std::set<std::string>> saved_;
};

}  // namespace cairn::kv
