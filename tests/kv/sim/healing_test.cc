// What the cluster does by itself when nodes stay down and return, and what its plans foresee.
#include <algorithm>
#include <set>
#include <string>

#include "kv/command/requests/health.h"
#include "kv/node/service/resharding/backlog_pace.h"
#include "kv/sim/world/roster.h"
#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {
namespace {

constexpr std::uint64_t kMiB = 1 << 20;

bool has_member(const std::vector<NodeId>& nodes, NodeId node) {
  return std::ranges::count(nodes, node) != 0;
}

class Healing : public MemberStory {
 public:
  Healing(std::size_t nodes, std::uint32_t partitions, std::function<void(Options&)> adjust = {})
      : MemberStory(Story::options(1, nodes, [=](Options& o) {
          o.partitions = partitions;
          o.replace_after = seconds{10};
          if (adjust) adjust(o);
        })) {}

  /// Counts the replicas that the node really has.
  std::size_t held_by(NodeId node) {
    const auto groups = world.node(node).groups();
    return static_cast<std::size_t>(
        std::ranges::count_if(groups, [](const auto& g) { return g.group != kMetadataGroup; }));
  }
  health::Report health_at(NodeId node) {
    const ClusterView view = ask(node, ClusterRequest{}).value();
    const NodeStatus status = world.node(node).status();
    return health::assess(view, {&status, 1});
  }
  std::string findings_at(NodeId node) {
    std::string all;
    for (const health::Finding& finding : health_at(node).findings) all += finding.text + "\n";
    return all;
  }
  void reshard(NodeId at, std::uint32_t count) {
    ASSERT_TRUE(ask(at, ReshardRequest{.count = count}));
    EXPECT_TRUE(has_partitions(at, count)) << findings_at(at);
  }
  bool has_partitions(NodeId at, std::uint32_t count) {
    return world.run_until(
        [&] {
          const ClusterRecord& record = world.node(at).record();
          return record.resharding.wanted == 0 && record.partition_map().serving() == count;
        },
        seconds{30});
  }
  /// The values cannot be compressed.
  void fill(std::uint64_t bytes) {
    raft::Random random = world.random("values");
    std::string value(64 << 10, 0);
    for (std::uint64_t i = 0; i < bytes / value.size(); ++i) {
      for (char& c : value) c = static_cast<char>(random.next());
      ASSERT_TRUE(put(1, "fill/" + std::to_string(i), value));
    }
  }
};

#define CAIRN_EXPECT_SAYS(text, part) EXPECT_NE((text).find(part), std::string::npos) << (text)

TEST(SimHealing, FiveNodesLoseTwo_GoOnServing_AndTakeThemBack) {
  Healing story(5, 10);
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 40);
  for (const NodeId lost : {5, 4}) {
    const std::string name = "node " + std::to_string(lost);
    story.world.crash(lost, CrashKind::kProcess);
    story.world.run_for(seconds{5});
    CAIRN_EXPECT_SAYS(story.findings_at(1), name + " will be rebuilt on other members in 6 s");
    EXPECT_FALSE(story.world.run_until([&] { return !story.world.all_ready(); }, seconds{15}))
        << "a balancer would drop the nodes that take replicas: " << story.reasons();
    CAIRN_EXPECT_SAYS(story.findings_at(1), "other members hold the replicas of " + name);
    EXPECT_EQ(story.health_at(1).failures_tolerated, 1);
    EXPECT_EQ(story.membership(1, lost), "active");
  }
  story.world.crash(3, CrashKind::kProcess);
  story.world.run_for(seconds{15});
  story.expect_all(1, 40);
  CAIRN_EXPECT_SAYS(story.findings_at(1), "node 3 are not rebuilt: there is no spare node");

  ASSERT_TRUE(story.up());
  CAIRN_EXPECT_SAYS(story.findings_at(1), "node 5 has returned, and gets its share");
  story.world.run_for(seconds{20});
  for (NodeId node = 1; node <= 5; ++node) EXPECT_EQ(story.held_by(node), 6u);
  EXPECT_EQ(story.findings_at(1), "");
  story.expect_all(5, 40);
}

