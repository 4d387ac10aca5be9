// Whether a stopped node's directory is whole, and what to do if it is not. Nothing in it is
// changed; its lock is held meanwhile.
#pragma once

#include <string>

#include "cairn/kv/restore.h"
#include "kv/offline/backups/backup_file.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// Identity files, every block of every table, the whole log, what log and engine say of each
/// other, every record of the state, and the event files. The error is kLocked (a node runs there),
/// kForeign (not a data directory), or kIo.
[[nodiscard]] Result<DirectoryReport> verify_directory(wal::FileSystem& files,
                                                       const std::string& dir);

}  // namespace cairn::kv
