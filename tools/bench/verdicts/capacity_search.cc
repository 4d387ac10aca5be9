#include "tools/bench/verdicts/capacity_search.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace cairn::tools::bench {
namespace {

/// Bisecting ends at this ratio of the failed rate to the held one. Long steps cost more time.
constexpr double kShortStepsRatio = 1.06, kLongStepsRatio = 1.25;

/// Rounds down to a whole number with three significant digits.
double plain_rate(double rate) {
  double unit = 1;
  while (rate >= 1000 * unit) unit *= 10;
  return std::max(1.0, std::floor(rate / unit) * unit);
}

}  // namespace

void CapacitySearch::record(bool held) {
  const Step step = *std::exchange(next_, std::nullopt);
  (held ? held_ : failed_) = step.rate;
  if (failed_ == 0) {
    next_ = {plain_rate(2 * held_), false};
  } else if (held_ == 0) {
    const double factor = step.is_long ? std::exchange(retreat_, retreat_ * retreat_) : 0.25;
    if (failed_ > 1) next_ = {plain_rate(factor * failed_), step.is_long};
  } else if (const double middle = std::max(held_ + 1, plain_rate(std::sqrt(held_ * failed_)));
             middle < failed_ &&
             failed_ > held_ * (step.is_long ? kLongStepsRatio : kShortStepsRatio)) {
    next_ = {middle, step.is_long};
  } else if (!step.is_long) {
    next_ = {std::exchange(held_, 0), true};
  }
}

ClientCount::ClientCount(const std::vector<Clause>& clauses, std::size_t most) : most_(most) {
  for (const Clause& clause : clauses) {
    if (clause.what != Clause::What::kQuantile) continue;
    latency_clauses_.push_back(clause);
    seconds_allowed_ = std::max(seconds_allowed_, clause.bound / 1e9);
  }
  if (latency_clauses_.empty()) seconds_allowed_ = 1;
}

std::optional<std::size_t> ClientCount::after_failure(const Tally& tally, double rate) {
  const AppliedLoad& applied = tally.applied;
  // A server or a proxy may not take so many connections.
  if (previous_ != 0 && (tally.errors_by_code.contains("connection_lost") ||
                         applied.connections < applied.connections_asked)) {
    most_ = std::exchange(previous_, 0);
    return most_;
  }
  // More clients only shorten the wait for a free one, so the answers must be quick enough.
  Tally without_waits;
  without_waits.latency = tally.service;
  const auto is_met = [&](const Clause& clause) { return judge(clause, without_waits, {}).met; };
  if (tally.errors > 0 || !std::ranges::all_of(latency_clauses_, is_met)) return std::nullopt;
  // By Little's law, the rate times the latency is in flight.
  const auto slots = static_cast<double>(applied.slots);
  const double slowest = std::min(seconds_allowed_, static_cast<double>(tally.service.max()) / 1e9);
  if (rate * slowest <= slots || applied.clients >= most_) return std::nullopt;
  const double factor = std::max(2.0, std::ceil(1.25 * rate * tally.service.mean() / 1e9 / slots));
  previous_ = applied.clients;
  return std::min(most_, applied.clients * static_cast<std::size_t>(factor));
}

}  // namespace cairn::tools::bench
