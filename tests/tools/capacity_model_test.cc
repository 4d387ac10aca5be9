// The search of --capacity, with its real judging of steps, against queues in virtual time.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <iostream>
#include <queue>
#include <sstream>

#include "tools/bench/steps.h"
#include "tools/bench/workloads/generators.h"

namespace cairn::tools::bench {
namespace {

/// Rates are operations a second, and times are seconds.
struct Server {
  double rate = 0;
  double target = 1;  // of the p99
  double link = 0;
  double slow_share = 0, slow_by = 0;
  double pause = 0, pause_every = 1;
  double limit = 0, burst = 0;  // It refuses what is over this rate, but saves up for `burst`.
  double spell_from = 0, spell_length = 0;  // Meanwhile every answer misses the target.
  double sprint = 0;    // For so long after the start of a step, it is twice as fast.
  double settling = 0;  // The latency rises by this in the first second of a step, and stays there.

  /// Returns the highest rate at which nothing is refused, and the queue does not keep growing.
  [[nodiscard]] double capacity() const {
    return limit > 0 ? limit : rate * (1 - pause / pause_every);
  }
};

double uniform(Random& random) {
  return static_cast<double>(random.next() >> 11) * 0x1p-53;
}

/// The target allows for the link, the slow tail and the pauses, so they do not lower the capacity.
Server draw_server(std::uint64_t seed) {
  Random random(seed);
  const auto between = [&](double low, double high) {
    return low * std::pow(high / low, uniform(random));
  };
  const auto sometimes = [&] { return random.below(3) == 0; };
  Server server{.rate = between(50, 200'000)};
  // kvbench has 8,192 clients at most, which must suffice for what is in flight.
  const double mean_delay_max = 3000 / server.rate;
  if (sometimes()) server.link = std::min(between(0.005, 0.3), mean_delay_max);
  if (sometimes()) {
    server.slow_share = between(0.005, 0.2);
    server.slow_by = std::min(between(0.02, 0.9), mean_delay_max / server.slow_share);
  }
  if (sometimes()) {
    server.pause_every = between(0.1, 3);
    server.pause = server.pause_every * between(0.01, 0.2);
  }
  if (sometimes()) {
    server.limit = server.rate;
    server.rate *= 3;
    server.burst = between(0.1, 1) + server.pause;
  }
  if (sometimes()) {
    server.spell_from = 50 * uniform(random);
    server.spell_length = between(1, 15);
  }
  server.target =
      (server.link + server.slow_by + server.pause + 0.005 + 2 / server.rate) * between(1.2, 20);
  return server;
}

/// An open loop of clients before that server.
class Model {
 public:
  explicit Model(const Server& server) : server_(server) {}

  /// Returns the capacity that was found, as a share of the true one.
  double search() {
    Options options;
    options.capacity = options.adds_clients = true;
    options.phase.duration = std::chrono::seconds{10};
    EXPECT_FALSE(parse_slo("p99<" + std::to_string(server_.target) + "s", options.slo));
    const auto run = [this](const Phase& phase, const std::string&, RunReport& result) {
      result = RunReport();
      result.offered = phase.rate;
      fewest_offered_ = std::min(fewest_offered_, phase.rate * Seconds(phase.duration).count());
      offer(phase.rate, Seconds(phase.duration).count(), result.tally);
      return now_ < 3600 ? std::nullopt : std::optional(Trouble{});
    };
    const auto use_clients = [this](std::size_t clients) {
      clients_ = clients;
      return std::nullopt;
    };
    const auto say = [this](const std::string& line) { log_ << now_ << " s: " << line << '\n'; };
    Report report;
    EXPECT_FALSE(Steps(options, {run, use_clients, say}, report).seek_capacity())
        << "It has no end.";
    return report.found_capacity() ? report.shown().offered / server_.capacity() : 0;
  }

  [[nodiscard]] std::string log() const { return log_.str(); }
  [[nodiscard]] double fewest_offered() const { return fewest_offered_; }

 private:
  using Seconds = Backlog::Seconds;

  static std::uint64_t nanoseconds(double seconds) {
    return static_cast<std::uint64_t>(std::max(seconds, 0.0) * 1e9);
  }

  void offer(double rate, double length, Tally& tally) {
    const double start = std::exchange(now_, now_ + length);
    std::priority_queue<double, std::vector<double>, std::greater<>> busy_until;
    tally.applied = {.clients = clients_, .slots = clients_};
    tally.backlog = Backlog(Seconds(length));
    sprint_until_ = start + server_.sprint;
    double sent = start;
    for (tally.not_sent = static_cast<std::uint64_t>(std::ceil(rate * length)); tally.not_sent > 0;
         --tally.not_sent, ++tally.operations) {
      const double due = start + static_cast<double>(tally.operations) / rate;
      sent = std::max({sent, due, busy_until.size() == clients_ ? busy_until.top() : 0});
      if (sent > start + 2 * length) break;
      while (!busy_until.empty() && busy_until.top() <= sent) busy_until.pop();
      const bool is_admitted = admits(sent);
      const double ended = server_.link + server_.settling * std::min(sent - start, 1.0) +
                           (is_admitted ? serve(sent) : sent);
      busy_until.push(ended);
      now_ = std::max(now_, ended);
      (is_admitted ? tally.latency : tally.failing).record(nanoseconds(ended - due));
      if (!is_admitted) continue;
      tally.service.record(nanoseconds(ended - sent));
      tally.backlog.record(Seconds(due - start), Seconds(ended - due));
    }
    tally.errors = tally.failing.count();
    if (tally.errors > 0) tally.errors_by_code["overloaded"] = tally.errors;
    tally.first = {};
    tally.last = tally.first + std::chrono::duration_cast<Clock::duration>(Seconds(now_ - start));
  }

  bool admits(double at) {
    if (server_.limit == 0) return true;
    if (paid_until_ > at + server_.burst) return false;
    paid_until_ = std::max(paid_until_, at) + 1 / server_.limit;
    return true;
  }

  double serve(double at) {
    while (next_pause_ + server_.pause < at) next_pause_ += server_.pause_every;
    free_at_ = std::max(free_at_, std::min(at, next_pause_)) +
               (at < sprint_until_ ? 0.5 : 1) / server_.rate;
    if (free_at_ > next_pause_) {
      free_at_ += server_.pause;
      next_pause_ += server_.pause_every;
    }
    const bool is_in_spell =
        at >= server_.spell_from && at < server_.spell_from + server_.spell_length;
    return free_at_ + (uniform(random_) < server_.slow_share ? server_.slow_by : 0) +
           (is_in_spell ? 1.25 * server_.target : 0);
  }

  const Server server_;
  Random random_{1};
  std::size_t clients_ = 64;
  double now_ = 0, free_at_ = 0, paid_until_ = 0, next_pause_ = 0, sprint_until_ = 0;
  double fewest_offered_ = HUGE_VAL;  // operations of a step
  std::ostringstream log_;
};

bool is_close(double share) {
  return share >= 0.85 && share <= 1;
}

void expect_close(const Server& server) {
  Model model(server);
  EXPECT_PRED1(is_close, model.search()) << model.log();
}

TEST(CapacityModel, SlowAnswersThatTheTargetAllows_AreNoBacklog) {
  expect_close({.rate = 400, .slow_share = 0.1, .slow_by = 0.3});
  expect_close({.rate = 4000, .target = 0.01, .slow_share = 0.005, .slow_by = 5});
}

TEST(CapacityModel, ABadSpellAtAnyTime_DoesNotDecide) {
  for (const double length : {3, 15})
    for (int from = 0; from < 60; from += 2)
      expect_close({.rate = 1500, .target = 0.4, .spell_from = 1.0 * from, .spell_length = length});
}

TEST(CapacityModel, AGrowingQueue_IsNoCapacity_WhateverTheTargetAllows) {
  for (int rate = 950; rate < 1050; rate += 7) expect_close({.rate = 1.0 * rate, .target = 60});
}

TEST(CapacityModel, AQueueThatGrowsOnlyLateInTheConfirmation_FailsIt) {
  // A step may end half a second late, which is a sixth of its last three seconds.
  EXPECT_NEAR(Model({.rate = 1000, .target = 60, .sprint = 7}).search(), 1, 0.2);
}

TEST(CapacityModel, ALatencyThatRisesAndSettles_IsNoBacklog) {
  expect_close({.rate = 900, .settling = 0.3});
}

TEST(CapacityModel, TheBurstOfARateLimit_IsNoCapacity) {
  for (const double burst : {1, 4}) expect_close({.rate = 9000, .limit = 200, .burst = burst});
}

TEST(CapacityModel, AtALowRate_EachStepLastsUntilItHasEnoughAnswers) {
  Model model({.rate = 30});
  EXPECT_PRED1(is_close, model.search()) << model.log();
  EXPECT_GE(model.fewest_offered(), 100);
}

TEST(CapacityModel, OfAHundredServers_NinetyFiveAreFoundWithinFifteenPercent) {
  const char* const given = std::getenv("CAIRN_SEED");  // NOLINT(concurrency-mt-unsafe)
  const std::uint64_t first = given != nullptr ? std::stoull(given) : 1;
  int misses = 0;
  for (std::uint64_t seed = first; seed < first + 100; ++seed) {
    const Server server = draw_server(seed);
    Model model(server);
    const double share = model.search();
    if (is_close(share)) continue;
    ++misses;
    std::cout << "CAIRN_SEED=" << seed << " finds " << share << " of " << server.capacity() << '\n'
              << model.log();
  }
  EXPECT_LE(misses, 5);
}

}  // namespace
}  // namespace cairn::tools::bench
