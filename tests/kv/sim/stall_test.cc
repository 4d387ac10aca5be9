// A node that has work and does not advance says so, gives way and is replaced. One that is merely
// slow, or paused, does none of that.
#include <gmock/gmock.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "kv/command/requests/health.h"
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/sim/world/roster.h"
#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;
using Io = World::Io;

constexpr Time kForGood = std::chrono::hours{24};

class StallStory : public MemberStory {
 public:
  explicit StallStory(std::size_t nodes = 3, seconds replace_after = {}, NodeId preferred = 0)
      : MemberStory(with_merges(nodes, replace_after, preferred)) {
    EXPECT_TRUE(up() && at_level() && put(1, "k", "old"));
    world.run_for(seconds{12});
    leader = leader_up();
  }

  /// Gives the node work of each kind, and does not wait for the answers.
  void keep_busy(NodeId node, seconds span) {
    for (const Time end = world.now() + span; world.now() < end; world.run_for(milliseconds{250})) {
      (void)world.put(node, "busy", "v");
      (void)world.scan(node, {});
    }
  }
  health::Report health_at(NodeId node) {
    const ClusterView view = ask(node, ClusterRequest{}).value();
    const NodeStatus status = world.node(node).status();
    return health::assess(view, {&status, 1});
  }
  /// Returns the nodes that hold the partition, or those that do not.
  std::vector<NodeId> nodes_where(bool holding) {
    std::vector<NodeId> nodes = world.running();
    std::erase_if(nodes, [&](NodeId id) { return newest_record(world).wants(1, id) != holding; });
    return nodes;
  }
  bool is_voter(NodeId node) {
    if (world.leader() == 0) return false;
    const ClusterView view = world.node(world.leader()).cluster();
    return std::ranges::any_of(view.partitions.at(0).replicas, [node](const ReplicaView& replica) {
      return replica.node == node && replica.role == "voter";
    });
  }

  NodeId leader = 0;

 private:
  static WorldOptions with_merges(std::size_t nodes, seconds replace_after, NodeId preferred) {
    WorldOptions options = Story::options(1, nodes, [=](Options& o) {
      o.replace_after = replace_after;
      o.leader_node = preferred;
    });
    options.merge_bytes_per_second = 1U << 30;
    options.wall_offset_ms_max = 0;  // The status would complain of the clocks.
    return options;
  }
};

TEST(SimStall, ALeaderOfWhichAnythingHangs_GivesWay_AndIsReadyAgainAfterwards) {
  for (const auto& [io, words] : {std::pair{Io::kLog, "writes to its log"},
                                  {Io::kTables, "compactions of its tables"},
                                  {Io::kApply, "writes to its database"},
                                  {Io::kReads, "reads of its database"}}) {
    SCOPED_TRACE(words);
    StallStory story;
    const NodeId hung = story.leader, other = story.other_than(hung);
    story.world.hang_disk(hung, seconds{30}, io);
    story.keep_busy(hung, seconds{12});
    EXPECT_THAT(story.world.node(hung).not_ready_reasons(), Contains(HasSubstr(words)));
    EXPECT_NE(story.leader_up(seconds{1}), hung);
    ASSERT_TRUE(story.put(other, "k", "new"));
    EXPECT_EQ(story.get(hung, "k"), "new") << "it reads through the leader";

    const health::Report report = story.health_at(other);
    EXPECT_EQ(report.failures_tolerated, 0);
    EXPECT_THAT(report.findings.at(0).text, HasSubstr(std::to_string(hung) + " is stalled"));
    ASSERT_TRUE(story.ready(seconds{25}));
    EXPECT_EQ(story.get(hung, "k", {.consistency = Consistency::kEventual}), "new")
        << "it is ready only once it has caught up";
  }
}

TEST(SimStall, ANodeThatHangsButIsNotStalledYet_TakesItsLeadBackOnlyAfterwards) {
  for (const NodeId preferred : {0, 2}) {
    SCOPED_TRACE(preferred);
    StallStory story(3, {}, preferred);
    const NodeId hung = story.leader, other = story.other_than(hung);
    ASSERT_TRUE(story.ask(hung, DrainRequest{}));
    story.world.hang_disk(hung, seconds{9}, Io::kApply);
    story.keep_busy(other, seconds{2});
    ASSERT_TRUE(story.ask(hung, DrainRequest{.on = false}));
    story.keep_busy(other, seconds{6});
    EXPECT_NE(story.leader_up(), hung);
    EXPECT_TRUE(story.world.run_until([&] { return story.world.leader() == hung; }, seconds{60}));
  }
}

