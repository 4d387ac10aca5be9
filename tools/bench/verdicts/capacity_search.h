// --capacity: chooses each rate, and its number of clients, from the steps before it. It is pure.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "tools/bench/verdicts/slo.h"

namespace cairn::tools::bench {

/// Doubles the rate until a short step fails, bisects, and confirms the result by a long step. If
/// that fails, it goes down by long steps. At last it tries the lowest failed rate again, which may
/// only have met a bad spell, and goes on from there if it holds.
class CapacitySearch {
 public:
  struct Step {
    double rate = 0;
    bool is_long = false;
    bool is_retry = false;  // of a step that has failed earlier
  };

  /// Returns nothing once the search is over.
  [[nodiscard]] std::optional<Step> next() const { return next_; }
  /// Takes the outcome of that step.
  void record(bool held);

 private:
  /// Each returns the next step below the lowest failure, unless the result is close enough.
  [[nodiscard]] std::optional<Step> below_short_failure(double failed) const;
  [[nodiscard]] std::optional<Step> below_long_failure(double failed) const;

  std::optional<Step> next_ = Step{250};
  double held_ = 0;           // the highest rate that has held
  double confirmed_ = 0;      // the highest that has held for a long step
  std::vector<Step> failed_;  // Their rates fall.
};

/// Gives a search as many clients as its rates need.
class ClientCount {
 public:
  /// `clauses` are what each step must meet.
  ClientCount(const std::vector<Clause>& clauses, std::size_t most);

  /// Returns the number with which to try a failed step again, if their number may be its cause.
  [[nodiscard]] std::optional<std::size_t> after_failure(const Tally& tally, double rate);

 private:
  std::vector<Clause> latency_clauses_;
  double seconds_allowed_ = 0;
  std::size_t most_;
  std::size_t previous_ = 0;  // before the last rise
};

}  // namespace cairn::tools::bench
