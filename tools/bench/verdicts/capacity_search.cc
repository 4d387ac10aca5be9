#include "tools/bench/verdicts/capacity_search.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace cairn::tools::bench {
namespace {

/// Bisecting ends at this ratio of the failed rate to the held one. Long steps cost more time.
constexpr double kShortStepsRatio = 1.06, kLongStepsRatio = 1.12;
/// A short step cannot show a slight overload, so this share of its rate is confirmed.
constexpr double kConfirmedShare = 0.96;

/// Rounds down to a whole number with three significant digits.
double plain_rate(double rate) {
  double unit = 1;
  while (rate >= 1000 * unit) unit *= 10;
  return std::max(1.0, std::floor(rate / unit) * unit);
}

std::optional<CapacitySearch::Step> step_between(double held, double failed, bool is_long) {
  const double middle = std::max(held + 1, plain_rate(std::sqrt(held * failed)));
  if (middle >= failed || failed <= held * (is_long ? kLongStepsRatio : kShortStepsRatio))
    return std::nullopt;
  return CapacitySearch::Step{middle, is_long};
}

}  // namespace

void CapacitySearch::record(bool held) {
  const Step step = *std::exchange(next_, std::nullopt);
  if (step.is_retry) failed_.pop_back();
  if (!held) failed_.push_back(step);
  if (held) held_ = std::max(held_, step.rate);
  if (held && step.is_long) confirmed_ = step.rate;
  if (failed_.empty()) {
    next_ = {plain_rate(2 * held_)};
    return;
  }
  const Step lowest = failed_.back();
  // The spell that has failed one rate may have failed those before it too.
  const bool is_in_doubt = held && step.is_retry && !lowest.is_retry;
  if (!is_in_doubt)
    next_ = lowest.is_long ? below_long_failure(lowest.rate) : below_short_failure(lowest.rate);
  if (!next_ && !lowest.is_retry) next_ = {lowest.rate, lowest.is_long, true};
}

std::optional<CapacitySearch::Step> CapacitySearch::below_short_failure(double failed) const {
  if (held_ == 0) return failed > 1 ? std::optional(Step{plain_rate(failed / 4)}) : std::nullopt;
  if (const auto step = step_between(held_, failed, false)) return step;
  const double rate = plain_rate(std::round(kConfirmedShare * held_));
  return rate > kShortStepsRatio * confirmed_ ? std::optional(Step{rate, true}) : std::nullopt;
}

std::optional<CapacitySearch::Step> CapacitySearch::below_long_failure(double failed) const {
  if (confirmed_ > 0) return step_between(confirmed_, failed, true);
  if (failed <= 1) return std::nullopt;
  // The first retreat is by a tenth, and each further one goes twice as far.
  const auto failures = static_cast<double>(std::ranges::count_if(failed_, &Step::is_long));
  return Step{plain_rate(failed * std::pow(0.9, std::exp2(failures - 1))), true};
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
  const double needed = 1.25 * rate * tally.service.mean() / 1e9;
  if (std::max(rate * slowest, needed) <= slots || applied.clients >= most_) return std::nullopt;
  const double factor = std::max(2.0, std::ceil(needed / slots));
  previous_ = applied.clients;
  return std::min(most_, applied.clients * static_cast<std::size_t>(factor));
}

}  // namespace cairn::tools::bench
