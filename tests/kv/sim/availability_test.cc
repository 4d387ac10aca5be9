// The oracle of availability is told of failures that never happened. It must excuse exactly those
// for which the cluster's state has a cause.
#include "kv/sim/availability/availability.h"

#include <gmock/gmock.h>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/codec/quota_command.h"
#include "kv/engine/core/undecided.h"
#include "kv/sim/world/roster.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

using testing::ElementsAre;

constexpr Time kCallTimeout = seconds{5};

class JudgedCluster {
 public:
  JudgedCluster(std::size_t nodes, std::uint32_t replicas, std::uint32_t partitions)
      : world(options(nodes, replicas, partitions)) {
    plan_.merge_bytes_per_second = kFastMerges;
    world.observe(&ledger_);
    world.observe(&oracle);
    world.start_all();
    EXPECT_TRUE(world.run_until([&] { return world.all_ready(); }, seconds{20}));
    const std::vector groups = newest_record(world).groups;
    for (raft::GroupId group = 0; group < groups.size(); ++group)
      if (ledger_.configuration(group) == nullptr)
        ledger_.founded(group, {groups[group].voters, {}, {}});
    world.run_for(2 * kCallTimeout);
  }

  std::string key_in(raft::GroupId group, const std::string& prefix = "k") {
    const PartitionMap map = newest_record(world).partition_map();
    for (int i = 0;; ++i)
      if (std::string key = prefix + std::to_string(i); map.group_of(key) == group) return key;
  }
  /// Kills the voters of `lost`, except those of group 1.
  void lose(raft::GroupId lost) {
    for (const NodeId node : voters_apart_from_first(lost)) world.crash(node, CrashKind::kProcess);
  }
  /// Returns a partition that can lose its majority while the first one keeps all its voters.
  raft::GroupId losable() {
    for (raft::GroupId group = 2; group < newest_record(world).groups.size(); ++group)
      if (voters_apart_from_first(group).size() >= 2) return group;
    ADD_FAILURE() << "all partitions share a majority with the first one";
    return 1;
  }

  /// Says whether the oracle accepts that such a call fails after `takes`.
  bool excuses(
      NodeId at, CallUses uses, const Error& error = Error(Errc::kTimeout),
      Time takes = kCallTimeout, const std::function<void()>& meanwhile = [] {}) {
    EXPECT_THAT(world.failures(), testing::IsEmpty()) << "a failure ends the world";
    ClientEvent event{.at = world.now(), .call = ++calls_, .node = at, .uses = std::move(uses)};
    oracle.on_client(event);
    meanwhile();
    world.run_for(takes);
    event.kind = ClientEvent::Kind::kRefused;
    event.at = world.now();
    event.error = &error;
    event.timeout = kCallTimeout;
    oracle.on_client(event);
    if (world.failures().empty()) return true;
    EXPECT_THAT(world.failures(), ElementsAre(testing::StartsWith("AVAILABILITY")));
    return false;
  }

  World world;

 private:
  static constexpr std::uint64_t kFastMerges = 1u << 30;

  static WorldOptions options(std::size_t nodes, std::uint32_t replicas, std::uint32_t partitions) {
    WorldOptions options = Story::options(1, nodes, [=](Options& o) {
      o.replicas = replicas;
      o.partitions = partitions;
    });
    options.merge_bytes_per_second = kFastMerges;
    return options;
  }
  std::vector<NodeId> voters_apart_from_first(raft::GroupId group) {
    const Roster roster = newest_roster(world);
    std::vector<NodeId> nodes;
    std::ranges::set_difference(roster.wanted[group - 1], roster.wanted[0], back_inserter(nodes));
    return nodes;
  }

  Plan plan_ = draw_plan({.seed = 1, .profile = "disk"}).value();
  Nemesis nemesis_{world, plan_};
  Ledger ledger_{world, [](NodeId) { return true; }, [](NodeId) { return true; }};
  std::uint64_t calls_ = 0;

 public:
  Availability oracle{world, plan_, ledger_, nemesis_};
};

TEST(SimAvailability, ALostPartition_ExcusesOnlyTheCallsThatNameItsKeys) {
  JudgedCluster cluster(5, 3, 5);
  const raft::GroupId lost = cluster.losable();
  const NodeId at = cluster.world.leader(1);
  cluster.lose(lost);
  EXPECT_TRUE(cluster.excuses(at, {}));
  EXPECT_TRUE(cluster.excuses(at, {{cluster.key_in(1), cluster.key_in(lost)}}));
  EXPECT_FALSE(cluster.excuses(at, {{cluster.key_in(1), cluster.key_in(1, "other")}}));
}

