#include "kv/node/replica/routing/leader_calls.h"

#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {

void LeaderCalls::tick() {
  const Micros now = runtime_.now();
  std::vector<CallPtr> late, again;
  for (const CallPtr& call : calls_) {
    if (call->ended()) continue;
    if (call->deadline <= now)
      late.push_back(call);
    else if (call->next_attempt <= now || has_better_target(*call))
      again.push_back(call);
  }
  for (const CallPtr& call : late) call->end(given_up(*call, overdue(*call)));
  for (const CallPtr& call : again)
    if (!call->ended()) belongs_here(*call) ? call->end(no_leader()) : attempt(call);
  calls_.remove_if([](const CallPtr& call) { return call->ended(); });
}

void LeaderCalls::end_all(const Error& error) {
  for (const CallPtr& call : std::exchange(calls_, {})) call->end(given_up(*call, error));
}

void LeaderCalls::start(const CallPtr& call) {
  calls_.push_back(call);
  attempt(call);
}

void LeaderCalls::attempt_ended(Call& call, NodeNumber to) const {
  std::erase(call.awaited, to);
  pause(call);
}

void LeaderCalls::pause(Call& call) const {
  call.next_attempt = runtime_.now() + (call.awaited.empty() ? retry_after_ : kOverlapPause);
}

bool LeaderCalls::explains_timeout(const Call& call, const Error& refusal) const {
  constexpr Micros kAttemptNeeds = std::chrono::milliseconds{250};
  return refusal.reason == ErrorReason::kUndecided &&
         runtime_.now() + kAttemptNeeds >= call.deadline;
}

void LeaderCalls::attempt(const CallPtr& call) {
  const NodeNumber to = target(*call);
  if (call->attempts++ == 0) call->first_asked = to;
  if (to == raft::kNobody) return pause(*call);
  call->awaited.push_back(to);
  call->next_attempt = call->overlap_after ? runtime_.now() + *call->overlap_after : call->deadline;
  send(call, to);
}

}  // namespace cairn::kv
