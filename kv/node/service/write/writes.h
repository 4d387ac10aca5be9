// Submits admitted commands to their partition's log, locally or by forwarding to the leader.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>

#include "kv/cluster/membership.h"
#include "kv/command/codec/command.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/feature_levels.h"
#include "kv/node/hosting/peers/joiner.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/peers/router.h"
#include "kv/node/hosting/replication/raft_driver.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/routing/forwarder.h"
#include "kv/node/replica/routing/map_waits.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/replica/rpc/rpc.h"
#include "kv/node/service/write/commit_turns.h"
#include "kv/node/service/write/conflict_queue.h"
#include "kv/node/service/write/write_pacer.h"

namespace cairn::kv {

/// Builds a not-leader reply that redirects a peer to `leader`, or to any other node if kNobody.
[[nodiscard]] Refusal not_leading(NodeNumber leader);

/// What a direct write (kv/node/service/node.h) has besides its command.
struct DirectWrite {
  raft::GroupId group = 0;
  Micros deadline{0};
  /// It is called once if the write has to wait, and returns the callback for its answer.
  std::function<Callback<Answer>()> later;
  PhaseSpans spans{};  // of a write that did not wait
};

class Writes {
 public:
  /// Counts the writes that were refused because a queue was full.
  struct Refused {
    std::uint64_t log = 0, proposals = 0;
  };

  Writes(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
         const Routes& routes, NodeStorage& storage, const ReplicaSet& replicas, PeerLinks& links,
         FeatureLevels& levels, Router& router, Forwarder& forwarder, ConflictQueue& conflicts,
         CommitTurns& turns, WritePacer& pacer, MapWaits& map_waits, RaftDriver& driver)
      : life_(life),
        runtime_(runtime),
        membership_(membership),
        routes_(routes),
        storage_(storage),
        replicas_(replicas),
        links_(links),
        levels_(levels),
        router_(router),
        forwarder_(forwarder),
        conflicts_(conflicts),
        turns_(turns),
        pacer_(pacer),
        map_waits_(map_waits),
        driver_(driver) {}

  /// Submits the command to the group's log. A command without an epoch gets the current map's. A
  /// command that concerns_all_partitions() or deletes a prefix waits here while keys move. Any
  /// other command may fail because its keys have moved.
  void submit(raft::GroupId group, Command&& command, Micros deadline, Callback<Answer> done);
  /// Says whether a write to the group would be the next that this node logs and applies.
  [[nodiscard]] bool takes_directly(raft::GroupId group) const;
  /// Logs and applies a write to a group that takes_directly(), and returns its answer. Returns
  /// nullopt if the write has to wait.
  [[nodiscard]] std::optional<Result<Answer>> submit_directly(Command&& command,
                                                              DirectWrite& write);
  /// Proposes a peer's write here or refuses it, and replies. It is never forwarded again.
  void serve_peer(NodeNumber from, std::uint64_t id, const WriteRequest& write,
                  const Command& command, Micros deadline);
  [[nodiscard]] const Refused& refused() const { return refused_; }
  /// Counts the writes submitted at this node that timed out without a leader or a quorum.
  [[nodiscard]] std::uint64_t failed() const { return failed_ + forwarder_.failed(); }

 private:
  // A posted write takes these steps in order. It may wait before the second and the third.
  void submit_once(raft::GroupId group, Command&& command, Micros deadline,
                   Callback<Answer>&& done);
  void pace(raft::GroupId group, Command&& command, Micros deadline, Callback<Answer>&& done);
  void propose(raft::GroupId group, Command&& command, Micros deadline, Callback<Answer>&& done);
  // These are the last two for a peer's write.
  void pace_for_peer(NodeNumber from, std::uint64_t id, const WriteRequest& write,
                     const Command& command, Micros deadline);
  void propose_for_peer(NodeNumber from, std::uint64_t id, const WriteRequest& write,
                        const Command& command, Micros deadline);

  /// Queues a write for which the WritePacer has returned a cost.
  void hold(raft::GroupId group, Command&& command, WriteCost cost, Micros deadline,
            Callback<Answer>&& done);
  /// Returns the command's ticket if this node leads the group, and its commits take turns now.
  [[nodiscard]] std::optional<CommitTurns::Ticket> ticket_to_wait(raft::GroupId group,
                                                                  const Command& command,
                                                                  NodeNumber from) const;
  /// Returns the callback that gives the outcome of a proposal to `done`, or retries the proposal.
  [[nodiscard]] Replica::ProposeDone concluding(raft::GroupId group, Micros deadline,
                                                std::optional<CommitTurns::Ticket> ticket,
                                                Callback<Answer>&& done);
  /// Returns the conflict or the error of a write that the leader here must not propose now.
  [[nodiscard]] std::optional<Result<Answer>> refusal_at_leader(raft::GroupId group,
                                                                const Command& command);
  /// Sets the command's epoch if it has none, and how long its idempotency key keeps the answer.
  void complete(Command& command) const;
  void not_proposed(raft::GroupId group, Micros deadline, const ProposeResult& result,
                    const Callback<Answer>& done);
  /// Retries a command that a transaction's lock has blocked, unless its sender will retry it.
  void met_lock(raft::GroupId group, Micros deadline, ProposeResult&& result,
                const Callback<Answer>& done);
  /// Converts a lock conflict into an error that names the partition which decides whether the
  /// blocking transaction commits.
  [[nodiscard]] Result<Answer> told_to_client(Result<Answer> answer) const;
  /// Forwards a command that has its client's sequence number to the leader, once and unchanged. If
  /// its outcome is unknown, the client repeats it under the same number.
  void relay(raft::GroupId group, const Command& command, Micros deadline,
             const Callback<Answer>& done);
  void reply(NodeNumber to, std::uint64_t id, const RpcReply& answer,
             const PhaseSpans* spans = nullptr);
  void reply_joined(NodeNumber to, std::span<const JoinedAnswer> answers);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  const Routes& routes_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  PeerLinks& links_;
  FeatureLevels& levels_;
  Router& router_;
  Forwarder& forwarder_;
  ConflictQueue& conflicts_;
  CommitTurns& turns_;
  WritePacer& pacer_;
  MapWaits& map_waits_;
  RaftDriver& driver_;

  Joiner<JoinedAnswer> answers_{runtime_, std::bind_front(&Writes::reply_joined, this)};
  Refused refused_;
  std::uint64_t failed_ = 0;
};

}  // namespace cairn::kv
