// The tables of level 3 in backups, and in the tools that read a stopped node (hazards Z7 and D3).
#include <string>

#include "kv/offline/recover/recover.h"
#include "kv/offline/restore/restore.h"
#include "kv/offline/verify.h"
#include "kv/offline/wal_dump.h"
#include "tests/kv/offline/disk_tools.h"

namespace cairn::kv::sim {
namespace {

constexpr std::size_t kVersionOffset = 8;

void restore_alone(Story& story, const std::string& backup) {
  wal::MemoryFileSystem& disk = story.world.disk(1);
  ASSERT_TRUE(disk.open("backup", wal::OpenMode::kCreateTruncate).value()->write_at(0, backup));
  RestoreOptions options;
  options.backup = "backup";
  options.data_dir = "node";
  std::uint64_t chance = 1;
  const auto restored = restore_backup(
      disk, options, [&chance] { return ++chance; }, nullptr);
  ASSERT_TRUE(restored) << restored.error().message();
}

/// Something in every table of level 3.
struct Furnished {
  explicit Furnished(Story& story) {
    EXPECT_TRUE(story.ask(1, HistoryRequest{.change = HistorySettings{seconds{600}}}));
    then = story.finish(story.world.put(1, "a/k", "old")).value().revision;
    EXPECT_TRUE(story.ask(1, Txn{.then = {TxnOp::put("a/k", "new")}}));
    lease = story.ask(1, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = seconds{20}})
                .value()
                .id;
    EXPECT_TRUE(story.finish(story.world.put(1, "a/leased", "v", {.lease = lease})));
    EXPECT_TRUE(story.finish(story.world.put(1, "a/ttl", "v", {.ttl = seconds{20}})));
    token = story.ask(1, LockRequest{.action = LockRequest::Action::kAcquire, .name = "lock"})
                .value()
                .token;
    EXPECT_TRUE(story.finish(story.world.put(1, "fenced", "v", {.fence = Fence{"lock", token}})));
  }

  void expect_in(Story& story) const {
    EXPECT_EQ(story.get(1, "a/k", {.revision = then}), "old");
    EXPECT_EQ(story.ask(1, UsageRequest{.prefix = "a/"}).value().total.keys, 3u);
    EXPECT_EQ(story.ask(1, LeaseRequest{.id = lease}).value().keys.size(), 1u);
    const Revision newest = story.ask(1, LockRequest{.name = "lock"}).value().token;
    EXPECT_GT(newest, token);
    const auto stale =
        story.finish(story.world.put(1, "fenced", "v", {.fence = Fence{"lock", newest - 1}}));
    EXPECT_TRUE(!stale && stale.error().code == Errc::kStaleToken);
    story.world.run_for(seconds{25});
    EXPECT_EQ(story.ask(1, UsageRequest{.prefix = "a/"}).value().total.keys, 1u);
  }

