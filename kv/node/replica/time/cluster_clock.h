// The wall-clock time that the cluster agrees on (its date), and the newest revision seen here.
//
// A node reads dates from here, never from its wall clock (decision 0022). The date advances with
// the monotonic clock. It tracks the wall clocks of a majority of the members, but follows a jump
// (step) of those clocks only after kStepLasts. So neither a minority nor a brief jump changes it.
//
// Do not use dates to measure elapsed time. Use the monotonic clock, or a group's log time
// (kv/engine/core/timeline.h).
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cairn/kv/item.h"
#include "net/clock.h"
#include "raft/types.h"

namespace cairn::kv {

/// Only the event loop uses this class, except for date_ms() and token_date_ms().
class ClusterClock {
 public:
  using Micros = std::chrono::microseconds;

  static constexpr Micros kStepLasts = std::chrono::seconds{10};

  explicit ClusterClock(const net::Clock& clock);

  /// Returns milliseconds since 1970 UTC.
  [[nodiscard]] std::uint64_t date_ms() const { return to_ms(ahead_.load(kRelaxed)); }
  /// Returns date_ms(), or the earlier date that the wall clocks show if they have jumped back and
  /// the jump has not been accepted yet.
  [[nodiscard]] std::uint64_t earliest_date_ms() const;
  /// Says whether a majority's clocks are known, and no jump of those clocks is pending.
  [[nodiscard]] bool is_settled() const { return hears_majority_ && !step_; }

  /// Says whether a peer's clock has been heard, or the node is its cluster's only member.
  [[nodiscard]] bool is_confirmed() const { return weight_ > 1; }
  /// Returns date_ms() for data that other nodes will see, or 0 until is_confirmed().
  [[nodiscard]] std::uint64_t confirmed_date_ms() const { return is_confirmed() ? date_ms() : 0; }

  /// Returns the current time for checking the expiry of access tokens.
  [[nodiscard]] std::uint64_t token_date_ms() const;
  /// From now on token_date_ms() is at least `fixed_ms`, and at least `running_ms` plus the time
  /// that has passed since this call.
  void set_token_floor(std::uint64_t running_ms, std::uint64_t fixed_ms);

  /// Returns this node's own wall clock, which it reports to its peers.
  [[nodiscard]] std::uint64_t own_vote_ms() const { return clock_.wall_ms(); }
  /// Returns date_ms() if a majority's clocks have agreed on it, and otherwise 0.
  [[nodiscard]] std::uint64_t agreed_date_ms() const;
  void heard_vote(raft::NodeId peer, std::uint64_t wall_ms);
  void heard_agreed(raft::NodeId peer, std::uint64_t date_ms);
  /// Updates the date from the reported clocks. `members` is 0 while this node has no cluster.
  void adjust(std::size_t members);
  /// Returns our clock minus the median of all clocks that are heard, ours included. With one peer,
  /// returns our clock minus the peer's, and with none our clock minus the cluster's date.
  [[nodiscard]] std::chrono::milliseconds offset() const;

  /// Returns the newest revision that this node has heard of. Every entry that the node proposes or
  /// forwards gets a higher revision, so a write's revision exceeds every revision that the node
  /// has returned before, in any partition.
  [[nodiscard]] Revision newest_revision() const { return newest_; }
  void saw(Revision revision) {
    if (revision < kRevisionsEnd) newest_ = std::max(newest_, revision);
  }

 private:
  static constexpr auto kRelaxed = std::memory_order_relaxed;
  static constexpr Revision kRevisionsEnd = Revision{1} << 53;

  // A wall clock's reading, stored as its offset from the local monotonic clock.
  struct Reading {
    Micros ahead{0};
    Micros at{0};
  };
  using Readings = std::map<raft::NodeId, Reading>;
  struct Step {
    Micros ahead{0};
    Micros since{0};
  };
  /// A range of clock offsets such that every majority has a clock within it.
  struct Range {
    Micros low{0}, high{0};
  };

  [[nodiscard]] std::uint64_t to_ms(Micros ahead) const;
  [[nodiscard]] Micros own_lead() const { return clock_.wall() - clock_.monotonic(); }
  void note(Readings& readings, raft::NodeId peer, std::uint64_t ms) const;
  [[nodiscard]] std::vector<Micros> recent(const Readings& readings) const;
  [[nodiscard]] std::optional<Micros> agreed_within(const Range& range) const;
  [[nodiscard]] Micros first_guess(const Range& range) const;
  void move_towards(Micros ahead, Micros own);

  const net::Clock& clock_;
  std::atomic<Micros> ahead_;
  std::atomic<Micros> token_ahead_{Micros{0}};
  std::atomic<std::uint64_t> token_floor_ms_{0};  // 0 if token expiry uses date_ms() alone
  Readings votes_, agreed_;
  /// The number of clocks that set date_ms(), or kAgreed. Hearing from more resets it at once.
  std::size_t weight_ = 0;
  bool hears_majority_ = false;
  std::optional<Step> step_;
  Revision newest_ = 0;
};

}  // namespace cairn::kv
