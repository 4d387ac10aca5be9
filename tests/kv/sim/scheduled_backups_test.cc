// The schedule of backups in virtual time: what it keeps and ships when things go wrong.
#include <algorithm>
#include <map>
#include <memory>

#include "kv/command/requests/health.h"
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/offline/backup_histories.h"
#include "kv/offline/restore_target.h"
#include "kv/sim/operators/backup_host.h"
#include "kv/sim/operators/continuous_backup.h"
#include "kv/store/scheduled_backups/overtaken_files.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

using Names = std::vector<std::string>;

WorldOptions world_of_level(FeatureLevel level, std::size_t nodes,
                            std::uint64_t seed = seeds(1)[0]) {
  WorldOptions options = Story::options(seed, nodes);
  options.level = level;
  options.wall_offset_ms_max = 0;
  return options;
}

struct BackupStory : Story {
  explicit BackupStory(std::size_t nodes, FeatureLevel level = kNewestLevel)
      : Story(world_of_level(level, nodes)) {
    bucket.create_directories("b").value();
  }

  void start() {
    world.start_all();
    std::erase_if(hosts, [](const auto& one) { return !one.second->lives(); });
    for (const NodeId id : world.running()) {
      if (hosts.contains(id)) continue;
      BackupPlan own = plan;
      if (ships)
        own.ship = [this, id](const std::string& path, const auto&) { return ship(id, path); };
      hosts[id] = std::make_shared<BackupHost>(
          world, id, [this] { return space; }, [](Node&) {});
      hosts[id]->schedule().set_plan(own);
    }
  }
  void start_and_catch_up() {
    start();
    catch_up();
  }
  Result<void> ship(NodeId id, const std::string& path) {
    if (ship_fails) return Error(Errc::kIo, "the bucket is away");
    bucket.open(path, wal::OpenMode::kCreate)
        .value()
        ->write_at(0, world.disk(id).read_file(path))
        .value();
    return {};
  }
  void await(const std::function<bool()>& holds, Time step = milliseconds{20}) {
    const Time deadline = world.now() + seconds{120};
    while (!holds() && world.now() < deadline) world.run_for(step);
    ASSERT_TRUE(holds());
  }
  void catch_up() {
    await([this] { return status_says("all writes are shipped"); });
  }
  void save(const std::string& key, int times = 1) {
    for (; times > 0; --times) {
      await([&] { return finish(world.put(1, key, "1")).has_value(); });
      world.run_for(seconds{2});
    }
  }
  /// Each node stops as soon as its schedule has.
  void stop(const std::vector<NodeId>& ids) {
    for (const NodeId id : ids) hosts.at(id)->schedule().stop();
    await(
        [&] {
          std::erase_if(hosts, [this](const auto& one) {
            if (one.second->state() != Schedule::State::kStopped) return false;
            world.stop_later(one.first, seconds{5}, [](bool) {});
            return true;
          });
          return std::ranges::none_of(ids, [this](NodeId id) { return world.running(id); });
        },
        milliseconds{1});
  }
  void lose_events(NodeId id) {
    if (world.running(id)) world.stop(id);
    const std::string dir = world.options_of(id).data_dir + "/events";
    const Names names = world.disk(id).list(dir).value();
    for (const std::string& name : names) world.disk(id).remove(dir + '/' + name).value();
  }
  /// Node 1 goes back to a copy, but for its backup directory.
  void put_back(wal::MemoryFileSystem::Image copy) {
    world.crash(1, CrashKind::kProcess);
    for (const auto& [path, bytes] : world.disk(1).image().files)
      if (path.starts_with("b/")) copy.files[path] = bytes;
    world.disk(1).load(std::move(copy));
    world.forget_leaders();
  }
  /// Files must give way, but saving goes on.
  void run_short() { space = {.free_inodes = 60, .total_inodes = 100}; }

