// Repeats a call whose keys are moving to another partition, so that its caller sees only a delay.
#pragma once

#include <algorithm>
#include <concepts>
#include <memory>
#include <utility>

#include "kv/command/moved.h"
#include "kv/service/node_calls.h"
#include "kv/service/services.h"

namespace cairn::kv {

template <class Call>
class RoutedCall : public std::enable_shared_from_this<RoutedCall<Call>> {
 public:
  using Value = typename Call::Value;

  RoutedCall(Services& parts, Call&& call, const AuthContext& pass, Callback<Value>&& done)
      : parts_(parts),
        call_(std::move(call)),
        who_(pass.who),
        pass_{who_, pass.auth_stamp, pass.user},
        done_(std::move(done)),
        waits_until_(parts.runtime.now() + call_.wait_left()),
        deadline_(waits_until_ + call_.intent().timeout.or_else(parts.runtime.options().timeout)) {
    call_.prepare(parts_);
  }

  void attempt() {
    const auto self = this->shared_from_this();
    const TraceContext::Working resumed(parts_.runtime.trace(), trace_);
    Call(call_).run(parts_, pass_, [self, epoch = parts_.routes.epoch()](Result<Value>&& result) {
      if (!is_moved(result)) return self->done_(std::move(result));
      self->parts_.map_waits.wait(epoch, self->deadline_,
                                  std::bind_front(&RoutedCall::repeat, self));
    });
  }

 private:
  void repeat(bool again) {
    const Micros now = parts_.runtime.now();
    if (!again || now >= deadline_ || refuse_changes(parts_.life, parts_.membership))
      return done_(keys_moved());
    const Micros wait = std::max(waits_until_ - now, Micros{0});
    call_.allow(wait, deadline_ - now - wait);
    attempt();
  }

  Services& parts_;
  Call call_;
  const Caller who_;
  const AuthContext pass_;
  const Callback<Value> done_;
  const Micros waits_until_, deadline_;
  const std::shared_ptr<RequestTrace> trace_ = parts_.runtime.trace().sampled();
};

/// Says whether a call may take so many steps that a change of partitions can begin, and reach a
/// freeze, before the call ends.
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

/// Runs the call, which consumes it, and repeats it if its keys move. A repeat needs a copy, so the
/// most frequent calls are not repeated until this node has heard of a change of partitions. If
/// such a call meets moved keys anyway, its caller is told to try again.
template <class Call>
void run_routed(Services& parts, Call& call, const AuthContext& pass,
                Callback<typename Call::Value>&& done) {
  if ((!parts.map_waits.keys_may_move() && !may_outlast_map(call, parts.routes)) ||
      call.follows_keys())
    return call.run(parts, pass, std::move(done));
  std::make_shared<RoutedCall<Call>>(parts, std::move(call), pass, std::move(done))->attempt();
}

}  // namespace cairn::kv
