// The leader that a node reports for a group of which it has a replica.
#pragma once

#include "kv/cluster/placement/member.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

/// Returns the replica's Raft leader, or kNobody. Falls back to the leader known from gossip if the
/// replica knows none and left_behind() holds. A replica removed from its group hears from no
/// leader and may linger for long, but its node must still forward requests.
[[nodiscard]] inline NodeNumber known_leader(const Leaders& leaders, const Replica& replica) {
  const NodeNumber heard = node_of(replica.core().leader());
  const bool goes_by_gossip = heard == raft::kNobody && leaders.left_behind(replica.group());
  return goes_by_gossip ? leaders.leader_of(replica.group()) : heard;
}

}  // namespace cairn::kv
