// A backup is a snapshot of a group, without the records of the backup schedule.
#pragma once

#include <cstdint>
#include <memory>

#include "kv/command/codec/feature_level.h"
#include "kv/engine/engine.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

/// Returns the newest level up to `level` that has changed the state. A backup names no higher one,
/// so that every version which knows all its records restores it. A restored cluster raises its
/// level by itself.
[[nodiscard]] constexpr FeatureLevel backup_level_at(FeatureLevel level) {
  return level == kEleventhLevel ? kTenthLevel : level;
}

[[nodiscard]] EngineResult<std::unique_ptr<SnapshotSource>> take_backup_source(
    const Database& database, std::uint64_t cluster, raft::GroupId group, const CutPoint* cut);

}  // namespace cairn::kv
