// Messages that are stuck behind bulk data, and rounds of reads on a long link.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "tests/raft/cluster.h"

namespace cairn::raft::test {
namespace {

/// Node 1 leads, and from then on what it sends waits in `stuck`.
class RaftSlowLinks : public ::testing::Test {
 protected:
  static CoreOptions with_leases() { return {.lease = true}; }

  void SetUp() override {
    ASSERT_EQ(world.elect(1), 1u);
    pass(3, false);
    release();
  }
  void pass(int ticks, bool bytes_arrive) {
    for (int i = 0; i < ticks; ++i) {
      now_us += 10'000;
      for (const NodeId id : world.ids()) world.core(id).clock(now_us);
      world.tick_all();
      for (const NodeId id : {2, 3}) {
        if (bytes_arrive) world.core(id).bytes_arriving(1);
        world.drain(id);
      }
      hold_back();
    }
  }
  void hold_back() {
    while (!world.network.empty()) {
      const Packet packet = world.network.front();
      world.network.pop_front();
      packet.message.from == 1 ? stuck.push_back(packet) : world.deliver(packet);
    }
  }
  void release() {
    for (const Packet& packet : std::exchange(stuck, {})) world.deliver(packet);
    ASSERT_TRUE(world.settle());
  }
  std::ptrdiff_t stuck_appends_with_entries() const {
    return std::ranges::count_if(stuck, [](const Packet& packet) {
      const auto* append = std::get_if<AppendRequest>(&packet.message.body);
      return append != nullptr && !append->entries.empty();
    });
  }

  Cluster world{3, 0, with_leases()};
  std::deque<Packet> stuck;
  std::uint64_t now_us = 1'000'000;
};

TEST_F(RaftSlowLinks, ArrivingBytes_PutTheElectionOff_AndNothingIsSentTwice) {
  (void)world.propose(1, "large");
  pass(100, true);
  EXPECT_EQ(world.leader(), 1u);
  EXPECT_EQ(stuck_appends_with_entries(), 2);
  release();
  EXPECT_EQ(world.applied(1), std::vector<std::string>{"large"});
  EXPECT_EQ(world.core(1).term(), 1u);
}

TEST_F(RaftSlowLinks, ArrivingBytes_ConfirmNoRead_AndRenewNoLease) {
  ASSERT_TRUE(world.core(1).lease_read(now_us));
  ASSERT_EQ(world.read(1, 7), ReadOutcome::kAccepted);
  for (int i = 0; i < 30; ++i) {
    for (const NodeId id : {2, 3}) world.core(1).bytes_arriving(id);
    pass(1, true);
  }
  EXPECT_FALSE(world.core(1).lease_read(now_us));
  EXPECT_TRUE(world.member(1).reads.empty());
  release();
  EXPECT_EQ(world.member(1).reads.size(), 1u) << "the read has waited for its answers";
}

TEST_F(RaftSlowLinks, EntriesThatNeverArrive_CostTheLeaderItsPlace) {
  (void)world.propose(1, "endless");
  pass(400, true);
  EXPECT_NE(world.core(1).role(), Role::kLeader);
  EXPECT_GT(world.leader(), 1u);
}

TEST_F(RaftSlowLinks, BytesOfFollowersThatNeverAnswer_KeepNoLeaderForEver) {
  for (int i = 0; i < 400; ++i) {
    for (const NodeId id : {2, 3}) world.core(1).bytes_arriving(id);
    world.tick(1);
    if (i == 100) {
      EXPECT_EQ(world.core(1).role(), Role::kLeader);
    }
  }
  EXPECT_NE(world.core(1).role(), Role::kLeader);
}

TEST_F(RaftSlowLinks, ALeaderThatAsksForVotes_IsExcusedNoMore) {
  for (const NodeId id : {2, 3}) world.core(id).step({1, id, 2, VoteRequest{true, false, 1, 1}});
  pass(60, true);
  EXPECT_GT(world.leader(), 1u);
}

TEST_F(RaftSlowLinks, AnAppendThatWasLost_IsFoundByTheEmptyOneBehindIt) {
  (void)world.propose(1, "lost");
  world.network.clear();
  ASSERT_TRUE(world.run(10));
  EXPECT_EQ(world.applied(2), std::vector<std::string>{"lost"});
}

TEST_F(RaftSlowLinks, TheHostStartsFurtherRounds_AndEachConfirmsOnlyEarlierReads) {
  for (std::uint64_t read = 1; read <= 8; ++read) {
    ASSERT_EQ(world.core(1).read_index(read), ReadOutcome::kAccepted);
    world.core(1).start_read_round();
    world.drain(1);
  }
  hold_back();
  ASSERT_EQ(stuck.size(), 16u);
  stuck.resize(6);
  release();
  EXPECT_EQ(world.member(1).reads.size(), 3u);
}

}  // namespace
}  // namespace cairn::raft::test
