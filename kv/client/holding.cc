// Reports the outcome of each attempt to the circuit breakers of its node and its partition, and
// queues the calls that a breaker has rejected.
#include <chrono>
#include <utility>

#include "kv/client/core.h"

namespace cairn::kv::client {

using Sign = Breaker::Sign;

/// Maps an error to health signs for the node's and the partition's breakers. A missing quorum does
/// not count against the node, and a stopping node does not count against the partition. So one bad
/// partition does not block calls to the others.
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
      // With `retry_after_ms` the node sets the pace itself, as for a user's limit, so no breaker
      // is needed.
      return answer.retry_after_ms > 0 ? Signs{Sign::kNothing, Sign::kNothing} : kBothFail;
    default:
      return kBothWork;
  }
}

void Core::judge_attempt(Call& call, Signs signs) {
  if (call.node_breaker == nullptr) return;
  const Micros moment = now();
  // A failure does not count if the attempt had little time left: it may fail at a healthy node.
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
  if (!options_.breaker.fail_fast || !call->earlier.empty())
    return held_[routes_.lane(*call)].push_back(call);
  Error refusal(Errc::kOverloaded, "the client leaves the cluster alone, since it keeps failing");
  refusal.retry_after_ms = static_cast<std::uint32_t>(options_.breaker.pause_max.count());
  final_failure(call, std::move(refusal));
}

/// Routes the calls that breakers held back, newest first. The oldest calls would fill a breaker's
/// small window, and then time out.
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
