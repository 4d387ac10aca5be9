// A backup, restored into new clusters, holds the same keys; damaged, it is refused.
#include "kv/offline/restore/restore.h"

#include "kv/engine/core/undecided.h"
#include "kv/offline/verify.h"
#include "kv/sim/oracles/backup_items.h"
#include "tests/kv/offline/disk_tools.h"

namespace cairn::kv::sim {
namespace {

Random64 chance(std::uint64_t seed) {
  auto state = std::make_shared<raft::Random>(seed);
  return [state] { return state->next(); };
}

void four_partitions(Options& o) {
  o.partitions = 4;
}

void fill(Story& story) {
  for (int i = 0; i < 40; ++i) {
    ASSERT_TRUE(story.put(1, "k" + std::to_string(i), std::string(i * 97, 'v')));
  }
  for (int i = 0; i < 40; i += 5) ASSERT_TRUE(story.put(1, "k" + std::to_string(i), "second"));
  ASSERT_TRUE(story.finish(story.world.remove(1, "k3")));
  WriteOptions once;
  once.idempotency_key = "only-once";
  ASSERT_TRUE(story.finish(story.world.put(1, "once", "1", once)));
}

/// Puts the backup on each member's empty disk and restores it there.
void restore_into(Story& story, const std::string& backup, const std::string& token = {}) {
  for (NodeId id = 1; id <= story.world.nodes(); ++id) {
    wal::MemoryFileSystem& disk = story.world.disk(id);
    auto file = disk.open("backup", wal::OpenMode::kCreateTruncate);
    ASSERT_TRUE(file);
    ASSERT_TRUE((*file)->write_at(0, backup));
    RestoreOptions options;
    options.backup = "backup";
    options.data_dir = story.world.options_of(id).data_dir;
    options.node_id = id;
    options.cluster = story.world.options_of(id).cluster;
    options.token = token;
    const auto restored = restore_backup(disk, options, chance(id), nullptr);
    ASSERT_TRUE(restored) << restored.error().message();
  }
}

std::string cluster_of(Story& story) {
  return story.world.node(1).cluster().cluster_id;
}

TEST(Restore, OneNodeToOne_KeepsEveryKeyAndGoesOn) {
  Story old(1, 1, four_partitions);
  ASSERT_TRUE(old.up());
  fill(old);
  const auto backup = take_backup(old, 1);
  ASSERT_TRUE(backup) << backup.error().message();
  const Items before = all_items(old, 1);
  EXPECT_EQ(before.size(), 40u);

  Story fresh(2, 1);
  restore_into(fresh, *backup);
  const auto report = verify_directory(fresh.world.disk(1), fresh.world.options_of(1).data_dir);
  ASSERT_TRUE(report) << report.error().message();
  for (const Finding& f : report->findings) ADD_FAILURE() << f.file << ' ' << f.what;
  ASSERT_TRUE(fresh.up());
  expect_same(before, all_items(fresh, 1));
  EXPECT_NE(cluster_of(old), cluster_of(fresh));
  const auto put = fresh.finish(fresh.world.put(1, "new", "v"));
  ASSERT_TRUE(put);
  for (const auto& [key, item] : before) EXPECT_GT(put->revision, item.mod_revision);
  WriteOptions once;
  once.idempotency_key = "only-once";
  const auto again = fresh.finish(fresh.world.put(1, "once", "1", once));
  ASSERT_TRUE(again);
  EXPECT_TRUE(again->replayed) << "idempotency records come along";
  fresh.world.crash(1, CrashKind::kLoseUnsynced);
  ASSERT_TRUE(fresh.up());
  EXPECT_EQ(fresh.get(1, "new"), "v");
  EXPECT_EQ(fresh.get(1, "k7"), before.at("k7").value);
}

TEST(Restore, ThreeNodesToThree_AgreeAndServe) {
  Story old(3, 3, four_partitions);
  ASSERT_TRUE(old.up());
  fill(old);
  const auto backup = take_backup(old, 2);
  ASSERT_TRUE(backup) << backup.error().message();
  const Items before = all_items(old, 1);

  Story fresh(4, 3);
  restore_into(fresh, *backup);
  ASSERT_TRUE(fresh.up());
  for (const NodeId id : {1, 2, 3}) expect_same(before, all_items(fresh, id));
  ASSERT_TRUE(fresh.put_until_ok(2, "new", "v"));
  fresh.converge();
  for (const NodeId id : {1, 2, 3}) fresh.world.crash(id, CrashKind::kPower);
  ASSERT_TRUE(fresh.up());
  EXPECT_EQ(fresh.get(3, "new"), "v");
  fresh.converge();
}

TEST(Restore, PartitionsElsewhere_AreReadFromTheirNodes) {
  Story old(5, 5, [](Options& o) {
    o.partitions = 8;
    o.replicas = 3;
  });
  ASSERT_TRUE(old.up());
  fill(old);
  const auto backup = take_backup(old, 4);
  ASSERT_TRUE(backup) << backup.error().message();
  const Items before = all_items(old, 1);
  Story fresh(6, 3);
  restore_into(fresh, *backup);
  ASSERT_TRUE(fresh.up());
  expect_same(before, all_items(fresh, 2));
}

TEST(Restore, OfABackupAmidTransfers_HasEachWholeAndNoneUndecided) {
  Story old(Story::options(1, 3, four_partitions));
  ASSERT_TRUE(old.up() && old.at_level());
  for (int i = 0; i < 400; ++i) {
    const std::string number = std::to_string(i);
    const Txn transfer{.then = {TxnOp::add("from" + number, -1), TxnOp::add("to" + number, 1)}};
    old.world.at(old.world.now() + Time(300 * i),
                 [&old, i, transfer] { old.world.request(i % 3 + 1, transfer); });
  }
  old.world.run_for(milliseconds{20});
  const std::string backup = take_backup(old, 1).value();
  old.world.run_for(seconds{1});
  const BackupItems expected = items_of_backup(backup);
  ASSERT_GT(expected.finished, 0u) << "no transfer was under way at the backup's revision";

  Story fresh(Story::options(2, 3));
  restore_into(fresh, backup);
  fresh.world.start_all();
  for (raft::GroupId group = 1; group <= 4; ++group)
    EXPECT_FALSE(fresh.world.node(1).engine()->undecided(group).any());
  ASSERT_TRUE(fresh.ready());
  const Items restored = all_items(fresh, 2);
  expect_same(expected.items, restored);
  int total = 0;
  for (const auto& [key, item] : restored) total += std::stoi(item.value);
  EXPECT_EQ(total, 0);
  fresh.converge();
}

TEST(Restore, AnotherToken_IsAnotherCluster) {
  Story old(7, 3);
  ASSERT_TRUE(old.up());
  ASSERT_TRUE(old.put(1, "k", "v"));
  const auto backup = take_backup(old, 1);
  ASSERT_TRUE(backup);
  std::set<std::string> ids{cluster_of(old)};
  for (const char* token : {"", "second"}) {
    Story fresh(8, 3);
    restore_into(fresh, *backup, token);
    ASSERT_TRUE(fresh.up());
    EXPECT_TRUE(ids.insert(cluster_of(fresh)).second);
  }
}

/// Returns "ok", or the error of a watch after that revision.
std::string watch_after(Story& story, NodeId at, const std::string& key, Revision after) {
  const auto batch = story.ask(at, EventsRequest{.watch = {.key = key, .after = after}});
  if (batch) return "ok";
  return batch.error().code == Errc::kCompacted ? "compacted" : batch.error().message();
}

TEST(Restore, RevisionsAfterTheBackup_AreCompacted_AndItsOwnAreNot) {
  Story old(Story::options(14, 1, four_partitions));
  ASSERT_TRUE(old.up() && old.at_level());
  ASSERT_TRUE(old.ask(1, HistoryRequest{.change = HistorySettings{seconds{3600}}}));
  const Revision kept = old.finish(old.world.put(1, "k", "kept")).value().revision;
  const std::string backup = take_backup(old, 1).value();
  old.world.run_for(seconds{70});
  const Revision lost = old.finish(old.world.put(1, "k", "lost")).value().revision;

  Story fresh(Story::options(14, 3));
  fresh.world.run_for(seconds{100});
  restore_into(fresh, backup);
  ASSERT_TRUE(fresh.up() && fresh.at_level());
  fresh.world.run_for(seconds{2});
  const Revision own = fresh.finish(fresh.world.put(1, "k", "own")).value().revision;
  ASSERT_GT(own, lost);
  fresh.world.run_for(seconds{2});
  ScanOptions all_partitions;
  all_partitions.read.revision = own;
  EXPECT_TRUE(fresh.finish(fresh.world.scan(1, all_partitions))) << "idle ones have no gap there";
  const auto expect_gap = [&] {
    for (const NodeId id : {1, 2, 3}) {
      EXPECT_EQ(watch_after(fresh, id, "k", lost), "compacted");
      EXPECT_EQ(watch_after(fresh, id, "k", own), "ok");
      EXPECT_NE(fresh.get(id, "k", {.revision = lost}).find("compacted"), std::string::npos);
      EXPECT_EQ(fresh.get(id, "k", {.revision = kept}), "kept");
    }
  };
  expect_gap();
  for (const NodeId id : {1, 2, 3}) fresh.world.crash(id, CrashKind::kPower);
  fresh.world.wipe(3);
  ASSERT_TRUE(fresh.up());
  fresh.converge();
  expect_gap();
}

TEST(Restore, DirectoryInUse_IsRefused) {
  Story old(9, 1);
  ASSERT_TRUE(old.up());
  ASSERT_TRUE(old.put(1, "k", "v"));
  const auto backup = take_backup(old, 1);
  ASSERT_TRUE(backup);
  wal::MemoryFileSystem& disk = old.world.disk(1);
  auto file = disk.open("backup", wal::OpenMode::kCreateTruncate);
  ASSERT_TRUE((*file)->write_at(0, *backup));
  RestoreOptions options;
  options.backup = "backup";
  options.data_dir = old.world.options_of(1).data_dir;
  const auto refused = restore_backup(disk, options, chance(1), nullptr);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::kConfiguration);
  EXPECT_EQ(old.get(1, "k"), "v");
}

/// What a node makes of these files: refused, not ready, unreadable, or all items.
void expect_no_fewer(const wal::MemoryFileSystem::Image& image, std::size_t items) {
  Story story(13, 1);
  story.world.allow_failure(1);
  story.world.disk(1).load(image);
  if (!story.world.start(1)) return;
  if (!story.world.run_until([&] { return story.world.all_ready(); }, seconds{3})) return;
  const auto page = story.finish(story.world.scan(1, {}));
  EXPECT_TRUE(!page || page->items.size() == items) << "ready with " << page->items.size();
}

TEST(Restore, DatabaseDamagedBeforeTheFirstStart_IsNeverTakenForAnEmptyOne) {
  Story old(12, 1);
  ASSERT_TRUE(old.up());
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(old.put(1, "k" + std::to_string(i), "v"));
  const auto backup = take_backup(old, 1);
  ASSERT_TRUE(backup);
  Story fresh(13, 1);
  restore_into(fresh, *backup);
  const auto whole = fresh.world.disk(1).image();
  for (const auto& [path, bytes] : whole.files) {
    if (!path.starts_with("node/engine/")) continue;
    auto image = whole;
    image.files.erase(path);
    {
      SCOPED_TRACE(path + " is gone");
      expect_no_fewer(image, 5);
    }
    const std::size_t stride = path.ends_with(".ldb") ? 29 : 1;
    for (std::size_t at = 0; at < bytes.size(); at += stride) {
      SCOPED_TRACE(path + " at " + std::to_string(at));
      image = whole;
      image.files.at(path)[at] ^= static_cast<char>(1 << at % 8);
      expect_no_fewer(image, 5);
    }
  }
}

TEST(Restore, CutOffAnywhere_LeavesNothingThatStarts) {
  Story old(10, 1);
  ASSERT_TRUE(old.up());
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(old.put(1, "k" + std::to_string(i), "v"));
  const auto backup = take_backup(old, 1);
  ASSERT_TRUE(backup);
  bool whole = false;
  for (std::uint64_t kth = 1; !whole; ++kth) {
    SCOPED_TRACE("power cut at change " + std::to_string(kth));
    ASSERT_LT(kth, 500u);
    Story fresh(11, 1);
    wal::MemoryFileSystem& disk = fresh.world.disk(1);
    auto file = disk.open("backup", wal::OpenMode::kCreateTruncate);
    ASSERT_TRUE((*file)->write_at(0, *backup));
    file->reset();
    RestoreOptions options;
    options.backup = "backup";
    options.data_dir = fresh.world.options_of(1).data_dir;
    disk.fail_changes(kth, EIO);
    whole = restore_backup(disk, options, chance(1), nullptr).has_value();
    disk.crash(wal::MemoryFileSystem::Crash::kRandom, kth);
    const auto left = disk.list(options.data_dir);
    const bool is_untouched = !left || left->empty() || *left == std::vector<std::string>{"LOCK"};
    const auto started = fresh.world.start(1);
    if (!started) continue;  // refused: nobody is told an empty store
    if (!fresh.ready()) return;
    const auto found = all_items(fresh, 1);
    EXPECT_TRUE(found.size() == 5 || (is_untouched && found.empty())) << found.size();
    EXPECT_TRUE(!whole || found.size() == 5);
  }
}

}  // namespace
}  // namespace cairn::kv::sim
