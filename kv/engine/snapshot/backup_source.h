// A backup is written at the lowest feature level that its records need, so that older versions
// read it for as long as they can. A restored cluster raises its level by itself.
#pragma once

#include <cstdint>
#include <memory>

#include "kv/command/codec/feature_level.h"
#include "kv/engine/core/schema.h"
#include "kv/engine/engine.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

/// Returns the lowest level that can hold a group's records, leaving out the dispensable ones.
[[nodiscard]] EngineResult<FeatureLevel> backup_level_of(const Database& database,
                                                         const Schema& schema, raft::GroupId group);

/// Returns a snapshot of the group, encoded at the level that backup_level_of() gives.
[[nodiscard]] EngineResult<std::unique_ptr<SnapshotSource>> take_backup_source(
    const Database& database, const Schema& schema, std::uint64_t cluster, raft::GroupId group,
    const CutPoint* cut);

}  // namespace cairn::kv
