// What the database in a directory holds, without opening it for use: LevelDB writes a new manifest
// whenever it is opened, and removes all tables that the old one does not name. If that has lost
// its last edits, these are the newest data.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "kv/command/codec/feature_level.h"
#include "kv/engine/storage/leveldb/table_check.h"
#include "raft/types.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// There are tables that the manifest does not name: left by a crash, or it has lost edits. False
/// if CURRENT or the manifest cannot be read: LevelDB refuses those.
[[nodiscard]] bool has_unnamed_tables(wal::FileSystem& files, const std::string& directory);

/// Each group's applied index, as the tables say that the manifest names. Changes nothing in the
/// directory. nullopt: they cannot be read.
[[nodiscard]] std::optional<std::map<raft::GroupId, raft::Index>> look_at_groups(
    wal::FileSystem& files, const std::string& directory);
/// Returns the groups that have a recorded state hash. Opening the database gives one to the
/// others.
[[nodiscard]] std::optional<std::set<raft::GroupId>> look_at_hashed_groups(
    wal::FileSystem& files, const std::string& directory);
/// Returns the feature level that the database is labelled with, if there is one that can be read.
[[nodiscard]] std::optional<FeatureLevel> look_at_level(wal::FileSystem& files,
                                                        const std::string& directory);
/// Returns the size of each value file that the database records, by its number. Other value files
/// are what a crash has left. nullopt: the tables cannot be read.
[[nodiscard]] std::optional<std::map<std::uint64_t, std::uint64_t>> look_at_value_files(
    wal::FileSystem& files, const std::string& directory);
/// Checks one of those files. If it is damaged, the tables say whether a key needs the bytes.
[[nodiscard]] std::optional<FileFault> look_at_value_file(wal::FileSystem& files,
                                                          const std::string& directory,
                                                          std::uint64_t number,
                                                          std::uint64_t bytes);
/// Does what find_damage() does, and goes on to the recorded value files if the tables are sound.
/// Damage that no key needs is passed over.
[[nodiscard]] std::string find_engine_damage(wal::FileSystem& files, const std::string& directory,
                                             std::uint64_t bytes_max = 256ull << 20);

}  // namespace cairn::kv
