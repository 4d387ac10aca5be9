// Says when the view of a snapshot stream or of a backup must give way to a low disk.
#pragma once

#include <chrono>
#include <optional>

namespace cairn::kv {

/// A view keeps whatever is overwritten beside it, so it gets a minute to end once the disk is low.
/// One that was opened on a low disk may stay: it did not fill the disk, and may be the way out.
class LowDiskGrace {
 public:
  /// Call it at each tick.
  [[nodiscard]] bool is_over(bool disk_is_low, std::chrono::microseconds now) {
    if (!disk_is_low) had_room_at_ = now;
    return had_room_at_ && now - *had_room_at_ > std::chrono::minutes{1};
  }

 private:
  std::optional<std::chrono::microseconds> had_room_at_;
};

}  // namespace cairn::kv
