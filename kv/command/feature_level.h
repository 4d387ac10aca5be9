// Feature levels number what a log entry may say and what applying it does. A group begins at level
// 1 and rises by a log entry once every member offers more (kv/node/peers/feature_levels.h). What a
// released level means never changes.
#pragma once

#include <cstdint>

namespace cairn::kv {

using FeatureLevel = std::uint16_t;

inline constexpr FeatureLevel kFirstLevel = 1;
/// Adds conditions on sets of revisions, and commands that are addressed to a table.
inline constexpr FeatureLevel kRevisionSetsLevel = 2;
/// Adds transactions, history, leases, locks and fences.
inline constexpr FeatureLevel kCoordinationLevel = 3;
/// Adds users, roles, tokens and quotas.
inline constexpr FeatureLevel kAccessLevel = 4;
/// kv/FORMAT.md lists what it adds.
inline constexpr FeatureLevel kFifthLevel = 5;
/// From here on a node may compress its tables and its event log.
inline constexpr FeatureLevel kCompressionLevel = kFifthLevel;
/// kv/FORMAT.md lists what it adds. Each feature names it by an alias of its own.
inline constexpr FeatureLevel kSixthLevel = 6;

/// The highest level that this build can apply.
inline constexpr FeatureLevel kNewestLevel = kSixthLevel;

}  // namespace cairn::kv
