// All parts of a node. They come in groups, and each group is a struct that extends the one below:
// runtime, disk, peers, replication, serve, members, leases, transactions, resharding. So a group
// can give its parts only those of its own or a lower group. The few calls upwards are events that
// node_parts.cc connects.
//
// Parts are destroyed from the top down, so whatever holds a view of the engine goes before it.
#pragma once

#include <vector>

#include "kv/service/resharding/resharding_parts.h"

namespace cairn::kv {

struct NodeParts : ReshardingParts {
  NodeParts(const NodeSeams& seams, Options options, Joining::Events joined);

 private:
  /// Lets go on whatever waits for a transaction across partitions.
  void transactions_moved(const std::vector<ApplyResult>& results);
};

}  // namespace cairn::kv
