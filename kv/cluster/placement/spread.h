// Pure functions that balance replicas over nodes with few changes to the current placement.
#pragma once

#include <cstddef>
#include <vector>

#include "kv/cluster/placement/ring.h"

namespace cairn::kv {

/// Gives each row of `present` min(replicas, nodes) of these nodes, with as few in any one zone as
/// possible. Within that rule, the replicas and the leaders of the first `busy` rows are spread
/// evenly. Rows may be empty, or name nodes that are gone.
[[nodiscard]] ReplicaTable spread(const std::vector<PlacementNode>& nodes,
                                  const ReplicaTable& present, std::size_t busy,
                                  std::size_t replicas);

/// Returns the largest number of replicas, up to `most`, that survives the loss of any zone. If
/// none does, it returns `most`.
[[nodiscard]] std::size_t safest_width(const std::vector<PlacementNode>& nodes, std::size_t most);

/// Returns how many of `width` replicas the fullest zone has to hold. `width` is capped at the
/// number of nodes.
[[nodiscard]] std::size_t replicas_per_zone(const std::vector<PlacementNode>& nodes,
                                            std::size_t width);

/// Says whether a metadata group on `some` of `all` nodes has as many replicas as a partition, and
/// survives the loss of a node or a zone if a group on all nodes would.
[[nodiscard]] bool suffice_for_metadata(const std::vector<PlacementNode>& some,
                                        const std::vector<PlacementNode>& all,
                                        std::size_t replicas);

}  // namespace cairn::kv
