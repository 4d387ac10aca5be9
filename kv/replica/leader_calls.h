// The loop that looks for a group's leader until a deadline. Remote reads and admin calls share it;
// they differ in whom they ask and in what may be sent again.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <utility>

#include "kv/replica/roles.h"
#include "kv/replica/rpc.h"

namespace cairn::kv {

class LeaderCalls {
 public:
  struct Call {
    raft::GroupId group = 0;
    RequestKind kind = RequestKind::kRead;
    std::string body;
    bool any_replica = false;  // a follower's answer will do
    Micros deadline{0};
    Callback<RpcReply> done;

    unsigned attempts = 0;
    bool under_way = false;
    Micros idle_since{0};

    [[nodiscard]] bool ended() const { return !done; }
    /// Only the first result counts.
    void end(Result<RpcReply>&& result) {
      if (const auto tell = std::exchange(done, nullptr)) tell(std::move(result));
    }
  };
  using CallPtr = std::shared_ptr<Call>;

  virtual ~LeaderCalls() = default;
  /// Ends the calls that are past their deadline, and repeats those that have rested long enough.
  void tick();
  void end_all(const Error& error);
  /// A call counts until the tick after its end.
  [[nodiscard]] std::size_t size() const { return calls_.size(); }
  [[nodiscard]] bool waited_for() const { return !calls_.empty(); }

 protected:
  LeaderCalls(const Runtime& runtime, Micros retry_after)
      : runtime_(runtime), retry_after_(retry_after) {}
  void start(const CallPtr& call);
  void attempt_ended(Call& call) const;
  /// Says whether a refusal names the partition that holds the call up, and the deadline is too
  /// near for another attempt.
  [[nodiscard]] bool explains_timeout(const Call& call, const Error& refusal) const;

 private:
  /// Chooses whom the next attempt asks; nobody postpones it.
  [[nodiscard]] virtual NodeNumber target(const Call& call) const = 0;
  /// Makes one attempt, and calls attempt_ended() when it is over.
  virtual void send(const CallPtr& call, NodeNumber to) = 0;
  [[nodiscard]] virtual Error overdue(const Call& call) const = 0;
  /// Says what the caller is told if the call is abandoned for the reason `why`.
  [[nodiscard]] virtual Error given_up(const Call& /*call*/, const Error& why) const { return why; }
  void attempt(const CallPtr& call);

  const Runtime& runtime_;
  const Micros retry_after_;
  std::list<CallPtr> calls_;
};

}  // namespace cairn::kv
