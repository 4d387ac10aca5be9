// How long the writes to a node have paused. Work that gives space back waits for a pause. A node
// with a lease or an expiring key writes a few bytes every second by itself, so such a trickle does
// not end a pause, unless it changes a key. Pure.
#pragma once

#include <chrono>
#include <cstdint>

namespace cairn::kv {

class WritePause {
 public:
  using Micros = std::chrono::microseconds;
  /// This many written bytes end a pause even if they change no key.
  static constexpr std::uint64_t kTrickleBytesMax = 1u << 20;

  /// `changes` is any number that differs once a key has changed. `written_bytes` is a running
  /// total.
  void observe(std::uint64_t changes, std::uint64_t written_bytes, Micros now) {
    if (changes == changes_ && written_bytes - written_bytes_ < kTrickleBytesMax) return;
    changes_ = changes;
    written_bytes_ = written_bytes;
    began_at_ = now;
  }
  [[nodiscard]] Micros length(Micros now) const { return now - began_at_; }
  /// Says whether the node counts as idle: it then flushes, and frees what only a load needs.
  [[nodiscard]] bool is_long(Micros now) const { return length(now) >= kLong; }

 private:
  static constexpr Micros kLong = std::chrono::seconds{10};

  std::uint64_t changes_ = 0, written_bytes_ = 0;  // as they were when the pause began
  Micros began_at_{0};
};

}  // namespace cairn::kv
