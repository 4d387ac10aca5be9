#include "raft/progress.h"

#include <gtest/gtest.h>

namespace cairn::raft {
namespace {

Progress follower() {
  static CoreOptions options;
  options.inflight_messages_max = 3;
  options.inflight_bytes_max = 100;
  return Progress(2, false, options);
}

TEST(RaftProgress_Window, Messages_Bounded) {
  Inflights window(3, 1000);
  for (Index i = 1; i <= 3; ++i) {
    EXPECT_FALSE(window.full());
    window.add(i, 1);
  }
  EXPECT_TRUE(window.full());
  window.release(2);
  EXPECT_EQ(window.count(), 1u);
  EXPECT_EQ(window.bytes(), 1u);
}

TEST(RaftProgress_Window, Bytes_BoundedButOneAlwaysGoes) {
  Inflights window(100, 10);
  window.add(1, 5000);
  EXPECT_TRUE(window.full());
  window.release(1);
  EXPECT_FALSE(window.full());
  EXPECT_EQ(window.bytes(), 0u);
}

std::size_t fill(Inflights& window, Index& sent) {
  while (!window.full()) window.add(++sent, 10);
  return window.bytes();
}

TEST(RaftProgress_Window, Bytes_FollowWhatIsAnsweredInAPeriod_UpToFourTimes) {
  Inflights window(1000, 100);
  Index sent = 0;
  for (const std::size_t expected : {100u, 100u, 200u, 400u, 400u}) {
    EXPECT_EQ(fill(window, sent), expected);
    window.release(sent);
  }
  window.begin_period();
  EXPECT_EQ(fill(window, sent), 400u);
  window.begin_period();  // Nothing was answered in the last one.
  window.release(sent - 30);
  EXPECT_TRUE(window.full());
}

TEST(RaftProgress_Window, CatchUp_DoublesEvenOnALongLink_AndHalvesWhenAppendsQueue) {
  Inflights window(1000, 4u << 20);
  window.clear();
  Index sent = 0;
  const auto kibibytes_in_round = [&](int periods) {
    while (!window.full()) window.add(++sent, 64u << 10);
    const std::size_t bytes = window.bytes();
    for (int i = 0; i < periods; ++i) window.begin_period();
    window.release(sent);
    return bytes >> 10;
  };
  for (const std::size_t expected : {256u, 512u}) EXPECT_EQ(kibibytes_in_round(3), expected);
  for (const std::size_t expected : {1024u, 512u, 256u, 256u})
    EXPECT_EQ(kibibytes_in_round(6), expected);
  window.caught_up();
  EXPECT_EQ(kibibytes_in_round(6), 4096u);
}

TEST(RaftProgress_Window, ThinLink_NeverGetsMoreThanAtFirst) {
  Inflights window(1000, 100);
  Index sent = 0;
  for (Index answered = 5; answered < 100; answered += 5) {
    EXPECT_EQ(fill(window, sent), 100u);
    window.release(answered);
    window.begin_period();
  }
}

TEST(RaftProgress_Window, LongUse_RingGoesRound) {
  Inflights window(20, 100000);
  Index sent = 0;
  Index answered = 0;
  for (int round = 0; round < 200; ++round) {
    for (int i = 0; i < round % 7 && !window.full(); ++i) window.add(++sent, 10);
    answered = std::min(sent, answered + static_cast<Index>(round % 5));
    window.release(answered);
    ASSERT_EQ(window.count(), sent - answered);
    ASSERT_EQ(window.bytes(), 10 * (sent - answered));
  }
}

TEST(RaftProgress_States, Probe_OneMessageThenWaits) {
  Progress p = follower();
  p.become_probe(5, false);
  EXPECT_TRUE(p.may_send());
  EXPECT_FALSE(p.waits());
  p.probe_sent = true;
  EXPECT_FALSE(p.may_send());
  EXPECT_TRUE(p.waits());
}

TEST(RaftProgress_States, ProbeBelowMatch_StartsAfterIt) {
  Progress p = follower();
  p.match = 7;
  p.become_probe(3, true);
  EXPECT_EQ(p.next, 8u);
}

TEST(RaftProgress_States, Advance_NeverGoesBack) {
  Progress p = follower();
  EXPECT_TRUE(p.advance(5));
  EXPECT_FALSE(p.advance(3));
  EXPECT_EQ(p.match, 5u);
  EXPECT_EQ(p.next, 6u);
}

TEST(RaftProgress_States, LeavingReplicate_EmptiesTheWindow) {
  Progress p = follower();
  p.become_replicate();
  for (Index i = 1; i <= 3; ++i) p.inflights.add(i, 1);
  EXPECT_FALSE(p.may_send());
  p.become_probe(1, false);
  EXPECT_TRUE(p.inflights.empty());
  EXPECT_TRUE(p.may_send());
  p.become_snapshot();
  EXPECT_FALSE(p.may_send());
  EXPECT_TRUE(p.waits());
}

}  // namespace
}  // namespace cairn::raft