TEST(SimHealing, AFlappingNode_MovesNothing) {
  Healing story(5, 5);
  ASSERT_TRUE(story.up());
  const std::uint64_t epoch = newest_record(story.world).epoch;
  for (int flap = 0; flap < 4; ++flap) {
    story.world.crash(5, CrashKind::kProcess);
    story.world.run_for(seconds{7});
    ASSERT_TRUE(story.up());
    story.world.run_for(seconds{1});
  }
  EXPECT_EQ(newest_record(story.world).epoch, epoch);
}

TEST(SimHealing, TheSettingIsLive) {
  Healing story(4, 1, [](Options& o) { o.replace_after = {}; });
  ASSERT_TRUE(story.up());
  story.world.crash(4, CrashKind::kProcess);
  story.world.run_for(seconds{15});
  CAIRN_EXPECT_SAYS(story.findings_at(1), "are not rebuilt: replace_after is off");
  for (NodeId node = 1; node <= 3; ++node)
    story.world.node(node).reconfigure([](Options& o) { o.replace_after = seconds{10}; });
  story.world.run_for(seconds{4});
  EXPECT_EQ(story.health_at(1).failures_tolerated, 1);
}

TEST(SimHealing, ATakerThatDies_IsReplacedInTurn) {
  Healing story(5, 1);
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 10);
  const std::vector<NodeId> holders = story.replicas(1);
  story.world.crash(holders[0], CrashKind::kProcess);
  const auto wanted = [&] { return newest_record(story.world).groups[1].voters; };
  ASSERT_TRUE(
      story.world.run_until([&] { return !has_member(wanted(), holders[0]); }, seconds{20}));
  story.world.crash(wanted().back(), CrashKind::kProcess);
  story.world.run_for(seconds{20});
  EXPECT_EQ(story.replicas(holders[1]), story.world.running());
  story.expect_all(holders[1], 10);
}

TEST(SimHealing, AnOperatorsChange_IsTakenWhileReplicasMove) {
  Healing story(5, 5);
  ASSERT_TRUE(story.up());
  story.world.crash(5, CrashKind::kProcess);
  ASSERT_TRUE(story.world.run_until([&] { return story.world.node(1).record().node(5)->vacated; },
                                    seconds{20}));
  const Result<MemberPlan> plan = story.change(1, removing(5));
  ASSERT_TRUE(plan) << plan.error().message();
  story.settled(plan->change);
  EXPECT_EQ(story.health_at(1).failures_tolerated, 1);
}

TEST(SimHealing, AnOperatorsChange_ThatWaitsForADeadNode_IsFinished) {
  Healing story(5, 1);
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 10);
  const std::vector<NodeId> holders = story.replicas(1);
  MemberChange trial = removing(holders[0]);
  trial.dry_run = true;
  const MemberPlan tried = story.change(holders[1], trial).value();
  for (const NodeId node : tried.groups[1].voters_after)
    if (!has_member(holders, node)) story.world.crash(node, CrashKind::kProcess);
  story.world.run_for(seconds{2});
  const Result<MemberPlan> plan = story.change(holders[1], removing(holders[0]));
  ASSERT_TRUE(plan) << plan.error().message();
  story.world.run_for(seconds{20});
  EXPECT_TRUE(newest_record(story.world).settled()) << story.findings_at(holders[1]);
  EXPECT_EQ(story.health_at(holders[1]).failures_tolerated, 1);
  story.expect_all(holders[1], 10);
}

