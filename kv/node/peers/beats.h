// Quiet groups have no heartbeats of their own: nodes tell each other instead that they are there,
// one small frame a heartbeat for all groups. Home executor only.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace cairn::kv {

class Beats {
 public:
  using Micros = std::chrono::microseconds;

  void heard(std::uint64_t node, Micros now) { heard_[node] = {now}; }
  void lost(std::uint64_t node) { heard_.erase(node); }

  /// Who was heard once, but not for `patience`; said once, until heard again.
  [[nodiscard]] std::vector<std::uint64_t> gone_silent(Micros now, Micros patience) {
    std::vector<std::uint64_t> silent;
    for (auto& [node, last] : heard_)
      if (now - last.at > patience && !std::exchange(last.reported, true)) silent.push_back(node);
    return silent;
  }

  /// Says whether a connected node seems frozen or cut off. A running one gossips once a second.
  [[nodiscard]] bool is_silent(std::uint64_t node, Micros now) const {
    constexpr Micros kSilentAfter = std::chrono::milliseconds{1500};
    const auto last = heard_.find(node);
    return last != heard_.end() && now - last->second.at > kSilentAfter;
  }

 private:
  struct Heard {
    Micros at{0};
    bool reported = false;  // by gone_silent()
  };
  std::map<std::uint64_t, Heard> heard_;
};

}  // namespace cairn::kv
