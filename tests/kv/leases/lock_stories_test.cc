// Locks and fences in whole clusters, on virtual time. Of five nodes two have no replica of a lock.
#include <gtest/gtest.h>

#include <stop_token>
#include <string>
#include <vector>

#include "tests/kv/leases/stories.h"

namespace cairn::kv::sim {
namespace {

using LockAction = LockRequest::Action;

LockRequest wanted_by(const std::string& who, seconds wait = seconds{0},
                      seconds ttl = seconds{30}) {
  return {.action = LockAction::kAcquire, .name = "lock", .value = who, .ttl = ttl, .wait = wait};
}

LockRequest given_back(Revision token) {
  return {.action = LockAction::kRelease, .name = "lock", .token = token};
}

LockState inspected_at(LeaseStory& story, NodeId at) {
  return story.ask(at, LockRequest{.name = "lock"}).value();
}

/// Sends the request and runs until it has its place in the queue.
CallPtr<LockState> queue_at(LeaseStory& story, NodeId at, const LockRequest& request) {
  auto call = story.world.request(at, request);
  story.world.run_for(milliseconds{300});
  return call;
}

TEST(Locks, WaitersAtAnyNode_AreServedInOrder_AtOnce_WithRisingTokens) {
  for (const std::uint64_t seed : seeds(2)) {
    LeaseStory story(seed, 5, 2);
    ASSERT_TRUE(story.begin());
    Revision token = story.ask(1, wanted_by("first")).value().token;
    std::vector<CallPtr<LockState>> waiters;
    for (NodeId at = 1; at <= 5; ++at)
      waiters.push_back(queue_at(story, at, wanted_by(std::to_string(at), seconds{60})));
    story.world.run_for(seconds{5});
    const LockState refused = story.ask(2, wanted_by("hasty")).value();
    EXPECT_TRUE(!refused.granted && refused.value == "first" && refused.waiting == 5);
    for (const auto& waiter : waiters) {
      EXPECT_FALSE(waiter->done());
      ASSERT_TRUE(story.ask(3, given_back(token)));
      const Time released = story.world.now();
      const LockState state = story.finish(waiter).value();
      EXPECT_LE(waiter->answered - released, milliseconds{100}) << "at node " << waiter->at;
      EXPECT_TRUE(state.granted);
      EXPECT_GT(state.token, token);
      EXPECT_EQ(code_of(story.ask(4, given_back(token))), Errc::kLockLost);
      token = state.token;
    }
  }
}

TEST(Locks, AWait_EndsWithItsTime_WithAStop_AndWithItsNode) {
  LeaseStory story(1);
  ASSERT_TRUE(story.begin());
  const NodeId leader = story.leader_up(), doomed = story.other_than(leader);
  const Revision token = story.ask(leader, wanted_by("holder")).value().token;
  const Time asked = story.world.now();
  EXPECT_FALSE(story.ask(doomed, wanted_by("brief", seconds{2})).value().granted);
  EXPECT_GE(story.world.now() - asked, seconds{2});
  std::stop_source stop;
  LockRequest stoppable = wanted_by("stopped", seconds{60});
  stoppable.stop = stop.get_token();
  const auto stopped = queue_at(story, doomed, stoppable);
  queue_at(story, doomed, wanted_by("dies", seconds{60}));
  const auto patient = queue_at(story, leader, wanted_by("patient", seconds{60}));
  EXPECT_EQ(inspected_at(story, leader).waiting, 3u);
  stop.request_stop();
  EXPECT_EQ(code_of(story.finish(stopped, seconds{1})), Errc::kCancelled);
  EXPECT_EQ(inspected_at(story, leader).waiting, 2u);
  story.world.crash(doomed, CrashKind::kPower);
  story.world.run_for(seconds{4});
  EXPECT_EQ(inspected_at(story, leader).waiting, 1u);
  ASSERT_TRUE(story.ask(leader, given_back(token)));
  EXPECT_TRUE(story.finish(patient).value().granted);
  const auto last = queue_at(story, leader, wanted_by("last", seconds{60}));
  story.world.stop(leader);
  EXPECT_TRUE(last->done() && !last->ok());
}

TEST(Locks, TheLeaderDies_ARetryThroughAnotherNode_KeepsItsPlace) {
  for (const std::uint64_t seed : seeds(3)) {
    LeaseStory story(seed);
    ASSERT_TRUE(story.begin());
    const NodeId leader = story.leader_up(), other = story.other_than(leader);
    const Revision token = story.ask(other, wanted_by("holder")).value().token;
    LockRequest retried = wanted_by("second", seconds{60});
    retried.idempotency_key = "mine";
    queue_at(story, leader, retried);
    const auto third = queue_at(story, other, wanted_by("third", seconds{60}));
    story.world.crash(leader, CrashKind::kPower);
    const auto second = story.world.request(other, retried);
    story.world.run_for(seconds{6});
    ASSERT_TRUE(story.ask(other, given_back(token)));
    const LockState state = story.finish(second).value();
    EXPECT_TRUE(state.granted && !third->done());
    const LockState again = story.ask(other, retried).value();
    EXPECT_TRUE(again.token == state.token && again.replayed && !state.replayed);
  }
}

TEST(Locks, AnElection_IsFollowedAtAnyNode_WhenItsWinnerStopsRenewing) {
  LeaseStory story(1, 5, 2);
  ASSERT_TRUE(story.begin());
  const Revision token = story.ask(1, wanted_by("a", seconds{0}, seconds{2})).value().token;
  const auto successor = story.world.request(2, wanted_by("b", seconds{60}));
  std::vector<CallPtr<LockState>> observers;
  for (NodeId at = 1; at <= 5; ++at)
    observers.push_back(
        story.world.request(at, LockRequest{.name = "lock", .wait = seconds{60}, .token = token}));
  for (NodeId at = 1; at <= 5; ++at) {
    story.world.run_for(seconds{1});
    ASSERT_TRUE(
        story.ask(at, LockRequest{.action = LockAction::kRenew, .name = "lock", .token = token})
            .value()
            .granted);
  }
  const Time renewed = story.world.now();
  ASSERT_TRUE(story.finish(successor).value().granted);
  EXPECT_GE(successor->answered - renewed, seconds{2});
  for (const auto& observer : observers) {
    EXPECT_EQ(story.finish(observer).value().value, "b");
    EXPECT_LE(observer->answered - renewed, milliseconds{2600});
  }
}

TEST(Fences, K1_AHolderThatSleptPastItsTtl_IsRefusedInEveryPartition) {
  LeaseStory story(1, 5, 3);
  ASSERT_TRUE(story.begin());
  const Fence old{"lock", story.ask(1, wanted_by("a", seconds{0}, seconds{1})).value().token};
  for (std::uint32_t p = 0; p < 3; ++p)
    ASSERT_FALSE(story.put_with(1, story.key_in(p), {.fence = old}));
  const Fence fresh{"lock", story.ask(2, wanted_by("b", seconds{9})).value().token};
  for (std::uint32_t p = 0; p < 3; ++p) {
    const std::string key = story.key_in(p);
    EXPECT_EQ(story.get(2, key, {.fence = fresh}), "v");
    for (NodeId at = 1; at <= 5; ++at) {
      const auto write = story.finish(story.world.put(at, key, "late", {.fence = old}));
      ASSERT_EQ(code_of(write), Errc::kStaleToken);
      EXPECT_EQ(write.error().revision, fresh.token);
      EXPECT_EQ(code_of(story.finish(story.world.get(at, key, {.fence = old}))), Errc::kStaleToken);
      EXPECT_EQ(code_of(story.ask(
                    at, Txn{.then = {{.kind = TxnOp::Kind::kGet, .key = key}}, .fence = old})),
                Errc::kStaleToken);
      EXPECT_FALSE(story.put_with(at, key, {.fence = fresh}));
    }
  }
  EXPECT_EQ(code_of(story.finish(story.world.scan(3, {.read = {.fence = old}}))),
            Errc::kStaleToken);
  EXPECT_EQ(story.finish(story.world.scan(3, {.read = {.fence = fresh}})).value().items.size(), 3u);
}

TEST(Fences, AnOldToken_IsRefusedWhereTheNewWasNeverUsed_ButARepeatGetsItsFirstAnswer) {
  for (const bool is_still_held : {true, false}) {
    LeaseStory story(1, 5, 4);
    ASSERT_TRUE(story.begin());
    const Fence old{"lock", story.ask(1, wanted_by("a")).value().token};
    const auto put = [&](std::uint32_t partition, const std::string& id) {
      return story.finish(story.world.put(1 + partition, story.key_in(partition), id,
                                          {.idempotency_key = id, .fence = old}));
    };
    std::vector<Revision> first;
    for (std::uint32_t p = 0; p < 4; ++p) first.push_back(put(p, "first").value().revision);
    ASSERT_TRUE(story.ask(1, given_back(old.token)));
    ASSERT_TRUE(put(0, "free") && put(1, "free")) << "the lock has had no new holder yet";
    const Revision fresh = story.ask(2, wanted_by("b")).value().token;
    ASSERT_TRUE(is_still_held || story.ask(2, given_back(fresh)));

    const Txn both{
        .then = {TxnOp::put(story.key_in(2), "late"), TxnOp::put(story.key_in(3), "late")},
        .fence = old};
    if (is_still_held) {
      EXPECT_EQ(code_of(story.ask(3, both)), Errc::kStaleToken);
    }
    for (std::uint32_t p = 0; p < 4; ++p) {
      if (is_still_held) {
        EXPECT_EQ(put(p, "first").value().revision, first[p]);
      }
      const auto late = put(p, "late");
      ASSERT_EQ(code_of(late), Errc::kStaleToken) << p;
      EXPECT_EQ(late.error().revision, fresh);
      EXPECT_EQ(put(p, "first").value().revision, first[p]);
    }
  }
}

TEST(Fences, ATokenOfAnotherLockOrOfTheFuture_IsRefused_AndPoisonsNothing) {
  LeaseStory story(1, 1, 3);
  ASSERT_TRUE(story.begin());
  const Fence real{"lock", story.ask(1, wanted_by("a", seconds{0}, seconds{600})).value().token};
  story.world.run_for(seconds{1});
  LockRequest another = wanted_by("b");
  another.name = "another";
  const Revision foreign = story.ask(1, another).value().token;
  for (std::uint32_t p = 0; p < 3; ++p) {
    const std::string key = story.key_in(p);
    for (const Revision token : {foreign, ~Revision{0}}) {
      EXPECT_EQ(story.put_with(1, key, {.fence = Fence{"lock", token}}), Errc::kStaleToken);
      EXPECT_EQ(code_of(story.finish(story.world.get(1, key, {.fence = Fence{"lock", token}}))),
                Errc::kStaleToken);
    }
    EXPECT_EQ(story.put_with(1, key, {.fence = Fence{"another", real.token}}), Errc::kStaleToken);
    EXPECT_EQ(story.get(1, key), "-");
    EXPECT_TRUE(
        story.ask(1, Txn{.then = {{.kind = TxnOp::Kind::kPut, .key = key}}, .fence = real}));
  }
  EXPECT_EQ(code_of(story.ask(1, given_back(foreign))), Errc::kLockLost);
  story.world.run_for(seconds{160});
  EXPECT_EQ(story.metric(1, "cairn_lease_timers"), 1) << "only the lock that is held is left";
  for (std::uint32_t p = 0; p < 3; ++p)
    EXPECT_FALSE(story.put_with(1, story.key_in(p), {.fence = real}));
}

}  // namespace
}  // namespace cairn::kv::sim
