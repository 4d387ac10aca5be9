// Calls and breakers: what an attempt shows of its node and its partition, and the calls that wait
// because a breaker turned them away.
#include <chrono>
#include <utility>

#include "kv/client/core.h"

namespace cairn::kv::client {

using Sign = Breaker::Sign;

/// A node that says that a partition has no quorum is itself at work, and one that stops says
/// nothing of its partitions. So one bad partition does not keep calls from the others.
Core::Signs Core::signs_of(const Error& answer) {
  switch (answer.code) {
    case Errc::kNoLeader:
    case Errc::kTimeout:
    case Errc::kOutcomeUnknown:
      return {Sign::kNothing, Sign::kFails};
    case Errc::kShuttingDown:
    case Errc::kFenced:
    case Errc::kInternal:
      return kNodeFails;
    case Errc::kOverloaded:
      // A node that says when to come back sets the pace itself, as it does for a user's limit.
      return answer.retry_after_ms > 0 ? Signs{Sign::kNothing, Sign::kNothing} : kBothFail;
    default:
      return kBothWork;
  }
}

void Core::judge_attempt(Call& call, Signs signs) {
  if (call.node_breaker == nullptr) return;
  const Micros moment = now();
  // An attempt that was left little of its call's time may fail at a node that is well.
  const bool hurried = call.deadline - call.sent_at < call.timeout / 4;
  const auto tell = [&](Breaker*& breaker, Sign sign) {
    if (hurried && sign == Sign::kFails) sign = Sign::kNothing;
    if (std::exchange(breaker, nullptr)->end(sign, call.sent_at, moment)) ++stats_.breaks;
  };
  tell(call.node_breaker, signs.node);
  tell(call.lane_breaker, signs.partition);
}

void Core::hold(const CallPtr& call) {
  if (!std::exchange(call->was_held, true)) ++stats_.held;
  if (!options_.breaker.fail_fast) return held_[routes_.lane(*call)].push_back(call);
  Error refusal(Errc::kOverloaded, "the client leaves the cluster alone, since it keeps failing");
  refusal.retry_after_ms = static_cast<std::uint32_t>(options_.breaker.pause_max.count());
  final_failure(call, std::move(refusal));
}

/// The newest go first: the oldest would use the little room there is, and then run out of time.
void Core::route_held() {
  for (auto& [lane, calls] : held_) {
    if (calls.size() > 2 * under_way_)
      std::erase_if(calls, [](const CallPtr& call) { return call->ended; });
    while (!calls.empty()) {
      const CallPtr call = std::move(calls.back());
      calls.pop_back();
      if (call->ended) continue;
      if (!try_route(call)) calls.push_back(call);
      if (!calls.empty() && calls.back() == call) break;
    }
  }
}

}  // namespace cairn::kv::client
