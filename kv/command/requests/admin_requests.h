// Describes the requests that show or change the cluster and its nodes.
#pragma once

#include "kv/command/requests/description.h"

namespace cairn::kv {

template <>
struct FieldList<NewMember> : FieldListOf<NewMember> {
  static constexpr std::string_view kName = "NewMember";
  static constexpr std::string_view kHint = "a node to add has id, peer, learner";
  static void list(auto& f, auto& x) {
    f(1, "id", x.id);
    f(2, "peer", x.peer, style::kAddress);
    f(3, "learner", x.learner);
  }
};

template <>
struct FieldList<Member> : FieldListOf<Member> {
  static constexpr std::string_view kName = "MemberAddress";
  static constexpr std::string_view kHint = "a node's new address has id, peer";
  static void list(auto& f, auto& x) {
    f(1, "id", x.id);
    f(2, "peer", x.peer, style::kAddress);
  }
};

template <>
struct FieldList<MemberZone> : FieldListOf<MemberZone> {
  static constexpr std::string_view kName = "MemberZone";
  static void list(auto& f, auto& x) {
    f(1, "id", x.id);
    f(2, "zone", x.zone);
  }
};

template <>
struct FieldList<MemberChange> : FieldListOf<MemberChange> {
  static constexpr std::string_view kName = "MemberChange";
  static void list(auto& f, auto& x) {
    f(1, "add", x.add);
    f(2, "remove", x.remove);
    f(3, "update", x.update);
    f(4, "replicas", x.replicas, style::range(1, 255));
    f(5, "dry_run", x.dry_run);
    f(6, x.promote);
    f(7, x.timeout);
    f(8, x.explain);
    f(9, "zones", x.zones);
  }
};

template <>
struct FieldList<PlanPhase> : FieldListOf<PlanPhase> {
  static constexpr std::string_view kName = "PlanPhase";
  static void list(auto& f, auto& x) {
    f(1, "phase", x.name);
    f(2, "voters", x.voters);
    f(3, "and_majority_of", x.also, style::kIfSet);
    f(4, "failures_tolerated", x.failures_tolerated);
  }
};

template <>
struct FieldList<GroupPlan> : FieldListOf<GroupPlan> {
  static constexpr std::string_view kName = "GroupPlan";
  static void list(auto& f, auto& x) {
    f(1, x.metadata);
    f(2, x.partition);
    f.json("id", PartitionName{x.metadata, x.partition});
    f(3, "voters_before", x.voters_before);
    f(4, "voters_after", x.voters_after);
    f(5, "learners_after", x.learners_after);
    f(6, "bytes_to_ship", x.bytes_to_ship, style::kQuoted);
    f(7, "phases", x.phases);
  }
};

template <>
struct FieldList<MemberPlan> : FieldListOf<MemberPlan> {
  static constexpr std::string_view kName = "MemberPlan";
  static void list(auto& f, auto& x) {
    f(1, "change", x.change, style::kQuoted | style::kOrNull);
    f.json("dry_run", x.change == 0);
    f(2, "failures_tolerated", x.failures_tolerated);
    f(3, "bytes_to_ship", x.bytes_to_ship, style::kQuoted);
    f(4, "partitions", x.groups);
    f(5, x.revision);
    f(6, x.timing);
    f(7, "warnings", x.warnings, style::kIfSet);
  }
};

void audit_member_change(const MemberChange& change, AuditRecord& record);

template <>
struct RequestTraits<MemberChange> : AdminTraits<MemberChange> {
  static constexpr const char* kName = "members";
  static constexpr Subject kSubject = Subject::kCluster;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& x) { return x.dry_run ? Effect::kNone : Effect::kEachTime; }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kBefore; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.administrator(); }
  static void audit(const Asked& x, AuditRecord& record) { audit_member_change(x, record); }
};

template <>
struct FieldList<ReshardRequest> : FieldListOf<ReshardRequest> {
  static constexpr std::string_view kName = "ReshardRequest";
  static void list(auto& f, auto& x) {
    f(1, "count", x.count, style::kRequired | style::range(1, 4096));
    f(2, "dry_run", x.dry_run);
    f(3, x.timeout);
    f(4, x.explain);
  }
};