  BackupView view(NodeId id = 1) { return world.node(id).backup_ledger().view(); }
  bool status_says(const char* words) {
    std::vector<NodeStatus> all;
    for (const NodeId id : world.running()) all.push_back(world.node(id).status());
    return std::ranges::any_of(
        health::assess(world.node(all[0].node).cluster(), all, {}).findings,
        [&](const auto& one) { return one.text.find(words) != std::string::npos; });
  }
  bool has_logged(const char* words) const {
    return world.recent_log().find(words) != std::string::npos;
  }
  Names files(const char* suffix, NodeId id = 1) {
    const auto all = world.disk(id).list("b");
    Names names = all ? *all : Names();
    std::erase_if(names, [&](const std::string& name) { return !name.ends_with(suffix); });
    return names;
  }
  bool has(const std::string& name, NodeId id = 1) {
    return world.disk(id).exists("b/" + name).value();
  }
  std::vector<BackupFolderReport> histories() {
    return verify_backup_histories(bucket, "b", {}).value();
  }

  BackupPlan plan{.dir = "b", .keep = 2, .changes_every = milliseconds{100}};
  bool ships = true, ship_fails = false;
  BackupSpace space;
  wal::MemoryFileSystem bucket;
  std::map<NodeId, std::shared_ptr<BackupHost>> hosts;
};

TEST(ScheduledBackups, UnshippedFilesOfAnAbandonedPastStay_WhileShippedOnesGiveWay) {
  for (const FeatureLevel level : {kNinthLevel, kNewestLevel}) {
    BackupStory s(1, level);
    s.start_and_catch_up();
    s.save("shared");
    s.stop({1});
    const std::string shipped = s.files(".changes").front();
    const auto copy = s.world.disk(1).image();
    s.start_and_catch_up();
    s.ship_fails = true;
    s.save("abandoned");
    const std::string unshipped = s.files(".changes").back();
    s.put_back(copy);
    s.ship_fails = false;
    s.start_and_catch_up();
    s.run_short();
    s.save("later", 2);
    ASSERT_TRUE(s.finish(s.world.request(1, BeginBackupRequest{.by_schedule = true})));
    s.save("later", 2);
    EXPECT_FALSE(s.has(shipped));
    EXPECT_TRUE(s.has(unshipped));
  }
}

TEST(ScheduledBackups, AFormerWriterThatSeesNoFork_KeepsTheFilesOfAnAbandonedPast) {
  BackupStory s(1);
  s.start_and_catch_up();
  s.save("shared", 2);
  s.stop({1});
  const auto copy = s.world.disk(1).image();
  const std::string shared = "b/" + s.files(".changes").front();
  s.start_and_catch_up();
  s.save("abandoned");
  const Names former = s.files(".changes");
  s.put_back(copy);
  s.start_and_catch_up();
  s.save("later");
  ASSERT_TRUE(s.finish(s.world.request(1, BeginBackupRequest{.by_schedule = true})));
  // The bucket becomes the directory of a node that has not had the turn since the rollback.
  for (const std::string& name : s.files(".changes"))
    if (std::ranges::count(former, name) == 0) (void)s.bucket.remove("b/" + name);
  const auto gives_way = [&](const std::string& path, Revision own_from) {
    const PresentHistory present{s.view().changes.saved, own_from};
    return std::ranges::count(
               files_overtaken_by(s.bucket, "b/" + s.files(".cairn").back(), present, {}), path) !=
           0;
  };
  ASSERT_TRUE(gives_way("b/" + former.back(), 0)) << "the directory shows the fork";
  EXPECT_FALSE(gives_way("b/" + former.back(), UINT64_MAX));
  EXPECT_TRUE(gives_way(shared, UINT64_MAX));
}

TEST(ScheduledBackups, ALoneNodeWithNoRoomToShowItsFork_KeepsTheFilesOfAnAbandonedPast) {
  BackupStory s(1);
  s.ships = false;
  s.start_and_catch_up();
  s.save("shared", 2);
  s.stop({1});
  const auto copy = s.world.disk(1).image();
  const std::string shared = s.files(".changes").front();
  s.start_and_catch_up();
  s.save("abandoned", 10);
  const std::string abandoned = s.files(".changes").back();
  s.put_back(copy);
  s.space = {.free_inodes = 20, .total_inodes = 100};
  s.start();
  s.save("later");
  ASSERT_TRUE(s.finish(s.world.request(1, BeginBackupRequest{.by_schedule = true})));
  s.save("later", 2);
  EXPECT_FALSE(s.has(shared));
  EXPECT_TRUE(s.has(abandoned));
}

