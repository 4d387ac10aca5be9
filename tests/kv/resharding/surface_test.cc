// What an operator asks and sees while the number of partitions changes.
#include "tests/kv/resharding/resharding.h"

namespace cairn::kv::sim {
namespace {

TEST(ReshardSurface, DryRunAndThePresentNumber_ChangeNothing) {
  ReshardStory story(1);
  for (int i = 0; i < 10; ++i)
    ASSERT_TRUE(story.put_until_ok(1, std::to_string(i), std::string(99, 'v')));
  const ReshardPlan plan = story.ask(2, ReshardRequest{.count = 4, .dry_run = true}).value();
  EXPECT_EQ(plan.change, 0U);
  EXPECT_EQ(plan.moves.size(), 3U);
  EXPECT_EQ(plan.bytes, 750U);
  EXPECT_TRUE(story.ask(2, ReshardRequest{.count = 1}).value().moves.empty());
  for (const std::uint32_t count : {0, 4097})
    EXPECT_EQ(story.ask(2, ReshardRequest{count}).error().code, Errc::kBadRequest);
  EXPECT_TRUE(story.resharded(1));
}

TEST(ReshardSurface, WhatNeedsOnePartition_IsRefusedWithTheWayOut) {
  ReshardStory story(2);
  const auto refusal = [&] { return story.ask(2, ReshardRequest{2}).error().detail; };
  ASSERT_TRUE(story.ask(1, HistoryRequest{.serves_etcd = true}));
  EXPECT_NE(refusal().find("kvctl etcd off"), std::string::npos);
  ASSERT_TRUE(story.ask(1, HistoryRequest{.serves_etcd = false}));
  ASSERT_TRUE(story.ask(
      1, LeaseRequest{.action = LeaseRequest::Action::kGrant, .id = 77, .ttl = seconds{3}}));
  EXPECT_NE(refusal().find("revoke them"), std::string::npos);
  story.world.run_for(seconds{5});
  EXPECT_TRUE(story.reshard(2));
}

TEST(ReshardSurface, AdminCallsBesideHandovers_NeverLoseTheRace) {
  ReshardStory story(3, 1, 4);
  for (NodeId call = 0; call < 40; ++call) ASSERT_TRUE(story.request_partitions(12, 1 + call % 4));
  ASSERT_TRUE(story.request_partitions(5));
  const auto plan = story.change(2, {.zones = {{1, "a"}, {2, "a"}, {3, "b"}, {4, "c"}}});
  ASSERT_TRUE(plan) << plan.error().message();
  EXPECT_TRUE(story.settled(plan->change) && story.resharded(5));
}

}  // namespace
}  // namespace cairn::kv::sim
