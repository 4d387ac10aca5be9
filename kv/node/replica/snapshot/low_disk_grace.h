// Says when the view of a snapshot stream or of a backup must give way to a low disk.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace cairn::kv {

class LocalData;

/// A view keeps whatever is overwritten beside it, so it gets a minute to end once the disk is low.
/// One that was opened on a low disk did not fill it, and may be the way out. Its minute begins
/// only once deletes or compactions would have freed space without it.
class LowDiskGrace {
 public:
  /// Call it at each tick.
  [[nodiscard]] bool is_over(bool disk_is_low, std::chrono::microseconds now,
                             const LocalData& data);

 private:
  std::optional<std::chrono::microseconds> begun_at_;
  std::optional<std::uint64_t> first_turnover_;
};

}  // namespace cairn::kv
