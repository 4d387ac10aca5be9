// The result of a run: for people, for programs, for spreadsheets, and as a page.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/bench/measure/job_audit.h"
#include "tools/bench/measure/marks.h"
#include "tools/bench/measure/tally.h"
#include "tools/bench/report/environment.h"
#include "tools/bench/verdicts/bottleneck.h"
#include "tools/bench/verdicts/check.h"
#include "tools/bench/verdicts/slo.h"
#include "tools/bench/workloads/txn_work.h"

namespace cairn::tools::bench {

/// One measurement.
struct RunReport {
  double offered = 0;  // open loop: operations a second that were due
  Tally tally;
  std::vector<Mark> marks;
  double client_share = 0;  // of its threads' time on a processor
  double others_share = 0;  // of the processors' time that other programs took
  double stolen_share = 0;  // of that time which a virtual machine's host withheld
  Bottleneck bottleneck;
  std::vector<ServerSeries> servers;
};

struct RampStep {
  RunReport run;
  std::vector<ClauseVerdict> clauses;
  bool reached = false;     // The offered rate was done.
  bool confirms = false;    // It is a long step of --capacity.
  std::string first_try{};  // what went wrong before it was repeated; empty: it was not
  [[nodiscard]] bool met() const;
  /// Returns what it has not met, or else its p99.
  [[nodiscard]] std::string outcome() const;
};

struct VerifyResult {
  std::uint64_t keys = 0;
  std::uint64_t lost = 0;               // hold none of their last writes
  std::uint64_t unreadable = 0;         // could not be read
  std::uint64_t one_in = 1;             // only one key in so many was watched
  std::vector<std::uint64_t> examples;  // of lost ones
  std::optional<JobFindings> jobs{};    // of a queue, whose waiting jobs are the keys
  [[nodiscard]] bool has_job_faults() const { return jobs && jobs->repeated + jobs->shared > 0; }
  [[nodiscard]] bool good() const { return lost == 0 && unreadable == 0 && !has_job_faults(); }
};

struct Report {
  std::string workload;
  std::size_t clients = 0;
  bool open_loop = false;
  std::size_t pipeline = 1;
  std::size_t threads = 1;
  std::string target;  // "http", "etcd", "embedded", "cluster of 3"
  std::string consistency;
  std::string distribution;
  std::uint64_t keys = 0;
  std::size_t key_size = 0;
  std::size_t value_size = 0;
  std::uint64_t seed = 0;
  std::string chaos;
  double reads_percent = 0;
  std::string mix;  // the share of each kind of operation
  bool writes = true;
  std::uint64_t scan_length = 0;
  double duration = 0;          // in seconds, as it was asked for; 0: a count ends the run
  std::uint64_t fill_keys = 0;  // of --fill
  std::uint64_t fill_item_size = 0;
  std::uint64_t readers = 0;
  std::string node_flags;
  std::string endpoints;  // empty: the nodes of --cluster
  std::string date;       // of the start, in UTC
  Environment environment;

  std::vector<RunReport> runs;  // in the order of time
  std::size_t median = 0;       // the one of median throughput
  std::vector<RampStep> ramp;
  std::optional<std::size_t> knee;    // the highest step of the ramp that met everything
  std::optional<std::size_t> failed;  // the lowest that did not
  bool seeks_capacity = false;
  std::vector<Clause> targets;  // of each step
  std::vector<Clause> clauses;  // of --slo
  std::optional<CheckResult> check;
  std::optional<SerializableResult> serializable;
  std::optional<VerifyResult> verify;
  std::vector<ClauseVerdict> slo;
  std::string cut_short;  // why the run has ended early; empty: it has not
  std::string failure;    // why the exit status is 1; empty: it is not

  /// A knee is found only if a step behind it has failed. Otherwise it may lie anywhere above.
  [[nodiscard]] bool found_knee() const { return knee && failed; }
  [[nodiscard]] bool found_capacity() const {
    return found_knee() && ramp[*knee].confirms && !has_too_few_for_capacity();
  }
  [[nodiscard]] bool has_too_few_for_capacity() const {
    return seeks_capacity && knee && shown().tally.operations < answers_for_capacity(targets);
  }
  /// Returns the run whose bottleneck is told: of a ramp that is the failed step.
  [[nodiscard]] const RunReport& diagnosed() const { return failed ? ramp[*failed].run : shown(); }
  [[nodiscard]] const std::string& bottleneck() const {
    return failed ? diagnosed().bottleneck.limit : shown().bottleneck.verdict;
  }
  /// What is shown: the median run, or of a ramp the knee.
  [[nodiscard]] const RunReport& shown() const;
  [[nodiscard]] std::string whole_target() const {
    return endpoints.empty() ? target : target + " at " + endpoints;
  }
  /// Returns the bytes of keys and values that --fill has written.
  [[nodiscard]] std::uint64_t filled_bytes() const {
    return shown().tally.of(Kind::kPut).count() * fill_item_size;
  }
};

/// Returns "64 clients on 64 connections, 1 thread, 12.5 operations in flight on the mean".
[[nodiscard]] std::string applied_text(const Tally& tally);
/// Returns what to change if values were refused as too large, and else "".
[[nodiscard]] std::string advice_on_value_size(const Tally& tally, std::size_t value_size);
/// Returns what limits the meaning of the figures, as sentences.
[[nodiscard]] std::vector<std::string> warnings_of(const Report& report);

[[nodiscard]] std::string report_json(const Report& report);
[[nodiscard]] std::string report_table(const Report& report);
[[nodiscard]] std::string csv_header();
[[nodiscard]] std::string report_csv(const Report& report);
[[nodiscard]] std::string report_html(const Report& report);

/// Names and shares of the quantiles that are told: p50 … p9999.
struct Quantile {
  const char* name;
  double share;
};
[[nodiscard]] const std::vector<Quantile>& told_quantiles();
/// Those quantiles, the maximum and the mean, in nanoseconds; and their names.
[[nodiscard]] std::vector<double> figures_of(const Histogram& histogram);
[[nodiscard]] std::vector<std::string> figure_names();

}  // namespace cairn::tools::bench
