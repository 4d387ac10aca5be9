// Saves what a database holds in memory after it has run out of room. LevelDB never writes again
// after an error, but can still be read. So a second instance is opened on the same files, and gets
// the records in which the two differ in one flush, which a crash leaves either whole or undone.
#pragma once

#include <set>
#include <string>
#include <utility>

#include "kv/engine/storage/common/types.h"
#include "wal/file_system.h"

namespace cairn::kv {

class Database;

class FailedFlush {
 public:
  enum class Outcome { kSaved, kLacksRoom, kFailed };

  FailedFlush(wal::FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  /// Blocks while it reads all tables. `failed` stays readable whatever the outcome, and must be
  /// the same at each call.
  [[nodiscard]] Outcome retry(const Database& failed, TableCompression compression);

 private:
  wal::FileSystem& files_;
  const std::string directory_;
  std::set<std::string> kept_paths_;  // The failed database may read these.
};

}  // namespace cairn::kv
