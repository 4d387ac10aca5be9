// Counts and times the calls of the program that embeds the node. Any thread may use it, and none
// takes a lock. Requests over the network are not counted here, but by the servers that take them.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "cairn/kv/request.h"

namespace cairn::kv {

class CallMetrics {
  struct Series;

 public:
  /// The calls that have a method of their own in Driver. All others are passed as a Request, and
  /// are counted by its type.
  enum class Kind : std::uint8_t { kGet, kScan, kPut, kRemove, kWrite, kRemovePrefix };

  /// A call in progress. One that is default-constructed, or never ended, counts nothing.
  class Call {
   public:
    /// Counts the call. `error` is empty if it has succeeded.
    void end(std::optional<Errc> error = std::nullopt) const;

   private:
    friend class CallMetrics;
    Series* series_ = nullptr;
    std::chrono::steady_clock::time_point begun_{};  // zero if the call is not timed
  };

  CallMetrics();

  [[nodiscard]] Call begin(Kind kind);
  /// Begins a call that is passed as a Request. One that asks to wait for events or for a lock is
  /// counted but not timed, since its duration would mostly be that wait.
  [[nodiscard]] Call begin(const Request& request);
  /// Counts a successful call without timing it.
  void count(Kind kind);

  void add_metrics(std::vector<Sample>& out) const;

 private:
  using Counter = std::atomic<std::uint64_t>;
  static constexpr std::array kKindNames{"get", "scan", "put", "remove", "write", "remove_prefix"};

  struct Latencies {
    /// The upper bounds of the histogram's buckets. They include those of the HTTP server's
    /// histogram of latencies, so that the web console can add the two histograms.
    static constexpr std::array<std::int64_t, 16> kBoundsMicros{
        2,     10,     25,     100,    250,     500,     1'000,     2'500,
        5'000, 10'000, 25'000, 50'000, 100'000, 500'000, 2'500'000, 10'000'000};
    [[nodiscard]] std::uint64_t count(std::size_t bucket) const { return buckets[bucket]; }
    [[nodiscard]] double sum_seconds() const { return static_cast<double>(nanoseconds) / 1e9; }

    std::array<Counter, kBoundsMicros.size() + 1> buckets{};
    Counter nanoseconds{0};
  };
  /// Threads count their successes in different cache lines, so that parallel gets do not contend.
  struct alignas(64) Shard {
    Counter successes{0};
  };
  struct Series {
    std::array<Shard, 16> shards{};
    std::atomic<const char*> name{nullptr};  // null until the first request of its kind
    std::array<Counter, static_cast<std::size_t>(kErrcLast) + 1> errors{};
    Latencies latencies;
  };

  [[nodiscard]] Call begin_in(std::size_t index, bool timed);

  std::vector<Series> series_;  // one for each Kind, followed by one for each type of Request
};

}  // namespace cairn::kv
