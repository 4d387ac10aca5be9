#include "kv/node/runtime/ticker.h"

namespace cairn::kv {

void Ticker::wake_after(std::uint64_t idle) {
  if (ticks_.awake()) return;
  const auto delay = ticks_.plan(idle, runtime_.now());
  if (!delay) return;
  runtime_.set_timer(*delay, [this, timer = ticks_.timer()] {
    if (ticks_.rang(timer, runtime_.now()) && sleeper_ != nullptr) sleeper_->tick();
  });
}

Micros Ticker::deadline_of(const Timeout& timeout) {
  wake_after(1);
  asked_at_ = ticks_.count();
  return runtime_.now() + timeout.or_else(runtime_.options().timeout);
}

}  // namespace cairn::kv
