// Chooses the handovers that lead to a number of equal partitions. It is pure and uses only
// integers, so every node finds the same moves.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "kv/cluster/placement/cluster_record.h"

namespace cairn::kv {

/// Returns the handover that brings the map closer to `count` equal partitions, or nullopt if it
/// has them. The receiver is a partition of the map, or the next new partition.
[[nodiscard]] std::optional<Move> next_move(const PartitionMap& map, std::uint32_t count);
/// Returns all the moves that next_move() would give one by one.
[[nodiscard]] std::vector<Move> all_moves(const PartitionMap& map, std::uint32_t count);
/// Returns the total hash space that partitions own beyond an equal split, out of 2^48.
[[nodiscard]] std::uint64_t surplus_of(const PartitionMap& map, std::uint32_t count);

}  // namespace cairn::kv
