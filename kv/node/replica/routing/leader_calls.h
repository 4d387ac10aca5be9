// The retry loop that sends a call to a group's leader until a deadline. Remote reads and admin
// calls share it; they differ in which nodes they ask and in what may be retried.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {

class LeaderCalls {
 public:
  struct Call {
    raft::GroupId group = 0;
    RequestKind kind = RequestKind::kRead;
    std::string body;
    bool any_replica = false;  // a follower's answer will do
    Micros deadline{0};
    /// Another node is asked after this long without an answer. If unset, attempts never overlap.
    std::optional<Micros> overlap_after{};
    Callback<RpcReply> done;

    unsigned attempts = 0;
    Micros next_attempt{0};
    std::vector<NodeNumber> awaited{};  // the nodes that have the request and have not answered
    NodeNumber first_asked = raft::kNobody;
    NodeNumber leader = raft::kNobody;  // the leader known at the last attempt

    [[nodiscard]] bool ended() const { return !done; }
    [[nodiscard]] bool awaits(NodeNumber node) const {
      return std::ranges::count(awaited, node) != 0;
    }
    /// Ends the call. Only the first result counts.
    void end(Result<RpcReply>&& result) {
      if (const auto tell = std::exchange(done, nullptr)) tell(std::move(result));
    }
  };
  using CallPtr = std::shared_ptr<Call>;

  virtual ~LeaderCalls() = default;
  /// Ends the calls that are past their deadline, and repeats those whose pause is over.
  void tick();
  void end_all(const Error& error);
  /// Returns the number of calls. An ended call is counted until the next tick.
  [[nodiscard]] std::size_t size() const { return calls_.size(); }
  [[nodiscard]] bool waited_for() const { return !calls_.empty(); }

 protected:
  /// The least time between two attempts while another is in flight.
  static constexpr Micros kOverlapPause = std::chrono::milliseconds{250};

  LeaderCalls(const Runtime& runtime, Micros retry_after)
      : runtime_(runtime), retry_after_(retry_after) {}
  void start(const CallPtr& call);
  void attempt_ended(Call& call, NodeNumber to) const;
  /// Says whether to return `refusal` instead of a timeout: it blames an undecided transaction, and
  /// the deadline is too near for another attempt.
  [[nodiscard]] bool explains_timeout(const Call& call, const Error& refusal) const;

 private:
  /// Chooses the node for the next attempt. kNobody postpones the attempt.
  [[nodiscard]] virtual NodeNumber target(const Call& call) const = 0;
  /// Makes one attempt, and calls attempt_ended() when it is over.
  virtual void send(const CallPtr& call, NodeNumber to) = 0;
  /// Says whether a better node is known, so that the next attempt should start early.
  [[nodiscard]] virtual bool has_better_target(const Call& /*call*/) const { return false; }
  /// Says whether the call should end with kNoLeader, so that its caller uses the local replica.
  [[nodiscard]] virtual bool belongs_here(const Call& /*call*/) const { return false; }
  [[nodiscard]] virtual Error overdue(const Call& call) const = 0;
  /// Returns the error for the caller if the call is abandoned because of `why`.
  [[nodiscard]] virtual Error given_up(const Call& /*call*/, const Error& why) const { return why; }
  void attempt(const CallPtr& call);
  void pause(Call& call) const;

  const Runtime& runtime_;
  const Micros retry_after_;
  std::list<CallPtr> calls_;
};

}  // namespace cairn::kv
