// A node's view of its cluster, and the requests that change the cluster.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/options.h"

namespace cairn::kv {

struct ReplicaView {
  std::uint64_t node = 0;
  std::uint64_t match = 0;  // Raft's match index; 0 unless this node is the leader
  std::string state{};      // leader, follower, probe, snapshot, stalled, partly_linked or unknown
  std::string role{};       // "voter" "learner" "leaving" (votes until the joint state is left);
                            // "wanted": assigned to the node, but its actual role is unknown here
  bool diverged = false;    // its state differs from the leader's, or from a majority's
                            // (known to the leader and to the replica itself)
};

/// The keys whose hashes lie from `first` to `last`, both included.
struct IntervalView {
  std::uint64_t first = 0, last = 0;
};

struct PartitionView {
  std::uint32_t id = 0;
  std::uint64_t leader = 0;  // 0: unknown
  std::uint64_t term = 0, commit = 0, applied = 0;
  std::vector<ReplicaView> replicas{};
  bool joint = false;                   // in joint consensus, as far as this node knows
  std::vector<std::uint64_t> wanted{};  // the assigned nodes, preferred leader first
  /// The number of cross-partition transactions that hold locks here, and the age of the oldest.
  std::uint64_t undecided = 0, oldest_undecided_ms = 0;
  std::vector<IntervalView> intervals{};
};

struct NodeView {
  std::uint64_t id = 0;
  std::string http{}, peer{};
  std::string state{};          // "self" "up" "down" "refused"
  std::string membership{};     // "joining" "active" "leaving"
  bool learner = false;         // holds data without a vote until it is promoted
  std::string client{};         // address of the native protocol; empty if none or unknown
  std::string etcd{};           // address of the etcd API; empty if none or unknown
  std::string zone{};           // the zone used for replica placement; empty if none
  bool vacated = false;         // The node stayed down, and other members have taken its replicas.
  bool stalled = false;         // The node is up but makes no progress, as on a hung disk.
  bool refuses_writes = false;  // Its disk is full or has failed. Only Store::cluster() sets it.
};

/// A move of keys from one partition to another.
struct KeyMove {
  std::uint32_t from = 0, to = 0;
  std::vector<IntervalView> intervals{};
  std::uint64_t bytes = 0;  // in a plan, an estimate; in a view, the bytes copied so far
};

/// How far a change of the number of partitions has come.
struct ReshardingView {
  std::uint32_t to = 0;
  std::uint32_t percent = 0;  // of the keys that have to move
  std::uint32_t moves_done = 0;
  std::optional<KeyMove> move{};  // the move in progress
  std::string obstacle{};         // what the change waits for, if anything
};

struct ClusterView {
  std::string cluster_id{};  // 16 hex digits
  std::uint64_t node = 0;
  std::vector<NodeView> nodes{};
  std::vector<PartitionView> partitions{};  // the partitions that serve keys
  std::uint64_t epoch = 0;                  // of the cluster record that this node knows
  bool change_under_way = false;            // nodes join or leave, as far as this node knows
  std::uint32_t replicas = 0;  // target per partition; 0: the cluster is not founded yet
  Revision revision = 0;       // always 0; every reply has this member
  TimingPtr timing{};
  std::optional<ReshardingView> resharding{};
  /// Partitions that have given all their keys away, and still keep leases or history.
  std::vector<PartitionView> emptied{};
  std::vector<std::uint64_t> metadata_nodes{};  // the wanted voters of the metadata group
};

/// Asks for the cluster's state, with each partition as its leader reports it. If a leader does not
/// answer within `timeout` (not given: one second), the view of the node that was asked is used.
struct ClusterRequest {
  using Reply = ClusterView;
  Timeout timeout{};
  bool explain = false;
};

struct NewMember {
  std::uint64_t id = 0;  // 1 .. 2^32 - 1, and not in use by a member
  std::string peer{};    // "host:port" that the others dial
  bool learner = false;  // no vote until Store::promote
};

struct MemberZone {
  std::uint64_t id = 0;
  std::string zone{};  // as Options::zone
};

struct MemberPlan;

/// A membership change. `add` and `remove` may be combined to replace nodes. A promotion, new
/// addresses or a new number of replicas must each be requested alone.
struct MemberChange {
  using Reply = MemberPlan;
  std::vector<NewMember> add{};
  std::vector<std::uint64_t> remove{};
  std::uint64_t promote = 0;  // a learner to make a voter; 0: none
  bool dry_run = false;       // only return the plan
  Timeout timeout{};
  /// New peer addresses of members that were restarted with another Options::peer. A majority must
  /// be connected.
  std::vector<Member> update{};
  /// The new number of replicas per partition, 1 .. 7, capped by the number of nodes. 0: no change.
  std::uint32_t replicas = 0;
  bool explain = false;
  /// New zones for members, alone or together with `add` and `remove`.
  std::vector<MemberZone> zones{};
};

/// One phase of a Raft group's change from its old voters to its new voters.
struct PlanPhase {
  std::string name{};                   // "now" "catch_up" "joint" "done"
  std::vector<std::uint64_t> voters{};  // a majority of these nodes must agree
  std::vector<std::uint64_t> also{};    // joint: a majority of these must agree as well
  std::int64_t failures_tolerated = 0;  // besides the nodes that are down now; -1: no quorum
};

struct GroupPlan {
  bool metadata = false;        // the metadata group, else a partition
  std::uint32_t partition = 0;  // unless `metadata`
  std::vector<std::uint64_t> voters_before{}, voters_after{}, learners_after{};
  std::vector<PlanPhase> phases{};  // "now" alone if nothing changes
  std::uint64_t bytes_to_ship = 0;  // an estimate
};

/// The plan of a membership change. The change proceeds in the background, even if leaders change;
/// cluster() shows its progress.
struct MemberPlan {
  std::uint64_t change = 0;  // epoch of the cluster record with the change; 0: dry run
  std::vector<GroupPlan> groups{};
  std::uint64_t bytes_to_ship = 0;
  std::int64_t failures_tolerated = 0;  // the least of all groups and phases
  Revision revision = 0;                // always 0; every reply has this member
  TimingPtr timing{};
  std::vector<std::string> warnings{};  // what is wrong with the result, or will hold it up
};

/// The disk space that resharding needs on one node.
struct DiskPlan {
  std::uint64_t node = 0;
  std::uint64_t needed_bytes = 0;             // at most, for tables, history and log
  std::optional<std::uint64_t> room_bytes{};  // free beyond the clients' reserve; empty: unknown
};

/// What a change of the number of partitions does. Its bytes and its duration are estimates.
struct ReshardPlan {
  std::uint64_t change = 0;  // epoch of a cluster record with the request; 0: dry run
  std::uint32_t from = 0, to = 0;
  std::vector<KeyMove> moves{};  // in their order
  std::uint64_t bytes = 0;       // of the keys and values that move
  std::chrono::milliseconds duration{0};
  Revision revision = 0;  // always 0; every reply has this member
  TimingPtr timing{};
  std::vector<DiskPlan> disks{};
  std::vector<std::string> warnings{};  // one for each bound that the change or its result exceeds
};

/// Splits or merges partitions while the cluster serves. It is answered once it is recorded, and
/// replaces an earlier request. ClusterView::resharding shows the progress. Asking for the present
/// number does nothing.
struct ReshardRequest {
  using Reply = ReshardPlan;
  std::uint32_t count = 0;  // 1 .. 4096
  bool dry_run = false;     // only return the plan
  Timeout timeout{};
  bool explain = false;
};

struct PartitionLeader {
  std::uint32_t partition = 0;
  std::uint64_t leader = 0;
  Revision revision = 0;  // always 0; every reply has this member
  TimingPtr timing{};
};

/// Hands the leadership of a partition to a voter that holds all of its log.
struct MoveLeaderRequest {
  using Reply = PartitionLeader;
  std::uint32_t partition = 0;
  std::uint64_t to = 0;
  Timeout timeout{};
  bool explain = false;
};

struct StateReport;

/// Compares a replica's state with its leader's, key by key, at one applied index.
struct StateComparison {
  using Reply = StateReport;
  std::uint32_t partition = 0;
  bool metadata = false;   // the metadata group, not a partition
  std::uint64_t node = 0;  // the node whose replica is compared; not the leader
  bool deep = false;       // compare every key, even if the stored hashes agree
  bool heal = false;       // also repair the replica from the leader
  Timeout timeout{};       // ten minutes by default; a repair continues after a timeout
  bool explain = false;
};
struct StateDifference {
  std::string key{};
  std::uint64_t revision = 0;          // of the replica's item; 0: it has none
  std::uint64_t revision_against = 0;  // of the leader's item
};
struct StateReport {
  std::uint32_t partition = 0;
  bool metadata = false;
  std::uint64_t node = 0, against = 0;
  std::uint64_t index = 0;               // the applied index at which the states were compared
  std::vector<std::uint32_t> buckets{};  // which of the 16 key buckets have differing hashes
  std::uint64_t differing = 0;           // the number of keys that differ
  std::vector<StateDifference> keys{};   // the first 1,000 keys that differ
  std::uint64_t healed = 0;              // the number of keys repaired
  bool quarantined = false;              // the replica is still quarantined
  /// Set if sessions or answers stored for retries differ. A heal then fetches the whole partition.
  bool sessions = false;
  Revision revision = 0;  // always 0; every reply has this member
  TimingPtr timing{};
};

struct RingView {
  std::uint32_t partition = 0;
  std::uint64_t leader = 0;
  std::vector<std::uint64_t> nodes{};
};

/// One dimension of a metric, such as {"partition", "3"}. The value may be any text.
struct MetricLabel {
  std::string name{};
  std::string value{};

  bool operator==(const MetricLabel&) const = default;
};

/// Writes labels as Prometheus does: `partition="3",replica="1"`, with the values escaped.
[[nodiscard]] std::string label_text(const std::vector<MetricLabel>& labels);

/// One number for a metrics page. The store's samples fill both `labels` and `label_list`. A
/// program's samples need only one of them; if both are set, the page shows `labels`.
struct Sample {
  std::string name{};
  std::string labels{};  // label_text() of `label_list`
  double value = 0;
  enum class Type { kCounter, kGauge, kHistogramPart } type = Type::kGauge;
  std::string help{};
  std::string family{};  // of a histogram's _bucket/_sum/_count samples; else empty
  std::vector<MetricLabel> label_list{};
};

}  // namespace cairn::kv
