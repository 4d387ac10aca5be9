// Repeats a call whose keys are moving to another partition, so that its caller sees only a delay.
#pragma once

#include <algorithm>
#include <concepts>
#include <memory>
#include <utility>

#include "kv/command/codec/moved.h"
#include "kv/node/service/node_calls.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

template <class Call>
class RoutedCall : public std::enable_shared_from_this<RoutedCall<Call>> {
 public:
  using Value = typename Call::Value;

  RoutedCall(Services& parts, Call&& call, const AuthContext& pass)
      : parts_(parts),
        call_(std::move(call)),
        who_(pass.who),
        pass_{who_, pass.auth_stamp, pass.user},
        waits_until_(parts.runtime.now() + call_.wait_left()),
        deadline_(waits_until_ + call_.intent().timeout.or_else(parts.runtime.options().timeout)) {
    call_.prepare(parts_);
  }

  void run(Callback<Value>&& done) {
    const auto self = this->shared_from_this();
    parts_.map_waits.template repeat<Value>(deadline_, std::bind_front(&RoutedCall::attempt, self),
                                            std::move(done), [this] { return prepare_repeat(); });
  }

 private:
  void attempt(Callback<Value> done) {
    const TraceContext::Working resumed(parts_.runtime.trace(), trace_);
    Call(call_).run(parts_, pass_, std::move(done));
  }
  bool prepare_repeat() {
    const Micros now = parts_.runtime.now();
    if (now >= deadline_ || refuse_changes(parts_.life, parts_.membership)) return false;
    const Micros wait = std::max(waits_until_ - now, Micros{0});
    call_.allow(wait, deadline_ - now - wait);
    return true;
  }

  Services& parts_;
  Call call_;
  const Caller who_;
  const AuthContext pass_;
  const Micros waits_until_, deadline_;
  const std::shared_ptr<RequestTrace> trace_ = parts_.runtime.trace().sampled();
};

/// Says whether a call may run so long that a resharding can begin, and block access to the keys
/// that it moves, before the call ends.
template <class Call>
[[nodiscard]] bool may_outlast_map(const Call& call, const Routes& routes) {
  if constexpr (std::same_as<Call, GetCall>)
    return call.options.fence || call.options.revision != 0;
  else if constexpr (std::same_as<Call, CommandCall>)
    return routes.groups() > 1 &&
           (call.command.operations.size() != 1 || is_extended(call.command));
  else
    return routes.groups() > 1 || call.wait().count() != 0;
}

/// Runs `call`, consuming it, and retries it if its keys move. A retry needs a copy of the call, so
/// the most frequent calls are retried only once this node knows of a resharding. If their keys
/// move before that, they fail with a retryable error.
template <class Call>
void run_routed(Services& parts, Call& call, const AuthContext& pass,
                Callback<typename Call::Value>&& done) {
  if ((!parts.map_waits.keys_may_move() && !may_outlast_map(call, parts.routes)) ||
      call.follows_keys())
    return call.run(parts, pass, std::move(done));
  std::make_shared<RoutedCall<Call>>(parts, std::move(call), pass)->run(std::move(done));
}

}  // namespace cairn::kv
