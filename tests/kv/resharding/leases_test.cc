// Ttls, leases, locks and fences while their keys and names go to another partition.
#include <algorithm>
#include <string>
#include <vector>

#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/lease_id.h"
#include "kv/engine/leases/lease_reader.h"
#include "tests/kv/leases/stories.h"
#include "tests/kv/resharding/resharding.h"

namespace cairn::kv::sim {
namespace {

class TimedStory : public ReshardStory {
 public:
  using ReshardStory::ReshardStory;

  LeaseId grant(seconds ttl, const std::string& near) {
    return ask(1, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = ttl, .near = near})
        .value()
        .id;
  }
  bool put_with(const std::string& key, const WriteOptions& options) {
    return finish(world.put(1, key, "v", options)).has_value();
  }
  /// Returns a lease that has both keys.
  LeaseId lease_both(seconds ttl, const std::string& near) {
    const LeaseId id = grant(ttl, near);
    EXPECT_TRUE(put_with(moving, {.lease = id}) && put_with(staying, {.lease = id}));
    return id;
  }
  Result<Lease> revoke(NodeId at, LeaseId id) {
    return ask(at, LeaseRequest{.action = LeaseRequest::Action::kRevoke, .id = id});
  }
  std::string both(NodeId at) {
    const std::string first = get(at, moving);
    return first + get(at, staying);
  }
  static LockRequest claim(const std::string& name, seconds wait = seconds{0}) {
    return {
        .action = LockRequest::Action::kAcquire, .name = name, .ttl = seconds{60}, .wait = wait};
  }
  bool release(const std::string& name, Revision token) {
    return ask(1,
               LockRequest{.action = LockRequest::Action::kRelease, .name = name, .token = token})
        .has_value();
  }
  std::vector<kv::Event> events(const WatchOptions& watch) {
    std::vector<kv::Event> all;
    EventsRequest poll{.watch = watch, .wait = milliseconds{300}};
    for (int empty_polls = 0; empty_polls < 2;) {
      const EventBatch batch = ask(1, poll).value();
      all.insert(all.end(), batch.events.begin(), batch.events.end());
      empty_polls += batch.events.empty() ? 1 : 0;
      poll.watch.after.reset();
      poll.watch.cursor = batch.cursor;
    }
    return all;
  }
  /// Returns an 'x' for each expiry of the key after a revision, and an 'r' for each other removal.
  std::string removals(const std::string& key, Revision after) {
    std::string kinds;
    for (const kv::Event& event : events({.key = key, .after = after}))
      if (event.kind == kv::Event::Kind::kRemove) kinds += event.expired ? 'x' : 'r';
    return kinds;
  }
  Revision written(const std::string& key) {
    return finish(world.get(1, key)).value().item.value().mod_revision;
  }

  std::string key_in(std::uint32_t partition, std::string key) {
    while (world.node(1).ring(key).partition != partition) key += 'x';
    return key;
  }

