// A larger window for the sessions of nodes. Such a session carries all writes that a node forwards
// to a partition, and on a high-latency link thousands of them are in flight.
#pragma once

#include <cstdint>

#include "kv/command/codec/feature_level.h"

namespace cairn::kv {

/// From this level on, a command with Command::node_session may be kWideSessionFactor times as far
/// ahead of what its session has acknowledged.
inline constexpr FeatureLevel kWideSessionsLevel = kSixthLevel;
inline constexpr std::uint64_t kWideSessionFactor = 8;

}  // namespace cairn::kv
