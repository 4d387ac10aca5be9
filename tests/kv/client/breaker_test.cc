// The client's breakers and its retry budget: alone, and in a Client.
#include "kv/client/breaker.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <optional>
#include <string>

#include "kv/client/retry_budget.h"
#include "kv/cluster/placement/hash.h"
#include "tests/kv/client/fake_node.h"

namespace cairn::kv::client {
namespace {

using namespace std::chrono_literals;
using Micros = std::chrono::microseconds;
using Sign = Breaker::Sign;

class BreakerTest : public testing::Test {
 protected:
  /// Makes one attempt of 10 ms, if the breaker admits it.
  bool attempt(Sign sign) {
    const Micros began = now_ += 1ms;
    if (!breaker_.admits(began)) return false;
    breaker_.begin();
    breaker_.end(sign, began, now_ += 9ms);
    return true;
  }
  void open() {
    while (breaker_.closed()) attempt(Sign::kFails);
  }
  /// Returns how long it took until an attempt was admitted.
  Micros await_trial(Sign sign) {
    const Micros from = now_;
    while (!attempt(sign)) continue;
    return now_ - from - 9ms;
  }

  const BreakerOptions options_{};
  Breaker breaker_{options_, 7};
  Micros now_{0};
};

TEST_F(BreakerTest, ChangeOfLeaders_FailsEverythingBriefly_LeavesItClosed) {
  for (int change = 0; change < 10; ++change) {
    for (int i = 0; i < 150; ++i) ASSERT_TRUE(attempt(Sign::kFails));
    for (int i = 0; i < 50; ++i) ASSERT_TRUE(attempt(Sign::kWorks));
  }
  EXPECT_TRUE(breaker_.closed());
}

TEST_F(BreakerTest, FailuresThatLast_PausesGrowToTheirBound) {
  open();
  EXPECT_LE(await_trial(Sign::kFails), options_.pause_min + 1ms);
  for (int i = 0; i < 5; ++i) await_trial(Sign::kFails);
  const Micros longest = await_trial(Sign::kFails);
  EXPECT_GE(longest, options_.pause_max / 2);
  EXPECT_LE(longest, options_.pause_max + 1ms);
  breaker_.hasten();
  EXPECT_TRUE(attempt(Sign::kWorks));
}

TEST_F(BreakerTest, AfterThePause_OneAttemptThenTwoThenAll) {
  open();
  now_ += 1s;
  ASSERT_TRUE(breaker_.admits(now_));
  breaker_.begin();
  EXPECT_FALSE(breaker_.admits(now_));
  breaker_.end(Sign::kWorks, now_, now_);
  for (int i = 0; i < 2; ++i, breaker_.begin()) ASSERT_TRUE(breaker_.admits(now_));
  EXPECT_FALSE(breaker_.admits(now_));
  for (int i = 0; i < 2; ++i) breaker_.end(Sign::kWorks, now_, now_);
  for (int i = 0; i < 201; ++i) ASSERT_TRUE(attempt(Sign::kWorks));
  EXPECT_TRUE(breaker_.closed());
}

TEST(RetryBudgetTest, SpentBudget_IsRefilledByAnswersAndByTime_UpToItsSize) {
  RetryBudget budget({.burst = 3, .per_answer = 0.25, .per_second = 2}, 1);
  const auto spend_all = [&budget] {
    int retries = 0;
    while (budget.take()) ++retries;
    return retries;
  };
  EXPECT_EQ(spend_all(), 3);
  for (int i = 0; i < 4; ++i) budget.answered();
  EXPECT_EQ(spend_all(), 1);
  budget.passed(1s);
  EXPECT_EQ(spend_all(), 2);
  budget.passed(1h);
  EXPECT_EQ(spend_all(), 3);
}

// --- in a Client -------------------------------------------------------------------------------

FakeNode::Action answer_get(const door::Request& request, std::optional<Error> refusal) {
  if (refusal) return {{{request.id, door::Failure{*refusal}}}};
  return {{{request.id, ReadResult{}}}};
}

std::string key_of_partition(std::uint32_t partition, const ClusterMap& map) {
  std::string key = "k";
  const PartitionMap halves = PartitionMap::founding(2, map.partition_map.hash());
  while (halves.partition_of(key) != partition) key += 'k';
  return key;
}

TEST(ClientBreakerTest, PartitionWithoutQuorum_IsLeftAlone_AndTheOtherIsServed) {
  std::string bad_key;
  std::atomic<int> bad_requests{0};
  FakeNode node(1, [&](const door::Request& request) {
    if (std::get<door::Get>(request.body).key != bad_key) return answer_get(request, {});
    ++bad_requests;
    return answer_get(request, Error(Errc::kNoLeader));
  });
  node.map().partitions.push_back(node.map().partitions.front());
  bad_key = key_of_partition(0, node.map());
  node.start();
  const BreakerOptions for_good{3, 1ms, 10min, 10min, true};
  Client client = Client::connect({node.address()}, {.timeout = 1min, .breaker = for_good}).value();

  for (int call = 0; call < 20; ++call)
    EXPECT_EQ(client.get(bad_key).error().code, Errc::kOverloaded);
  EXPECT_EQ(bad_requests, 3);
  EXPECT_TRUE(client.get(key_of_partition(1, node.map())));
  const ClientStats stats = client.stats();
  EXPECT_EQ(stats.breaks, 1u);
  EXPECT_EQ(stats.breakers_open, 1u);
  EXPECT_EQ(stats.held, 20u);
}

TEST(ClientBreakerTest, NodeThatRecovers_AnswersTheCallThatWasHeld) {
  int refusals = 4;
  FakeNode node(1, [&](const door::Request& request) {
    return answer_get(request,
                      refusals-- > 0 ? std::optional(Error(Errc::kOverloaded)) : std::nullopt);
  });
  node.start();
  const BreakerOptions quick{2, 1ms, 200ms, 200ms};
  Client client = Client::connect({node.address()}, {.timeout = 1min, .breaker = quick}).value();
  EXPECT_TRUE(client.get("k"));
  EXPECT_EQ(client.stats().breaks, 2u);  // the node's and the partition's
}

TEST(ClientBreakerTest, RetryAfterBeyondTheDeadline_IsPassedOnAtOnce_AndOpensNoBreaker) {
  Error busy(Errc::kOverloaded);
  busy.retry_after_ms = 120'000;
  FakeNode node(1, [&](const door::Request& request) { return answer_get(request, busy); });
  node.start();
  Client client = Client::connect({node.address()}, {.timeout = 1min, .breaker = {1, 1ms}}).value();
  for (int i = 0; i < 200; ++i) ASSERT_EQ(client.get("k").error().retry_after_ms, 120'000u);
  EXPECT_EQ(node.requests(), 200);
  EXPECT_EQ(client.stats().breaks, 0u);
}

TEST(ClientBreakerTest, OptionsOutOfRange_AreNamed) {
  EXPECT_TRUE(validate(ClientOptions{.breaker = {.pause_max = 1ms}})
                  .error()
                  .detail.starts_with("breaker.pause_max"));
  EXPECT_TRUE(
      validate(ClientOptions{.retries = {.burst = 0}}).error().detail.starts_with("retries.burst"));
}

}  // namespace
}  // namespace cairn::kv::client
