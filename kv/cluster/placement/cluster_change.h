// From one cluster record to the next, and what the step means for each group. Pure: the metadata
// leader asks here, proposes the outcome, and the reconcilers carry it out.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "kv/cluster/placement/cluster_record.h"

namespace cairn::kv {

/// Errors: kBadRequest, kUnknownNode, kMemberExists, kChangeUnderWay, kUnchanged. While nodes join
/// or leave, the only change allowed is to remove nodes that are still joining, or to remove or
/// replace those of `awaited`, which are down and hold the change up.
[[nodiscard]] Result<ClusterRecord> with_change(const ClusterRecord& now,
                                                const MemberChange& change,
                                                const std::vector<NodeNumber>& awaited = {});
/// Like with_change(). But if a running node would lose a vote that one of `down` has afterwards,
/// that one is vacated, as if it had stayed down. It gets its share back when it has returned.
[[nodiscard]] Result<ClusterRecord> with_change_around(const std::vector<NodeNumber>& down,
                                                       ClusterRecord now,
                                                       const MemberChange& change,
                                                       const std::vector<NodeNumber>& awaited = {});
/// The learner gets votes: kUnknownNode, kUnchanged, kChangeUnderWay.
[[nodiscard]] Result<ClusterRecord> with_promoted(const ClusterRecord& now, NodeNumber node);
/// The node comes back with an empty directory of this incarnation, as a new member in the old
/// one's places. At any time.
[[nodiscard]] Result<ClusterRecord> with_rejoined(const ClusterRecord& now, NodeNumber node,
                                                  std::uint64_t incarnation);
/// A node that was added is met for the first time. At any time.
[[nodiscard]] Result<ClusterRecord> with_met(const ClusterRecord& now, NodeNumber node,
                                             std::uint64_t incarnation);
/// These nodes' peers dial them elsewhere from now on: kUnknownNode, kBadRequest, kUnchanged. At
/// any time.
[[nodiscard]] Result<ClusterRecord> with_addresses(const ClusterRecord& now,
                                                   const std::vector<Member>& members);
/// So many replicas of each partition are wanted. Nodes that get some, or lose some, count as
/// joining until that is done: kBadRequest, kUnchanged, kChangeUnderWay.
[[nodiscard]] Result<ClusterRecord> with_replicas(const ClusterRecord& now, std::uint32_t replicas);
/// These members get these zones, and replicas move as for with_replicas(): kUnknownNode,
/// kBadRequest, kUnchanged. At any time.
[[nodiscard]] Result<ClusterRecord> with_zones(const ClusterRecord& now,
                                               const std::vector<MemberZone>& zones);
/// All groups are as wanted: joining nodes are active, leaving ones gone.
[[nodiscard]] ClusterRecord with_settled(const ClusterRecord& now);

struct PlanFacts {
  std::function<bool(NodeNumber)> alive;
  std::function<std::uint64_t(raft::GroupId)> bytes;
  /// Who votes in the group as it is; empty where that is not known. Then those count who are
  /// wanted there and were met.
  std::function<std::vector<raft::NodeId>(raft::GroupId)> voters{};
};
[[nodiscard]] MemberPlan plan_of(const ClusterRecord& before, const ClusterRecord& after,
                                 const PlanFacts& facts);
/// No phase may leave a group without a living majority: kQuorumLost names the group.
[[nodiscard]] Result<void> check_plan(const MemberPlan& plan);

}  // namespace cairn::kv
