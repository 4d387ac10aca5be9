// Which history gets a full backup, when restarts and clones leave little proof.
#include "kv/offline/restore/roll_forward.h"
#include "tests/kv/sim/backup_story.h"

namespace cairn::kv::sim {
namespace {

Result<Restored> restore_bucket(BackupStory& s) {
  RestoreOptions options;
  options.backup = "b";
  options.data_dir = "restored";
  return restore_folder(s.bucket, options, [n = 0U]() mutable { return ++n; }, {});
}

/// Returns the path of the copy.
std::string ship_newest(BackupStory& from, BackupStory& to, const char* suffix) {
  std::string path = "b/" + from.files(suffix).back();
  const auto file = to.bucket.open(path, wal::OpenMode::kCreate).value();
  file->write_at(0, from.world.disk(1).read_file(path)).value();
  return path;
}

void expect_backups(BackupStory& s, std::size_t count, const std::string& note = "") {
  const BackupFolderReport report = s.histories().back();
  EXPECT_EQ(report.backups, count);
  ASSERT_EQ(report.notes.size(), note.empty() ? 0u : 1u) << testing::PrintToString(report.notes);
  for (const std::string& said : report.notes)
    EXPECT_NE(said.find(note), std::string::npos) << said;
}

TEST(ScheduledBackups, AfterAStart_NothingIsCalledShippedUntilAFileShowsTheHistory) {
  BackupStory s(1);
  s.start_and_catch_up();
  s.save("a");
  s.stop({1});
  s.ship_fails = true;
  s.world.start_all();
  s.world.run_for(seconds{1});
  s.start();
  EXPECT_FALSE(
      s.world.run_until([&] { return s.status_says("all writes are shipped"); }, seconds{2}));
}

TEST(ScheduledBackups, ABackupThatRanWhileTheLastFileWasClosed_RestoresAlone) {
  BackupStory s(1);
  s.plan.changes_every = milliseconds{1};
  s.start_and_catch_up();
  int overlaps = 0;
  for (int i = 0; i < 40; ++i) {
    s.bucket.remove("b/" + s.files(".cairn").back()).value();
    const auto backup = s.world.request(1, BeginBackupRequest{.by_schedule = true});
    ASSERT_TRUE(s.world.run_until([&] { return !s.files(".part").empty(); }, seconds{30}));
    s.world.run_for(milliseconds{5});
    s.save("a");
    ASSERT_TRUE(s.finish(backup));
    const auto last = read_change_header(s.bucket, "b/" + s.files(".changes").back());
    overlaps += last.value().backup_ms != s.view().full.taken_ms ? 1 : 0;
    expect_backups(s, 1);
  }
  EXPECT_GT(overlaps, 0);
}

TEST(ScheduledBackups, AnUnnamedBackupFromDuringTheWritersRestart_IsUsedOnceTheUserTrustsIt) {
  BackupStory s(3);
  s.plan.changes_every = seconds{500};
  s.start_and_catch_up();
  const NodeId writer = s.view().changes.writer, other = writer % 3 + 1;
  s.save("a");
  s.world.request(other, BeginBackupRequest{.by_schedule = true});
  ASSERT_TRUE(s.world.run_until([&] { return !s.files(".cairn", other).empty(); }, seconds{30}));
  s.world.pause(other, seconds{8});
  s.world.crash(writer, CrashKind::kProcess);
  s.start();
  s.world.run_for(seconds{12});
  expect_backups(s, 2);  // The older backup and the changes lead to its items.

  s.bucket.remove("b/" + s.files(".cairn", writer).at(0)).value();
  expect_backups(s, 0, "trusted.cairn");
  s.bucket
      .rename("b/" + s.files(".cairn", other).at(0), "b/trusted.cairn", wal::RenameMode::kReplace)
      .value();
  expect_backups(s, 1, "nothing proves");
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
  // A removal does not change which item is the newest.
  ASSERT_TRUE(clone.finish(clone.world.remove(1, "a")));
  // The same seed would also give their next backups the same random id.
  ASSERT_TRUE(clone.finish(clone.world.request(1, BeginBackupRequest{})));
  // A clone has the original's schedule, so they take their backups at about the same time.
  original.world.run_for(seconds{2});
  for (BackupStory* const s : {&original, &clone})
    ASSERT_TRUE(s->finish(s->world.request(1, BeginBackupRequest{.by_schedule = true})));
  original.save("c");
  clone.catch_up();
  for (const std::string& name : original.files(".cairn"))
    original.bucket.remove("b/" + name).value();

  const std::string backup = ship_newest(clone, original, ".cairn");
  expect_backups(original, 0, "may be of another history");
  const auto restored = restore_bucket(original);
  ASSERT_FALSE(restored);
  EXPECT_NE(restored.error().detail.find("not used: " + backup), std::string::npos);

  // Under another name, it counts as a backup that the user has added to the folder.
  original.bucket.rename(backup, "b/base.cairn", wal::RenameMode::kReplace).value();
  expect_backups(original, 1, "nothing proves");
  EXPECT_TRUE(restore_bucket(original).value().notes.at(0).starts_with("nothing proves"));

  ship_newest(clone, original, ".changes");
  EXPECT_EQ(original.histories().back().backups, 0u);
}

}  // namespace
}  // namespace cairn::kv::sim
