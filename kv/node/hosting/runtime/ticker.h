// The node's tick timer. It wakes the node for the next tick that has work to do, and skips the
// idle ticks.
#pragma once

#include <cstdint>

#include "cairn/kv/item.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/ticks.h"

namespace cairn::kv {

class Ticker {
 public:
  class Sleeper {
   public:
    virtual ~Sleeper() = default;
    virtual void tick() = 0;
    /// Says how many of the coming ticks have nothing to do, if nothing else happens.
    [[nodiscard]] virtual std::uint64_t idle_ticks() = 0;
  };

  explicit Ticker(NodeRuntime& runtime) : runtime_(runtime) {}
  void attach(Sleeper& sleeper) { sleeper_ = &sleeper; }

  /// Wakes the node for the tick that follows the next `idle` ticks, if not earlier.
  void wake_after(std::uint64_t idle);
  /// Shortens the sleep if what has just happened needs an earlier tick.
  void reconsider() {
    if (ticks_.asleep() && sleeper_ != nullptr) wake_after(sleeper_->idle_ticks());
  }
  /// Turns a request's timeout into a deadline, and wakes the node so that it checks the deadline.
  [[nodiscard]] Micros deadline_of(const Timeout& timeout);

  /// Counts the ticks since the start, including those that were slept through.
  [[nodiscard]] std::uint64_t ticks() {
    return ticks_.asleep() ? ticks_.passed(runtime_.now()) : ticks_.count();
  }
  [[nodiscard]] std::uint64_t ticks_since_request() { return ticks() - asked_at_; }
  /// Says by how much the timer of the present tick came late.
  [[nodiscard]] Micros lateness() const { return lateness_; }

 private:
  NodeRuntime& runtime_;

  Ticks ticks_;
  Sleeper* sleeper_ = nullptr;
  std::uint64_t asked_at_ = 0;
  Micros lateness_{0};
};

}  // namespace cairn::kv
