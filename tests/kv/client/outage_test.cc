// An outage that naive retries keep alive and a Client with its defaults does not (hazard O1). The
// Client is a whole one, with its thread and its connection; only its clock and its seeds are ours.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "kv/client/environment.h"
#include "tests/kv/client/fake_node.h"
#include "tests/kv/client/stepped_clock.h"

namespace cairn::kv::client {
namespace {

using namespace std::chrono_literals;
using std::chrono::microseconds;

/// A node serves 100 reads a second in the order in which they came. One that has waited for more
/// than a second costs the same work, but its answer is kTimeout. A program makes 70 calls a
/// second, and the node stands still from second 10 to second 20.
class Outage {
 public:
  Outage(const ClientOptions& options, std::uint64_t seed)
      : seed_(seed), client_(connect_with(options)) {}

  /// Returns how many calls succeeded in each second.
  std::vector<int> run(std::size_t seconds) {
    std::vector<int> good;
    while (good.size() < seconds) {
      for (int step = 0; step < 100; ++step) {
        clock_.advance(10ms);
        if (step % 10 < 7)
          client_.async_get("k", {},
                            [this](const Result<ReadResult>& read) { good_ += read ? 1 : 0; });
        let_node_work();
      }
      good.push_back(good_.exchange(0));
    }
    return good;
  }

  [[nodiscard]] ClientStats stats() const { return client_.stats(); }

 private:
  Client connect_with(const ClientOptions& options) {
    node_.start();
    const auto clock = [this](wal::Executor& home) -> net::Clock& { return clock_.serve(home); };
    const auto random = [this] { return ++seed_ * 0x9e3779b97f4a7c15; };
    return connect({node_.address()}, options, {clock, random}).value();
  }

  /// A request about a lease passes every breaker and counts for none. It reaches the node behind
  /// all that was sent, and its answer comes behind the node's others, so both sides keep in step.
  void let_node_work() { ASSERT_EQ(client_.inspect_lease(1).error().code, Errc::kLeaseNotFound); }

  FakeNode::Action play(const door::Request& request) {
    const microseconds now = clock_.monotonic();
    FakeNode::Action action;
    if (std::holds_alternative<door::Get>(request.body)) {
      queue_.emplace_back(request.id, now);
      return action;
    }
    if (!queue_.empty() && (now <= 10s || now > 20s)) {
      const auto [id, came] = queue_.front();
      queue_.pop_front();
      action.say.push_back(now - came > 1s ? door::Reply{id, door::Failure{Error(Errc::kTimeout)}}
                                           : door::Reply{id, ReadResult{}});
    }
    action.say.push_back({request.id, door::Failure{Error(Errc::kLeaseNotFound)}});
    return action;
  }

  SteppedClock clock_;
  std::atomic<std::uint64_t> seed_;
  std::atomic<int> good_{0};
  std::deque<std::pair<std::uint64_t, microseconds>> queue_;  // ids, and when they came
  FakeNode node_{1, [this](const door::Request& request) { return play(request); }};
  Client client_;
};

TEST(OutageTest, ClientThatRetriesNaively_KeepsItAliveAfterItsCauseIsGone) {
  Outage outage({.retries = {.burst = 10'000'000}, .breaker = {.failures = 0}}, 1);
  const std::vector<int> good = outage.run(80);
  EXPECT_EQ(good[9], 70);
  EXPECT_EQ(*std::max_element(good.begin() + 10, good.end()), 0) << testing::PrintToString(good);
  // Without the retries the node would have caught up, by 30 reads a second.
  EXPECT_GT(outage.stats().retries, 1000u);
}

TEST(OutageTest, ClientWithItsDefaults_LetsTheNodeRecoverWithinEightSeconds) {
  for (std::uint64_t seed = 1000; seed <= 2000; seed += 1000) {
    Outage outage({}, seed);
    const std::vector<int> good = outage.run(40);
    EXPECT_EQ(good[9], 70);
    EXPECT_GE(*std::min_element(good.begin() + 28, good.end()), 70)
        << "seed " << seed << ": " << testing::PrintToString(good);
    EXPECT_GE(outage.stats().breaks, 1u);
    EXPECT_EQ(outage.stats().breakers_open, 0u);
  }
}

}  // namespace
}  // namespace cairn::kv::client
