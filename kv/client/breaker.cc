#include "kv/client/breaker.h"

#include <algorithm>

#include "kv/client/retry_budget.h"

namespace cairn::kv::client {
namespace {

// A run of failures ends once more than one attempt in five has worked.
constexpr std::uint64_t kFailuresPerSuccess = 4;
// Up to this size the window doubles with each round trip; beyond, it grows by one. So the calls
// that have piled up never reach the node all at once.
constexpr double kWindowDoublesUpTo = 32;

}  // namespace

bool Breaker::admits_with_care(Micros now) {
  if (now >= paused_until_ && static_cast<double>(under_way_ + 1) <= window_) return true;
  turned_away_at_ = now;
  return false;
}

bool Breaker::end(Sign sign, Micros began, Micros now) {
  --under_way_;
  if (sign == Sign::kNothing) return false;
  if (closed()) {
    if (!keeps_failing(sign, now)) return false;
    failures_ = successes_ = 0;
    pause_ = Micros{0};
    pause(now);
    return true;
  }
  if (began <= narrowed_at_) return false;
  if (sign == Sign::kWorks) {
    widen(now);
  } else if (window_ < 2) {
    pause(now);
  } else {
    window_ /= 2;
    narrowed_at_ = turned_away_at_ = now;
  }
  return false;
}

bool Breaker::keeps_failing(Sign sign, Micros now) {
  if (sign == Sign::kWorks) {
    if (++successes_ * kFailuresPerSuccess > failures_) failures_ = successes_ = 0;
    return false;
  }
  if (failures_++ == 0) failing_since_ = now;
  return options_->failures > 0 && failures_ >= options_->failures &&
         now - failing_since_ >= options_->after;
}

void Breaker::pause(Micros now) {
  pause_ = std::clamp<Micros>(2 * pause_, options_->pause_min, options_->pause_max);
  paused_until_ = now + jittered(pause_, random_);
  narrowed_at_ = turned_away_at_ = now;
  window_ = 1;
}

/// Widens the window, and closes the breaker once no call has been turned away for a while.
void Breaker::widen(Micros now) {
  window_ += window_ < kWindowDoublesUpTo ? 1 : 1 / window_;
  if (now - turned_away_at_ >= options_->after) window_ = 0;
}

}  // namespace cairn::kv::client
