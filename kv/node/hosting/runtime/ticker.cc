#include "kv/node/hosting/runtime/ticker.h"

namespace cairn::kv {

void Ticker::wake_after(std::uint64_t idle) {
  if (ticks_.awake()) return;
  // Plan on a copy, and keep it only once the timer is set, which may fail for lack of memory.
  auto planned = ticks_;
  if (const auto delay = planned.plan(idle, runtime_.now()))
    runtime_.set_timer(*delay, [this, timer = planned.timer(), due = runtime_.now() + *delay] {
      lateness_ = runtime_.now() - due;
      if (ticks_.rang(timer, runtime_.now()) && sleeper_ != nullptr) sleeper_->tick();
    });
  ticks_ = planned;
}

Micros Ticker::deadline_of(const Timeout& timeout) {
  wake_after(1);
  asked_at_ = ticks_.count();
  return runtime_.now() + timeout.or_else(runtime_.options().timeout);
}

}  // namespace cairn::kv
