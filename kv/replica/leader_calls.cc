#include "kv/replica/leader_calls.h"

#include <chrono>
#include <vector>

namespace cairn::kv {

void LeaderCalls::tick() {
  const Micros now = runtime_.now();
  std::vector<CallPtr> late, again;
  for (const CallPtr& call : calls_) {
    if (call->ended()) continue;
    if (call->deadline <= now)
      late.push_back(call);
    else if (!call->under_way && call->idle_since + retry_after_ <= now)
      again.push_back(call);
  }
  for (const CallPtr& call : late) call->end(given_up(*call, overdue(*call)));
  for (const CallPtr& call : again)
    if (!call->ended()) attempt(call);
  calls_.remove_if([](const CallPtr& call) { return call->ended(); });
}

void LeaderCalls::end_all(const Error& error) {
  for (const CallPtr& call : std::exchange(calls_, {})) call->end(given_up(*call, error));
}

void LeaderCalls::start(const CallPtr& call) {
  calls_.push_back(call);
  attempt(call);
}

void LeaderCalls::attempt_ended(Call& call) const {
  call.under_way = false;
  call.idle_since = runtime_.now();
}

bool LeaderCalls::explains_timeout(const Call& call, const Error& refusal) const {
  constexpr Micros kAttemptNeeds = std::chrono::milliseconds{250};
  return refusal.reason == ErrorReason::kUndecided &&
         runtime_.now() + kAttemptNeeds >= call.deadline;
}

void LeaderCalls::attempt(const CallPtr& call) {
  const NodeNumber to = target(*call);
  ++call->attempts;
  call->idle_since = runtime_.now();
  if (to == raft::kNobody) return;
  call->under_way = true;
  send(call, to);
}

}  // namespace cairn::kv
