// Answers the requests about users, roles and tokens that have passed the gate.
//
// Partition 0 orders the changes: it accepts a change only on top of the revision that the change
// was made from. The change then goes to all other partitions, and is answered when each has it. If
// the node dies in between, the leaders of the partitions that lack the change finish the work.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "cairn/kv/auth.h"
#include "cairn/kv/item.h"
#include "kv/command/codec/policy.h"
#include "kv/node/access/caller.h"
#include "kv/node/access/edits.h"
#include "kv/node/access/rights.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

/// Answers AuthRequests and replicates policy changes. Only the event loop uses this class.
class AuthService {
 public:
  struct Needs {
    Runtime& runtime;
    const Routes& routes;
    const LocalReplicas& replicas;
    LocalData& data;
    Rights& rights;
    /// Submits a command to a group's log, whichever node leads the group.
    std::function<void(raft::GroupId, Command&&, Micros, Callback<Answer>)> submit;
  };

  explicit AuthService(Needs needs) : needs_(std::move(needs)), copy_(needs_.rights.copy()) {}

  void answer(AuthRequest&& asked, const Caller& who, Micros deadline, Callback<AuthState> done);
  /// Sends the node's policy to lagging partitions that it leads. Runs a few times a second.
  void tick();

 private:
  struct Job {
    AuthRequest asked;
    Caller who;
    Micros deadline{0};
    Callback<AuthState> done;
  };
  using PolicyPtr = std::shared_ptr<const Policy>;

  [[nodiscard]] raft::GroupId ordering_group() const {
    return needs_.routes.map().group_of_partition(0);
  }
  /// Checks the caller's rights. Returns the user, or null if the caller may do everything.
  [[nodiscard]] Result<const Principal*> user_of(const Job& job);
  void read(const Job& job);

  // These functions are the steps of the change at the front of `changes_`.
  void begin_change();
  void propose();
  void proposed(const PolicyChange& change, const PolicyPtr& policy, const Result<AuthState>& reply,
                const Result<Answer>& answer);
  void finish(Result<AuthState> result);

  /// Sends the policy to each partition from `first` on. `done` gets the first failure, or success.
  void spread(const PolicyChange& change, const PolicyPtr& policy, std::uint32_t first,
              Callback<void> done);
  /// Brings the group up to at least `policy`. Sends `change`, then the whole policy if needed.
  void raise(raft::GroupId group, const PolicyChange& change, const PolicyPtr& policy,
             Micros deadline, Callback<void> done);

  const Needs needs_;
  PolicyCopy& copy_;
  std::deque<Job> changes_;  // run one at a time, since each builds on the result of the last
  bool changing_ = false;

  std::uint64_t seen_revision_ = 0;  // the copy's revision as tick() last saw it
  /// Until this time, tick() leaves lagging partitions to the node that made the change.
  Micros lagging_after_{0};
  std::set<raft::GroupId> raising_;
};

}  // namespace cairn::kv
