// How much of the past a cluster keeps for ReadOptions::revision.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "cairn/kv/item.h"

namespace cairn::kv {

struct HistorySettings {
  /// How far back one can read. 0 turns history off.
  std::chrono::milliseconds window{0};
  /// The most bytes of old items in each partition; beyond it the window is shorter.
  std::uint64_t bytes_max = 1ull << 30;
  friend bool operator==(const HistorySettings&, const HistorySettings&) = default;
};

struct HistoryState {
  HistorySettings settings{};
  Revision oldest = 0;      // every partition can be read from here on; 0 while history is off
  std::uint64_t bytes = 0;  // of old items, in all partitions
  Revision revision = 0;    // the newest
  TimingPtr timing{};
  /// An item whose mod revision is not above this was put below feature level 5, so it shows no ttl
  /// even if it has one. It is 0 if there never were such items, and until that level is reached.
  Revision ttls_unknown_until = 0;
};

/// Asks what is kept, after changing the settings of all partitions if `change` is given.
struct HistoryRequest {
  using Reply = HistoryState;

  std::optional<HistorySettings> change{};
  Timeout timeout{};
  bool explain = false;
};

}  // namespace cairn::kv
