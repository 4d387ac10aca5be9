// A door's own numbers. Only its thread counts, and any thread may add them to a sum of its own.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "http/routing/router.h"
#include "net/stream/tally.h"

namespace cairn::http {

/// Adds each element of `more` to its like in `sums`.
template <class Counts>
void add_each(Counts& sums, const Counts& more) {
  for (std::size_t i = 0; i < sums.size(); ++i) sums[i] += more[i];
}

class DurationHistogram {
 public:
  static constexpr std::size_t kBuckets = 13;

  void add(std::chrono::nanoseconds duration);
  void operator+=(const DurationHistogram& other);
  /// Appends nothing while it is empty.
  void append_to(std::vector<kv::Sample>& out, const std::string& family,
                 const std::vector<kv::MetricLabel>& labels) const;

 private:
  /// Each has its own count, and the last has no bound. The page adds them up.
  std::array<net::Tally, kBuckets + 1> buckets_{};
  net::Tally nanoseconds_;
};

class HttpMetrics {
 public:
  /// Why something was turned away before it was a request.
  enum class Refused : std::uint8_t { kRequest, kConnection, kMemory, kWatcher };

  /// A request without a `duration` is counted, but left out of the histogram.
  void answered(Method method, Endpoint endpoint, int status,
                std::optional<std::chrono::nanoseconds> duration);
  /// An answer to what was never a whole request.
  void answered_unread(int status);
  void refused(Refused why) { ++refused_[static_cast<std::size_t>(why)]; }
  void connection_timed_out() { ++timeouts_; }
  /// W3C Trace Context asks that a request with a malformed traceparent is served without it.
  void ignored_traceparent() { ++ignored_traceparents_; }

  void operator+=(const HttpMetrics& other);
  [[nodiscard]] std::vector<kv::Sample> samples(std::size_t connections, std::size_t buffered_bytes,
                                                std::size_t watchers) const;

 private:
  static constexpr std::size_t kMethods = static_cast<std::size_t>(Method::kOther) + 1;
  static constexpr std::size_t kStatuses = 24;
  struct Series {
    std::array<net::Tally, kStatuses> by_status{};
    DurationHistogram durations;

    void operator+=(const Series& other) {
      add_each(by_status, other.by_status);
      durations += other.durations;
    }
  };
  static std::size_t status_slot(int status);
  void append_series(std::vector<kv::Sample>& out) const;

  std::array<std::array<Series, kEndpoints>, kMethods> series_{};
  std::array<net::Tally, 4> refused_{};
  net::Tally timeouts_;
  net::Tally ignored_traceparents_;
};

}  // namespace cairn::http
