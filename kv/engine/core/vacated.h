// A few of the keys that were deleted lately, spread over all of them. The room of a deleted item
// comes back only when LevelDB merges the table that says so with the older one that holds the
// item, and it merges what was written: on a full disk nothing is, so it is led to these places.
//
// Apply thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::kv {

class Vacated {
 public:
  void note(std::string_view key) {
    if (++seen_ % stride_ != 0) return;
    if (places_.size() == kPlacesMax) thin_out();
    places_.emplace_back(key);
  }

  /// One place after another, round and round; null: nothing was deleted.
  [[nodiscard]] const std::string* next() {
    if (places_.empty()) return nullptr;
    turn_ = (turn_ + 1) % places_.size();
    return &places_[turn_];
  }

 private:
  static constexpr std::size_t kPlacesMax = 64;

  /// Every second one stays, and from now on half as many are taken.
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