TEST(ScheduledBackups, FilesOfLevel9ThatWereNeverShipped_GiveWayOnlyBehindANewBackup) {
  BackupStory s(1, kNinthLevel);
  s.start_and_catch_up();
  s.ship_fails = true;
  s.save("a");
  s.stop({1});
  const std::string unshipped = s.files(".changes").back();
  s.ship_fails = false;
  s.world.offer_level(1, kNewestLevel);
  s.start_and_catch_up();
  s.run_short();
  s.save("b", 2);
  EXPECT_TRUE(s.has(unshipped));
  ASSERT_TRUE(s.finish(s.world.request(1, BeginBackupRequest{.by_schedule = true})));
  s.await([&] { return !s.has(unshipped); });
}

TEST(ScheduledBackups, FilesFromBeforeShippingBegan_GiveWayBehindANewBackup) {
  BackupStory s(1);
  for (const bool ships : {false, true}) {
    s.ships = ships;
    s.start_and_catch_up();
    s.save("a", 2);
    s.stop({1});
  }
  s.run_short();
  s.start();
  s.await([&] { return s.files(".changes").empty(); });
}

TEST(ScheduledBackups, OnAFullDisk_TheOldestGoesOnlyOnceTheOthersCoverTheSpan) {
  BackupStory s(1);
  s.plan = {.dir = "b", .every = seconds{20}, .keep = 2};
  s.start();
  s.await([&] { return s.files(".cairn").size() == 2; });
  const Names kept = s.files(".cairn");
  s.space = {.free_bytes = 1, .total_bytes = 1u << 30};
  s.await([&] { return s.has_logged("too little free space"); });
  s.stop({1});
  EXPECT_EQ(s.files(".cairn"), kept);
  s.start();
  s.await([&] { return s.files(".cairn") == Names{kept[1]}; });
}

