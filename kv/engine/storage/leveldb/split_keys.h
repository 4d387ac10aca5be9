// The startup repair of keys whose versions span two neighbouring tables. A crash or an earlier
// release may have left such keys. deletion_guard.h explains the danger.
#pragma once

#include <leveldb/db.h>

#include <string>

#include "kv/engine/storage/leveldb/leveldb_env.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// Returns OK if the key is present, NotFound if it is absent, and otherwise why it is unknown.
[[nodiscard]] leveldb::Status probe_key(leveldb::DB& db, const leveldb::Snapshot* snapshot,
                                        const std::string& key);

/// Gives LevelDB a log that deletes each absent split key again. Call it before LevelDB is opened
/// on `env`. LevelDB flushes a recovered log to a table before any merge, even if level 0 is full.
[[nodiscard]] leveldb::Status repair_split_keys(wal::FileSystem& files,
                                                const std::string& directory, LevelDbEnv& env);

}  // namespace cairn::kv
