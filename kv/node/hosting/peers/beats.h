// Tracks node-level heartbeats. Idle Raft groups send no heartbeats of their own; instead each node
// sends one small frame per interval for all groups. Only the event loop uses this class.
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

  void heard(std::uint64_t node, Micros now) {
    Heard& last = heard_[node];
    last.at = now;
    last.reported = false;
  }
  void lost(std::uint64_t node) { heard_.erase(node); }

  /// Records the arrival of a batch of Raft messages. `wall_ms` is the sender's timestamp.
  void stamped(std::uint64_t node, std::uint64_t wall_ms, Micros now, Micros heartbeat) {
    Heard& last = heard_[node];
    const auto step_ms = static_cast<std::uint64_t>(heartbeat.count()) * 4 / 5'000;
    if (wall_ms >= last.stamp_ms && wall_ms - last.stamp_ms < step_ms) return;
    last.stamp_ms = wall_ms;
    last.stamp_came = now;
  }

  /// Says whether a node's heartbeats seem delayed in transit: the timestamps of its messages have
  /// stalled for 1.5 heartbeat intervals. Returns true at most twice per interval.
  [[nodiscard]] bool is_held_up(std::uint64_t node, Micros now, Micros heartbeat) {
    Heard& last = heard_[node];
    if (now - last.stamp_came < heartbeat * 3 / 2 || now - last.held_up_at < heartbeat / 2)
      return false;
    last.held_up_at = now;
    return true;
  }

  /// Returns the known nodes that have been silent for `patience`, once per period of silence.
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
    bool reported = false;       // gone_silent() has returned this node
    std::uint64_t stamp_ms = 0;  // the sender's timestamp, updated about once per heartbeat
    Micros stamp_came{0};
    Micros held_up_at{0};
  };
  std::map<std::uint64_t, Heard> heard_;
};

}  // namespace cairn::kv
