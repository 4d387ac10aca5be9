// The schedule of backups in virtual time: what it keeps and ships when things go wrong.
#include <algorithm>

#include "kv/offline/restore/restore_target.h"
#include "kv/sim/operators/continuous_backup.h"
#include "kv/store/scheduled_backups/superseded_files.h"
#include "tests/kv/sim/backup_story.h"

namespace cairn::kv::sim {
namespace {

TEST(ScheduledBackups, UnshippedFilesOfAnAbandonedPastStay_WhileShippedOnesGiveWay) {
  BackupStory s(1);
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
               files_superseded_by(s.bucket, "b/" + s.files(".cairn").back(), present, {}), path) !=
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
  EXPECT_TRUE(s.has_logged("an unshipped file was deleted"));
  EXPECT_EQ(list_full_backups(s.world.disk(1), "b", s.view().cluster).value().regular, regular);
}

constexpr std::uint64_t kMegabyte = 1'000'000;
constexpr BackupSpace kSmallDisk{.free_bytes = 10 * kMegabyte, .total_bytes = 10 * kMegabyte};

/// Makes change files of that size, while the store stays small.
void overwrite_a_key(BackupStory& s, std::uint64_t bytes) {
  raft::Random random = s.world.random("values");
  std::string value(50'000, 'v');
  for (std::uint64_t written = 0; written < bytes; written += value.size()) {
    for (char& byte : value) byte = static_cast<char>(random.next());
    ASSERT_TRUE(s.finish(s.world.put(1, "hot", value)));
    s.world.run_for(milliseconds{200});
  }
}

/// The store grows faster than a backup is written, and leaves no room for one.
void expect_files_to_give_way_at_once(BackupStory& s) {
  const std::uint64_t grown = s.space_at(1).free_bytes;
  s.space.free_bytes -= grown;
  s.await([&] { return s.space_at(1).free_bytes >= kMegabyte; });
  s.space.free_bytes += grown;
}

TEST(ScheduledBackups, ABackupPrecedesTheLackOfRoom_SoFilesCanGiveWayAtOnce) {
  BackupStory s(1);
  s.ships = false;
  s.space = kSmallDisk;
  s.start_and_catch_up();
  const Names regular = s.files(".cairn");
  overwrite_a_key(s, 3 * kMegabyte);
  EXPECT_EQ(s.files(".cairn"), regular);
  for (int round = 0; round < 4; ++round) {
    overwrite_a_key(s, 4 * kMegabyte);
    EXPECT_EQ(s.has_logged("short of space"), round > 0);
    expect_files_to_give_way_at_once(s);
  }
  EXPECT_EQ(list_full_backups(s.world.disk(1), "b", s.view().cluster).value().regular, regular);
}

TEST(ScheduledBackups, ABackupPrecedesTheLackOfRoom_AlsoIfOtherDataTakeItAfterARestart) {
  BackupStory s(1);
  s.ships = false;
  s.space = {.free_bytes = 20 * kMegabyte, .total_bytes = 20 * kMegabyte};
  s.start_and_catch_up();
  overwrite_a_key(s, 7 * kMegabyte);
  s.stop({1});
  s.start_and_catch_up();
  s.world.run_for(seconds{5});
  EXPECT_EQ(s.files(".cairn").size(), 1u);
  s.space.free_bytes = 12 * kMegabyte;
  s.world.run_for(seconds{5});
  expect_files_to_give_way_at_once(s);
}

TEST(ScheduledBackups, NoBackupPrecedesTheLackOfRoom_IfShippedCopiesCanGiveWay) {
  BackupStory s(1);
  s.space = kSmallDisk;
  s.start_and_catch_up();
  overwrite_a_key(s, 7 * kMegabyte);
  EXPECT_EQ(s.files(".cairn").size(), 1u);
}

TEST(ScheduledBackups, NoBackupPrecedesTheLackOfRoom_IfItWouldCauseOne) {
  BackupStory s(1);
  s.ships = false;
  s.start_and_catch_up();
  overwrite_a_key(s, 7 * kMegabyte);
  s.world.run_for(seconds{15});
  const std::uint64_t backup = std::max(s.view().database_bytes, s.view().full.bytes);
  s.space = kSmallDisk;
  s.space.free_bytes -= s.space_at(1).free_bytes - (kMegabyte + backup * 3 / 2);
  s.world.run_for(seconds{5});
  EXPECT_EQ(s.files(".cairn").size(), 1u);
}

TEST(ScheduledBackups, WithoutShipping_SavingPausesWhileTheBackupThatFreesItsFilesStillFits) {
  BackupStory s(1);
  s.start_and_catch_up();
  s.space = {.free_bytes = 5 * kMegabyte, .total_bytes = 10 * kMegabyte};
  struct Megabytes {
    std::uint64_t last_backup, changes, database;
  };
  const auto pauses = [&](Megabytes size, bool ships = false) {
    ScheduleContext context{*s.hosts[1]};
    if (ships) context.plan.ship = [](const auto&, const auto&) { return Result<void>(); };
    context.view.full.bytes = size.last_backup * kMegabyte;
    context.saved_bytes = size.changes * kMegabyte;
    context.view.database_bytes = size.database * kMegabyte;
    return BackupRoom(context, "b").for_changes() == BackupRoom::ForChanges::kNone;
  };
  EXPECT_TRUE(pauses({1, 4, 5}));
  EXPECT_FALSE(pauses({1, 4, 5}, true)) << "shipped copies give way without a backup";
  EXPECT_FALSE(pauses({1, 4, 1})) << "the changes have overwritten one another";
  EXPECT_FALSE(pauses({1, 1, 5})) << "most of the database is garbage";
  EXPECT_FALSE(pauses({3, 2, 5})) << "no backup is due that would end the pause";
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

TEST(ScheduledBackups, AProgramThatDiesBeforeItRecordsItsBackups_SparesNone) {
  BackupStory s(1);
  s.plan.changes_every = {};
  for (int run = 0; run < 4; ++run) {
    const Names before = s.files(".cairn");
    s.start();
    ASSERT_TRUE(s.world.run_until([&] { return s.files(".cairn") != before; }, seconds{60}));
    s.world.crash(1, CrashKind::kProcess);
  }
  s.start();
  s.await([&] { return s.view().full.taken_ms != 0; });
  s.world.run_for(seconds{5});
  EXPECT_EQ(s.files(".spared"), Names());
  EXPECT_FALSE(s.has('.' + s.files(".cairn").back() + ".unrecorded"));
  EXPECT_LT(s.files(".unrecorded").size(), s.plan.keep);
  EXPECT_LE(s.files(".cairn").size(), s.plan.keep);
}

TEST(ScheduledBackups, AFormerWriterThatRestarts_DoesNotSpareItsOwnBackups) {
  BackupStory s(3);
  s.plan.every = seconds{10};
  s.start_and_catch_up();
  const NodeId writer = s.view().full.node, other = writer % 3 + 1;
  s.world.crash(writer, CrashKind::kProcess);
  s.await([&] { return s.view(other).full.node != writer; });
  s.start();
  s.await([&] { return s.view(writer).full.taken_ms == s.view(other).full.taken_ms; });
  s.world.run_for(seconds{5});
  EXPECT_EQ(s.files(".spared", writer), Names());
}

TEST(ScheduledBackups, InACopyOfACluster_ANodeSparesTheOriginalsFiles_WhenAnotherWritesFirst) {
  BackupStory s(3);
  s.start_and_catch_up();
  const NodeId writer = s.view().full.node, other = writer % 3 + 1;
  const auto back_up_at = [&](NodeId id) {
    s.await([&] {
      return s.finish(s.world.request(id, BeginBackupRequest{.by_schedule = true})).has_value();
    });
    s.world.run_for(seconds{3});
  };
  std::map<NodeId, wal::MemoryFileSystem::Image> copies;
  for (const NodeId id : s.world.running()) copies[id] = s.world.disk(id).image();
  s.save("a");
  back_up_at(writer);
  const std::string of_original = s.files(".cairn", writer).back();
  for (auto& [id, copy] : copies) s.put_back(std::move(copy), id);
  s.plan.changes_every = {};
  s.start();
  s.world.run_for(seconds{5});
  for (const NodeId id : {other, writer, writer}) back_up_at(id);
  EXPECT_TRUE(s.has(of_original, writer));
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

TEST(ScheduledBackups, PruningReadsNoWholeBackup_SoItCannotHoldAStopUp) {
  BackupStory s(1);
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
    const std::uint64_t of_change_headers = 2 * s.files(".changes").size();
    return disk.calls(wal::MemoryFileSystem::Call::kRead) - before - of_change_headers;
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
