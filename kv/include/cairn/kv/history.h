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

/// The history window for etcd clients. Kubernetes compacts every 5 minutes, to the revision that
/// it saw 5 minutes before.
inline constexpr std::chrono::milliseconds kEtcdHistoryWindow = std::chrono::minutes{15};

struct HistoryState {
  HistorySettings settings{};
  Revision oldest = 0;      // oldest revision readable in all partitions; 0 if history is off
  std::uint64_t bytes = 0;  // of old items, in all partitions
  Revision revision = 0;    // the newest revision
  TimingPtr timing{};
  /// An item whose mod revision is not above this was put below feature level 5, so it shows no ttl
  /// even if it has one. It is 0 if there never were such items, and until that level is reached.
  Revision ttls_unknown_until = 0;
  Revision compacted = 0;    // the highest HistoryRequest::compact so far
  bool serves_etcd = false;  // see HistoryRequest::serves_etcd
};

/// Asks how much history is kept, after changing the settings of all partitions if `change` is
/// given. `change`, `compact` and `serves_etcd` exclude each other. The last two need a cluster of
/// one partition (kCrossPartition otherwise).
struct HistoryRequest {
  using Reply = HistoryState;

  std::optional<HistorySettings> change{};
  Timeout timeout{};
  bool explain = false;
  /// Discards the history before this revision. It fails with kCompacted unless the revision is
  /// above HistoryState::compacted, and with kFutureRevision if the cluster has not reached it.
  Revision compact = 0;
  /// Sets or clears the mark that the cluster serves etcd clients. Setting it turns history on, for
  /// kEtcdHistoryWindow, if it is off or below ten minutes. While the mark is set, history cannot
  /// be turned off.
  std::optional<bool> serves_etcd{};
};

}  // namespace cairn::kv