  Revision then = 0, token = 0;
  LeaseId lease = 0;
};

TEST(BackupAtLevel3, CarriesEveryTable) {
  Story old(Story::options(1, 1));
  ASSERT_TRUE(old.up() && old.at_level());
  const Furnished furnished(old);
  const std::string backup = take_backup(old, 1).value();
  EXPECT_EQ(backup[kVersionOffset], kTwelfthLevel);

  Story fresh(Story::options(2, 1));
  restore_alone(fresh, backup);
  EXPECT_TRUE(verify_directory(fresh.world.disk(1), "node").value().findings.empty());
  ASSERT_TRUE(fresh.up());
  furnished.expect_in(fresh);
}

TEST(BackupAtLevel3, AHeldLock_StaysTakenForAWholeTtl_AndNoFormerTokenWrites) {
  using Action = LockRequest::Action;
  const auto four_partitions = [](Options& options) { options.partitions = 4; };
  const LockRequest anns{
      .action = Action::kAcquire, .name = "held", .ttl = seconds{30}, .idempotency_key = "ann"};
  const LockRequest eves{.action = Action::kAcquire, .name = "held"};
  Story old(Story::options(1, 1, four_partitions));
  ASSERT_TRUE(old.up() && old.at_level());
  const Fence held{"held", old.ask(1, anns).value().token};
  const Fence freed{
      "freed", old.ask(1, LockRequest{.action = Action::kAcquire, .name = "freed"}).value().token};
  const auto expect_writes = [&](Story& story, std::optional<Errc> refusal) {
    for (const Fence& fence : {held, freed}) {
      for (const char* key : {"a", "b", "c", "d", "e", "f"}) {
        const auto put = story.finish(story.world.put(1, key, "v", {.fence = fence}));
        EXPECT_EQ(put ? std::nullopt : std::optional(put.error().code), refusal) << fence.name;
      }
    }
  };
  ASSERT_TRUE(
      old.ask(1, LockRequest{.action = Action::kRelease, .name = "freed", .token = freed.token}));
  expect_writes(old, std::nullopt);
  old.world.run_for(seconds{20});

  Story fresh(Story::options(2, 1, four_partitions));
  restore_alone(fresh, take_backup(old, 1).value());
  EXPECT_TRUE(verify_directory(fresh.world.disk(1), "node").value().findings.empty());
  ASSERT_TRUE(fresh.up());
  expect_writes(fresh, Errc::kStaleToken);
  EXPECT_FALSE(fresh.ask(1, anns).value().granted);
  EXPECT_EQ(fresh.ask(1, LockRequest{.action = Action::kRenew, .name = "held", .token = held.token})
                .error()
                .code,
            Errc::kLockLost);
  fresh.world.run_for(seconds{25});
  EXPECT_FALSE(fresh.ask(1, eves).value().granted);
  fresh.world.run_for(seconds{7});
  EXPECT_TRUE(fresh.ask(1, eves).value().granted);
}

TEST(BackupAtLevel3, OfPlainItems_IsOfTheClustersLevel_AndKeepsItsCounts) {
  Story old(Story::options(3, 1));
  ASSERT_TRUE(old.up() && old.at_level());
  ASSERT_TRUE(old.ask(1, Txn{.then = {TxnOp::put("a/1", "v"), TxnOp::put("a/2", "v")}}));
  const std::string backup = take_backup(old, 1).value();
  EXPECT_EQ(backup[kVersionOffset], kTwelfthLevel);

  Story fresh(4, 1);
  restore_alone(fresh, backup);
  ASSERT_TRUE(fresh.up());
  EXPECT_EQ(fresh.get(1, "a/1"), "v");
  EXPECT_EQ(fresh.ask(1, UsageRequest{.prefix = "a/"}).value().total.bytes, 8u);
}

TEST(StoppedNodeAtLevel3, IsVerifiedDumpedAndRecovered) {
  Story story(Story::options(5, 3));
  ASSERT_TRUE(story.up() && story.at_level());
  const Furnished furnished(story);
  story.converge();
  for (const NodeId id : {1, 2, 3}) story.world.crash(id, CrashKind::kProcess);
  wal::MemoryFileSystem& disk = story.world.disk(1);
  EXPECT_TRUE(verify_directory(disk, "node").value().findings.empty());
  std::string notes;
  ASSERT_TRUE(dump_wal(disk, "node", [&notes](const WalLine& line) { notes += line.note + '\n'; }));
  EXPECT_EQ(notes.find("does not decode"), std::string::npos);
  for (const char* kind : {"transaction of 0 conditions and 1", "table of space 2", "rise to"})
    EXPECT_NE(notes.find(kind), std::string::npos) << kind;
  ASSERT_TRUE(recover(disk, {"node"}, true));
  story.world.forget_leaders();
  ASSERT_TRUE(story.world.start(1));
  ASSERT_TRUE(story.ready());
  furnished.expect_in(story);
}

}  // namespace
}  // namespace cairn::kv::sim
