#include "tools/bench/steps.h"

#include <algorithm>
#include <utility>

#include "tools/bench/text/text.h"

namespace cairn::tools::bench {
namespace {

constexpr int kShortStepsInLong = 5;
constexpr std::size_t kAddedClientsMax = 8192;

void warn_of_low_start(const Ramp& ramp, const std::vector<Clause>& clauses,
                       const Steps::Load& load) {
  for (const Clause& clause : clauses) {
    const bool is_floor =
        clause.relation == Clause::Relation::kMore || clause.relation == Clause::Relation::kAtLeast;
    if (clause.what == Clause::What::kRate && is_floor && clause.bound > ramp.rate(0))
      load.say("warning: each step must meet " + clause.text + ", but the first offers only " +
               fixed(ramp.rate(0), 0) + " a second; let --ramp begin higher");
  }
}

std::vector<Clause> targets_of_steps(const Options& options) {
  using enum Clause::What;
  std::vector<Clause> clauses = options.slo;
  // These are looked at once, when all is over.
  std::erase_if(clauses, [&options](const Clause& clause) {
    return clause.what == kLinearizable || clause.what == kVerified ||
           (clause.what == kRate && options.capacity);
  });
  if (options.capacity ? clauses.empty() : options.slo.empty())
    (void)parse_slo("p99<10ms,errors=0", clauses);
  else if (options.capacity && !asks_for(clauses, kErrors) && !asks_for(clauses, kErrorRate))
    (void)parse_slo("errors=0", clauses);
  return clauses;
}

std::string first_try_text(const RampStep& step) {
  const Histogram& latency = step.run.tally.latency;
  if (latency.max() <= 5 * latency.quantile(0.1)) return "at first " + step.outcome();
  return "after a pause of up to " + format_latency(static_cast<double>(latency.max())) + ", " +
         step.outcome();
}

bool has_reached(const RampStep& step, bool seeks_capacity) {
  const Tally& tally = step.run.tally;
  if (!seeks_capacity && tally.reaches(step.run.offered)) return true;
  if (!tally.is_complete() || tally.backlog.grows()) return false;
  // A queue that begins to grow late shows only in a late end. But one slow answer would be enough
  // to make a short step end late.
  return (seeks_capacity && !step.confirms) || tally.keeps_up_with(step.run.offered);
}

/// A long step that fails overrules the short ones that have held at its rate or above.
void find_knee(Report& report) {
  const std::vector<RampStep>& steps = report.ramp;
  const auto rank = [&steps](std::size_t i) {
    return std::pair{steps[i].confirms, steps[i].run.offered};
  };
  report.knee.reset();
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const bool is_overruled = report.failed && steps[i].run.offered >= report.diagnosed().offered;
    if (steps[i].met() && !is_overruled && (!report.knee || rank(i) > rank(*report.knee)))
      report.knee = i;
  }
  report.clients = report.shown().tally.applied.clients;
}

}  // namespace

Steps::Steps(const Options& options, Load load, Report& report)
    : options_(options), load_(std::move(load)), report_(report) {
  report_.targets = targets_of_steps(options_);
  if (options_.adds_clients)
    client_count_.emplace(report_.targets, std::min(kAddedClientsMax, load_.clients_max));
}

std::optional<Trouble> Steps::attempt(double rate, Clock::duration length, RampStep& step) {
  const Phase phase{.duration = length, .rate = rate, .round = ++attempts_};
  const std::string label = "at " + fixed(rate, 0) + " a second";
  if (auto trouble = load_.run(phase, label, step.run)) return trouble;
  const Tally& tally = step.run.tally;
  step.reached = has_reached(step, options_.capacity);
  for (const Clause& clause : report_.targets)
    step.clauses.push_back(bench::judge(clause, tally, {}));
  load_.say(label + ": " + step.outcome());
  return std::nullopt;
}

