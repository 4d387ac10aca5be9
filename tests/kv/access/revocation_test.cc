// Rights that change while requests are under way, and nodes whose copy of them is behind (hazard
// A5). The profile `access` of kvsim lets chance arrange the same.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "kv/sim/run.h"
#include "tests/kv/access/guarded_story.h"

namespace cairn::kv::sim {
namespace {

const ReadOptions kEventually{.consistency = Consistency::kEventual};

NodeId node_without_replica(GuardedStory& story) {
  for (const NodeId id : story.world.running()) {
    const auto groups = story.world.node(id).groups();
    if (std::ranges::none_of(groups, [](const auto& g) { return g.group == 1; })) return id;
  }
  ADD_FAILURE() << "every node has the partition";
  return 1;
}

/// Cuts a node off, makes a change elsewhere, and lets the node back just as it is asked.
template <class Change>
void behind_the_back_of(GuardedStory& story, NodeId late, Change change) {
  story.world.isolate(late);
  story.world.run_for(seconds{2});
  change(story.other_than(late));
  story.world.rejoin(late);
}

TEST(Revocation, HoldsAtANodeThatHasNotHeardOfIt_A5) {
  for (const std::uint64_t seed : seeds(6)) {
    GuardedStory story(seed, 4);
    ASSERT_TRUE(story.open());
    const Caller ann = story.add_user("ann", {on("", "rw")});
    const NodeId late = seed % 2 == 0 ? node_without_replica(story) : story.leader_up();
    ASSERT_EQ(story.put_as(ann, late, "before"), "ok");
    behind_the_back_of(story, late, [&](NodeId other) { story.remove_user("ann", other); });
    const auto put = story.world.put(late, "after", "v", {}, ann);
    const auto get = story.world.get(late, "before", {}, ann);
    const auto list = story.world.scan(late, {}, ann);
    EXPECT_NE(told(story.finish(put)), "ok");
    EXPECT_NE(told(story.finish(get)), "ok");
    EXPECT_NE(told(story.finish(list)), "ok");
    ASSERT_TRUE(story.ready());
    EXPECT_EQ(story.get(late, "after"), "-");
    EXPECT_THAT(story.get_as(ann, late, "before"), refused("unauthenticated", "revoked"));
  }
}

TEST(Revocation, AStrangerGetsNothingPastANodeThatHasNotHeardOfInit) {
  GuardedStory story(1, 4);
  ASSERT_TRUE(story.up() && story.at_level());
  story.world.run_for(seconds{1});
  const NodeId late = node_without_replica(story);
  ASSERT_EQ(story.put_as(stranger(), late, "before"), "ok");
  behind_the_back_of(story, late, [&](NodeId other) {
    ASSERT_TRUE(story.ask(other, AuthRequest{.action = AuthAction::kInit}));
  });
  const auto put = story.world.put(late, "after", "v", {}, stranger());
  const auto get = story.world.get(late, "before", {}, stranger());
  EXPECT_THAT(told(story.finish(put)), refused("unauthenticated"));
  EXPECT_THAT(told(story.finish(get)), refused("unauthenticated"));
  EXPECT_EQ(story.get(1, "after"), "-");
}

TEST(Revocation, ACutOffNode_ShowsNothingNewerThanItsRights_AndStillEndsTokens) {
  GuardedStory story(2);
  ASSERT_TRUE(story.open());
  const Caller ann = story.add_user("ann", {on("", "r")}, seconds{30});
  ASSERT_TRUE(story.put(1, "k", "old"));
  story.converge();
  story.world.isolate(3);
  story.world.run_for(seconds{2});
  story.remove_user("ann");
  ASSERT_TRUE(story.put(1, "k", "new"));
  EXPECT_EQ(story.get_as(ann, 3, "k", kEventually), "old");
  EXPECT_THAT(
      story.get_as(ann, 3, "k", {.consistency = Consistency::kBounded, .max_age = seconds{1}}),
      testing::AnyOf(refused("no_leader"), refused("timeout")));
  story.world.run_for(seconds{30});
  EXPECT_THAT(story.get_as(ann, 3, "k", kEventually), refused("unauthenticated", "expired"));
}

TEST(Revocation, AWrongClock_NeitherEndsATokenNorKeepsItAlive) {
  constexpr std::int64_t kDayMs = 86'400'000;
  GuardedStory story(1);
  ASSERT_TRUE(story.open());
  const Caller ann = story.add_user("ann", {on("", "r")}, seconds{40});
  story.world.set_wall_offset(3, kDayMs);
  story.world.run_for(seconds{20});
  EXPECT_EQ(story.get_as(ann, 3, "k"), "-");
  story.world.set_wall_offset(3, -kDayMs);
  story.world.isolate(3);
  story.world.run_for(seconds{25});
  EXPECT_THAT(story.get_as(ann, 3, "k", kEventually), refused("unauthenticated", "expired"));
}

TEST(Revocation, ACutOffNode_DoesNotSayThatANewUserIsMissing) {
  GuardedStory story(2);
  ASSERT_TRUE(story.open());
  story.world.isolate(3);
  story.world.run_for(seconds{2});
  story.add_user("ann", {});
  EXPECT_THAT(told(story.try_change({.action = AuthAction::kCreateToken, .name = "ann"}, 3)),
              refused("no_leader"));
}

TEST(Revocation, OfSomebodyElse_CostsWritersAndWaitersNothing) {
  GuardedStory story(3, 3, 2);
  ASSERT_TRUE(story.open());
  const Caller ann = story.add_user("ann", {on("", "rwl")}),
               bob = story.add_user("bob", {on("", "l")});
  const LockRequest acquire{.action = LockRequest::Action::kAcquire,
                            .name = "l",
                            .ttl = seconds{60},
                            .wait = seconds{25}};
  const Revision token = story.as(story.admin, 1, acquire).value().token;
  const auto first = story.world.request(2, acquire, ann);
  story.world.run_for(milliseconds{300});
  const auto second = story.world.request(3, acquire, bob);

  std::vector<CallPtr<TxnResult>> adds;
  for (int round = 0; round < 8; ++round) {
    const auto change = story.world.request(
        1, AuthRequest{.action = AuthAction::kPutUser, .name = "u" + std::to_string(round)},
        story.admin);
    while (!change->done()) {
      adds.push_back(
          story.world.request(1 + adds.size() % 3, Txn{.then = {TxnOp::add("n", 1)}}, ann));
      story.world.run_for(milliseconds{1});
    }
    story.world.run_for(milliseconds{400});
  }
  for (const auto& add : adds) EXPECT_EQ(told(story.finish(add)), "ok");
  EXPECT_EQ(story.get(1, "n"), std::to_string(adds.size()));
  EXPECT_GT(story.metric(2, "cairn_access_judged_again_total") +
                story.metric(3, "cairn_access_judged_again_total"),
            0);

  ASSERT_TRUE(
      story.as(story.admin, 1,
               LockRequest{.action = LockRequest::Action::kRelease, .name = "l", .token = token}));
  EXPECT_TRUE(story.finish(first).value().granted) << "it has kept its place";
  story.remove_user("bob");
  EXPECT_THAT(told(story.finish(second, seconds{2})), refused("unauthenticated", "revoked"));
}

TEST(Revocation, ThatItsNodeLeftHalfDone_IsFinishedByTheLeaders) {
  GuardedStory story(4, 3, 4);
  ASSERT_TRUE(story.open());
  story.add_user("ann", {});
  const auto floor = [&](NodeId id, raft::GroupId group) {
    return story.world.node(id).engine()->auth_floor(group);
  };
  const NodeId asked = story.leader_up(), other = story.other_than(asked);
  const std::uint64_t before = floor(asked, 1);
  story.world.request(asked, AuthRequest{.action = AuthAction::kRemoveUser, .name = "ann"},
                      story.admin);
  ASSERT_TRUE(story.world.run_until([&] { return floor(asked, 1) > before; }, seconds{5}));
  story.world.crash(asked, CrashKind::kProcess);
  story.world.run_for(seconds{5});
  for (raft::GroupId group = 1; group <= 4; ++group) EXPECT_GT(floor(other, group), before);
  story.converge();
}

TEST(Revocation, RacingWithWritesAndFaults_ReachesEveryPathOfTheSimulator_A5) {
  std::map<std::string, std::uint64_t> reached;
  for (const std::uint64_t seed : seeds(8)) {
    const RunResult result = run({.seed = seed, .profile = "access"});
    ASSERT_EQ(result.failure, "") << "kvsim --profile access --seed " << seed;
    for (const auto& [probe, times] : result.probes)
      if (probe.starts_with("access-")) reached[probe] += times;
  }
  EXPECT_THAT(reached, testing::AllOf(testing::SizeIs(7),
                                      testing::Each(testing::Pair(testing::_, testing::Gt(0u)))));
}

}  // namespace
}  // namespace cairn::kv::sim
