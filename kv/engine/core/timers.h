// What a group keeps in memory about the timers of its leases and locks. The timers themselves are
// records (lease_records.h). Of the fields here, only `count` affects what an entry does.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {

class Timers {
 public:
  // Only the apply thread uses the following.
  std::uint32_t count = 0;
  /// A lower bound on all timers, in lease time. It is 0 after a start, until a timer is read.
  std::uint64_t earliest_ms = 0;

  /// Notes that a lock has another holder, or none.
  void lock_changed(std::string_view name) { changed_ |= std::uint64_t{1} << bucket_of(name); }
  void all_locks_changed() { changed_ = ~std::uint64_t{0}; }
  /// Publishes the timers' state to other threads. Call it once the batch is written.
  void publish(std::uint64_t now_ms) {
    shown_now_ms_.store(now_ms, std::memory_order_relaxed);
    shown_count_.store(count, std::memory_order_relaxed);
    shown_earliest_ms_.store(earliest_ms, std::memory_order_relaxed);
    for (std::size_t bucket = 0; changed_ != 0; ++bucket, changed_ >>= 1)
      if ((changed_ & 1) != 0) shown_changes_[bucket].fetch_add(1, std::memory_order_release);
  }

  /// Notes that lease time was `now_ms` when EngineOptions::lease_clock showed `clock_ms`.
  void set_pace(std::uint64_t now_ms, std::uint64_t clock_ms) {
    lead_ms_.store(static_cast<std::int64_t>(now_ms - clock_ms), std::memory_order_relaxed);
  }

  // Any thread may use the following.
  /// Notes that the store has opened at the lease time `now_ms`, without firing all that was due.
  void leave_backlog(std::uint64_t now_ms) { backlog_ms_.store(now_ms, std::memory_order_relaxed); }
  /// Says whether a timer that was due then may still wait.
  [[nodiscard]] bool has_backlog() const {
    const Shown timers = shown();
    return timers.count != 0 && timers.earliest_ms < backlog_ms_.load(std::memory_order_relaxed);
  }
  /// Estimates the lease time at `clock_ms`. It is negative before the first set_pace().
  [[nodiscard]] std::int64_t time_at(std::uint64_t clock_ms) const {
    return static_cast<std::int64_t>(clock_ms) + lead_ms_.load(std::memory_order_relaxed);
  }
  struct Shown {
    std::uint64_t now_ms = 0;  // the lease time that is applied
    std::uint32_t count = 0;
    std::uint64_t earliest_ms = 0;
  };
  [[nodiscard]] Shown shown() const {
    return {shown_now_ms_.load(std::memory_order_relaxed),
            shown_count_.load(std::memory_order_relaxed),
            shown_earliest_ms_.load(std::memory_order_relaxed)};
  }
  /// Returns a counter that changes whenever the lock's holder does. Several locks share a counter.
  [[nodiscard]] std::uint32_t changes_of(std::string_view name) const {
    return shown_changes_[bucket_of(name)].load(std::memory_order_acquire);
  }

 private:
  static constexpr std::size_t kBuckets = 64;
  static std::size_t bucket_of(std::string_view name) { return hash128(name).low % kBuckets; }

  std::uint64_t changed_ = 0;  // a bit for each bucket
  std::atomic<std::uint64_t> shown_now_ms_{0}, shown_earliest_ms_{0}, backlog_ms_{0};
  std::atomic<std::int64_t> lead_ms_{INT64_MIN};
  std::atomic<std::uint32_t> shown_count_{0};
  std::array<std::atomic<std::uint32_t>, kBuckets> shown_changes_{};
};

}  // namespace cairn::kv
