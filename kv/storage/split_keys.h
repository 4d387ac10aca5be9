// Repairs at a start the keys that neighbouring tables share, which a crash or an earlier release
// may have left. deletion_guard.h explains the danger.
#pragma once

#include <leveldb/db.h>

#include <string>

#include "kv/storage/leveldb_env.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// Returns OK if the key is present, NotFound if it is absent, and otherwise why it is unknown.
[[nodiscard]] leveldb::Status probe_key(leveldb::DB& db, const leveldb::Snapshot* snapshot,
                                        const std::string& key);

/// Call it before LevelDB is opened on `env`. It gives LevelDB a log that deletes each absent split
/// key again. LevelDB makes a table of a log before its first merge, even if level 0 is full.
[[nodiscard]] leveldb::Status repair_split_keys(wal::FileSystem& files,
                                                const std::string& directory, LevelDbEnv& env);

}  // namespace cairn::kv