template <>
struct FieldList<IntervalView> : FieldListOf<IntervalView> {
  static constexpr std::string_view kName = "HashInterval";
  static void list(auto& f, auto& x) {
    f(1, "first", x.first, style::kQuoted);
    f(2, "last", x.last, style::kQuoted);
  }
};

template <>
struct FieldList<KeyMove> : FieldListOf<KeyMove> {
  static constexpr std::string_view kName = "KeyMove";
  static void list(auto& f, auto& x) {
    f(1, "from", x.from);
    f(2, "to", x.to);
    f(3, "intervals", x.intervals);
    f(4, "bytes", x.bytes, style::kQuoted);
  }
};

template <>
struct FieldList<DiskPlan> : FieldListOf<DiskPlan> {
  static constexpr std::string_view kName = "DiskPlan";
  static void list(auto& f, auto& x) {
    f(1, "node", x.node);
    f(2, "needed_bytes", x.needed_bytes, style::kQuoted);
    f(3, "room_bytes", x.room_bytes, style::kQuoted);
  }
};

template <>
struct FieldList<ReshardPlan> : FieldListOf<ReshardPlan> {
  static constexpr std::string_view kName = "ReshardPlan";
  static void list(auto& f, auto& x) {
    f(1, "change", x.change, style::kQuoted | style::kOrNull);
    f.json("dry_run", x.change == 0);
    f(2, "from", x.from);
    f(3, "to", x.to);
    f(4, "bytes", x.bytes, style::kQuoted);
    f(5, "seconds", x.duration);
    f(6, "moves", x.moves);
    f(7, x.revision);
    f(8, x.timing);
    f(9, "disks", x.disks, style::kIfSet);
    f(10, "warnings", x.warnings, style::kIfSet);
  }
};

template <>
struct RequestTraits<ReshardRequest> : AdminTraits<ReshardRequest> {
  static constexpr const char* kName = "partitions";
  static constexpr Subject kSubject = Subject::kCluster;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  /// Only a dry run is retried, because a late retry could overwrite somebody's newer request.
  static Effect effect(const Asked& x) { return x.dry_run ? Effect::kNone : Effect::kEachTime; }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kBefore; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.administrator(); }
  static void audit(const Asked& x, AuditRecord& record) {
    if (x.dry_run)
      record.read("partitions.plan");
    else
      record.act("partitions.set").number("count", x.count);
  }
};

template <>
struct FieldList<MoveLeaderRequest> : FieldListOf<MoveLeaderRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.partition);
    f(2, x.to);
    f(3, x.timeout);
    f(4, x.explain);
  }
};

template <>
struct FieldList<PartitionLeader> : FieldListOf<PartitionLeader> {
  static constexpr std::string_view kName = "PartitionLeader";
  static void list(auto& f, auto& x) {
    f(1, "partition", x.partition);
    f(2, "leader", x.leader);
    f(3, x.revision);
    f(4, x.timing);
  }
};

template <>
struct RequestTraits<MoveLeaderRequest> : AdminTraits<MoveLeaderRequest> {
  static constexpr const char* kName = "move-leader";
  static constexpr Subject kSubject = Subject::kCluster;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& /*x*/) { return Effect::kEachTime; }
  static RoutingKey routing_key(const Asked& x) {
    return {.kind = RoutingKey::Kind::kPartition, .id = x.partition};
  }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kBefore; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.administrator(); }
  static void audit(const Asked& x, AuditRecord& record) {
    record.act("move_leader").number("partition", x.partition).id("member", x.to);
  }
};

template <>
struct FieldList<StateComparison> : FieldListOf<StateComparison> {
  static constexpr std::string_view kName = "StateComparison";
  static void list(auto& f, auto& x) {
    f(1, x.partition);
    f(2, x.metadata);
    f(3, "node", x.node, style::kRequired);
    f(4, "deep", x.deep);
    f(5, x.heal);
    f(6, x.timeout);
    f(7, x.explain);
  }
};

