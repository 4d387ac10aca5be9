// Tracks the log positions of each group's other members. Every replica reports to all others, so a
// follower can retain the entries that an absent member needs, in case it becomes the leader.
// Positions are hints: they decide only what is retained and how fast it is sent.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "kv/command/codec/plain_form.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

/// The body of RequestKind::kPositions is a list of these.
struct PositionReport {
  raft::GroupId group = 0;
  raft::Index stored = 0;  // committed, and durable in the sender's log
  raft::Index applied = 0;
  friend void plain_fields(auto& f, OfType<PositionReport> auto& x) {
    f(x.group, x.stored, x.applied);
  }
};

class MemberPositions {
 public:
  /// A replica reports its position each time that it has applied this many bytes of the log.
  static constexpr std::uint64_t kReportEveryBytes = 64u << 10;

  struct Member {
    /// The member's PositionReport::stored. Before its first report, the start of the local log.
    raft::Index stored = 0;
    raft::Index applied = 0;
    std::optional<Micros> heard_at{};
    raft::Index told = 0;          // the local applied index that was last sent to the member
    std::uint64_t told_nonce = 0;  // identifies the member's process that received `told`
  };
  using Members = std::map<raft::NodeId, Member>;

  MemberPositions(NodeRuntime& runtime, NodeStorage& storage, const ReplicaSet& replicas,
                  const PeerLinks& links, PeerCalls& calls)
      : runtime_(runtime), storage_(storage), replicas_(replicas), links_(links), calls_(calls) {}

  /// Notes the position and the configuration of the replica here. Returns the other members.
  const Members& follow(raft::GroupId group, const raft::Status& status);
  /// Sends the local positions recorded by follow() to the members that do not have them yet.
  void tell();
  void heard(raft::NodeId from, const std::vector<PositionReport>& reports);
  /// Returns the member's applied index, or nullopt if it has not reported recently.
  [[nodiscard]] std::optional<raft::Index> applied(raft::GroupId group, raft::NodeId member) const;

 private:
  struct Positions {
    PositionReport own;
    raft::Index counted = 0;             // the index up to which `unreported_bytes` is summed
    std::uint64_t unreported_bytes = 0;  // log bytes applied since `own` was updated
    Members members;
  };

  void tell_again(raft::NodeId member);

  NodeRuntime& runtime_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  const PeerLinks& links_;
  PeerCalls& calls_;
  std::map<raft::GroupId, Positions> groups_;
};

}  // namespace cairn::kv
