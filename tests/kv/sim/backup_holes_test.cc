// What the schedule of backups says after holes and at stops, and whether the oracles would notice
// if that were wrong.
#include "kv/offline/restore/roll_forward.h"
#include "kv/sim/oracles/backup_pasts.h"
#include "kv/sim/oracles/kept_backups.h"
#include "tests/kv/sim/backup_story.h"

namespace cairn::kv::sim {
namespace {

/// Restarts all nodes without the events of a write that no file has.
void make_hole(BackupStory& s) {
  s.hosts.clear();
  s.save("in the hole");
  for (const NodeId id : s.world.running()) s.lose_events(id);
  s.start();
  s.await([&] { return s.status_says("has a hole"); });
}

/// Returns a node that is not the writer, once the writer has failed to ship its base after a hole.
NodeId other_node_after_hole(BackupStory& s) {
  s.start_and_catch_up();
  s.writer_ships_backups = false;
  make_hole(s);
  s.await([&] { return s.status_says("its last scheduled backup failed"); });
  return s.view().changes.writer % 3 + 1;
}

void expect_folder_to_restore(BackupStory& s) {
  const auto restored = restore_folder(s.bucket, {.backup = "b", .data_dir = "restored"},
                                       [n = 0U]() mutable { return ++n; }, {});
  EXPECT_TRUE(restored) << restored.error().message();
}

TEST(BackupAfterAHole, OrderedAtAnotherNode_IsAnsweredOnlyOnceTheFolderRestores) {
  BackupStory s(3);
  s.plan.changes_every = seconds{1};
  const NodeId other = other_node_after_hole(s), writer = s.view().changes.writer;
  const Names before = s.files(".cairn", other);
  const auto order = s.world.request(other, BeginBackupRequest{.by_schedule = true});
  ASSERT_TRUE(s.world.run_until([&] { return s.files(".cairn", other) != before; }, seconds{30}));
  // The writer ships a file that goes on from the backup, before it can know of that.
  s.world.pause(other, seconds{6});
  const Revision shipped = s.view(writer).changes.shipped_upto;
  s.await([&] { return s.finish(s.world.put(writer, "a", "1")).has_value(); });
  s.await([&] { return s.view(writer).changes.shipped_upto > shipped; });
  if (!s.world.run_until([&] { return order->done(); }, seconds{20})) s.save("b");
  ASSERT_TRUE(s.finish(order));
  EXPECT_TRUE(s.view().changes.needs_full_backup);
  EXPECT_EQ(s.files(".cairn", other).size(), before.size() + 1);
  expect_folder_to_restore(s);
}

TEST(BackupAfterAHole, OrderedAtAnotherNodeOfAnIdleStore_EndsTheWritersPause) {
  BackupStory s(3);
  s.plan.changes_every = seconds{10};
  const NodeId other = other_node_after_hole(s);
  s.writer_ships_backups = true;
  const auto order = s.world.request(other, BeginBackupRequest{.by_schedule = true});
  ASSERT_TRUE(s.world.run_until([&] { return order->done(); }, seconds{20}));
  EXPECT_TRUE(order->ok());
  expect_folder_to_restore(s);
}

TEST(BackupAfterAHole, OrderedWhileTheWriterShipsNothing_SaysHowItRestores) {
  BackupStory s(3);
  s.plan.changes_every = seconds{1};
  const NodeId other = other_node_after_hole(s);
  const auto order = s.world.request(other, BeginBackupRequest{.by_schedule = true});
  ASSERT_TRUE(s.world.run_until([&] { return order->done(); }, seconds{60}));
  ASSERT_FALSE(order->ok());
  EXPECT_NE(order->answer->error().detail.find("restores by its name"), std::string::npos);
}

TEST(BackupAfterAHole, PushesNoRegularOneOut_AndReplacesThatOfTheHoleBefore) {
  BackupStory s(1);
  s.plan.every = seconds{100};
  s.start_and_catch_up();
  const auto names = [&] {
    return list_full_backups(s.world.disk(1), "b", s.view().cluster).value();
  };
  s.await([&] { return names().regular.size() == s.plan.keep; });
  s.world.run_for(seconds{5});
  const Names regular = names().regular;
  for (int hole = 0; hole < 3; ++hole) {
    make_hole(s);
    s.catch_up();
    s.save("a");
    EXPECT_EQ(names().regular, regular);
    EXPECT_EQ(names().extra.size(), 1u);
  }
  s.await([&] { return names().regular.back() != regular.back(); });
  expect_folder_to_restore(s);
}

TEST(BackupStops, OfAllNodes_TellOfAWriteThatCameAfterTheLastFile) {
  for (const milliseconds late : {milliseconds{100}, milliseconds{400}}) {
    BackupStory s(3);
    s.plan.changes_every = seconds{10};
    s.start_and_catch_up();
    const NodeId other = s.view().changes.writer % 3 + 1;
    for (const auto& [id, host] : s.hosts) host->schedule().stop();
    s.world.run_for(late);
    ASSERT_TRUE(s.finish(s.world.put(other, "late", "1")));
    s.await_stops({1, 2, 3});
    EXPECT_TRUE(s.has_logged("work left")) << late.count();
  }
}

TEST(BackupStops, BesideADeadWriter_TellOfUnshippedWrites) {
  BackupStory s(3);
  s.plan.changes_every = seconds{10};
  s.start_and_catch_up();
  const NodeId writer = s.view().changes.writer, other = writer % 3 + 1;
  s.world.crash(writer, CrashKind::kProcess);
  s.await([&] { return s.finish(s.world.put(other, "a", "1")).has_value(); });
  s.stop({other});
  EXPECT_TRUE(s.has_logged("work left"));
}

TEST(BackupStops, WithoutTimeToShip_TellOfUnshippedWrites) {
  BackupStory s(1);
  s.plan.changes_every = seconds{10};
  s.plan.stop_timeout = {};
  s.start_and_catch_up();
  s.save("a");
  s.stop({1});
  EXPECT_TRUE(s.has_logged("work left"));
}

TEST(BackupStops, OfARollingRestartUnderLoad_TellOfNoWorkLeft) {
  BackupStory s(3);
  s.plan.changes_every = seconds{10};
  s.start_and_catch_up();
  for (int restart = 0; restart < 6; ++restart) {
    const NodeId writer = s.view().changes.writer;
    const NodeId id = restart % 2 == 0 ? writer : writer % 3 + 1;
    s.hosts.at(id)->schedule().stop();
    s.await([&] {
      s.world.put(id % 3 + 1, "load", "1");
      return s.hosts.at(id)->state() == Schedule::State::kStopped;
    });
    s.await_stops({id});
    EXPECT_FALSE(s.has_logged("work left"));
    s.start_and_catch_up();
  }
}

TEST(BackupOracles, AFolderThatVerifyRefuses_IsAFailure_UnlessItHasNoFullBackup) {
  World world(world_of(1));
  BackupPasts pasts(world);
  pasts.expect_real_states({});
  EXPECT_EQ(world.failures().size(), 0u);
  pasts.expect_real_states({{"a.cairn", "no backup"}});
  EXPECT_EQ(world.failures().size(), 1u);
}

TEST(BackupOracles, ABackupFromAfterARollback_MustNotBePrunedEarly) {
  World world(world_of(1));
  const BackupPlan plan{.dir = "b", .keep = 1};
  KeptBackups kept(world, plan);
  wal::MemoryFileSystem& disk = world.disk(1);
  disk.create_directories("b").value();
  BackupView view{.cluster = 1, .node = 1, .date_ms = 1'800'000'000'000};
  const auto replace_backup = [&] {
    (void)disk.remove("b/" + full_backup_name(1, view.full.taken_ms));
    view.full.taken_ms = view.date_ms += 1000;
    disk.open("b/" + full_backup_name(1, view.date_ms), wal::OpenMode::kCreate).value();
    kept.look(view);
    return world.failures().size();
  };
  replace_backup();
  kept.note_rollback();
  kept.look(view);
  EXPECT_EQ(replace_backup(), 0u);
  EXPECT_EQ(replace_backup(), 1u);
}

TEST(BackupSpaces, OnlyNearlyEqualSizesAndFreeSpace_CountAsShared) {
  constexpr std::uint64_t kMiB = 1u << 20, kTiB = kMiB << 20;
  EXPECT_TRUE(share_their_space({500 * kMiB, kTiB}, {490 * kMiB, kTiB}));
  EXPECT_FALSE(share_their_space({500 * kMiB, kTiB}, {900 * kMiB, kTiB}));
  EXPECT_FALSE(share_their_space({500 * kMiB, kTiB}, {500 * kMiB, 2 * kTiB}));
  EXPECT_FALSE(share_their_space({20 * kMiB, 64 * kMiB}, {60 * kMiB, 64 * kMiB}));
}

}  // namespace
}  // namespace cairn::kv::sim