TEST(SimHealing, AChangeThatNeedsADeadNode_SaysSo_AndThatNodeCanBeRemoved) {
  Healing story(4, 4);
  ASSERT_TRUE(story.up());
  story.put_many(2, 0, 10);
  story.world.crash(1, CrashKind::kProcess);
  story.world.run_for(seconds{20});
  const MemberPlan plan = story.change(2, removing(4)).value();
  ASSERT_EQ(plan.warnings.size(), 1u);
  CAIRN_EXPECT_SAYS(plan.warnings[0], "node 1 is down");
  story.world.run_for(seconds{20});
  const Result<MemberPlan> refused = story.change(2, removing(3));
  ASSERT_FALSE(refused);
  CAIRN_EXPECT_SAYS(refused.error().detail, "waits for node 1");
  ASSERT_TRUE(story.change(2, removing(1)));
  story.world.run_for(seconds{20});
  EXPECT_EQ(story.world.node(2).record().nodes.size(), 2u) << story.findings_at(2);
  story.expect_all(2, 10);
}

TEST(SimHealing, ANewCluster_IsEvenOnceItIsReady) {
  Healing story(9, 18);
  ASSERT_TRUE(story.up(seconds{5}));
  std::multiset<NodeId> leaders;
  for (raft::GroupId group = 1; group <= 18; ++group) leaders.insert(story.world.leader(group));
  story.world.run_for(seconds{2});
  for (NodeId node = 1; node <= 9; ++node) {
    EXPECT_EQ(story.held_by(node), 6u);
    EXPECT_EQ(leaders.count(node), 2u);
  }
}

// --- changes of partitions -----------------------------------------------------------------------

TEST(SimUpkeep, AfterAMerge_DeadNodesWithoutKeys_BlockNothing) {
  for (const seconds window : {seconds{1}, seconds{600}}) {  // The emptied ones go, or stay.
    Healing story(5, 5, [window](Options& o) {
      o.replace_after = {};
      o.watch_window = window;
    });
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 20);
    story.reshard(1, 1);
    story.world.run_for(seconds{10});
    const std::vector<NodeId> holders = story.replicas(1);
    MemberChange removal;
    for (NodeId node = 1; node <= 5; ++node)
      if (!has_member(holders, node)) removal.remove.push_back(node);
    for (const NodeId node : removal.remove) story.world.crash(node, CrashKind::kProcess);
    story.world.run_for(seconds{2});

    const NodeId at = holders.front();
    EXPECT_TRUE(story.finish(story.world.scan(at, {})));
    story.reshard(at, 2);
    const Result<MemberPlan> plan = story.change(at, removal);
    ASSERT_TRUE(plan) << plan.error().message();
    story.settled(plan->change);
    story.expect_all(at, 20);
  }
}

TEST(SimUpkeep, ASplitWithoutRoom_SaysSo_AndLeavesTheDiskToClients) {
  Healing story(1, 1, [](Options& o) {
    o.history = seconds{600};
    o.segment_bytes = kMiB;
    o.watch_bytes_max = 0;
  });
  story.world.set_disk_size(1, 80 * kMiB);
  ASSERT_TRUE(story.up());
  story.fill(16 * kMiB);
  story.world.run_for(seconds{15});
  const ReshardPlan plan = story.ask(1, ReshardRequest{.count = 2}).value();
  ASSERT_EQ(plan.disks.size(), 1u);
  EXPECT_GT(plan.disks[0].needed_bytes, 3 * plan.bytes) << "tables, history and log";
  EXPECT_GT(plan.disks[0].room_bytes, plan.bytes) << "the keys alone would fit";
  ASSERT_EQ(plan.warnings.size(), 1u);
  CAIRN_EXPECT_SAYS(plan.warnings[0], "node 1 needs up to");
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(story.put(1, "probe", "1"));
    story.world.run_for(milliseconds{100});
  }
  CAIRN_EXPECT_SAYS(story.findings_at(1), "it waits: the disk of node 1 has too little free space");
  story.world.set_disk_size(1, 200 * kMiB);
  EXPECT_TRUE(story.has_partitions(1, 2));
}

