#include "net/loop/poll_policy.h"

#include <gtest/gtest.h>

#include <initializer_list>

namespace cairn::net::test {
namespace {

class Polling : public ::testing::Test {
 protected:
  using Micros = PollPolicy::Micros;

  /// Plays a loop whose messages come after these gaps, so many times over. Returns its polls.
  int play(std::initializer_list<int> gaps_us, int times) {
    int polls = 0;
    for (int i = 0; i < times; ++i) {
      for (const int gap : gaps_us) {
        if (!policy.should_poll()) {
          policy.slept(Micros{gap});
          continue;
        }
        ++polls;
        Micros{gap} <= PollPolicy::kWindow ? policy.found() : policy.missed(PollPolicy::kWindow);
      }
    }
    return polls;
  }
  /// Returns how many close messages it takes until the loop polls.
  unsigned run_until_it_polls() {
    unsigned run = 0;
    for (; !policy.should_poll() && run <= PollPolicy::kRunMax; ++run) policy.slept(Micros{100});
    return run;
  }
  void lose_the_core() { policy.missed(Micros{5000}); }

  PollPolicy policy;
};

TEST_F(Polling, Heartbeats_AndAThousandRequestsASecond_AreNeverPolledFor) {
  EXPECT_EQ(play({50'000}, 1000), 0);
  EXPECT_EQ(play({1000}, 10'000), 0);
  EXPECT_EQ(play({900, 40, 10}, 10'000), 0);  // a request, and the answers of two followers
}

TEST_F(Polling, CloseMessages_BeginASpell_ThatLastsWhilePollsFindThem) {
  EXPECT_EQ(run_until_it_polls(), PollPolicy::kRunMin);
  EXPECT_EQ(play({30}, 10'000), 10'000);
}

TEST_F(Polling, RareMisses_DoNotEndASpell) {
  run_until_it_polls();
  EXPECT_EQ(play({30, 30, 30, 30, 30, 30, 30, 30, 30, 400}, 1000), 10'000);
}

TEST_F(Polling, LongSuccess_IsSoonForgotten_WhenAThirdOfThePollsMiss) {
  play({30}, 1'000'000);
  EXPECT_LT(play({900, 40, 10}, 10'000), 500);
  EXPECT_FALSE(policy.should_poll());
}

TEST_F(Polling, MessagesThatAreCloseButNeverInTime_AreSeldomPolledFor) {
  const int polls = play({200}, 100'000);
  EXPECT_GT(polls, 0);
  EXPECT_LT(polls, 2000);
}

TEST_F(Polling, LosingTheCore_EndsEvenTheBestSpell) {
  play({30}, 10'000);
  lose_the_core();
  EXPECT_FALSE(policy.should_poll());
}

TEST_F(Polling, SpellsThatFail_DoubleTheRunUpToALimit_UntilOnePays) {
  for (unsigned run = PollPolicy::kRunMin; run <= 4 * PollPolicy::kRunMax; run *= 2) {
    EXPECT_EQ(run_until_it_polls(), std::min(run, PollPolicy::kRunMax));
    play({30}, 3);
    lose_the_core();
  }
  play({30}, 10'000);
  lose_the_core();
  EXPECT_EQ(run_until_it_polls(), PollPolicy::kRunMin);
}

}  // namespace
}  // namespace cairn::net::test
