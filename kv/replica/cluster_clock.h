// The date as the cluster knows it, and the newest revision that this node has heard of.
//
// A node reads dates from here and from no wall clock (decision 0022). The date runs on
// the monotonic clock. It follows the wall clocks of a majority of the members, and only once they
// have kept a step for kStepLasts. So neither a minority nor a brief step changes it.
//
// A date is no measure of time. How long ago something was is for the monotonic clock to say, or
// for a group's log time (kv/engine/core/timeline.h).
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

/// Only the event loop uses it, but for date_ms() and token_date_ms().
class ClusterClock {
 public:
  using Micros = std::chrono::microseconds;

  static constexpr Micros kStepLasts = std::chrono::seconds{10};

  explicit ClusterClock(const net::Clock& clock);

  /// Returns milliseconds since 1970 UTC.
  [[nodiscard]] std::uint64_t date_ms() const { return to_ms(ahead_.load(kRelaxed)); }
  /// Returns an earlier date than date_ms() while the clocks are going back to it.
  [[nodiscard]] std::uint64_t earliest_date_ms() const;
  /// Says whether a majority is heard, and no step is waited out.
  [[nodiscard]] bool is_settled() const { return hears_majority_ && !step_; }

  /// Says whether a peer's clock has been heard, or the node is its cluster's only member.
  [[nodiscard]] bool is_confirmed() const { return weight_ > 1; }
  /// Returns the date for what other nodes will see, or 0 while it rests on the own clock alone.
  [[nodiscard]] std::uint64_t confirmed_date_ms() const { return is_confirmed() ? date_ms() : 0; }

  /// Returns the date by which tokens expire.
  [[nodiscard]] std::uint64_t token_date_ms() const;
  /// From now on that date is at least `fixed_ms`, and `running_ms` plus the time that has passed.
  void set_token_floor(std::uint64_t running_ms, std::uint64_t fixed_ms);

  /// Returns what this node's own wall clock shows. It is for telling the peers.
  [[nodiscard]] std::uint64_t own_vote_ms() const { return clock_.wall_ms(); }
  /// Returns the date if a majority has agreed on it, and else 0.
  [[nodiscard]] std::uint64_t agreed_date_ms() const;
  void heard_vote(raft::NodeId peer, std::uint64_t wall_ms);
  void heard_agreed(raft::NodeId peer, std::uint64_t date_ms);
  /// Sets the date by what was heard. `members` is 0 while this node belongs to no cluster.
  void adjust(std::size_t members);
  /// Returns the own clock minus the median of all that are heard, the own one included. With one
  /// peer it is minus that one's, and with none minus the date.
  [[nodiscard]] std::chrono::milliseconds offset() const;

  /// Every entry that this node stamps or forwards is stamped above it. So a write's revision is
  /// above all that the node has shown before, in whichever partition.
  [[nodiscard]] Revision newest_revision() const { return newest_; }
  void saw(Revision revision) {
    if (revision < kRevisionsEnd) newest_ = std::max(newest_, revision);
  }

 private:
  static constexpr auto kRelaxed = std::memory_order_relaxed;
  static constexpr Revision kRevisionsEnd = Revision{1} << 53;

  // A clock is kept as its lead over the monotonic one.
  struct Reading {
    Micros ahead{0};
    Micros at{0};
  };
  using Readings = std::map<raft::NodeId, Reading>;
  struct Step {
    Micros ahead{0};
    Micros since{0};
  };
  /// Whatever a majority holds, one of its clocks is between these two.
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
  std::atomic<std::uint64_t> token_floor_ms_{0};  // 0: tokens go by the date alone
  Readings votes_, agreed_;
  /// So many clocks were heard at once, or it is kAgreed. More of them overrule the date at once.
  std::size_t weight_ = 0;
  bool hears_majority_ = false;
  std::optional<Step> step_;
  Revision newest_ = 0;
};

}  // namespace cairn::kv
