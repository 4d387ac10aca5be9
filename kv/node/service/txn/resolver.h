// Completes two-phase commits in the groups that this node leads. It delivers each decision to the
// participants and then deletes it, and aborts transactions that stay prepared for too long. It
// works only from replicated state, so the next leader continues its work. Only the event loop uses
// this class.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include "kv/engine/core/undecided.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/write/writes.h"

namespace cairn::kv {

class Resolver {
 public:
  /// The transactions that are prepared in a replica here.
  struct Undecided {
    std::uint64_t count = 0;
    Micros oldest{0};  // how long this node has seen the oldest as prepared
  };

  Resolver(const Lifecycle& life, Runtime& runtime, const Routes& routes,
           const LocalReplicas& replicas, const LocalData& data, Writes& writes)
      : life_(life),
        runtime_(runtime),
        routes_(routes),
        replicas_(replicas),
        data_(data),
        writes_(writes) {}

  void applied(std::span<const ApplyResult> results);
  void tick();
  [[nodiscard]] Undecided undecided(raft::GroupId group) const;
  void add_metrics(Samples& out) const;

 private:
  /// A commit decision that is being delivered to its participants.
  struct Open {
    raft::GroupId decider = 0;
    raft::Term term = 0;
    std::shared_ptr<const Decision> decision{};
    std::size_t unfinished = 0;
    Revision finished_at = 0;
  };
  struct Delivery {
    std::shared_ptr<Open> open;
    std::size_t index = 0;  // the participant's position in Decision::groups
  };
  struct Outbox {
    std::deque<Delivery> waiting;
    unsigned under_way = 0;
  };
  struct Seen {
    Micros first{0};
    Micros asked{0};
    bool asking = false;
  };
  struct GroupState {
    raft::Term term = 0;  // the term in which decisions up to `taken_upto` were queued
    Revision taken_upto = 0;
    Finish to_forget;
    bool forgetting = false;
    std::map<Revision, Seen> prepared;
  };

  [[nodiscard]] bool leads(raft::GroupId group, raft::Term term) const;
  void take_decisions(const Replica& replica, const UndecidedTxns& undecided);
  void deliver(raft::GroupId participant);
  void delivered(const std::vector<Delivery>& deliveries, Revision at);
  void forget_soon(raft::GroupId decider);
  void look_at_prepared(const Replica& replica, const UndecidedTxns& undecided);
  void have_aborted(raft::GroupId group, const PreparedTxn& txn);
  /// Submits the command. `done` gets its answer, or null if it failed.
  void submit(raft::GroupId group, const CommitCommand& command,
              std::function<void(const Answer*)> done);

  const Lifecycle& life_;
  Runtime& runtime_;
  const Routes& routes_;
  const LocalReplicas& replicas_;
  const LocalData& data_;
  Writes& writes_;
  std::map<raft::GroupId, GroupState> groups_;
  std::map<raft::GroupId, Outbox> outboxes_;  // by participant
  std::size_t aborting_ = 0;
  std::uint64_t aborted_ = 0;
};

}  // namespace cairn::kv