TEST(SimUpkeep, APlanWarnsOfTheBoundsOfItsResult) {
  Healing story(3, 4, [](Options& o) { o.idempotency_keys_max = 30; });
  ASSERT_TRUE(story.up());
  const auto warnings_for = [&](std::uint32_t count) {
    const ReshardPlan plan = story.ask(1, ReshardRequest{.count = count, .dry_run = true}).value();
    return testing::PrintToString(plan.warnings);
  };
  EXPECT_EQ(warnings_for(64), "{}");
  CAIRN_EXPECT_SAYS(warnings_for(4096), "4096 partitions give each node 4096 replicas");
  for (int i = 0; i < 40; ++i) {
    const std::string key = std::to_string(i);
    ASSERT_TRUE(story.finish(story.world.put(1, key, "v", {.idempotency_key = key})));
  }
  story.world.run_for(seconds{1});
  EXPECT_EQ(warnings_for(2), "{}");
  CAIRN_EXPECT_SAYS(warnings_for(1), "about 40 of at most 30 idempotency keys");

  const MemberPlan plan =
      story.change(1, {.zones = {{1, "east"}, {2, "EAST"}, {3, "west"}}}).value();
  CAIRN_EXPECT_SAYS(testing::PrintToString(plan.warnings), "east and EAST differ only in case");
  story.settled(plan.change);
  CAIRN_EXPECT_SAYS(story.findings_at(1), "east and EAST differ only in case");
}

TEST(BacklogPace, HoldsStepsBackWhileADatabaseIsBehind_ButNotForEver) {
  using enum DiskLoad::Backlog;
  EXPECT_EQ(backlog_of(7 * kMiB, 8 * kMiB, 7), kNone);
  EXPECT_EQ(backlog_of(0, 8 * kMiB, 8), kMerging);
  EXPECT_EQ(backlog_of(8 * kMiB, 8 * kMiB, 0), kFlushing);
  BacklogPace pace;
  EXPECT_FALSE(pace.holds_back(kNone, seconds{0}));
  EXPECT_TRUE(pace.holds_back(kMerging, seconds{5}));
  EXPECT_FALSE(pace.holds_back(kMerging, seconds{6}));
  EXPECT_TRUE(pace.holds_back(kFlushing, seconds{7}));
  EXPECT_TRUE(pace.holds_back(kFlushing, seconds{20}));
  EXPECT_FALSE(pace.holds_back(kNone, seconds{21}));
}

TEST(SimUpkeep, AnIdleSplit_TakesFewRoundTrips) {
  const auto time_of_split = [](milliseconds round_trip) {
    Healing story(3, 1);
    for (NodeId node = 1; node <= 3; ++node) story.world.set_disk_size(node, 100'000 * kMiB);
    story.world.network().set_links({Time(round_trip) / 2});
    story.up();
    story.fill(12 * kMiB);
    const Time began = story.world.now();
    story.reshard(1, 2);
    return story.world.now() - began;
  };
  const Time near = time_of_split(milliseconds{1}), far = time_of_split(milliseconds{60});
  EXPECT_LT(far - near, 48 * milliseconds{60});
}

TEST(SimJoining, MemberBehindALongerLink_GetsItsVoteUnderSteadyWrites) {
  Story story(Story::options(1, 3, [](Options& o) {
    o.heartbeat = milliseconds{100};  // Raft itself allows a lag of one heartbeat.
    o.election_timeout = milliseconds{600};
  }));
  ASSERT_TRUE(story.up() && story.at_level());
  const NodeId leader = story.leader_up(), fresh = story.world.add_node();
  for (NodeId id = 1; id <= 3; ++id) story.world.network().set_delay(fresh, id, milliseconds{60});
  ASSERT_TRUE(story.world.start(fresh));
  ASSERT_TRUE(story.ask(leader, MemberChange{.add = {{fresh, "127.0.0.1:9004", false}},
                                             .remove = {story.other_than(leader)}}));
  const auto votes = [&] {
    const ClusterView view = story.world.node(leader).cluster();
    return view.epoch > 1 && !view.change_under_way;
  };
  for (int ms = 0; ms < 12'000 && (ms < 1'000 || !votes()); ++ms) {
    for (int i = 0; i < 2; ++i) (void)story.world.put(leader, "k", "v");
    story.world.run_for(milliseconds{1});
  }
  EXPECT_TRUE(votes());
}

}  // namespace
}  // namespace cairn::kv::sim
