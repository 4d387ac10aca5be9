// A sample of the keys that were deleted lately, which tells where to compact on a full disk. A
// deleted item's space is freed only when LevelDB merges the table that has the deletion with the
// older table that has the item. LevelDB merges only where data is written, and on a full disk
// nothing is written.
//
// Only the apply thread uses it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::kv {

class DeletedKeySample {
 public:
  void note(std::string_view key) {
    if (++seen_ % stride_ != 0) return;
    if (places_.size() == kPlacesMax) thin_out();
    places_.emplace_back(key);
  }

  /// Returns the sampled keys in round-robin order, or null if nothing was deleted.
  [[nodiscard]] const std::string* next() {
    if (places_.empty()) return nullptr;
    turn_ = (turn_ + 1) % places_.size();
    return &places_[turn_];
  }

 private:
  static constexpr std::size_t kPlacesMax = 64;

  /// Drops every second key, and halves the sampling rate.
  void thin_out() {
    for (std::size_t i = 0; i < kPlacesMax / 2; ++i) places_[i] = std::move(places_[2 * i + 1]);
    places_.resize(kPlacesMax / 2);
    stride_ *= 2;
  }

  std::vector<std::string> places_;
  std::uint64_t seen_ = 0;
  std::uint64_t stride_ = 1;
  std::size_t turn_ = 0;
};

}  // namespace cairn::kv
