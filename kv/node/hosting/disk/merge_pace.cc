#include "kv/node/hosting/disk/merge_pace.h"

#include <algorithm>
#include <limits>

namespace cairn::kv {
namespace {

constexpr double kNoRateLimit = std::numeric_limits<double>::infinity();
constexpr double kSpeedAveragedOverSeconds = 4;
/// Under a steady overload, about this many write buffers wait in level 0 or exceed the levels'
/// target sizes.
constexpr double kBuffersInBacklog = 6;
/// The backlog is assumed to take at most this long. A merge that drops deleted keys writes next to
/// nothing, and its low measured speed must not stop the writers.
constexpr double kBacklogSecondsMax = 60;
/// The fill levels, in write buffers, at which writers are slowed and stopped. The apply thread
/// blocks at 3. The margin is for writes that are already in the log, or are never paced.
constexpr double kBufferSlowsAt = 1, kBufferStopsAt = 1.75;

}  // namespace

std::optional<std::uint64_t> MergePace::update(const MergeBacklog& backlog,
                                               std::chrono::microseconds now) {
  constexpr double kRateMax = 1e12;
  measure_speed(backlog, now);
  const double rate = std::min(rate_by_merges(backlog), rate_by_buffer(backlog));
  if (rate > kRateMax) return std::nullopt;
  return static_cast<std::uint64_t>(rate);
}

/// Updates the average merge speed. Only time with a backlog counts, since merges may else be idle.
void MergePace::measure_speed(const MergeBacklog& backlog, std::chrono::microseconds now) {
  if (last_.pending_bytes != 0) {
    const double seconds = std::chrono::duration<double>(now - last_at_).count();
    const auto written = static_cast<double>(backlog.written_bytes - last_.written_bytes);
    merge_speed_ = (merge_speed_ * kSpeedAveragedOverSeconds + written) /
                   (kSpeedAveragedOverSeconds + seconds);
  }
  last_ = backlog;
  last_at_ = now;
}

double MergePace::rate_by_merges(const MergeBacklog& backlog) const {
  if (backlog.pending_bytes == 0) return kNoRateLimit;
  const double free_files = double{kLevel0StopFiles} - static_cast<double>(backlog.level0_files);
  const double headroom = std::clamp(free_files, 0.5, kBuffersInBacklog) * buffer_bytes_;
  const double share_a_second = merge_speed_ / static_cast<double>(backlog.pending_bytes);
  return headroom * std::max(share_a_second, 1 / kBacklogSecondsMax);
}

/// The rate falls with the square of the write buffer's free room, so that this room shrinks
/// inversely with the time waited, not exponentially. A merge that takes many seconds then still
/// leaves the writers a usable rate.
double MergePace::rate_by_buffer(const MergeBacklog& backlog) const {
  const double filled = static_cast<double>(backlog.waiting_bytes) / buffer_bytes_;
  if (filled <= kBufferSlowsAt) return kNoRateLimit;
  const double left = std::max(kBufferStopsAt - filled, 0.0) / (kBufferStopsAt - kBufferSlowsAt);
  return buffer_bytes_ * left * left / (1 - left);
}

}  // namespace cairn::kv