  const std::string moving = key_that(true), staying = key_that(false);
};

TEST(MovingLeasesTest, TtlAndLease_EndOnTime_AfterTheirKeysHaveGoneAndComeBack) {
  TimedStory s(1);
  s.world.run_for(seconds{5});  // The receiver's lease time will be behind by this much.
  const std::string timed = s.key_that(true, "t");
  const Time begun = s.world.now();
  ASSERT_TRUE(s.put_with(timed, {.ttl = seconds{8}}));
  const LeaseId id = s.lease_both(seconds{8}, s.staying);
  const Revision before = s.written(s.moving);
  for (const std::uint32_t count : {2U, 1U, 2U}) {
    ASSERT_TRUE(s.request_partitions(count));
    for (int look = 0; look < 10; ++look)
      EXPECT_EQ(s.ask(2, LeaseRequest{.id = id}).value().keys.size(), 2U);
    ASSERT_TRUE(s.resharded(count));
  }
  s.world.run_for(begun + seconds{8} - s.world.now());
  EXPECT_EQ(s.both(2), "vv");
  EXPECT_EQ(s.get(2, timed), "v");
  s.world.run_for(seconds{2});
  EXPECT_EQ(s.both(2), "--");
  EXPECT_EQ(s.removals(timed, before), "x");
  EXPECT_EQ(s.removals(s.moving, before), "x");
  s.converge();
  for (const raft::GroupId group : {1U, 2U})
    EXPECT_EQ(s.world.node(1).engine()->leases().timers(group).count, 0U);
}

TEST(MovingLeasesTest, ExpiriesDuringHandovers_RemoveEachKeyOnce) {
  for (const std::uint64_t seed : seeds(1)) {
    TimedStory s(seed, 2);
    std::vector<std::string> keys;
    const Revision before = s.finish(s.world.put(1, "mark", "")).value().revision;
    for (int i = 0; i < 30; ++i) {
      const std::string name = "e/" + std::to_string(i);
      const LeaseId id = s.grant(seconds{2}, name);
      ASSERT_TRUE(s.put_with(keys.emplace_back(name + "leased"), {.lease = id}));
      ASSERT_TRUE(s.put_with(keys.emplace_back(name + "timed"), {.ttl = seconds{2}}));
      s.world.run_for(milliseconds{25});
    }
    // Slow disks keep the keys in transit for most of the time.
    for (const NodeId node : s.world.running()) s.world.slow_down(node, World::Part::kLog, 100);
    std::uint32_t count = 2;
    for (const Time end = s.world.now() + seconds{3}; s.world.now() < end;)
      ASSERT_TRUE(s.reshard(count = 3 - count));
    s.world.run_for(seconds{2});
    std::vector<std::string> expired;
    for (const kv::Event& event : s.events({.prefix = "e/", .after = before}))
      if (event.expired) expired.push_back(event.item.key);
    std::ranges::sort(keys);
    std::ranges::sort(expired);
    EXPECT_EQ(expired, keys);
    s.converge();
  }
}

TEST(MovingLeasesTest, RevokeInAnyPhase_AnswersWhenAllKeysAreGone_EachWithOneEvent) {
  TimedStory s(2);
  for (const HandoverPhase phase : {HandoverPhase::kGiving, HandoverPhase::kFrozen})
    for (const int later_ms : {0, 2, 5})
      for (const std::uint32_t count : {2U, 1U}) {
        const LeaseId id = s.lease_both(seconds{60}, later_ms == 2 ? s.moving : s.staying);
        const Revision before = s.written(s.moving);
        const auto requested = s.world.request(1, ReshardRequest{.count = count});
        const NodeId at = s.run_to(phase, 2 - count);
        ASSERT_NE(at, 0U);
        s.world.run_for(milliseconds{later_ms});
        ASSERT_EQ(code_of(s.revoke(at, id)), std::nullopt);
        EXPECT_EQ(s.both(at), "--");
        ASSERT_TRUE(s.finish(requested) && s.resharded(count));
        EXPECT_EQ(s.removals(s.moving, before), "r");
      }
  s.converge();
}

TEST(MovingLeasesTest, AttemptThatIsAbandoned_LosesNeitherLeaseNorLock) {
  TimedStory s(3);
  const LeaseId id = s.lease_both(seconds{60}, s.staying);
  const Revision token = s.ask(1, s.claim(s.moving)).value().token;
  ASSERT_TRUE(s.request_partitions(2));
  ASSERT_NE(s.run_to(HandoverPhase::kFrozen, 0), 0U);
  for (const NodeId node : s.world.running()) s.world.crash(node, CrashKind::kPower);
  ASSERT_TRUE(s.up() && s.resharded(2));
  EXPECT_EQ(s.ask(2, LockListRequest{}).value().locks.size(), 1U);
  EXPECT_TRUE(s.release(s.moving, token));
  EXPECT_EQ(s.both(1), "vv");
  ASSERT_TRUE(s.revoke(3, id));
  EXPECT_EQ(s.both(1), "--");
}

TEST(MovingLeasesTest, EmptiedPartition_StaysTheHomeOfItsLeases_AndGrantsNoMore) {
  TimedStory s(4, 2);
  const LeaseRequest keyed{.action = LeaseRequest::Action::kGrant,
                           .ttl = seconds{60},
                           .near = s.moving,
                           .idempotency_key = "once"};
  const LeaseId id = s.ask(1, keyed).value().id;
  ASSERT_EQ(home_of(id), 1U);
  ASSERT_TRUE(s.put_with(s.moving, {.lease = id}) && s.reshard(1));
  EXPECT_EQ(s.ask(2, keyed).value().id, id);
  EXPECT_TRUE(s.ask(2, LeaseRequest{.action = LeaseRequest::Action::kKeepAlive, .id = id}));
  EXPECT_TRUE(s.put_with(s.staying, {.lease = id}));
  EXPECT_EQ(s.ask(3, LeaseListRequest{}).value().leases.size(), 1U);
  for (int i = 0; i < 6; ++i) EXPECT_EQ(home_of(s.grant(seconds{1}, i == 0 ? s.moving : "")), 0U);
  ASSERT_TRUE(s.revoke(3, id));
  EXPECT_EQ(s.both(1), "--");
}

TEST(MovingLeasesTest, LeaseOfLevelFourWithKeysElsewhere_FollowsThemToItsHomeAndBack) {
  LeaseStory s(5, 3, 2);
  ASSERT_TRUE(s.begin(4));
  LeaseId id = 0;
  while (id == 0 || home_of(id) != 0) id = s.grant(1, seconds{60});
  // These are the entries by which 0.2.0 bound a lease to another partition.
  const auto log = [&s](std::uint32_t partition, const LeaseCommand& step) {
    const auto send = [=](Node& node, const Callback<Answer>& done) {
      node.client_command(lease_table_command(step), partition, {}, done);
    };
    return report_of(s.finish(s.world.call<Answer>(1, send))).value().leases.front();
  };
  const auto branch = log(1, {.kind = LeaseCommand::Kind::kPrepare, .id = id, .ttl_ms = 60'000});
  const LeaseCommand bind{
      .kind = LeaseCommand::Kind::kBind, .id = id, .partition = 1, .revision = branch.branch};
  ASSERT_EQ(log(0, bind).state, LeaseState::kElsewhere);
  std::vector<std::string> keys;
  for (const char* prefix : {"a", "b", "c", "d", "e", "f"})
    ASSERT_EQ(s.put_with(1, keys.emplace_back(s.key_in(1, prefix)), {.lease = id}), std::nullopt);
  for (const NodeId node : s.world.running()) ASSERT_TRUE(s.world.stop(node));
  ASSERT_TRUE(s.begin());
  for (const std::uint32_t count : {1U, 3U}) {
    ASSERT_TRUE(s.ask(1, ReshardRequest{.count = count}));
    s.world.run_for(seconds{3});
    ASSERT_EQ(s.world.node(1).cluster().partitions.size(), count);
    EXPECT_TRUE(s.lease(2, LeaseRequest::Action::kKeepAlive, id));
    EXPECT_EQ(s.lease(2, LeaseRequest::Action::kInspect, id).value().keys, keys);
  }
  ASSERT_TRUE(s.lease(3, LeaseRequest::Action::kRevoke, id));
  for (const std::string& key : keys) EXPECT_EQ(s.get(1, key), "-");
}

TEST(MovingLeasesTest, NodeWithAnOldMap_DeniesNeitherANewLeaseNorANewToken) {
  for (const std::uint32_t founded : {1U, 2U}) {
    TimedStory s(6, founded, 5);
    s.world.isolate(5);
    s.world.run_for(seconds{3});
    ASSERT_TRUE(s.request_partitions(founded + 1));
    s.world.run_for(seconds{5});
    ASSERT_EQ(s.world.node(1).cluster().partitions.size(), founded + 1);
    std::string name = "n";
    while (s.world.node(1).ring(name).partition != founded) name += 'n';
    const LeaseId id = s.grant(seconds{60}, name);
    const Fence fence{name, s.ask(1, s.claim(name)).value().token};
    const auto renewed =
        s.world.request(5, LeaseRequest{.action = LeaseRequest::Action::kKeepAlive, .id = id});
    const auto leased = s.world.put(5, s.staying, "v", {.lease = id});
    const auto fenced = s.world.put(5, s.staying, "v", {.fence = fence});
    const auto locks = s.world.request(5, LockListRequest{});
    s.world.run_for(milliseconds{10});
    s.world.rejoin(5);
    EXPECT_NE(code_of(s.finish(renewed)), Errc::kLeaseNotFound);
    EXPECT_NE(code_of(s.finish(leased)), Errc::kLeaseNotFound);
    EXPECT_NE(code_of(s.finish(fenced)), Errc::kStaleToken);
    const auto listed = s.finish(locks);
    EXPECT_TRUE(!listed || listed->locks.size() == 1);
    for (const NodeId at : s.world.running())
      EXPECT_EQ(code_of(s.ask(at, LeaseRequest{.id = id + 7})), Errc::kLeaseNotFound);
  }
}

/// With one partition in its map, a node asks partition 0 about every lease.
TEST(MovingLeasesTest, NodeWithAnOldMap_DoesNotTakeABranchForTheLease) {
  for (const auto action : {LeaseRequest::Action::kInspect, LeaseRequest::Action::kKeepAlive}) {
    for (NodeId behind = 2; behind <= 5; ++behind) {
      TimedStory s(6, 1, 5);
      s.world.isolate(behind);
      s.world.run_for(seconds{3});
      ASSERT_TRUE(s.request_partitions(2));
      s.world.run_for(seconds{5});
      const LeaseId id = s.lease_both(seconds{60}, s.moving);
      ASSERT_EQ(home_of(id), 1u);
      s.world.run_for(seconds{20});
      const auto call = s.world.request(behind, LeaseRequest{.action = action, .id = id});
      s.world.run_for(milliseconds{10});
      s.world.rejoin(behind);
      Result<Lease> told = s.finish(call);
      if (!told) {
        ASSERT_EQ(told.error().code, Errc::kNoLeader);
        s.world.run_for(seconds{3});
        told = s.ask(behind, LeaseRequest{.action = action, .id = id}).value();
      }
      const Lease truth = s.ask(1, LeaseRequest{.id = id}).value();
      EXPECT_LT(abs(told->remaining - truth.remaining).count(), 2000) << "node " << behind;
      EXPECT_EQ(truth.remaining > seconds{50}, action == LeaseRequest::Action::kKeepAlive);
    }
  }
}

TEST(MovingLeasesTest, ChosenId_HoldsTheChangeUp_AndIsRefusedOnceItHasBegun) {
  TimedStory s(7);
  const LeaseRequest chosen{
      .action = LeaseRequest::Action::kGrant, .id = UINT64_MAX, .ttl = seconds{60}};
  // The request to reshard would be refused if it saw the lease among the first thousand.
  const NodeId leader = s.leader_up();
  for (int i = 0; i < 1000; ++i)
    s.world.request(leader, LeaseRequest{.action = chosen.action, .ttl = chosen.ttl});
  ASSERT_TRUE(s.ask(leader, chosen) && s.request_partitions(2));
  s.world.run_for(seconds{4});
  EXPECT_NE(s.world.node(1).cluster().resharding.value().obstacle.find("a client chose"),
            std::string::npos);
  ASSERT_TRUE(s.revoke(1, chosen.id));
  const NodeId at = s.run_to(HandoverPhase::kGiving, 0);
  ASSERT_NE(at, 0U);
  EXPECT_EQ(code_of(s.ask(at, chosen)), Errc::kBadRequest);
  EXPECT_TRUE(s.resharded(2));
}

TEST(MovingLocksTest, WaitersAtAnyNode_KeepTheirOrder_AndAreServedPromptly) {
  TimedStory s(8, 1, 5);
  Revision token = s.ask(1, s.claim(s.moving)).value().token;
  std::vector<CallPtr<LockState>> waiters;
  for (NodeId at = 5; at >= 1; --at) {
    waiters.push_back(s.world.request(at, s.claim(s.moving, seconds{60})));
    s.world.run_for(milliseconds{100});
  }
  std::uint32_t count = 1;
  for (const auto& waiter : waiters) {
    ASSERT_TRUE(s.reshard(count = 3 - count));
    s.world.run_for(seconds{2});  // A replica that is moved away hears of no release.
    EXPECT_FALSE(waiter->done());
    ASSERT_TRUE(s.release(s.moving, token));
    const Time released = s.world.now();
    const LockState state = s.finish(waiter).value();
    EXPECT_LE(waiter->answered - released, milliseconds{250});
    EXPECT_TRUE(state.granted && state.token > token);
    token = state.token;
  }
}

TEST(MovingLocksTest, Fence_RefusesTheOlderTokenAndPassesTheNewer_WhereverKeyAndLockGo) {
  for (const bool lock_moves : {false, true}) {
    TimedStory s(9, 2);
    const std::string name = s.key_that(lock_moves, "lock");
    const Fence older{name, s.ask(1, s.claim(name)).value().token};
    ASSERT_TRUE(s.put_with(s.moving, {.fence = older}) && s.put_with(s.staying, {.fence = older}));
    ASSERT_TRUE(s.release(name, older.token));
    const Fence newer{name, s.ask(1, s.claim(name)).value().token};
    for (const std::uint32_t count : {1U, 2U}) {
      ASSERT_TRUE(s.reshard(count));
      for (const std::string& key : {s.moving, s.staying})
        EXPECT_EQ(code_of(s.finish(s.world.put(1, key, "w", {.fence = older}))), Errc::kStaleToken);
    }
    EXPECT_EQ(s.get(2, s.moving, {.fence = newer}), "v");
    EXPECT_TRUE(s.put_with(s.staying, {.fence = newer}));
  }
}

TEST(MovingLocksTest, OlderToken_StaysRefused_WhenOneSideOfAMergeHasForgottenTheNewer) {
  // A group below level 5 keeps no record of what it forgets.
  const std::pair<std::uint32_t, FeatureLevel> cases[] = {{0, 4}, {1, 4}, {0, 5}, {1, 5}};
  for (const auto& [forgetting, level] : cases) {
    SCOPED_TRACE(testing::Message() << "partition " << forgetting << " at level " << +level);
    TimedStory s(10, 2, 1, {}, level);
    const std::string name = s.key_in(forgetting, "lock"), guarded = s.key_in(forgetting, "a");
    const std::string other = s.key_in(1 - forgetting, "b");
    const Fence older{name, s.ask(1, s.claim(name)).value().token};
    ASSERT_TRUE(s.put_with(other, {.fence = older}) && s.release(name, older.token));
    const Fence newer{name, s.ask(1, s.claim(name)).value().token};
    ASSERT_TRUE(s.put_with(guarded, {.fence = newer}) && s.release(name, newer.token));
    for (int use = 0; use < 3; ++use) {
      s.world.run_for(seconds{45});
      // A node of 0.10.0 keeps the older token in use there, and never asks the lock's partition.
      const Command used = lease_table_command(
          {.kind = LeaseCommand::Kind::kHearOfToken, .revision = older.token, .name = name});
      const auto heard = s.finish(s.world.call<Answer>(1, [&](Node& node, Callback<Answer> done) {
        node.client_command(used, 1 - forgetting, {}, std::move(done));
      }));
      ASSERT_EQ(report_of(heard).value().lock.token, older.token);
    }
    ASSERT_TRUE(s.world.stop(1));
    s.world.offer_level(1, kNewestLevel);
    ASSERT_TRUE(s.up() && s.at_level() && s.reshard(1));
    EXPECT_EQ(code_of(s.finish(s.world.put(1, guarded, "w", {.fence = older}))), Errc::kStaleToken);
  }
}

TEST(MovingLocksTest, TokenOfALockThatIsStillHeld_Passes_ThoughLaterTokensAreForgotten) {
  TimedStory s(11, 2, 1);
  const std::string name = s.key_in(0, "held"), brief = s.key_in(0, "brief");
  LockRequest for_long = s.claim(name);
  for_long.ttl = seconds{600};
  const Fence held{name, s.ask(1, for_long).value().token};
  ASSERT_TRUE(s.release(brief, s.ask(1, s.claim(brief)).value().token));
  s.world.run_for(seconds{135});
  for (const std::uint32_t count : {3U, 2U, 4U, 1U}) {
    ASSERT_TRUE(s.reshard(count));
    for (std::uint32_t partition = 0; partition < count; ++partition)
      EXPECT_TRUE(s.put_with(s.key_in(partition, "k"), {.fence = held})) << count;
  }
}

TEST(MovingLeasesTest, RepeatedRevoke_GetsItsFirstRevision) {
  TimedStory s(12, 2);
  const auto revoke = [&s](LeaseId id) {
    return s
        .ask(1, LeaseRequest{.action = LeaseRequest::Action::kRevoke,
                             .id = id,
                             .idempotency_key = std::to_string(id)})
        .value()
        .revision;
  };
  const std::string at_home = s.key_in(0, "a"), elsewhere = s.key_in(1, "b");
  const LeaseId local = s.grant(seconds{60}, at_home), spanning = s.grant(seconds{60}, at_home);
  ASSERT_TRUE(s.put_with(at_home, {.lease = local}) && s.put_with(elsewhere, {.lease = spanning}));
  const Revision local_gone = revoke(local), spanning_gone = revoke(spanning);
  EXPECT_EQ(revoke(spanning), spanning_gone);
  ASSERT_TRUE(s.reshard(3));
  EXPECT_EQ(revoke(local), local_gone);
  EXPECT_EQ(revoke(spanning), spanning_gone);
}

}  // namespace
}  // namespace cairn::kv::sim
