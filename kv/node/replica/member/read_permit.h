// Tells other threads which reads of a group they may answer from the engine themselves
// (kv/node/service/read/direct_reads.h). The group's Replica writes it on the event loop, always
// before a message that depends on the change leaves the node.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>

#include "cairn/kv/item.h"
#include "kv/node/replica/rpc/freshness.h"
#include "net/clock.h"

namespace cairn::kv {

class ReadPermit {
 public:
  using Micros = std::chrono::microseconds;

  /// Sends the group's reads back to the loop until unblock(). Blocks are counted, and any thread
  /// may set one. A read that overlaps block() is discarded and repeated on the loop, so it never
  /// returns anything that was written after block() returned.
  void block() noexcept { state_.fetch_add(kOneBlock + kOneChange); }
  void unblock() noexcept { state_.fetch_sub(kOneBlock); }

  // --- called on the event loop

  /// What the replica knows. Its times are those of Replica::clock().
  struct Facts {
    bool readable = false;    // The applied state is sound, and stays in the engine.
    bool sole_voter = false;  // No other node can commit, or has seen more than is applied here.
    std::optional<Micros> lease_end{};  // set only while all committed entries are applied
    std::optional<Micros> confirmed_at{};
    bool lacks_answered = false;  // A write was answered and is not applied yet.
    bool operator==(const Facts&) const = default;
  };
  /// Until this is called the permit grants nothing. `alone` says that the node has no network.
  void enable(const net::Clock& clock, std::uint32_t drift_ppm, bool alone);
  [[nodiscard]] bool enabled() const { return clock_ != nullptr; }
  [[nodiscard]] bool alone() const { return alone_; }
  [[nodiscard]] const Facts& facts() const { return facts_; }
  void update(const Facts& facts, const std::function<Micros()>& replica_clock);

  // --- called on any thread, after enable()

  struct Grant {
    std::uint64_t state = 0;
    Served served{};
  };
  /// Returns how a read that starts now is served, or nullopt if it must run on the event loop. The
  /// caller checks Freshness::min_revision itself, and calls holds() after reading.
  [[nodiscard]] std::optional<Grant> grant(const Freshness& fresh) const;
  /// Says whether the group has not been blocked since the grant.
  [[nodiscard]] bool unblocked_since(const Grant& grant) const { return state_ == grant.state; }
  /// Like unblocked_since(), but the leader lease must still hold (hazard Q5).
  [[nodiscard]] bool holds(const Grant& grant) const {
    return unblocked_since(grant) && (grant.served.path != ReadPath::kLease || lease_holds());
  }
  /// Returns an upper bound on the time elapsed since the given monotonic and wall-clock readings.
  [[nodiscard]] std::chrono::milliseconds time_since(Micros monotonic, std::uint64_t wall_ms) const;

 private:
  /// A time on both clocks, since a paused virtual machine may show the pause on either one.
  struct Instant {
    static constexpr std::int64_t kNone = std::numeric_limits<std::int64_t>::min();
    std::atomic<std::int64_t> monotonic_us{kNone};
    std::atomic<std::int64_t> wall_ms{kNone};
  };
  static constexpr std::uint64_t kOneBlock = 1;
  static constexpr std::uint64_t kOneChange = std::uint64_t{1} << 24;

  void set(Instant& instant, std::optional<Micros> time,
           const std::function<Micros()>& replica_clock) const;
  [[nodiscard]] bool lease_holds() const;
  [[nodiscard]] std::optional<std::chrono::milliseconds> age() const;

  const net::Clock* clock_ = nullptr;
  std::uint32_t drift_ppm_ = 0;
  bool alone_ = false;
  Facts facts_;  // event loop only

  /// The low bits count outstanding block() calls, and the high bits all block() calls ever made.
  /// An unreadable replica counts as one outstanding call.
  std::atomic<std::uint64_t> state_{kOneBlock};
  std::atomic<bool> sole_voter_{false}, lacks_answered_{false};
  Instant lease_end_, confirmed_at_;
};

}  // namespace cairn::kv
