// Backups, restores and recoveries of a cluster whose partitions change.
#include "kv/offline/recover/recover.h"
#include "kv/offline/restore/restore.h"
#include "tests/kv/offline/disk_tools.h"
#include "tests/kv/resharding/resharding.h"

namespace cairn::kv::sim {
namespace {

/// A node alone that runs on a restored backup.
struct RestoredNode : MemberStory {
  explicit RestoredNode(const std::string& backup, RestoreOptions how = {})
      : MemberStory(Story::options(99, 1)) {
    wal::MemoryFileSystem& disk = world.disk(1);
    EXPECT_TRUE(disk.open("backup", wal::OpenMode::kCreateTruncate).value()->write_at(0, backup));
    how.backup = "backup";
    how.data_dir = "node";
    const auto restored = restore_backup(
        disk, how, [] { return 7; }, nullptr);
    EXPECT_TRUE(restored) << restored.error().message();
    items = restored.value().items;
    EXPECT_TRUE(up());
  }
  std::size_t listed() { return finish(world.scan(1, {})).value().items.size(); }
  std::uint64_t items = 0;
};

TEST(ReshardedBackupTest, TakenAtAnyMomentOfAChange_HasEachKeyOnce) {
  ReshardStory s(1, 3);
  s.put_many(1, 0, 30);
  for (const std::uint32_t count : {5U, 2U}) {
    ASSERT_TRUE(s.request_partitions(count));
    ASSERT_NE(s.run_to(HandoverPhase::kReceiving, count == 5 ? 3 : 0), 0U);
    do {
      const auto backup = take_backup(s, 1);
      ASSERT_TRUE(backup);
      RestoredNode copy(*backup);
      EXPECT_EQ(copy.items, 30U);
      EXPECT_EQ(copy.listed(), 30U);
      copy.expect_all(1, 30);
    } while (s.world.node(1).cluster().resharding);
  }
}

TEST(ReshardedBackupTest, RestoreWithAnotherNumber_EndsWithThatNumber_AlsoAfterARestart) {
  ReshardStory s(2, 1, 1);
  s.put_many(1, 0, 30);
  RestoredNode copy(take_backup(s, 1).value(), {.partitions = 4});
  copy.world.run_for(seconds{5});
  ASSERT_TRUE(copy.world.stop(1) && copy.up());
  EXPECT_EQ(copy.world.node(1).cluster().partitions.size(), 4U);
  copy.expect_all(1, 30);
}

TEST(ReshardedBackupTest, RestoreToBeforeTheSplit_HasTheItemsOfThen) {
  ReshardStory s(3, 1, 1, [](Options& options) { options.history = seconds{600}; });
  s.put_many(1, 0, 20);
  const Revision then = s.finish(s.world.put(1, "k20", "20")).value().revision;
  ASSERT_TRUE(s.reshard(3));
  ASSERT_TRUE(s.finish(s.world.remove_prefix(1, "k1")) && s.put(1, "later", "v"));
  RestoredNode copy(take_backup(s, 1).value(), {.at = then});
  EXPECT_EQ(copy.listed(), 21U);
  copy.expect_all(1, 21);
}

TEST(ReshardedBackupTest, RestoreToBeforeAMerge_HasTheItemsOfThen_AndTheQuotaOfAMovedTag) {
  ReshardStory s(6, 1, 1, [](Options& options) { options.history = seconds{600}; });
  const std::string tag = "{" + s.key_that(true) + "}";
  ASSERT_TRUE(s.ask(1, QuotaRequest{QuotaRequest::Action::kSet, tag, 1}) && s.reshard(2));
  s.put_many(1, 0, 20);
  const Revision then = s.finish(s.world.put(1, tag + "only", "v")).value().revision;
  ASSERT_TRUE(s.reshard(1));
  ASSERT_TRUE(s.finish(s.world.remove_prefix(1, "k1")) && s.put(1, "later", "v"));
  RestoredNode copy(take_backup(s, 1).value(), {.at = then});
  EXPECT_EQ(copy.listed(), 21U);
  copy.expect_all(1, 20);
  EXPECT_EQ(copy.finish(copy.world.put(1, tag + "more", "v")).error().code, Errc::kQuotaExceeded);
}

TEST(ReshardedBackupTest, RestoredPartitionThatNoHandoverTouched_DeletesPrefixesAndKeepsLeases) {
  ReshardStory s(5, 16, 1);
  s.put_many(1, 0, 30);
  ASSERT_TRUE(s.reshard(17));
  int untouched = 0;
  for (std::uint32_t p = 0; p < 17; ++p) untouched += s.ownership(1, p) ? 0 : 1;
  ASSERT_GT(untouched, 0);
  RestoredNode copy(take_backup(s, 1).value());
  const RemovePrefixResult removed = copy.finish(copy.world.remove_prefix(1, "k")).value();
  EXPECT_EQ(removed.deleted, 30U);
  EXPECT_FALSE(removed.next);
  using Action = LeaseRequest::Action;
  for (int i = 0; i < 60; ++i) {
    const LeaseRequest grant{
        .action = Action::kGrant, .ttl = seconds{60}, .near = std::to_string(i)};
    const LeaseId id = copy.ask(1, grant).value().id;
    EXPECT_TRUE(copy.ask(1, LeaseRequest{.action = Action::kKeepAlive, .id = id})) << i;
  }
  RestoredNode again(take_backup(copy, 1).value(), {.partitions = 3});
  again.put_many(1, 0, 30);
  again.world.run_for(seconds{10});
  EXPECT_EQ(again.world.node(1).cluster().partitions.size(), 3U);
  EXPECT_EQ(again.listed(), 30U);
}

TEST(ReshardedRecoveryTest, OneSurvivorInTheMiddleOfAHandover_FinishesTheChange) {
  ReshardStory s(4);
  s.put_many(1, 0, 20);
  ASSERT_TRUE(s.request_partitions(3));
  const NodeId survivor = s.run_to(HandoverPhase::kFrozen, 0);
  for (const NodeId id : s.world.running()) s.world.crash(id, CrashKind::kProcess);
  const auto recovered = recover(s.world.disk(survivor), {"node"}, true);
  ASSERT_TRUE(recovered) << recovered.error().message();
  s.world.forget_leaders();
  ASSERT_TRUE(s.world.start(survivor) && s.ready() && s.resharded(3));
  s.expect_all(survivor, 20);
}

}  // namespace
}  // namespace cairn::kv::sim