void Steps::add(RampStep step, bool is_retry) {
  if (is_retry) failed_.pop_back();
  if (!step.met()) failed_.push_back(report_.ramp.size());
  report_.failed = failed_.empty() ? std::nullopt : std::optional(failed_.back());
  report_.ramp.push_back(std::move(step));
  find_knee(report_);
}

std::optional<Trouble> Steps::take(const CapacitySearch::Step& wanted, Clock::duration length) {
  const double rate = wanted.rate;
  std::string first_try = wanted.is_retry ? first_try_text(report_.ramp[failed_.back()]) : "";
  for (;;) {
    RampStep step;
    step.confirms = wanted.is_long;
    if (auto trouble = attempt(rate, length, step)) {
      // A part of a step makes no knee. It is shown only if there is nothing else.
      if (report_.ramp.empty() && step.run.tally.operations > 0)
        report_.runs.push_back(std::move(step.run));
      return trouble;
    }
    const auto clients = client_count_ && !step.met()
                             ? client_count_->after_failure(step.run.tally, rate)
                             : std::nullopt;
    if (clients) {
      load_.say("trying again with " + std::to_string(*clients) + " clients");
      if (auto trouble = load_.use_clients(*clients)) return trouble;
    } else if (step.met() || !first_try.empty()) {
      step.first_try = std::move(first_try);
      add(std::move(step), wanted.is_retry);
      return std::nullopt;
    }
    // If the clients were busy throughout, only their number has failed.
    const Tally& tally = step.run.tally;
    if (!clients || tally.in_flight() < 0.8 * static_cast<double>(tally.applied.slots))
      first_try = first_try_text(step);
  }
}

std::optional<Trouble> Steps::climb() {
  const Ramp& ramp = *options_.ramp;
  warn_of_low_start(ramp, report_.targets, load_);
  for (std::size_t i = 0; i < ramp.steps() && !report_.failed; ++i)
    if (auto trouble = take({ramp.rate(i)}, ramp.hold)) return trouble;
  if (!report_.failed)
    load_.say("warning: no step of the ramp has failed, so its last rate is no knee");
  return std::nullopt;
}

/// A rate limiter saves up for bursts, which could carry a long step at a rate above its limit.
std::optional<Trouble> Steps::use_up_burst(double rate, Clock::duration length) {
  const auto is_refusal = [](const auto& errors) { return is_overload(errors.first); };
  if (std::ranges::none_of(report_.diagnosed().tally.errors_by_code, is_refusal))
    return std::nullopt;
  RunReport uncounted;
  for (int i = 0; i < kShortStepsInLong && uncounted.tally.errors == 0; ++i) {
    const Phase phase{.duration = length, .rate = 1.5 * rate, .round = ++attempts_};
    if (auto trouble = load_.run(phase, "burst", uncounted)) return trouble;
  }
  return std::nullopt;
}

std::optional<Trouble> Steps::seek_capacity() {
  CapacitySearch search;
  while (const auto step = search.next()) {
    if (step->is_retry)
      load_.say("trying the lowest failed rate again");
    else if (step->is_long)
      load_.say("confirming " + fixed(step->rate, 0) + " a second");
    const Clock::duration brief = options_.phase.duration / kShortStepsInLong;
    // At a low rate, a short step goes on until it has enough answers to judge the targets.
    const std::chrono::duration<double> enough(
        static_cast<double>(answers_for_capacity(report_.targets)) / step->rate);
    const Clock::duration length =
        step->is_long || enough >= options_.phase.duration
            ? options_.phase.duration
            : std::max(brief, std::chrono::ceil<Clock::duration>(enough));
    if (auto trouble = step->is_long ? use_up_burst(step->rate, brief) : std::nullopt)
      return trouble;
    if (auto trouble = take(*step, length)) return trouble;
    search.record(report_.ramp.back().met());
  }
  return std::nullopt;
}

}  // namespace cairn::tools::bench