TEST(ScheduledBackups, BackupsForRoomPushNoRegularOneOut_WhileShippingFails) {
  BackupStory s(1);
  s.plan.keep = 1;
  s.start_and_catch_up();
  const Names regular = s.files(".cairn");
  s.ship_fails = true;
  s.run_short();
  for (int round = 0; round < 3; ++round) {
    const std::string newest = s.files(".cairn").back();
    ASSERT_TRUE(s.finish(s.world.put(1, "large", std::string(100'000, 'v'))));
    s.await([&] { return s.files(".cairn").back() != newest; });
    s.world.run_for(seconds{10});
  }
  EXPECT_TRUE(s.has_logged("an unshipped file gave way"));
  EXPECT_EQ(list_full_backups(s.world.disk(1), "b", s.view().cluster).value().regular, regular);
}

TEST(ScheduledBackups, AProgramThatIsAlwaysCutOffWhileItShips_PilesNoBackupsUp) {
  BackupStory s(1);
  s.ship_fails = true;
  Names last;
  for (int run = 0; run < 4; ++run) {
    s.start();
    s.await([&] { return s.files(".cairn").size() == 1 && s.files(".cairn") != last; });
    s.await([&] { return s.has(full_backup_name(s.view().cluster, s.view().full.written_ms)); });
    s.world.crash(1, CrashKind::kProcess);
    last = s.files(".cairn");
  }
  s.ship_fails = false;
  s.start_and_catch_up();
  EXPECT_EQ(s.histories().at(0).backups, 1u);
}

TEST(ScheduledBackups, AtLevel9_RestartsOfferTheUnshippedBackupAgain) {
  BackupStory s(1, kNinthLevel);
  s.plan.changes_every = {};
  s.ship_fails = true;
  for (int run = 0; run < 3; ++run) {
    s.start();
    s.await([&] { return s.status_says("the bucket is away"); });
    s.stop({1});
  }
  EXPECT_EQ(s.files(".cairn").size(), 1u);
}

TEST(ScheduledBackups, OrdersAtAnotherNodeDoNotStarveTheWritersDirectory) {
  BackupStory s(3);
  s.plan.every = seconds{10};
  s.start_and_catch_up();
  const NodeId writer = s.view().changes.writer;
  const std::string first = s.files(".cairn", writer).at(0);
  for (int order = 0; order < 15; ++order) {
    ASSERT_TRUE(s.finish(s.world.request(writer % 3 + 1, BeginBackupRequest{.by_schedule = true})));
    s.save("a");
  }
  EXPECT_FALSE(s.has(first, writer));
}

TEST(ScheduledBackups, WithoutShipping_TheFoldersTogetherHaveNoHoleAtATakeover) {
  BackupStory s(3);
  s.ships = false;
  s.start_and_catch_up();
  s.save("a");
  const NodeId writer = s.view().changes.writer;
  s.world.crash(writer, CrashKind::kProcess);
  s.await([&] { return s.finish(s.world.put(writer % 3 + 1, "b", "1")).has_value(); });
  s.catch_up();
  s.start();
  s.save("c", 2);
  for (const NodeId id : s.world.running())
    for (const std::string& name : s.files("", id)) s.ship(id, "b/" + name).value();
  EXPECT_EQ(s.histories().at(0).spans.size(), 1u);
}

TEST(ScheduledBackups, AFileThatTheStatusLacks_IsOfTheSamePastAfterLostEvents) {
  for (const bool stops : {true, false}) {
    BackupStory s(3);
    s.plan.changes_every = seconds{500};
    s.start_and_catch_up();
    const NodeId writer = s.view().changes.writer;
    ASSERT_TRUE(s.finish(s.world.put(writer, "a", "1")));
    s.await([&] { return !s.files(".changes.part", writer).empty(); });
    s.world.isolate(writer);
    if (stops) s.stop({writer});
    for (const NodeId id : {1u, 2u, 3u})
      if (id != writer) s.lose_events(id);
    s.start();
    s.await([&] { return s.status_says("has a hole"); });
    s.world.run_for(seconds{5});
    s.world.rejoin(writer);
    s.save("b", 3);
    s.stop({s.view().changes.writer});
    ASSERT_EQ(s.histories().size(), 1u);
    // A writer that hears of the hole in time drops its file.
    EXPECT_EQ(s.files(".changes", writer).empty(), !stops);
  }
}

TEST(ScheduledBackups, ABackupThatRunsDuringTheWritersRestart_IsNotSuspected) {
  BackupStory s(3);
  s.plan.changes_every = seconds{500};
  s.start_and_catch_up();
  const NodeId writer = s.view().changes.writer, other = writer % 3 + 1;
  s.bucket.remove("b/" + s.files(".cairn", writer).at(0)).value();
  s.save("a");
  s.world.request(other, BeginBackupRequest{.by_schedule = true});
  ASSERT_TRUE(s.world.run_until([&] { return !s.files(".cairn", other).empty(); }, seconds{30}));
  s.world.pause(other, seconds{8});
  s.world.crash(writer, CrashKind::kProcess);
  s.start();
  s.world.run_for(seconds{12});
  EXPECT_EQ(s.histories().at(0).backups, 1u);
}

/// Amid a handover the items of a backup cannot be summed up, so a removal leaves no trace.
TEST(ScheduledBackups, AClonesBackupAmidAHandover_GetsNoChangesOfTheOriginal) {
  std::size_t left_out = 0;
  for (milliseconds pause{0}; pause < milliseconds{400}; pause += milliseconds{20}) {
    BackupStory original(1), clone(1);  // One seed gives them one past.
    for (BackupStory* const s : {&original, &clone}) {
      s->start_and_catch_up();
      for (const char* const key : {"a", "b", "c", "d"}) s->save(key);
    }
    original.save("e", 2);
    ASSERT_TRUE(clone.finish(clone.world.remove(1, "a")));
    ASSERT_TRUE(clone.finish(clone.world.request(1, ReshardRequest{.count = 8})));
    clone.world.run_for(pause);
    ASSERT_TRUE(clone.finish(clone.world.request(1, BeginBackupRequest{.by_schedule = true})));
    clone.await([&] { return clone.files(".cairn").size() == 2; });
    const std::string bytes = clone.world.disk(1).read_file("b/" + clone.files(".cairn").back());
    original.bucket.open("b/clone.cairn", wal::OpenMode::kCreate)
        .value()
        ->write_at(0, bytes)
        .value();
    const BackupFolderReport report = original.histories().back();
    EXPECT_EQ(report.backups, 1u) << pause.count();
    left_out += report.notes.size();
    original.bucket.open("b/clone.cairn", wal::OpenMode::kReadWrite)
        .value()
        ->truncate(bytes.size() - 1)
        .value();
    EXPECT_EQ(original.histories().back().damaged.size(), 1u);
  }
  EXPECT_GT(left_out, 0u);
}

TEST(ScheduledBackups, PruningReadsNoWholeBackup_SoItCannotHoldAStopUp) {
  BackupStory s(1, kNinthLevel);
  s.start_and_catch_up();
  raft::Random random = s.world.random("values");
  std::string value(500'000, 'v');
  for (char& byte : value) byte = static_cast<char>(random.next());
  const auto reads_of_pruning = [&] {
    EXPECT_TRUE(s.finish(s.world.request(1, BeginBackupRequest{.by_schedule = true})));
    s.save("later", 2);
    wal::MemoryFileSystem& disk = s.world.disk(1);
    const BackupView view = s.view();
    disk.open("b/" + full_backup_name(view.cluster, 1), wal::OpenMode::kCreate).value();
    const std::uint64_t before = disk.calls(wal::MemoryFileSystem::Call::kRead);
    EXPECT_EQ(prune_backups(*s.hosts[1], {"b", view, 1, view.date_ms}).value(), 1u);
    return disk.calls(wal::MemoryFileSystem::Call::kRead) - before - s.files(".changes").size();
  };
  s.save("a");
  const std::uint64_t of_small_backups = reads_of_pruning();
  for (const char* key : {"a", "b", "c", "d"}) ASSERT_TRUE(s.finish(s.world.put(1, key, value)));
  EXPECT_EQ(reads_of_pruning(), of_small_backups);
}

TEST(ScheduledBackups, AllNodesStopAtOnce_AndNoWriteIsCalledUnshippedAfterwards) {
  BackupStory s(3);
  s.plan.changes_every = seconds{10};
  s.start_and_catch_up();
  s.save("a");
  s.stop({1, 2, 3});
  EXPECT_FALSE(s.has_logged("kvctl recover") || s.has_logged("work left"));
  s.world.run_for(seconds{600});
  s.world.start_all();
  s.world.run_for(seconds{5});
  s.start();
  s.await(
      [&] {
        EXPECT_FALSE(s.status_says("unshipped write is 10 min"));
        return s.status_says("all writes are shipped");
      },
      milliseconds{1});
}

TEST(ScheduledBackups, TheOraclesHoldAtLevel9_AndThroughAnUpgrade) {
  for (const std::uint64_t seed : seeds(3)) {
    Story s(world_of_level(kNinthLevel, seed % 3 + 1, seed));
    EXPECT_GT(play_continuous_backup(s.world)["oracle-backup-restores"], 0u);
  }
}

TEST(RestoreTarget, ANodeThatWinsTheLock_IsNotLeftMarkedAsUnfinished) {
  wal::MemoryFileSystem disk;
  const auto loses_lock = [&]() -> Result<Restored> {
    for (const char* path : {"d/LOCK", "d/identity"})
      disk.open(path, wal::OpenMode::kCreate).value();
    return Error(Errc::kLocked);
  };
  EXPECT_FALSE(with_target_marked(disk, {.data_dir = "d"}, loses_lock));
  EXPECT_EQ(disk.list("d").value(), (Names{"LOCK", "identity"}));
}

}  // namespace
}  // namespace cairn::kv::sim