TEST(SimStall, ALeaderWhoseApplyThreadHangs_StillEndsKeysInTime) {
  for (const bool knows_the_key : {true, false}) {
    StallStory story;
    const NodeId other = story.other_than(story.leader);
    const auto is_there = [&] {
      return story.get(other, "brief", {.consistency = Consistency::kEventual}) == "v";
    };
    if (!knows_the_key) story.world.hang_disk(story.leader, kForGood, Io::kApply);
    (void)story.world.put(story.leader, "brief", "v", {.ttl = seconds{2}});
    story.world.run_for(milliseconds{500});
    story.world.hang_disk(story.leader, kForGood, Io::kApply);
    story.world.run_for(milliseconds{1'400});
    EXPECT_TRUE(is_there());
    story.world.run_for(seconds{2});
    EXPECT_FALSE(is_there()) << knows_the_key;
    EXPECT_EQ(story.world.leader(), story.leader) << "it has not noticed its stall yet";
  }
}

TEST(SimStall, AWatchThatWaitsForAHungApplyThread_TimesOut) {
  StallStory story;
  story.world.hang_disk(1, kForGood, Io::kApply);
  const EventsRequest request{.watch = {.key = "k", .previous = true}, .wait = seconds{1}};
  const auto batch = story.finish(story.world.request(1, request));
  ASSERT_FALSE(batch);
  EXPECT_EQ(batch.error().code, Errc::kTimeout);
}

TEST(SimStall, ANodeThatIsSlowOrPaused_IsNotStalled) {
  StallStory story;
  const NodeId slow = story.other_than(story.leader);
  const auto is_stalled = [&] { return story.world.node(slow).cluster().nodes[slow - 1].stalled; };
  story.world.slow_down(slow, World::Part::kLog, 5'000);  // A sync takes seconds.
  for (int second = 0; second < 30; ++second) {
    story.keep_busy(story.leader, seconds{1});
    ASSERT_FALSE(is_stalled());
  }
  StallStory paused;
  paused.world.hang_disk(1, seconds{62});
  paused.keep_busy(1, seconds{1});
  paused.world.pause(1, seconds{60});
  paused.world.run_for(milliseconds{60'500});
  EXPECT_FALSE(paused.world.node(1).cluster().nodes[0].stalled) << "it has not watched meanwhile";
}

TEST(SimStall, AStalledNode_IsReplaced_AndThenTheClusterIsHealthy) {
  StallStory story(4, seconds{5});
  const NodeId hung = story.leader, spare = story.nodes_where(false).at(0);
  story.world.hang_disk(hung, kForGood, Io::kApply);
  story.keep_busy(spare, seconds{22});
  EXPECT_TRUE(story.is_voter(spare));
  const health::Report report = story.health_at(spare);
  EXPECT_EQ(report.failures_tolerated, 1);
  EXPECT_TRUE(report.healthy()) << report.findings.at(0).text;
}

TEST(SimStall, AMoveThatDoesNotAdvance_GoesToAnotherSpare) {
  StallStory story(5, seconds{5});
  const std::vector<NodeId> holders = story.nodes_where(true), spares = story.nodes_where(false);
  // The spare is sound, and stays so in the eyes of whoever plans. It only never gets a snapshot.
  story.world.set_disk_size(spares[0], 1ULL << 32);
  story.world.crash(spares[0], CrashKind::kProcess);
  ASSERT_TRUE(story.up());
  story.world.run_for(seconds{6});
  story.world.crash(holders[2], CrashKind::kProcess);
  ASSERT_TRUE(story.world.run_until([&] { return newest_record(story.world).wants(1, spares[0]); },
                                    seconds{10}));
  story.world.set_disk_size(spares[0], story.world.disk(spares[0]).used_bytes() + 4096);
  story.world.allow_failure(spares[0]);
  story.world.run_for(seconds{20});
  EXPECT_TRUE(story.is_voter(spares[1]));
  EXPECT_FALSE(newest_record(story.world).node(spares[0])->vacated);
}

TEST(SimStall, MovesThatWaitForTheirTurn_AreNotPlannedAgain) {
  Story story(Story::options(1, 5, [](Options& o) {
    o.partitions = 20;
    o.replace_after = seconds{2};
    o.leader_node = 1;
    o.snapshot_bytes_per_second = 64U << 10;
  }));
  ASSERT_TRUE(story.up() && story.at_level());
  raft::Random random = story.world.random("values");
  std::string value(32U << 10, 0);
  for (int i = 0; i < 400; ++i) {
    for (char& c : value) c = static_cast<char>(random.next());
    ASSERT_TRUE(story.put_until_ok(1, std::to_string(i), value));
  }
  story.world.run_for(seconds{15});
  const std::uint64_t epoch = newest_record(story.world).epoch;
  story.world.crash(5, CrashKind::kProcess);
  story.world.run_for(seconds{30});
  EXPECT_THAT(story.world.node(1).status().under_way, Contains(HasSubstr("sends a snapshot")));
  EXPECT_EQ(newest_record(story.world).epoch, epoch + 1);
}

TEST(SimStall, AStalledLearner_HoldsUpNoHealing) {
  StallStory story(4, seconds{5});
  const NodeId learner = story.world.add_node();
  MemberChange change = adding(learner);
  change.add.front().learner = true;
  story.change_for_sure(1, change);
  ASSERT_TRUE(story.world.start(learner));
  ASSERT_TRUE(story.world.run_until([&] { return story.world.node(learner).engine() != nullptr; },
                                    seconds{10}));
  story.world.hang_disk(learner, kForGood, Io::kAll);
  const NodeId dead = story.nodes_where(true).front();
  story.world.crash(dead, CrashKind::kProcess);
  story.world.run_for(seconds{30});
  EXPECT_FALSE(newest_record(story.world).wants(1, dead));
  EXPECT_FALSE(story.is_voter(dead));
}

TEST(SimStall, AFlappingNode_ThatTakesTheMajorityAlong_DoesNotStopHealing) {
  StallStory story(5, seconds{10});
  story.world.crash(5, CrashKind::kProcess);
  for (int flap = 0; flap < 7; ++flap) {
    for (const NodeId node : {3, 4}) story.world.crash(node, CrashKind::kProcess);
    story.world.run_for(seconds{1});
    for (const NodeId node : {3, 4}) ASSERT_TRUE(story.world.start(node));
    story.world.run_for(seconds{5});
  }
  EXPECT_TRUE(newest_record(story.world).node(5)->vacated);
}

TEST(SimStall, ABackupFallsDue_WhileTooFewClocksAreHeard_AndAStalledNodeGetsNoTurn) {
  StallStory story;
  const auto take_turn = [&](NodeId at) {
    return story.finish(story.world.call<bool>(at, [](Node& node, Callback<bool> done) {
      BackupStatus next = node.backup_ledger().status();
      next.taken_ms = node.date_ms();
      node.backup_ledger().replace(next, [done](const Result<void>& r) { done(r.has_value()); });
    }));
  };
  story.world.hang_disk(1, seconds{15}, Io::kTables);
  story.world.run_for(seconds{12});
  EXPECT_FALSE(take_turn(1).value());
  EXPECT_TRUE(take_turn(2).value());
  story.world.run_for(seconds{1});
  story.world.isolate(2);
  story.world.run_for(seconds{15});
  const BackupLedger& ledger = story.world.node(2).backup_ledger();
  EXPECT_FALSE(ledger.is_older_than(seconds{30}));
  story.world.run_for(seconds{30});
  EXPECT_TRUE(ledger.is_older_than(seconds{30}));
}

TEST(SimStall, ABackupAtANodeThatHangs_FailsAndFreesItsPlace) {
  using Piece = std::optional<std::string>;
  MemberStory story(Story::options(3, 3, [](Options& o) { o.partitions = 3; }));
  ASSERT_TRUE(story.up() && story.at_level() && story.put(1, "k", "v"));
  World& world = story.world;
  world.run_for(seconds{12});
  const auto first_piece = [&] {
    const auto begin = [](Node& node, auto done) { node.backup(std::move(done)); };
    const std::uint64_t handle = story.finish(world.call<std::uint64_t>(1, begin)).value();
    return world.call<Piece>(
        1, [handle](Node& node, auto done) { node.backup_next(handle, std::move(done)); });
  };
  world.hang_disk(1, seconds{30}, Io::kApply);
  const auto pieces = {first_piece(), first_piece()};
  world.run_for(seconds{15});
  for (const auto& piece : pieces) {
    ASSERT_TRUE(piece->done());
    const Error error = story.finish(piece).error();
    EXPECT_EQ(error.code, Errc::kTimeout);
    EXPECT_THAT(error.detail, HasSubstr("does not advance"));
  }
  ASSERT_TRUE(story.ready(seconds{30}));
  EXPECT_TRUE(story.finish(first_piece()));
}

TEST(SimStall, NodesWithFullDisks_StayInService_WhileTheOnlyNodeWithSpaceIsNotReady) {
  Story story(4, 3, [](Options& options) { options.segment_bytes = 1U << 20; });
  World& world = story.world;
  for (NodeId id = 1; id <= 3; ++id) world.set_disk_size(id, 1ULL << 32);
  ASSERT_TRUE(story.up());
  world.run_for(seconds{15});
  for (NodeId id = 1; id <= 2; ++id) world.set_disk_size(id, world.disk(id).used_bytes() * 21 / 20);
  world.run_for(seconds{3});
  EXPECT_FALSE(world.node(1).takes_requests());
  ASSERT_THAT(world.node(3).not_ready_reasons(), IsEmpty());

  world.hang_disk(3, seconds{16}, Io::kApply);  // Afterwards it has to catch up, and cannot.
  world.run_for(seconds{14});
  EXPECT_TRUE(world.node(1).takes_requests());
}

}  // namespace
}  // namespace cairn::kv::sim
