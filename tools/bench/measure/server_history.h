// What one server's metrics said during a run, in memory that does not grow with the run.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "tools/bench/measure/metrics_page.h"
#include "tools/bench/workloads/work.h"

namespace cairn::tools::bench {

/// What a node's metrics said at one time.
struct Look {
  Clock::time_point at;
  MetricsPage page;
};

/// The first and the last page of one process of a node.
struct Span {
  std::string node;  // "node 2", or its address
  Look first, last;
};

/// A number of bytes that is followed over time.
struct Resource {
  const char* field;  // in JSON and CSV
  const char* title;
  const char* metric;
  bool is_counter;  // It is then counted from the start of the run, across restarts.
};
inline constexpr std::array<Resource, 4> kResources{
    {{"memory_bytes", "memory", "process_resident_memory_bytes", false},
     {"database_bytes", "database", "cairn_database_bytes", false},
     {"merge_backlog_bytes", "compaction backlog", "cairn_merge_backlog_bytes", false},
     {"log_written_bytes", "log written", "cairn_wal_bytes_total", true}}};

/// The highest values since the sample before it, so that thinning loses no peak.
struct ServerSample {
  Clock::time_point at;
  std::array<std::optional<double>, kResources.size()> bytes{};  // none: it has no such metric
  bool follows_gap = false;  // The node was silent, or has restarted, since the sample before.

  void absorb(const ServerSample& later);
};

struct ServerSeries {
  std::string node;
  std::vector<ServerSample> samples;

  /// Returns the highest value of each resource.
  [[nodiscard]] ServerSample peak() const;
};

class ServerHistory {
 public:
  static constexpr std::size_t kSamplesMax = 600;

  void add(Look look);
  void note_silence() { was_silent_ = true; }

  /// Returns the latest page, or null.
  [[nodiscard]] const MetricsPage* latest() const { return last_ ? &last_->page : nullptr; }
  /// Returns nothing unless the node's latest process was seen for long enough to tell its rates.
  [[nodiscard]] std::optional<Span> span(const std::string& node) const;
  [[nodiscard]] const std::vector<ServerSample>& samples() const { return samples_; }

 private:
  void keep(const ServerSample& sample);

  std::optional<Look> first_, last_;
  std::array<double, kResources.size()> counted_{};
  std::vector<ServerSample> samples_;  // The first one is the start, and absorbs no other.
  bool was_silent_ = false;            // since the latest look
  std::size_t looks_per_sample_ = 1;
  std::size_t looks_missing_ = 0;  // from the last sample
};

}  // namespace cairn::tools::bench
