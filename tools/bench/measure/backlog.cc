#include "tools/bench/measure/backlog.h"

#include <algorithm>
#include <cmath>

namespace cairn::tools::bench {

void Backlog::record(Seconds due, Seconds latency) {
  if (schedule_ <= 0) return;
  const auto index =
      static_cast<std::size_t>(std::clamp(due.count() / schedule_ * kSlices, 0.0, kSlices - 1.0));
  Slice& slice = slices_[index];
  slice.count += 1;
  slice.sum += latency.count();
  slice.squares += latency.count() * latency.count();
  if (index < kFirstLateSlice) slowest_early_ = std::max(slowest_early_, latency.count());
}

void Backlog::merge(const Backlog& other) {
  schedule_ = std::max(schedule_, other.schedule_);
  slowest_early_ = std::max(slowest_early_, other.slowest_early_);
  for (std::size_t i = 0; i < kSlices; ++i) {
    slices_[i].count += other.slices_[i].count;
    slices_[i].sum += other.slices_[i].sum;
    slices_[i].squares += other.slices_[i].squares;
  }
}

double Backlog::rise(std::size_t first, std::size_t first_late) const {
  double early = HUGE_VAL, late = HUGE_VAL;
  for (std::size_t i = first; i < kSlices; ++i) {
    const auto [count, sum, squares] = slices_[i];
    if (count == 0) continue;
    // Two standard errors allow for the number of slow answers that a slice happens to get.
    const double mean = sum / count;
    const double doubt = 2 * std::sqrt(std::max(squares / count - mean * mean, 0.0) / count);
    if (i < first_late)
      early = std::min(early, mean + doubt);
    else
      late = std::min(late, mean - doubt);
  }
  return std::isfinite(early + late) ? late - early : 0;
}

bool Backlog::grows() const {
  // An overload of half a percent has added this much when the last third begins.
  const double allowed = std::clamp(schedule_ / 300, 0.01, 1.0);
  return rise(0, kFirstLateSlice) > allowed && rise(kSlices / 2, 3 * kSlices / 4) > allowed / 3;
}

}  // namespace cairn::tools::bench
