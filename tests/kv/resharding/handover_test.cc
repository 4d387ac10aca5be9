// The steps of a handover, and what all partitions share: quotas and rights.
#include "tests/kv/resharding/resharding.h"

namespace cairn::kv::sim {
namespace {

Quota only_quota(ReshardStory& s) {
  const auto all = s.ask(2, QuotaRequest{});
  EXPECT_TRUE(all && all->quotas.size() == 1);
  return all && !all->quotas.empty() ? all->quotas.front() : Quota();
}

TEST(HandoverTest, KeysSurviveSplitsAndMerges_AndKeepTheirRevisions) {
  ReshardStory s(1);
  s.put_many(1, 0, 40);
  const std::string moving = s.key_that(true);
  const Revision written = s.finish(s.world.get(1, moving)).value().item.value().mod_revision;
  for (const std::uint32_t count : {3U, 2U, 4U, 1U}) {
    ASSERT_TRUE(s.reshard(count));
    s.expect_all(2, 40);
    EXPECT_EQ(s.finish(s.world.get(3, moving)).value().item.value().mod_revision, written);
  }
  s.converge();
}

TEST(HandoverTest, WriteToFrozenKey_WaitsAndIsStampedAboveTheFreeze) {
  ReshardStory s(2);
  ASSERT_TRUE(s.request_partitions(2));
  const NodeId at = s.run_to(HandoverPhase::kFrozen, 0);
  ASSERT_NE(at, 0U);
  const Revision frozen = s.ownership(at, 0)->handover.frozen_at;
  const auto put = s.finish(s.world.put(at, s.key_that(true), "new"));
  ASSERT_TRUE(put) << put.error().message();
  EXPECT_GT(put->revision, frozen);
  EXPECT_EQ(s.get(s.other_than(at), s.key_that(true)), "new");
}

TEST(HandoverTest, PowerCutOfAllNodesInAnyPhase_TheChangeGoesOn) {
  using Phase = HandoverPhase;
  for (const auto& [phase, partition] : {std::pair(Phase::kGiving, 0U),
                                         {Phase::kReceiving, 1U},
                                         {Phase::kFrozen, 0U},
                                         {Phase::kDone, 1U},
                                         {Phase::kDone, 0U}}) {
    ReshardStory s(3);
    s.put_many(1, 0, 20);
    ASSERT_TRUE(s.request_partitions(2));
    ASSERT_NE(s.run_to(phase, partition), 0U);
    for (const NodeId id : s.world.running()) s.world.crash(id, CrashKind::kPower);
    ASSERT_TRUE(s.up() && s.resharded(2));
    s.expect_all(1, 20);
  }
}

TEST(HandoverTest, KeyDeletedWhileAway_StaysDeletedWhenItsIntervalReturns) {
  ReshardStory s(4);
  const std::string key = s.key_that(true);
  ASSERT_TRUE(s.put(1, key, "old") && s.reshard(2));
  ASSERT_TRUE(s.finish(s.world.remove(1, key)));
  ASSERT_TRUE(s.reshard(1));
  EXPECT_EQ(s.get(1, key), "-");
}

TEST(HandoverTest, DiskWithoutRoom_TheChangeWaitsAndSaysWhy_AndCanBeTurnedRound) {
  ReshardStory s(5);
  s.put_many(1, 0, 10);
  ASSERT_TRUE(s.world.stop(3));
  s.world.set_disk_size(3, 1U << 20);
  ASSERT_TRUE(s.world.start(3));
  const std::string ballast((900U << 10) - s.world.disk(3).used_bytes(), 'x');
  ASSERT_TRUE(s.world.disk(3)
                  .open("ballast", wal::OpenMode::kCreateTruncate)
                  .value()
                  ->write_at(0, ballast));
  s.world.run_for(seconds{2});
  ASSERT_TRUE(s.request_partitions(2));
  s.world.run_for(seconds{6});
  const ClusterView view = s.world.node(1).cluster();
  ASSERT_TRUE(view.resharding);
  EXPECT_NE(view.resharding.value().obstacle.find("disk of node 3"), std::string::npos);
  s.world.crash(3, CrashKind::kProcess);
  EXPECT_TRUE(s.reshard(1));
  s.expect_all(1, 10);
}

TEST(HandoverTest, GroupWhoseOnlyFounderIsDown_IsNotFounded_SoTheRequestCanBeTakenBack) {
  ReshardStory s(8, 1, 3, [](Options& options) { options.replicas = 1; });
  const NodeId holder = s.leader_up();
  s.world.crash(s.other_than(holder), CrashKind::kProcess);
  s.world.run_for(seconds{2});
  ASSERT_TRUE(s.request_partitions(6, holder));
  s.world.run_for(seconds{2});
  EXPECT_NE(s.world.node(holder).cluster().resharding.value().obstacle.find("start it"),
            std::string::npos);
  EXPECT_TRUE(s.reshard(1, holder));
}

TEST(HandoverTest, GiverWithoutALeader_TheChangeWaitsAndSaysWhy) {
  ReshardStory s(9, 1, 3);
  ASSERT_TRUE(s.request_partitions(2));
  const NodeId leader = s.run_to(HandoverPhase::kGiving, 0);
  const NodeId survivor = s.other_than(leader);
  ASSERT_TRUE(s.world.run_until(
      [&] { return s.world.node(survivor).cluster().resharding.value().move.has_value(); },
      seconds{1}));
  for (const NodeId id : s.world.running())
    if (id != survivor) s.world.crash(id, CrashKind::kProcess);
  s.world.run_for(seconds{5});
  EXPECT_EQ(s.world.node(survivor).cluster().resharding.value().obstacle,
            "partition 0 has no leader: start the nodes that are down");
  EXPECT_TRUE(s.world.start(leader) && s.resharded(2));
}

TEST(HandoverTest, Quota_CountsEachKeyOnce_AndStillHoldsExactly) {
  for (const std::string& prefix : {std::string("a/"), "{" + ReshardStory::key_that(true) + "}"}) {
    ReshardStory s(6);
    ASSERT_TRUE(s.ask(1, QuotaRequest{QuotaRequest::Action::kSet, prefix, 30}));
    std::uint64_t keys = 0;
    for (const std::uint32_t count : {3U, 1U, 2U}) {
      ASSERT_TRUE(s.request_partitions(count));
      for (int i = 0; i < 10; ++i) {
        ASSERT_TRUE(s.put(1, prefix + std::to_string(keys++), "v"));
        EXPECT_EQ(only_quota(s).keys, keys);
        s.world.run_for(milliseconds{15});
      }
      ASSERT_TRUE(s.resharded(count));
    }
    for (const char* more : {"w", "x", "y", "z"})
      EXPECT_EQ(s.finish(s.world.put(2, prefix + more, "v")).error().code, Errc::kQuotaExceeded);
    EXPECT_EQ(only_quota(s).keys, 30U);
  }
}

TEST(HandoverTest, RightsChangedDuringTheCopy_AreAtTheReceiverBeforeItServes) {
  ReshardStory s(7);
  ASSERT_TRUE(s.request_partitions(2));
  ASSERT_TRUE(s.ask(1, AuthRequest{AuthRequest::Action::kInit}));
  const std::uint64_t revision = s.world.node(s.leader_up()).engine()->auth_floor(1);
  const NodeId at = s.run_to(HandoverPhase::kDone, 1);
  ASSERT_TRUE(at != 0 && revision != 0);
  EXPECT_EQ(s.world.node(at).engine()->auth_floor(2), revision);
}

}  // namespace
}  // namespace cairn::kv::sim