template <>
struct FieldList<StateDifference> : FieldListOf<StateDifference> {
  static constexpr std::string_view kName = "StateDifference";
  static void list(auto& f, auto& x) {
    f(1, "key", x.key, style::kBytes);
    f(2, "revision", x.revision, style::kOrNull);
    f(3, "revision_against", x.revision_against, style::kOrNull);
  }
};

template <>
struct FieldList<StateReport> : FieldListOf<StateReport> {
  static constexpr std::string_view kName = "StateReport";
  static void list(auto& f, auto& x) {
    f(1, x.partition);
    f(2, x.metadata);
    f.json("partition", PartitionName{x.metadata, x.partition});
    f(3, "node", x.node);
    f(4, "against", x.against);
    f(5, "index", x.index, style::kQuoted);
    f(6, "quarantined", x.quarantined);
    f(7, "sessions", x.sessions);
    f(8, "buckets", x.buckets);
    f(9, "differing", x.differing, style::kQuoted);
    f(10, "healed", x.healed, style::kQuoted);
    f(11, "keys", x.keys);
    f(12, x.revision);
    f(13, x.timing);
  }
};

template <>
struct RequestTraits<StateComparison> : AdminTraits<StateComparison> {
  static constexpr const char* kName = "compare-states";
  static constexpr Subject kSubject = Subject::kCluster;
  static constexpr std::chrono::milliseconds kJobTimeout = std::chrono::minutes{10};
  static Effect effect(const Asked& x) { return x.heal ? Effect::kOnce : Effect::kNone; }
  static RoutingKey routing_key(const Asked& x) {
    return {.kind = RoutingKey::Kind::kPartition, .id = x.metadata ? 0 : x.partition};
  }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kBefore; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.administrator(); }
  static void audit(const Asked& x, AuditRecord& record) {
    record.act("compare_states").number("partition", x.metadata ? 0 : x.partition);
  }
};

template <>
struct FieldList<ClusterRequest> : FieldListOf<ClusterRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.timeout);
    f(2, x.explain);
  }
};

template <>
struct FieldList<NodeView> : FieldListOf<NodeView> {
  static constexpr std::string_view kName = "NodeView";
  static constexpr std::size_t kLocalMembers = 1;  // refuses_writes
  static void list(auto& f, auto& x) {
    f(1, "id", x.id);
    f(2, "http", x.http);
    f(3, "peer", x.peer);
    f(4, "client", x.client);
    f(5, "state", x.state);
    f(6, "membership", x.membership);
    f(7, "learner", x.learner);
    f(8, "etcd", x.etcd, style::kIfSet);
    f(9, "zone", x.zone, style::kIfSet);
    f(10, "vacated", x.vacated, style::kIfSet);
    f(11, "stalled", x.stalled, style::kIfSet);
  }
};

template <>
struct FieldList<ReplicaView> : FieldListOf<ReplicaView> {
  static constexpr std::string_view kName = "ReplicaView";
  static void list(auto& f, auto& x) {
    f(1, "node", x.node);
    f(2, "match", x.match, style::kQuoted);
    f(3, "state", x.state);
    f(4, "role", x.role);
    f(5, "diverged", x.diverged);
  }
};

template <>
struct FieldList<PartitionView> : FieldListOf<PartitionView> {
  static constexpr std::string_view kName = "PartitionView";
  static void list(auto& f, auto& x) {
    f(1, "id", x.id);
    f(2, "leader", x.leader, style::kOrNull);
    f(3, "term", x.term, style::kQuoted);
    f(4, "commit", x.commit, style::kQuoted);
    f(5, "applied", x.applied, style::kQuoted);
    f(6, "replicas", x.replicas);
    f(7, "joint", x.joint);
    f(8, "wanted", x.wanted);
    f(9, "undecided", x.undecided);
    f(10, "oldest_undecided_ms", x.oldest_undecided_ms);
    f(11, "intervals", x.intervals, style::kIfSet);
  }
};

template <>
struct FieldList<ReshardingView> : FieldListOf<ReshardingView> {
  static constexpr std::string_view kName = "Resharding";
  static void list(auto& f, auto& x) {
    f(1, "to", x.to);
    f(2, "percent", x.percent);
    f(3, "moves_done", x.moves_done);
    f(4, "move", x.move);
    f(5, "obstacle", x.obstacle, style::kIfSet);
  }
};

