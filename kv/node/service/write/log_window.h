// Limits the uncommitted bytes of a node's leaders to what the disks and links can commit in about
// half a second, so that a lease renewal never queues for much longer. The groups share one window,
// because they share the disk. The class does no I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "raft/types.h"

namespace cairn::kv {

class LogWindow {
 public:
  using Time = std::chrono::microseconds;

  /// Says whether a write is small enough to bypass the limit: `uncommitted` entries of its size
  /// would take at most half of kBytesMin.
  [[nodiscard]] static bool is_negligible(std::uint64_t bytes, std::uint64_t uncommitted) {
    return bytes * uncommitted <= kBytesMin / 2;
  }

  /// Sets the network round trip, which is added to the target latency because it is not queueing.
  void set_round_trip(Time round_trip) { round_trip_ = round_trip; }
  /// `bytes_max` narrows the window of a node that has little memory.
  [[nodiscard]] bool has_room(raft::GroupId group, Time now,
                              std::uint64_t bytes_max = kBytesMax) const;
  void proposed(raft::GroupId group, raft::Index index, std::uint64_t bytes, Time now);
  void committed(raft::GroupId group, raft::Index index, Time now);
  /// Drops the writes of a group that will not commit them here.
  void forget(raft::GroupId group) { groups_.erase(group); }

  [[nodiscard]] bool empty() const { return groups_.empty(); }
  [[nodiscard]] std::vector<raft::GroupId> groups() const;
  /// Returns a decaying maximum of the recent commit latencies.
  [[nodiscard]] Time latency() const { return latency_; }

 private:
  static constexpr Time kTarget = std::chrono::milliseconds{500};
  /// The window's bounds. The maximum leaves room for lease renewals below
  /// CoreOptions::uncommitted_bytes_max.
  static constexpr std::uint64_t kBytesMin = 256U << 10, kBytesMax = 24U << 20;

  struct Write {
    raft::Index index = 0;
    std::uint64_t bytes = 0;
    std::uint64_t queued_bytes = 0;  // `bytes` plus the bytes queued ahead of this write
    Time at{0};
  };
  struct Uncommitted {
    std::deque<Write> writes;  // never empty
    std::uint64_t bytes = 0;
  };

  [[nodiscard]] Time target() const;
  [[nodiscard]] std::uint64_t bytes_ahead_of(raft::GroupId group) const;

  std::map<raft::GroupId, Uncommitted> groups_;
  std::uint64_t window_ = 2U << 20;  // a guess until a commit has been timed
  Time round_trip_{0}, latency_{0};
  Time unloaded_latency_{0};  // the commit latency with an almost empty queue
  Time last_proposed_at_{0};
  Time newest_committed_{0};  // when the newest of the committed writes was proposed
};

}  // namespace cairn::kv
