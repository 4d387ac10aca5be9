// --capacity: chooses each rate, and its number of clients, from the steps before it. It is pure.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "tools/bench/verdicts/slo.h"

namespace cairn::tools::bench {

/// Doubles the rate until a short step fails, bisects, and confirms the result by a long step. If
/// that fails, it goes down by long steps.
class CapacitySearch {
 public:
  struct Step {
    double rate = 0;
    bool is_long = false;
  };

  /// Returns nothing once the search is over.
  [[nodiscard]] std::optional<Step> next() const { return next_; }
  /// Takes the outcome of that step.
  void record(bool held);

 private:
  std::optional<Step> next_ = Step{250, false};
  double held_ = 0;       // the highest rate that has held for the present length of steps
  double failed_ = 0;     // the lowest that has failed
  double retreat_ = 0.9;  // the factor after a long step has failed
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
