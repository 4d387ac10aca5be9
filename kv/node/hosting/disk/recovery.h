// Checks at startup that the log and the engine are consistent, and derives the initial state of
// each Raft core.
#pragma once

#include <string>
#include <string_view>

#include "kv/cluster/membership.h"
#include "kv/engine/engine.h"
#include "raft/core.h"
#include "wal/wal.h"

namespace cairn::kv {

/// The log keeps this as the configuration of a group whose replica is being removed.
inline constexpr std::string_view kRetiredConfig = "retired";

/// Translates an error of the log or the engine into a public one.
[[nodiscard]] Error data_error(const boost::system::error_code& code, const std::string& detail);
/// Fails if the data directory once had a log and has lost it. `noted` says whether the identity
/// file records that a log exists.
[[nodiscard]] Result<void> look_for_log(wal::FileSystem& files, const std::string& dir, bool noted);
/// Fails if LevelDB's manifest has lost its last edits. LevelDB would otherwise delete tables whose
/// entries have already been trimmed from the write-ahead log.
[[nodiscard]] Result<void> look_at_manifest(wal::FileSystem& files, const std::string& dir,
                                            const wal::Wal& wal);
/// Whether the log holds every wanted group from its first entry on, so that the database can be
/// rebuilt from it.
[[nodiscard]] bool log_has_all(const wal::Wal& wal, const Membership& membership);
/// Returns the initial state of the group's Raft core, and completes a snapshot install that a
/// crash interrupted. `log` is null if the log does not know the group. Raises `newest` to the
/// group's highest revision, applied or not.
[[nodiscard]] Result<raft::Restored> restore_group(wal::Wal& wal, const EngineGroup& state,
                                                   const wal::RecoveredGroup* log,
                                                   const PartitionMap& map, Revision& newest);

}  // namespace cairn::kv