template <>
struct FieldList<ClusterView> : FieldListOf<ClusterView> {
  static constexpr std::string_view kName = "Cluster";
  static void list(auto& f, auto& x) {
    f(1, "cluster_id", x.cluster_id);
    f(2, "node", x.node);
    f(3, "nodes", x.nodes);
    f(4, "epoch", x.epoch, style::kQuoted);
    f(5, "change_under_way", x.change_under_way);
    f(6, "replicas", x.replicas);
    f(7, "partitions", x.partitions);
    f(8, x.revision);
    f(9, x.timing);
    f(10, "resharding", x.resharding);
    f(11, "emptied", x.emptied, style::kIfSet);
    f(12, "metadata_nodes", x.metadata_nodes, style::kIfSet);
  }
};

template <>
struct RequestTraits<ClusterRequest> : AdminTraits<ClusterRequest> {
  static constexpr const char* kName = "cluster";
  static constexpr Subject kSubject = Subject::kReport;
  static constexpr std::chrono::milliseconds kJobTimeout = std::chrono::seconds{1};
  static Effect effect(const Asked& /*x*/) { return Effect::kNone; }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kRead; }
  static bool needs(const Asked& /*x*/, NeedList& /*list*/) { return true; }
  static void audit(const Asked& /*x*/, AuditRecord& record) { record.read("inspect"); }
};

template <>
struct FieldList<CompactRequest> : FieldListOf<CompactRequest> {
  static constexpr std::string_view kName = "CompactRequest";
  static constexpr std::string_view kHint = "a compaction takes none";
  static void list(auto& f, auto& x) {
    f(1, x.node);
    f(2, x.timeout);
    f(3, x.explain);
  }
};

template <>
struct FieldList<CompactResult> : FieldListOf<CompactResult> {
  static constexpr std::string_view kName = "Compaction";
  static void list(auto& f, auto& x) {
    f(1, "bytes_before", x.bytes_before, style::kQuoted);
    f(2, "bytes_after", x.bytes_after, style::kQuoted);
    f(3, x.revision);
    f(4, x.timing);
    f(5, "bytes_left", x.bytes_left, style::kQuoted | style::only_if(x.bytes_left != 0));
  }
};

template <>
struct RequestTraits<CompactRequest> : AdminTraits<CompactRequest> {
  static constexpr const char* kName = "compact";
  static constexpr Subject kSubject = Subject::kDatabase;
  static constexpr std::chrono::milliseconds kJobTimeout = std::chrono::hours{24};
  /// The request is retried only if it names a node. Otherwise a retry could compact a second node.
  static Effect effect(const Asked& x) { return x.node != 0 ? Effect::kNone : Effect::kEachTime; }
  static RoutingKey routing_key(const Asked& x) { return RoutingKey::of_node(x.node); }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kBefore; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.administrator(); }
  static void audit(const Asked& /*x*/, AuditRecord& record) { record.act("compact"); }
};

template <>
struct FieldList<DrainRequest> : FieldListOf<DrainRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.node);
    f(2, x.on);
    f(3, x.timeout);
    f(4, x.explain);
  }
};

template <>
struct FieldList<DrainResult> : FieldListOf<DrainResult> {
  static void list(auto& f, auto& x) {
    f(1, x.node);
    f(2, x.revision);
    f(3, x.timing);
  }
};

template <>
struct RequestTraits<DrainRequest> : AdminTraits<DrainRequest> {
  static constexpr const char* kName = "drain";
  static constexpr Subject kSubject = Subject::kOperation;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  /// The request is retried only if it names a node. Otherwise a retry could drain a second node.
  static Effect effect(const Asked& x) { return x.node != 0 ? Effect::kOnce : Effect::kEachTime; }
  static RoutingKey routing_key(const Asked& x) { return RoutingKey::of_node(x.node); }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kNone; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.administrator(); }
  static void audit(const Asked& x, AuditRecord& record) { record.act(x.on ? "drain" : "undrain"); }
};

}  // namespace cairn::kv
