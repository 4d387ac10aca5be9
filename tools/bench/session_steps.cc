// --ramp and --capacity: steps at one rate after another, each of which holds or fails.
#include <algorithm>
#include <utility>

#include "tools/bench/session.h"
#include "tools/bench/text/text.h"
#include "tools/lib/output/console.h"
#include "wal/port/system.h"

namespace cairn::tools::bench {
namespace {

constexpr int kShortStepsInLong = 5;
constexpr std::size_t kAddedClientsMax = 8192;

void warn_of_low_start(const Ramp& ramp, const std::vector<Clause>& clauses) {
  for (const Clause& clause : clauses) {
    const bool is_floor =
        clause.relation == Clause::Relation::kMore || clause.relation == Clause::Relation::kAtLeast;
    if (clause.what == Clause::What::kRate && is_floor && clause.bound > ramp.rate(0))
      say("warning: each step must meet " + clause.text + ", but the first offers only " +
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
  if (options.slo.empty())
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

/// A long step that fails overrules the short ones that have held at its rate or above.
void find_knee(Report& report) {
  const std::vector<RampStep>& steps = report.ramp;
  if (!steps.back().met()) report.failed = steps.size() - 1;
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

std::optional<Trouble> Session::try_step(double rate, Clock::duration length, RampStep& step) {
  const Phase phase{.duration = length, .rate = rate, .round = ++steps_tried_};
  const std::string label = "at " + fixed(rate, 0) + " a second";
  if (auto trouble = run_once(phase, label, false, step.run)) return trouble;
  const Tally& tally = step.run.tally;
  // Over a slow link, the last answer alone takes a good part of a short step.
  step.reached = options_.capacity ? tally.keeps_up_with(rate) : tally.reaches(rate);
  for (const Clause& clause : report_.targets)
    step.clauses.push_back(bench::judge(clause, tally, {}));
  say(label + ": " + step.outcome());
  return std::nullopt;
}

std::optional<Trouble> Session::take_step(double rate, Clock::duration length, bool confirms) {
  for (std::string first_try;;) {
    RampStep step;
    if (auto trouble = try_step(rate, length, step)) {
      // A part of a step makes no knee. It is shown only if there is nothing else.
      if (report_.ramp.empty() && step.run.tally.operations > 0)
        report_.runs.push_back(std::move(step.run));
      return trouble;
    }
    const auto clients = client_count_ && !step.met()
                             ? client_count_->after_failure(step.run.tally, rate)
                             : std::nullopt;
    if (clients) {
      say("trying again with " + std::to_string(*clients) + " clients");
      options_.concurrency.clients = *clients;
      if (auto error = driver_->open(options_.concurrency); !error.empty())
        return Trouble{kUnreachable, error};
    } else if (step.met() || !first_try.empty()) {
      step.confirms = confirms;
      step.first_try = std::move(first_try);
      report_.ramp.push_back(std::move(step));
      find_knee(report_);
      return std::nullopt;
    }
    // If the clients were busy throughout, only their number has failed.
    const Tally& tally = step.run.tally;
    if (!clients || tally.in_flight() < 0.8 * static_cast<double>(tally.applied.slots))
      first_try = first_try_text(step);
  }
}

std::optional<Trouble> Session::climb() {
  const Ramp& ramp = *options_.ramp;
  report_.targets = targets_of_steps(options_);
  warn_of_low_start(ramp, report_.targets);
  for (std::size_t i = 0; i < ramp.steps() && !report_.failed; ++i)
    if (auto trouble = take_step(ramp.rate(i), ramp.hold, false)) return trouble;
  if (!report_.failed) say("warning: no step of the ramp has failed, so its last rate is no knee");
  return std::nullopt;
}

std::optional<Trouble> Session::seek_capacity() {
  report_.targets = targets_of_steps(options_);
  if (options_.adds_clients)
    client_count_.emplace(report_.targets,
                          std::min(kAddedClientsMax, port::raise_file_limit() / 2));
  CapacitySearch search;
  while (const auto step = search.next()) {
    if (step->is_long) say("confirming " + fixed(step->rate, 0) + " a second");
    const Clock::duration length =
        options_.phase.duration / (step->is_long ? 1 : kShortStepsInLong);
    if (auto trouble = take_step(step->rate, length, step->is_long)) return trouble;
    search.record(report_.ramp.back().met());
  }
  return std::nullopt;
}

}  // namespace cairn::tools::bench
