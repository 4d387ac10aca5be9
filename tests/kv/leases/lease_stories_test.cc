// Leases and keys with a ttl in whole clusters, on virtual time.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "kv/command/codec/lease_id.h"
#include "tests/kv/leases/stories.h"

namespace cairn::kv::sim {
namespace {

using LeaseAction = LeaseRequest::Action;

TEST(Leases, K6_OnAnIdleNodeOrAQuietGroup_AKeyGoesInTime_AndTheTicksEnd) {
  for (const std::size_t nodes : {1u, 3u}) {
    LeaseStory story(nodes, nodes);
    ASSERT_TRUE(story.begin());
    story.world.run_for(seconds{5});
    ASSERT_FALSE(story.put_with(nodes, "k", {.ttl = seconds{7}}));
    const Time put = story.world.now();
    story.world.run_for(seconds{1});
    const Time lived = story.removal_of("k") - put;
    EXPECT_GE(lived, seconds{7});
    EXPECT_LE(lived, milliseconds{7500});
    const NodeId leader = story.leader_up();
    const double ticks = story.metric(leader, "cairn_lease_ticks_total");
    story.world.run_for(seconds{5});
    EXPECT_EQ(story.metric(leader, "cairn_lease_ticks_total"), ticks);
  }
}

TEST(Leases, AKeyEndsEveryMillisecond_TheyShareTicks_AndGoInTime) {
  LeaseStory story(1);
  ASSERT_TRUE(story.begin());
  const NodeId leader = story.leader_up();
  for (int n = 0; n < 1000; ++n) {
    (void)story.world.put(leader, "k" + std::to_string(n), "v", {.ttl = seconds{2}});
    story.world.run_for(milliseconds{1});
  }
  const Time put = story.world.now();
  ASSERT_FALSE(story.put_with(leader, "last", {.ttl = seconds{2}}));
  story.world.run_for(seconds{1});
  const Time lived = story.removal_of("last") - put;
  EXPECT_GE(lived, seconds{2});
  EXPECT_LE(lived, milliseconds{2500});
  EXPECT_LE(story.metric(leader, "cairn_lease_ticks_total"), 25);
}

TEST(Leases, K5_LeadersCrashAndClocksJump_ALeaseEndsNeitherEarlyNorLate) {
  for (const std::uint64_t seed : seeds(3)) {
    LeaseStory story(seed);
    ASSERT_TRUE(story.begin());
    const Time granted = story.world.now();
    ASSERT_FALSE(story.put_with(1, "k", {.lease = story.grant(2, seconds{20})}));
    Time allowed = seconds{22};
    for (int change = 0; change < 4; ++change) {
      story.world.run_for(milliseconds{2300});
      const NodeId leader = story.leader_up();
      const Time crashed = story.world.now();
      story.world.crash(leader, CrashKind::kPower);
      story.leader_up();
      allowed += story.world.now() - crashed + seconds{1};
      story.world.set_monotonic(leader, seconds{100'000 * change});
      ASSERT_TRUE(story.world.start(leader));
      for (const NodeId id : {1u, 2u, 3u}) story.world.set_wall_offset(id, 3'600'000 * change);
    }
    ASSERT_TRUE(story.ready());
    const Time lived = story.removal_of("k") - granted;
    EXPECT_GE(lived, seconds{20});
    EXPECT_LE(lived, allowed);
    story.converge();
  }
}

TEST(Leases, ANodeAloneRestartsAgainAndAgain_TheTimeThatHasPassedCounts) {
  LeaseStory story(1, 1);
  ASSERT_TRUE(story.begin());
  const Time put = story.world.now();
  ASSERT_FALSE(story.put_with(1, "k", {.ttl = seconds{12}}));
  Time allowed = seconds{14};
  for (int restart = 0; restart < 3; ++restart) {
    story.world.run_for(seconds{3});
    const Time ended = story.world.now();
    restart == 1 ? (void)story.world.stop(1) : story.world.crash(1, CrashKind::kPower);
    ASSERT_TRUE(story.up());
    allowed += story.world.now() - ended + seconds{1};
  }
  const Time lived = story.removal_of("k") - put;
  EXPECT_GE(lived, seconds{12});
  EXPECT_LE(lived, allowed);
}

TEST(Leases, K3_ALeaderThatWasCutOff_NeitherRenewsNorEndsALease) {
  for (const std::uint64_t seed : seeds(3)) {
    LeaseStory story(seed);
    ASSERT_TRUE(story.begin());
    const NodeId old = story.leader_up(), other = story.other_than(old);
    const LeaseId id = story.grant(old, seconds{3});
    ASSERT_FALSE(story.put_with(old, "k", {.lease = id}));
    story.world.isolate(old);
    const auto unheard =
        story.world.request(old, LeaseRequest{.action = LeaseAction::kKeepAlive, .id = id});
    story.world.pause(old, seconds{4});
    for (int second = 0; second < 14; ++second) {
      if (second == 12) story.world.rejoin(old);
      ASSERT_TRUE(story.lease(other, LeaseAction::kKeepAlive, id));
      story.world.run_for(seconds{1});
    }
    EXPECT_TRUE(unheard->done() && !unheard->ok());
    EXPECT_EQ(story.get(old, "k"), "v");
    story.converge();
  }
}

TEST(Leases, ManyKeepAlives_ShareAFewEntries_AndEachHasItsOwnAnswer) {
  LeaseStory story(1);
  ASSERT_TRUE(story.begin());
  const NodeId follower = story.other_than(story.leader_up());
  const LeaseId alive = story.grant(1, seconds{10}), revoked = story.grant(1, seconds{10});
  ASSERT_TRUE(story.lease(2, LeaseAction::kRevoke, revoked));
  std::vector<CallPtr<Lease>> calls;
  for (int i = 0; i < 400; ++i)
    calls.push_back(story.world.request(
        follower,
        LeaseRequest{.action = LeaseAction::kKeepAlive, .id = i % 2 == 0 ? alive : revoked}));
  for (std::size_t i = 0; i < calls.size(); i += 2) {
    ASSERT_EQ(story.finish(calls[i]).value().remaining, seconds{10});
    ASSERT_EQ(code_of(story.finish(calls[i + 1])), Errc::kLeaseNotFound);
  }
  EXPECT_LE(story.metric(follower, "cairn_lease_keep_alive_entries_total"), 5);
}

TEST(Leases, ASteadyFlowOfKeepAlives_SharesEntriesInAllPartitions_ButAShortTimeoutIsMet) {
  LeaseStory story(1, 1, 4);
  ASSERT_TRUE(story.begin());
  std::vector<LeaseId> leases;
  for (std::uint32_t p = 0; p < 4; ++p)
    leases.push_back(story.grant(1, seconds{10}, story.key_in(p)));
  std::vector<CallPtr<Lease>> calls;
  for (std::size_t n = 0; n < 3000; ++n) {
    LeaseRequest request{.action = LeaseAction::kKeepAlive, .id = leases[n % 4]};
    if (n % 500 == 499) request.timeout = milliseconds{50};
    calls.push_back(story.world.request(1, request));
    if (n % 10 == 9) story.world.run_for(milliseconds{3});
  }
  for (std::size_t n = 0; n < calls.size(); ++n) {
    ASSERT_TRUE(story.finish(calls[n]));
    EXPECT_LE(calls[n]->answered - calls[n]->invoked, milliseconds{n % 500 == 499 ? 50 : 150});
  }
  EXPECT_LE(story.metric(1, "cairn_lease_keep_alive_entries_total"), 4 * 25);
}

TEST(Leases, ARevocation_IsAnsweredWhenAllKeysAreGone_AndItsRepeatIsReplayed) {
  LeaseStory story(1, 1);
  ASSERT_TRUE(story.begin());
  const LeaseRequest grant{
      .action = LeaseAction::kGrant, .ttl = seconds{60}, .idempotency_key = "g"};
  const LeaseId id = story.ask(1, grant).value().id;
  EXPECT_EQ(story.ask(1, grant).value().id, id);
  for (const char* prefix : {"a", "b", "c"}) {
    WriteBatch batch;
    for (int i = 0; i < 800; ++i) batch.put(prefix + std::to_string(i), "v");
    ASSERT_TRUE(story.finish(story.world.write(1, batch, {.lease = id})));
  }
  EXPECT_EQ(story.lease(1, LeaseAction::kInspect, id).value().keys.size(), 2400u);
  const LeaseRequest revoke{.action = LeaseAction::kRevoke, .id = id, .idempotency_key = "r"};
  ASSERT_TRUE(story.ask(1, revoke));
  EXPECT_EQ(story.finish(story.world.scan(1, {.count_only = true})).value().count, 0u);
  EXPECT_TRUE(story.ask(1, revoke).value().replayed);
}

TEST(Leases, ALeaseHoldsKeysOfAllPartitions_UntilItIsRevokedOrExpires) {
  LeaseStory story(1, 5, 4);
  ASSERT_TRUE(story.begin());
  const auto keys = [&] { return story.finish(story.world.scan(1, {})).value().items.size(); };
  for (NodeId at = 1; at <= 5; ++at) {
    const LeaseId id = story.grant(at, seconds{2}, at < 3 ? "" : "only a hint");
    for (std::uint32_t partition = 0; partition < 4; ++partition)
      ASSERT_FALSE(story.put_with(at, story.key_in(partition), {.lease = id}));
    for (NodeId other = 1; other <= 5; ++other) {
      ASSERT_TRUE(story.lease(other, LeaseAction::kKeepAlive, id));
      story.world.run_for(milliseconds{1500});
      EXPECT_EQ(story.lease(other, LeaseAction::kInspect, id).value().keys.size(), 4u);
    }
    EXPECT_EQ(keys(), 4u);
    if (at % 2 == 0) {
      ASSERT_TRUE(story.lease(at, LeaseAction::kRevoke, id));
    } else {
      story.world.run_for(seconds{2});
    }
    EXPECT_EQ(keys(), 0u);
    EXPECT_EQ(story.put_with(at, story.key_in(at % 4), {.lease = id}), Errc::kLeaseNotFound);
  }
}

TEST(Leases, BadInput_IsRefused_AndNothingIsDone) {
  LeaseStory story(1, 1, 2);
  ASSERT_TRUE(story.begin());
  for (const milliseconds ttl :
       {milliseconds{0}, milliseconds{-1}, milliseconds{999}, kLeaseTtlMax + milliseconds{1}}) {
    EXPECT_EQ(code_of(story.ask(1, LeaseRequest{.action = LeaseAction::kGrant, .ttl = ttl})),
              Errc::kBadRequest);
    EXPECT_EQ(
        code_of(story.ask(
            1, LockRequest{.action = LockRequest::Action::kAcquire, .name = "l", .ttl = ttl})),
        Errc::kBadRequest);
  }
  const LockRequest for_a_year{
      .action = LockRequest::Action::kAcquire, .name = "l", .ttl = std::chrono::days{365}};
  EXPECT_EQ(code_of(story.ask(1, for_a_year)), Errc::kBadRequest);
  EXPECT_EQ(story.put_with(1, "k", {.ttl = std::chrono::days{3654}}), Errc::kBadRequest);
  EXPECT_EQ(story.put_with(1, "k", {.lease = 4096, .ttl = seconds{5}}), Errc::kBadRequest);
  for (const LeaseId id : {LeaseId{4096}, LeaseId{4097}, ~LeaseId{0}}) {
    for (const auto action : {LeaseAction::kKeepAlive, LeaseAction::kInspect, LeaseAction::kRevoke})
      EXPECT_EQ(code_of(story.lease(1, action, id)), Errc::kLeaseNotFound);
    EXPECT_EQ(story.put_with(1, "k", {.lease = id}), Errc::kLeaseNotFound);
  }
  EXPECT_EQ(code_of(story.ask(1, LockRequest{})), Errc::kKeyEmpty);
  EXPECT_EQ(code_of(story.ask(1, LockRequest{.name = std::string(5000, 'n')})), Errc::kKeyTooLarge);
  EXPECT_EQ(code_of(story.ask(1, LockRequest{.name = "l", .wait = seconds{-1}})),
            Errc::kBadRequest);
  EXPECT_EQ(story.put_with(1, "k", {.fence = Fence{"l", 0}}), Errc::kBadRequest);
  EXPECT_EQ(story.get(1, "k"), "-");
  EXPECT_EQ(story.metric(1, "cairn_lease_timers"), 0);
}

}  // namespace
}  // namespace cairn::kv::sim
