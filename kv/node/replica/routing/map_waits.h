// Delays the retry of requests that were refused because their keys are moving to another
// partition. Only the event loop uses this class.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>

#include "kv/command/codec/moved.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

class MapWaits {
 public:
  MapWaits(Runtime& runtime, const Routes& routes) : runtime_(runtime), routes_(routes) {}

  /// Calls done(true) once the partition map is newer than `epoch`, or after a pause, since the old
  /// owner may resume serving under the same map. Calls done(false), perhaps at once, if the
  /// deadline is too near for a retry, if too many requests wait, or if the node stops.
  void wait(std::uint32_t epoch, Micros deadline, std::function<void(bool)> done) {
    const Micros until = runtime_.now() + kPause;
    if (until + kPause >= deadline) return done(false);
    if (waiting_.add(kNoDeadline, {epoch, until, std::move(done)}) != 0) ++waits_;
    look_soon();
  }

  /// Like the function above, with the present map's epoch and no deadline.
  void wait(std::function<void(bool)> done) {
    wait(routes_.epoch(), Micros::max(), std::move(done));
  }

  /// Runs `attempt`, and repeats it after each wait() for as long as it fails with keys_moved().
  /// `may_repeat` is asked right before each repeat.
  template <class T>
  void repeat(Micros deadline, std::function<void(Callback<T>)> attempt, Callback<T> done,
              std::function<bool()> may_repeat = nullptr) {
    attempt([=, this, epoch = routes_.epoch(), done = std::move(done)](Result<T> result) {
      if (!is_moved(result)) return done(std::move(result));
      wait(epoch, deadline, [=, this](bool again) {
        if (!again || (may_repeat && !may_repeat())) return done(keys_moved());
        repeat<T>(deadline, attempt, done, may_repeat);
      });
    });
  }

  /// Says whether a request that begins now may fail with keys_moved(). This stays true for a while
  /// after the last handover, because replicas that answer weaker reads may be behind the map.
  [[nodiscard]] bool keys_may_move() {
    if (routes_.epoch() == settled_epoch_) return routes_.resharding();
    if (std::exchange(seen_epoch_, routes_.epoch()) != routes_.epoch()) seen_at_ = runtime_.now();
    if (runtime_.now() > seen_at_ + kSettledAfter) settled_epoch_ = seen_epoch_;
    return true;
  }

  [[nodiscard]] std::uint64_t waits() const { return waits_; }

 private:
  static constexpr Micros kPause = std::chrono::milliseconds{40};
  static constexpr Micros kLookEvery = std::chrono::milliseconds{4};
  static constexpr Micros kSettledAfter = std::chrono::seconds{10};

  struct Waiting {
    std::uint32_t epoch = 0;
    Micros until{0};  // The pause ends by a timer, so it needs no deadline.
    std::function<void(bool)> go_on;
    void done(const Result<void>& waited) const { go_on(waited.has_value()); }
  };

  void look_soon() {
    if (waiting_.empty() || std::exchange(looking_, true)) return;
    runtime_.after(kLookEvery, [this] {
      looking_ = false;
      const auto is_over = [this](const Waiting& one) {
        return one.epoch < routes_.epoch() || one.until <= runtime_.now();
      };
      waiting_.answer_each(is_over, Result<void>());
      look_soon();
    });
  }

  Runtime& runtime_;
  const Routes& routes_;
  static constexpr WaitBound kBound{65'536, "too many requests wait for keys that are moving"};
  Waiters<Waiting> waiting_{runtime_.waits(), WaitStage::kPartitionMap, kBound, AtStall::kWaits,
                            nullptr};
  std::uint32_t settled_epoch_ = PartitionMap::kFoundingEpoch, seen_epoch_ = 0;
  Micros seen_at_{0};
  bool looking_ = false;
  std::uint64_t waits_ = 0;
};

}  // namespace cairn::kv
