// Elections among members whose syncs outlast the election timeout.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "raft/random.h"
#include "tests/raft/cluster.h"

namespace cairn::raft::test {
namespace {

constexpr int kTimeoutTicks = 10, kSlowSync = 43, kDown = -1;

/// Each disk syncs all the time, as under the load of other groups. A write waits for the next
/// sync.
class SyncingCluster : public Cluster {
 public:
  SyncingCluster(std::vector<int> ticks, std::uint64_t chosen_seed)
      : Cluster(static_cast<int>(ticks.size()), 0,
                {.heartbeat_ticks = 3,
                 .election_ticks_min = kTimeoutTicks,
                 .election_ticks_max = 2 * kTimeoutTicks}),
        sync_ticks(std::move(ticks)),
        random_(chosen_seed) {
    slow_disks = true;
    seed = chosen_seed;
    for (const NodeId id : ids()) {
      crash(id);
      if (sync_ticks[id - 1] != kDown) restart(id);
    }
  }

  /// Whoever leads gets a steady load.
  void pass(int ticks) {
    for (int i = 0; i < ticks; ++i) {
      tick_all();
      if (leader() != kNobody && random_.between(0, 15) == 0) propose(leader(), "x");
      for (const NodeId id : ids())
        if (up(id)) advance_sync(id);
      deliver_all();
    }
  }
  bool commits_within(int ticks) {
    for (; ticks > 0; --ticks, pass(1))
      if (leader() != kNobody && core(leader()).status().own_term_committed) return true;
    return false;
  }

  std::vector<int> sync_ticks;

 private:
  struct Sync {
    int ticks_left = 0;
    std::size_t writes = 0;
  };
  void advance_sync(NodeId id) {
    Sync& sync = syncs_[id];
    if (--sync.ticks_left > 0) return;
    for (; sync.writes > 0; --sync.writes)
      if (write_one(id)) confirm_one(id);
    const int percent = static_cast<int>(random_.between(80, 120));
    sync = {sync_ticks[id - 1] * percent / 100, member(id).writing.size()};
  }

  Random random_;
  std::map<NodeId, Sync> syncs_;
};

TEST(RaftSlowDisks, AMajorityThatNeedsASlowDisk_ElectsALeader_AndKeepsIt) {
  const std::vector<std::vector<int>> clusters{{kSlowSync},
                                               {kSlowSync, kSlowSync, kSlowSync},
                                               {kSlowSync, kSlowSync, kDown},
                                               {1, kSlowSync, kDown},
                                               {1, kSlowSync, kSlowSync},
                                               {12, 80, kDown},
                                               {1, 1, kSlowSync, kDown, kDown},
                                               std::vector<int>(5, kSlowSync)};
  for (const std::vector<int>& syncs : clusters) {
    for (std::uint64_t seed = 1; seed <= 2; ++seed) {
      SCOPED_TRACE(testing::PrintToString(syncs) + ", seed " + std::to_string(seed));
      const int slowest = std::ranges::max(syncs);
      SyncingCluster world(syncs, seed);
      ASSERT_TRUE(world.commits_within(25 * slowest));
      world.pass(15 * slowest);  // A slow leader may hand over to a quick member.
      const Term term = world.core(1).term();
      world.pass(15 * slowest);
      EXPECT_NE(world.leader(), kNobody);
      EXPECT_EQ(world.core(1).term(), term);
    }
  }
}

TEST(RaftSlowDisks, QuickMembers_FailOverAsEver_BesideASlowOne_AndAfterASlowTime) {
  for (std::uint64_t seed = 1; seed <= 2; ++seed) {
    SCOPED_TRACE(seed);
    SyncingCluster world(std::vector<int>(5, kSlowSync), seed);
    ASSERT_TRUE(world.commits_within(25 * kSlowSync));
    const NodeId leader = world.leader();
    world.sync_ticks.assign(5, 1);
    world.sync_ticks[leader % 5] = kSlowSync;
    world.pass(10 * kSlowSync);
    ASSERT_NE(world.leader(), kNobody);
    world.crash(world.leader());
    EXPECT_TRUE(world.commits_within(5 * kTimeoutTicks));
  }
}

TEST(RaftSlowDisks, ADiskThatRecoversDuringAnElection_EndsTheWaitEarly) {
  for (int slow_for = 300; slow_for < 900; slow_for += 100) {
    SCOPED_TRACE(slow_for);
    SyncingCluster world({1, 100, kDown}, 1);
    world.pass(slow_for);
    world.crash(1);  // It forgets its candidacy, so no late vote elects it.
    world.restart(1);
    world.sync_ticks[1] = 1;
    EXPECT_TRUE(world.commits_within(120 + 16 * kTimeoutTicks));
  }
}

TEST(RaftSlowDisks, ALateVote_ElectsACandidate_ButNotASecondTimeInItsTerm) {
  Cluster world(3);
  world.crash(3);
  world.hung_disk = 2;
  world.campaign(1);
  world.deliver_all();
  world.tick(1, 12);
  ASSERT_EQ(world.core(1).role(), Role::kPreCandidate);
  world.network.clear();
  world.hung_disk = kNobody;
  world.flush(2);
  const Packet vote = world.network.at(0);
  world.deliver(vote);
  ASSERT_EQ(world.leader(), 1u);
  world.resign(1);
  world.tick(1, 12);
  world.deliver(vote);
  EXPECT_EQ(world.leader(), kNobody);
}

}  // namespace
}  // namespace cairn::raft::test
