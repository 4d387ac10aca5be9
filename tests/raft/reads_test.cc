// ReadIndex (dissertation 6.4; hazards Q1-Q4, Q6).
#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

#include "tests/raft/cluster.h"

namespace cairn::raft::test {
namespace {

class RaftReads : public ::testing::Test {
 protected:
  std::vector<std::uint64_t> answered(NodeId id) {
    std::vector<std::uint64_t> out;
    for (const ReadState& read : world.member(id).reads) out.push_back(read.request);
    return out;
  }
  std::vector<std::uint64_t> failed(NodeId id) {
    std::vector<std::uint64_t> out;
    for (const ReadFailure& read : world.member(id).failed_reads) out.push_back(read.request);
    return out;
  }
  std::size_t in_flight(const std::string& type) {
    std::size_t n = 0;
    for (const Packet& packet : world.network) {
      n += describe(packet).find(type) != std::string::npos;
    }
    return n;
  }
  using Requests = std::vector<std::uint64_t>;
  Cluster world{3};
};

TEST_F(RaftReads, OneBurst_SharesOneRound) {
  ASSERT_EQ(world.elect(1), 1u);
  for (std::uint64_t r = 1; r <= 50; ++r) {
    ASSERT_EQ(world.core(1).read_index(r), ReadOutcome::kAccepted);
  }
  world.drain(1);
  EXPECT_EQ(in_flight("heartbeat"), 1u) << "two of three are a quorum";
  EXPECT_TRUE(answered(1).empty());
  world.settle();
  EXPECT_EQ(answered(1).size(), 50u);
}

TEST_F(RaftReads, LeaderBeforeIsDown_TheOtherFollowerIsAsked) {
  ASSERT_EQ(world.elect(1), 1u);
  world.crash(1);
  while (world.leader() == kNobody) ASSERT_TRUE(world.run(1));
  const NodeId leader = world.leader();
  ASSERT_EQ(world.read(leader, 1), ReadOutcome::kAccepted);
  ASSERT_EQ(world.network.size(), 1u);
  EXPECT_EQ(world.network.back().message.to, 5 - leader);
}

TEST_F(RaftReads, QuickerFollower_IsAsked) {
  ASSERT_EQ(world.elect(1), 1u);
  for (const NodeId quicker : {3, 2}) {
    while (world.network.empty()) world.tick(1);
    std::deque<Packet> beats;
    beats.swap(world.network);
    for (const bool first : {true, false}) {
      for (const Packet& beat : beats) {
        if ((beat.message.to == quicker) == first) world.deliver(beat);
      }
      ASSERT_TRUE(world.settle());
    }
    ASSERT_EQ(world.read(1, quicker), ReadOutcome::kAccepted);
    ASSERT_EQ(world.network.size(), 1u);
    EXPECT_EQ(world.network.back().message.to, quicker);
    ASSERT_TRUE(world.settle());
  }
}

/// The one follower that was asked answers nothing any more; the next heartbeats are far off.
class RaftReadsWithoutAnswer : public RaftReads {
 protected:
  RaftReadsWithoutAnswer() {
    CoreOptions options;
    options.heartbeat_ticks = 9;
    options.election_ticks_min = 20;
    options.election_ticks_max = 24;
    world = Cluster(3, 0, options);
    EXPECT_EQ(world.elect(1), 1u);
    EXPECT_EQ(world.read(1, 1), ReadOutcome::kAccepted);
    asked = world.network.back().message.to;
    world.network.clear();
  }
  NodeId asked = kNobody;
};

TEST_F(RaftReadsWithoutAnswer, FurtherReads_WaitForIt) {
  ASSERT_EQ(world.read(1, 2), ReadOutcome::kAccepted);
  EXPECT_TRUE(world.network.empty());
}

TEST_F(RaftReadsWithoutAnswer, LateByATick_NextRoundAsksAnother_WhoseAnswerServesBoth) {
  world.tick(1);
  ASSERT_EQ(world.read(1, 2), ReadOutcome::kAccepted);
  ASSERT_EQ(world.network.size(), 1u);
  EXPECT_NE(world.network.back().message.to, asked);
  world.settle();
  EXPECT_EQ(answered(1), (Requests{1, 2}));
}

TEST_F(RaftReadsWithoutAnswer, AfterTwoTicks_TheOthersAreAsked) {
  world.tick(1);
  world.settle();
  EXPECT_EQ(answered(1), Requests{});
  world.tick(1);
  world.settle();
  EXPECT_EQ(answered(1), Requests{1});
}

TEST_F(RaftReadsWithoutAnswer, ConnectionLost_TheOthersAreAskedAtOnce) {
  world.core(1).unreachable(asked);
  world.drain(1);
  world.settle();
  EXPECT_EQ(answered(1), Requests{1});
}

TEST_F(RaftReads, FollowersBurst_AsksOnce) {
  ASSERT_EQ(world.elect(1), 1u);
  for (std::uint64_t r = 1; r <= 50; ++r) (void)world.core(2).read_index(r);
  world.drain(2);
  EXPECT_EQ(in_flight("read?"), 1u);
  world.settle();
  EXPECT_EQ(answered(2).size(), 50u);
}

/// Says whether the leader answers a member's question without hearing from anybody else.
bool is_answered_at_once(Cluster& world, NodeId asker) {
  world.network.clear();
  EXPECT_EQ(world.read(asker, 1), ReadOutcome::kAccepted);
  EXPECT_EQ(world.network.size(), 1U);
  world.deliver(Packet(std::exchange(world.network, {}).front()));
  return std::ranges::any_of(world.network, [](const Packet& packet) {
    return std::holds_alternative<ReadIndexReply>(packet.message.body);
  });
}

TEST_F(RaftReads, Question_OfAMemberThatIsAQuorumWithTheLeader_NeedsNoRound) {
  for (const int voters : {2, 3, 4, 5}) {
    Cluster cluster(voters, 1);
    ASSERT_EQ(cluster.elect(1), 1U);
    EXPECT_FALSE(is_answered_at_once(cluster, voters + 1)) << "a learner confirms nothing";
    EXPECT_EQ(is_answered_at_once(cluster, 2), voters <= 3) << voters;
  }
}

TEST_F(RaftReads, Question_InAJointConfiguration_MustConfirmBothQuorums) {
  Cluster cluster(3, 1);
  ASSERT_EQ(cluster.elect(1), 1U);
  ASSERT_EQ(cluster.change(1, {{1, 3, 4}, {}, {}}).outcome, ChangeOutcome::kAccepted);
  EXPECT_FALSE(is_answered_at_once(cluster, 2));
  EXPECT_FALSE(is_answered_at_once(cluster, 4));
  EXPECT_TRUE(is_answered_at_once(cluster, 3));
}

TEST_F(RaftReads, Question_BeforeTheNoopIsCommitted_Waits) {
  world.campaign(1);
  while (world.core(2).status().leader != 1) {
    const Packet packet = world.network.front();
    world.network.pop_front();
    world.deliver(packet);
  }
  EXPECT_FALSE(is_answered_at_once(world, 2));
}

TEST_F(RaftReads, FirstMoments_WaitForTheNoop) {
  world.campaign(1);
  while (world.core(1).role() != Role::kLeader) {
    Packet packet = world.network.front();
    world.network.pop_front();
    world.deliver(packet);
  }
  EXPECT_EQ(world.read(1, 1), ReadOutcome::kAccepted);
  EXPECT_EQ(in_flight("round"), 0u);
  world.settle();
  ASSERT_EQ(answered(1), Requests{1});
  EXPECT_GE(world.member(1).reads[0].index, 1u);  // of its own term
}

TEST_F(RaftReads, SingleVoter_WaitsForTheNoopToo) {
  Cluster one(1);
  one.given(1, {1, 1, 1}, 1);
  one.slow_disks = true;
  one.campaign(1);
  ASSERT_TRUE(one.write_one(1) && one.confirm_one(1));
  ASSERT_EQ(one.core(1).role(), Role::kLeader);
  (void)one.read(1, 1);
  EXPECT_TRUE(one.member(1).reads.empty());
  one.flush(1);
  ASSERT_EQ(one.member(1).reads.size(), 1u);
  EXPECT_EQ(one.member(1).reads[0].index, 4u);
}

TEST_F(RaftReads, AnswerOfAnEarlierRound_ProvesNothing) {
  ASSERT_EQ(world.elect(1), 1u);
  (void)world.read(1, 1);
  for (const Packet& packet : std::deque<Packet>(world.network)) {
    if (packet.message.to == 2) world.deliver(packet);
  }
  const Packet old_answer = world.network.back();
  world.settle();
  ASSERT_EQ(answered(1), Requests{1});
  (void)world.read(1, 2);
  world.network.clear();
  world.deliver(old_answer);
  world.deliver(old_answer);
  EXPECT_EQ(answered(1), Requests{1});
  world.tick(1);  // the lost round travels again with the heartbeat
  world.settle();
  EXPECT_EQ(answered(1), (Requests{1, 2}));
}

TEST_F(RaftReads, DeposedLeader_AnswersNothing) {
  ASSERT_EQ(world.elect(1), 1u);
  world.isolate(1);
  (void)world.read(1, 1);
  while (world.leader() != 2) {
    world.tick(2);
    world.tick(3);
    if (world.core(2).role() == Role::kFollower && world.core(3).role() == Role::kFollower)
      continue;
    world.campaign(2);
    world.settle();
  }
  (void)world.propose(2, "newer");
  world.settle();
  world.heal();
  world.tick(1);
  world.settle();
  EXPECT_TRUE(answered(1).empty());
  EXPECT_EQ(failed(1), Requests{1});
}

TEST_F(RaftReads, NoQuorum_FailsAfterAnElectionTimeout) {
  CoreOptions options;
  options.check_quorum = false;
  Cluster deaf(3, 0, options);
  ASSERT_EQ(deaf.elect(1), 1u);
  deaf.isolate(1);
  (void)deaf.read(1, 1);
  deaf.tick(1, 11);
  EXPECT_TRUE(deaf.member(1).failed_reads.empty());
  deaf.tick(1);
  EXPECT_EQ(deaf.member(1).failed_reads.size(), 1u);
}

TEST_F(RaftReads, WhoDidNotAnswerIsRemoved_AnsweredAtOnce) {
  Cluster two(2);
  ASSERT_EQ(two.elect(1), 1u);
  ASSERT_EQ(two.read(1, 7), ReadOutcome::kAccepted);
  two.network.clear();
  ASSERT_TRUE(two.settle());
  ASSERT_TRUE(two.member(1).reads.empty());
  ASSERT_EQ(two.change(1, {{1}, {}, {}}).outcome, ChangeOutcome::kAccepted);
  ASSERT_TRUE(two.settle());
  EXPECT_EQ(two.member(1).reads.size(), 1u);
}

TEST_F(RaftReads, QuestionLost_IsAskedAgainAfterAnElectionTimeout) {
  ASSERT_EQ(world.elect(1), 1u);
  (void)world.read(2, 1);
  world.network.clear();
  for (int i = 0; i < 12; ++i) {
    world.tick_all();
    world.settle();
  }
  EXPECT_EQ(world.member(2).reads.size(), 1u);
}

TEST_F(RaftReads, AnswerToAQuestionBeforeARestart_IsNotTakenForALaterOne) {
  ASSERT_EQ(world.elect(1), 1u);
  ASSERT_EQ(world.read(2, 1), ReadOutcome::kAccepted);
  Packet late;
  while (!world.network.empty()) {
    Packet packet = world.network.front();
    world.network.pop_front();
    if (std::holds_alternative<ReadIndexReply>(packet.message.body))
      late = packet;
    else
      world.deliver(packet);
  }
  ASSERT_EQ(late.message.to, 2u);
  world.crash(2);
  world.restart(2);
  (void)world.propose(1, "newer");
  world.run(2);
  ASSERT_EQ(world.read(2, 2), ReadOutcome::kAccepted);
  world.network.clear();
  world.deliver(late);
  EXPECT_EQ(answered(2), Requests{});
}

TEST_F(RaftReads, LeaderGone_FailsAtOnce) {
  ASSERT_EQ(world.elect(1), 1u);
  (void)world.read(2, 1);
  world.network.clear();
  Packet newer;
  newer.message = Message{3, 2, 9, Heartbeat{}};
  world.deliver(newer);
  EXPECT_EQ(failed(2), Requests{1});
}

TEST_F(RaftReads, FollowerBehindLeader_SeesWhatWasCommittedWhenAsked) {
  ASSERT_EQ(world.elect(1), 1u);
  world.isolate(3);
  (void)world.propose(1, "a");
  world.settle();
  world.heal();
  (void)world.read(3, 1);
  world.settle();
  ASSERT_EQ(answered(3), Requests{1});
  EXPECT_EQ(world.member(3).reads[0].index, 2u);
}

TEST_F(RaftReads, TooMany_Refused) {
  CoreOptions options;
  options.pending_reads_max = 3;
  Cluster small(3, 0, options);
  ASSERT_EQ(small.elect(1), 1u);
  for (std::uint64_t r = 1; r <= 3; ++r) EXPECT_EQ(small.read(1, r), ReadOutcome::kAccepted);
  EXPECT_EQ(small.read(1, 4), ReadOutcome::kOverloaded);
  small.settle();
  EXPECT_EQ(small.read(1, 5), ReadOutcome::kAccepted);
}

TEST_F(RaftReads, NoLeader_Said) {
  EXPECT_EQ(world.read(1, 1), ReadOutcome::kNoLeader);
}

TEST_F(RaftReads, NotTheLeader_AnswersZeroAndTheReadFails) {
  ASSERT_EQ(world.elect(1), 1u);
  (void)world.read(2, 1);
  world.resign(1);
  world.settle();
  EXPECT_TRUE(answered(2).empty());
  EXPECT_EQ(failed(2), Requests{1});
}

}  // namespace
}  // namespace cairn::raft::test
