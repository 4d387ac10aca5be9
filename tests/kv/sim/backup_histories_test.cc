// Which history gets a full backup, when restarts and clones leave little proof.
#include "kv/offline/roll_forward.h"
#include "tests/kv/sim/backup_story.h"

namespace cairn::kv::sim {
namespace {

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

TEST(ScheduledBackups, ABackupThatWasKilled_DoesNotCountAsRunningForEver) {
  BackupStory s(1);
  s.start_and_catch_up();
  s.world.request(1, BeginBackupRequest{.by_schedule = true});
  ASSERT_TRUE(s.world.run_until([&] { return !s.files(".part").empty(); }, seconds{30}));
  s.world.crash(1, CrashKind::kProcess);
  s.start_and_catch_up();
  s.save("a", 8);
  ASSERT_EQ(s.view().full.writer, 1u);
  EXPECT_FALSE(read_change_header(s.bucket, "b/" + s.files(".changes").back()).value().backup_runs);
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

TEST(ScheduledBackups, AfterAnIdleRestart_TheShippedAndTheUnshippedBackupEachRestoreAlone) {
  for (const std::size_t pruned : {0u, 1u}) {
    BackupStory s(1);
    s.start_and_catch_up();
    s.save("a");
    ASSERT_TRUE(s.finish(s.world.request(1, BeginBackupRequest{.by_schedule = true})));
    s.world.disk(1).remove("b/" + s.files(".cairn").at(0)).value();
    s.ship_fails = true;
    ASSERT_FALSE(s.finish(s.world.request(1, BeginBackupRequest{.by_schedule = true})));
    s.stop({1});
    s.ship_fails = false;
    s.start_and_catch_up();
    s.world.run_for(seconds{5});
    ASSERT_EQ(s.files(".cairn").size(), 2u);
    s.world.disk(1).remove("b/" + s.files(".cairn").at(pruned)).value();
    const auto report = verify_backup_histories(s.world.disk(1), "b", {}).value().at(0);
    EXPECT_EQ(report.spans.size(), 1u);
    EXPECT_EQ(report.notes, Names());
  }
}

TEST(ScheduledBackups, AHistoryWithoutABase_DoesNotTakeThatOfAClone) {
  BackupStory original(1), clone(1);  // One seed gives them one past.
  for (BackupStory* const s : {&original, &clone}) {
    s->start_and_catch_up();
    for (const char* const key : {"a", "b"}) s->save(key);
  }
  original.bucket.remove("b/" + original.files(".cairn").at(0)).value();
  original.save("c", 6);
  // A removal does not change which item is the newest.
  ASSERT_TRUE(clone.finish(clone.world.remove(1, "a")));
  clone.world.run_for(seconds{7});
  ASSERT_TRUE(clone.finish(clone.world.request(1, BeginBackupRequest{.by_schedule = true})));
  const auto copy_newest = [&](const char* suffix) {
    std::string path = "b/" + clone.files(suffix).back();
    const auto file = original.bucket.open(path, wal::OpenMode::kCreate).value();
    file->write_at(0, clone.world.disk(1).read_file(path)).value();
    return path;
  };
  const auto expect = [&](std::size_t backups, const char* note) {
    const BackupFolderReport report = original.histories().back();
    EXPECT_EQ(report.backups, backups);
    ASSERT_EQ(report.notes.size(), 1u);
    EXPECT_NE(report.notes[0].find(note), std::string::npos) << report.notes[0];
  };
  const std::string backup = copy_newest(".cairn");
  expect(0, "may be of another history");
  RestoreOptions options;
  options.backup = "b";
  options.data_dir = "restored";
  const auto restored = restore_folder(original.bucket, options, {}, {});
  ASSERT_FALSE(restored);
  EXPECT_NE(restored.error().detail.find("not used: " + backup), std::string::npos);

  // Under another name, it looks like a backup that somebody has taken by hand.
  original.bucket.rename(backup, "b/base.cairn", wal::RenameMode::kReplace).value();
  expect(1, "nothing proves");

  copy_newest(".changes");
  expect(0, "may be of another history");
}

}  // namespace
}  // namespace cairn::kv::sim