TEST(SimAvailability, ALostDecider_ExcusesOnlyTheCallsThatMeetItsLocks) {
  JudgedCluster cluster(5, 3, 5);
  World& world = cluster.world;
  const raft::GroupId decider = cluster.losable();
  const NodeId at = world.leader(1);
  const std::string written = cluster.key_in(1), read = cluster.key_in(1, "read");
  (void)world.request(at, Txn{.then = {TxnOp::put(cluster.key_in(decider, "a"), "v"),
                                       TxnOp::put(written, "v"), TxnOp::get(read)}});
  ASSERT_TRUE(
      world.run_until([&] { return world.node(at).engine()->undecided(1).any(); }, seconds{1}));
  cluster.lose(decider);
  EXPECT_TRUE(cluster.excuses(at, {{written}, KeyAccess::kReads}));
  EXPECT_TRUE(cluster.excuses(at, {{read}, KeyAccess::kWrites}));
  EXPECT_FALSE(cluster.excuses(at, {{read}, KeyAccess::kReads}));
}

TEST(SimAvailability, AQuota_ExcusesOnlyAWriteThatMissedItsShare) {
  JudgedCluster cluster(5, 3, 5);
  const NodeId at = cluster.world.leader(1);
  cluster.lose(cluster.losable());
  const auto fall_short = [&] {
    const std::array results{ApplyResult{1, 1, 1, shortfall_answer({"quota/", {}})}};
    cluster.oracle.on_applied({.at = cluster.world.now(), .node = at, .results = results});
  };
  const Error timeout(Errc::kTimeout);
  const std::string key = cluster.key_in(1, "quota/");
  EXPECT_TRUE(cluster.excuses(at, {{key}}, timeout, kCallTimeout, fall_short));
  EXPECT_FALSE(cluster.excuses(at, {{key}}, timeout));
}

TEST(SimAvailability, AMove_AddsGroupsOnlyForItsKeys_AndAfterwardsForTheirPast) {
  JudgedCluster cluster(3, 3, 1);
  World& world = cluster.world;
  NeededGroups needed(world);
  const auto scope_of = [&](CallUses uses) {
    return needed.begin({.node = 1, .uses = std::move(uses)}).scope;
  };
  (void)world.request(1, ReshardRequest{.count = 2});
  ASSERT_TRUE(world.run_until([&] { return newest_record(world).resharding.move.has_value(); },
                              seconds{10}));
  const HashedKeys moving{newest_record(world).partition_map().hash(),
                          newest_record(world).resharding.move->ranges};
  std::string moves = "k", stays = "k";
  while (!moving.contains(moves)) moves += 'x';
  while (moving.contains(stays)) stays += 'x';
  EXPECT_THAT(scope_of({{stays}}), ElementsAre(1));
  EXPECT_THAT(scope_of({{moves}}), ElementsAre(kMetadataGroup, 1, 2));

  world.run_for(seconds{10});
  EXPECT_THAT(scope_of({{moves}}), ElementsAre(2));
  EXPECT_THAT(scope_of({.keys = {moves}, .former_owners = true}), ElementsAre(1, 2));
}

TEST(SimAvailability, BusyMerges_ExcuseAWriteOnlyAtTheLeaderOrAtAMajority) {
  JudgedCluster cluster(3, 3, 1);
  World& world = cluster.world;
  const NodeId leader = world.leader(), first = leader % 3 + 1, second = first % 3 + 1;
  const auto excuses_with_busy = [&](const std::vector<NodeId>& nodes) {
    world.run_for(seconds{2});
    for (const NodeId node : nodes) world.merges(node).hang(world.now() + milliseconds{100});
    return cluster.excuses(leader, {{"k"}},
                           Error(Errc::kOverloaded).because(ErrorReason::kMergeBacklog),
                           milliseconds{100});
  };
  EXPECT_TRUE(excuses_with_busy({leader}));
  EXPECT_TRUE(excuses_with_busy({first, second}));
  EXPECT_FALSE(excuses_with_busy({first}));
}

TEST(SimAvailability, AHeldUpLinkBetweenOthers_DoesNotExcuseANodeThatSaysItIsReady) {
  JudgedCluster cluster(5, 5, 1);
  World& world = cluster.world;
  std::vector<NodeId> followers = world.running();
  std::erase(followers, world.leader(1));
  std::erase(followers, world.leader(kMetadataGroup));
  world.network().refuse(followers[0], true);
  world.network().cut(followers[1], followers[2]);
  world.run_for(2 * kSilentLinkShowsWithin);
  const NodeId outside = followers[cluster.oracle.serving().contains(followers[1]) ? 2 : 1];
  ASSERT_FALSE(cluster.oracle.serving().contains(outside));
  EXPECT_TRUE(cluster.excuses(followers[0], {{"k"}}));
  EXPECT_FALSE(cluster.excuses(outside, {{"k"}}));
}

}  // namespace
}  // namespace cairn::kv::sim
