// Limits the chunks of a handover in flight. The window grows while their delay is only link
// latency, and shrinks once they queue, since client writes would wait behind them. Does no I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "kv/node/replica/member/round_pace.h"

namespace cairn::kv {

class CopyWindow {
 public:
  using Time = std::chrono::microseconds;

  [[nodiscard]] std::size_t chunks() const { return chunks_; }
  /// Notes that a chunk was committed `took` after it was sent.
  void stored(Time took, Time round_trip) {
    fastest_ = std::min(fastest_, took);
    const bool has_queued = round_trip < kLongRoundTrip || took - fastest_ > round_trip / 2;
    chunks_ = std::clamp<std::size_t>(has_queued ? chunks_ - 1 : chunks_ + kGrowth, 1, kChunksMax);
  }
  /// Sets the first window. On a long link it has several chunks, since each step of growth costs a
  /// round trip.
  void begin(Time round_trip) { chunks_ = round_trip < kLongRoundTrip ? 1 : kFirstChunks; }
  void reset() { chunks_ = 1; }

 private:
  static constexpr std::size_t kFirstChunks = 4, kGrowth = 2, kChunksMax = 32;

  std::size_t chunks_ = 1;
  Time fastest_ = Time::max();
};

}  // namespace cairn::kv
