// Files of the log are removed or damaged, and what the nodes do about it makes nothing worse.
#include <gtest/gtest.h>

#include <cerrno>
#include <string>

#include "kv/offline/verify.h"
#include "kv/sim/operators/offline.h"
#include "tests/kv/sim/damage_story.h"

namespace cairn::kv::sim {
namespace {

using DiskCall = wal::MemoryFileSystem::Call;

/// Each node has several segments, and has flushed none of its keys.
class LostLog : public DamageStory {
 public:
  static constexpr int kKeys = 20;
  static constexpr std::uint64_t kDiskBytes = 16u << 20;

  explicit LostLog(std::size_t nodes)
      : DamageStory(Story::options(1, nodes, [](Options& o) { o.segment_bytes = 64u << 10; })) {
    for (NodeId id = 1; id <= nodes; ++id) world.set_disk_size(id, kDiskBytes);
    EXPECT_TRUE(up() && at_level());
    put_many(1, 0, kKeys / 2);
    for (int i = 0; i < 8; ++i) put(1, "filler", std::string(20'000, 'f'));
    put_many(1, kKeys / 2, kKeys);
  }

  std::string oldest(NodeId id) { return files(id, "wal/wal-").front(); }
  void remove_all(NodeId id, const std::string& part) {
    for (const std::string& path : files(id, part)) EXPECT_TRUE(world.disk(id).remove(path));
  }
  void flush_all() {
    for (const NodeId id : world.running()) EXPECT_TRUE(restart(id));
  }
  void cut_all_power() {
    for (const NodeId id : world.running()) world.crash(id, CrashKind::kLoseUnsynced);
  }
  /// Another program takes what is free on node 1.
  void fill_disk() {
    const auto ballast = world.disk(1).open("ballast", wal::OpenMode::kCreate).value();
    EXPECT_TRUE(
        ballast->truncate(ballast->size().value() + kDiskBytes - world.disk(1).used_bytes()));
  }
  /// Node 1 has a quota, which the free space does not show, and nothing is left to copy.
  void empty_log_and_fail_flush() {
    world.run_for(seconds{1});  // A new cluster's own first entries would fail before the flush.
    for (const std::string& path : files(1, "wal/wal-")) world.disk(1).resize_file(path, 0);
    world.disk(1).set_capacity(1);
    world.run_for(seconds{5});
    EXPECT_TRUE(logged("could not be flushed"));
  }
  bool logged(const char* words) { return world.recent_log().find(words) != std::string::npos; }
  void expect_whole_after_a_power_cut() {
    cut_all_power();
    ASSERT_TRUE(up() && world.running().size() == world.nodes());
    for (const NodeId id : world.running()) {
      expect_all(id, kKeys);
      EXPECT_FALSE(set_aside(id)) << note(id);
    }
    converge();
  }
};

TEST(SimLostLog, OldFileOnEachNode_IsReplaced_EvenWithANodeDown) {
  for (const bool is_one_down : {false, true}) {
    LostLog s(3);
    if (is_one_down) s.world.stop(3);
    for (const NodeId id : s.world.running()) ASSERT_TRUE(s.world.disk(id).remove(s.oldest(id)));
    const LifeId life = s.world.life_of(1);
    s.world.run_for(seconds{2});
    ASSERT_TRUE(s.put(1, "after", "v"));
    EXPECT_EQ(s.world.life_of(1), life) << "reopening would end a program's snapshots";
    s.expect_whole_after_a_power_cut();
  }
}

TEST(SimLostLog, OldFileOnEachNode_AndAPowerCutAtAnyStep_NeedsNoCommand) {
  for (std::uint64_t kth = 1; kth <= 12 && !HasFailure(); ++kth) {
    SCOPED_TRACE(kth);
    LostLog s(3);
    s.flush_all();
    for (NodeId id = 1; id <= 3; ++id) {
      if (id == 1)
        s.world.disk(id).resize_file(s.oldest(id), 0);
      else
        ASSERT_TRUE(s.world.disk(id).remove(s.files(id, "wal/wal-").at(id - 2)));
      ASSERT_TRUE(s.world.disk(id).sync_directory("node/wal"));
      s.world.crash_at_change(id, kth, CrashKind::kPowerTorn);
    }
    s.world.run_for(seconds{1});
    s.expect_whole_after_a_power_cut();
  }
}

TEST(SimLostLog, OldFileThatTheDatabaseLacks_IsNotTrimmedAtAStart) {
  LostLog s(1);
  s.cut_all_power();
  ASSERT_TRUE(s.world.disk(1).remove(s.oldest(1)));
  const auto started = s.world.start(1);
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, Errc::kCorrupt);
}

TEST(SimLostLog, AllFilesOfStoppedNodes_NobodyVotesOrMovesItsData_AndRecoverHelps) {
  LostLog s(3);
  for (NodeId id = 1; id <= 3; ++id) ASSERT_TRUE(s.world.stop(id));
  for (NodeId id = 1; id <= 3; ++id) s.remove_all(id, "wal/");
  s.world.start_all();
  s.world.run_for(seconds{10});
  EXPECT_EQ(s.world.leader(), 0u);
  EXPECT_NE(s.reasons().find("kvctl recover"), std::string::npos) << s.reasons();
  s.cut_all_power();
  const Result<void> recovered = recover_nodes(s.world, {1, 2, 3});
  ASSERT_TRUE(recovered) << recovered.error().message();
  s.expect_whole_after_a_power_cut();
}

TEST(SimLostLog, EndOfEachLogGoneWithoutATrace_VerifyNamesRecover_AndThatHelps) {
  LostLog s(3);
  for (NodeId id = 1; id <= 3; ++id) {
    ASSERT_TRUE(s.world.stop(id));
    ASSERT_TRUE(s.world.disk(id).remove(s.files(id, "wal/wal-").back()));
    s.remove_all(id, "wal/reached");
  }
  const Finding finding = verify_directory(s.world.disk(1), "node").value().findings.at(0);
  EXPECT_NE(finding.what.find("ahead of the log"), std::string::npos) << finding.what;
  EXPECT_NE(finding.advice.find("kvctl recover"), std::string::npos) << finding.advice;
  const Result<void> recovered = recover_nodes(s.world, {1, 2, 3});
  ASSERT_TRUE(recovered) << recovered.error().message();
  s.expect_whole_after_a_power_cut();
}

TEST(SimLostLog, NoPartitionLeft_RecoverGoesOnOnceTheKeysAreGivenUp) {
  LostLog s(3);
  s.cut_all_power();
  for (NodeId id = 1; id <= 3; ++id) ASSERT_TRUE(s.world.disk(id).remove(s.oldest(id)));
  const Result<void> refused = recover_nodes(s.world, {1, 2, 3});
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().detail.find("--give-up"), std::string::npos) << refused.error().detail;
  const Result<void> recovered = recover_nodes(s.world, {1, 2, 3}, {.gives_up = true});
  ASSERT_TRUE(recovered) << recovered.error().message();
  ASSERT_TRUE(s.up() && s.at_level() && s.settled(1));
  s.put_many(2, 0, LostLog::kKeys);
  s.expect_whole_after_a_power_cut();
}

TEST(SimLostLog, RecoveryOfADamagedLog_CutOffAnywhere_KeepsTheEntriesBehindTheDamage) {
  LostLog s(1);
  s.flush_all();
  s.put(1, "unflushed", "v");
  s.cut_all_power();
  s.flip_log(1);
  wal::MemoryFileSystem& disk = s.world.disk(1);
  const auto damaged = disk.image();
  bool is_whole = false;
  for (std::uint64_t kth = 1; !is_whole; ++kth) {
    SCOPED_TRACE(kth);
    disk.load(damaged);
    disk.fail_changes(kth, EIO);
    is_whole = recover(disk, {"node"}, true).has_value();
    disk.crash(wal::MemoryFileSystem::Crash::kRandom, kth);
    const bool was_put_away = disk.exists("node/wal.damaged-1").value();
    const auto again = recover(disk, {"node"}, true);
    ASSERT_TRUE(again) << again.error().message();
    EXPECT_TRUE(!again->damaged_logs.empty() || was_put_away) << "it must tell of the loss";
    ASSERT_TRUE(s.up());
    ASSERT_EQ(s.get(1, "unflushed"), "v");
    s.cut_all_power();
  }
}

TEST(SimLostLog, EntriesThatCannotBeSaved_SuspendTheNode_UntilTheOthersSuffice) {
  LostLog s(3);
  const NodeId hit = s.leader_up();
  for (const NodeId id : s.world.running())
    if (id != hit) s.world.crash(id, CrashKind::kProcess);
  (void)s.world.put(hit, "uncommitted", "v");
  s.world.run_for(milliseconds{100});
  s.world.disk(hit).resize_file(s.files(hit, "wal/wal-").back(), 0);
  s.world.run_for(seconds{5});
  ASSERT_TRUE(s.world.start(s.other_than(hit)));
  s.world.run_for(seconds{10});
  EXPECT_EQ(s.world.leader(), 0u);
  EXPECT_FALSE(s.set_aside(hit));
  s.world.start_all();
  s.back_with_all(hit, LostLog::kKeys);
}

TEST(SimLostLog, OnAFullDisk_TheNodeStaysUp_AndSavesItsDataOnceThereIsRoom) {
  for (const bool is_emptied : {false, true}) {
    LostLog s(1);
    if (is_emptied) s.world.disk(1).resize_file(s.oldest(1), 0);
    s.remove_all(1, "wal/");
    s.fill_disk();
    s.world.run_for(seconds{20});
    ASSERT_TRUE(s.world.running(1));
    EXPECT_TRUE(s.logged("needs room"));
    const auto refused = s.finish(s.world.put(1, "more", "v"));
    EXPECT_TRUE(!refused && refused.error().code == Errc::kDiskFull);
    s.expect_all(1, LostLog::kKeys);
    ASSERT_TRUE(s.world.disk(1).remove("ballast"));
    s.put_until_ok(1, "more", "v");
    s.expect_whole_after_a_power_cut();
  }
}

TEST(SimLostLog, AfterAFailedFlush_TheOpenFilesAreSaved_BeforeTheNodeReopens) {
  LostLog s(1);
  s.remove_all(1, "wal/");
  s.world.disk(1).set_capacity(1);  // as a quota, which the free space does not show
  s.world.run_for(seconds{20});
  ASSERT_TRUE(s.world.running(1));
  EXPECT_TRUE(s.logged("could not be flushed"));
  s.world.disk(1).set_capacity(0);
  s.put_until_ok(1, "more", "v");
  s.expect_whole_after_a_power_cut();
}

TEST(SimLostLog, AfterAFailedFlush_WithNothingToCopy_TheNodeServesReads_AndSaysHowToSaveThem) {
  for (const std::size_t nodes : {1, 3}) {
    LostLog s(nodes);
    s.world.allow_failure(1);
    const LifeId life = s.world.life_of(1);
    s.empty_log_and_fail_flush();
    s.world.disk(1).set_capacity(0);
    s.world.run_for(seconds{20});
    ASSERT_EQ(s.world.life_of(1), life) << "reopening would drop the only copy";
    const auto refused = s.finish(s.world.put(1, "more", "v"));
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::kFenced);
    EXPECT_NE(refused.error().detail.find("save the keys"), std::string::npos);
    const auto read = s.finish(s.world.get(1, "filler", {.consistency = Consistency::kEventual}));
    EXPECT_TRUE(read && read->item);
    if (nodes == 1) {
      s.expect_all(1, LostLog::kKeys);
    } else {
      s.world.crash(1, CrashKind::kProcess);
      s.world.start_all();
      s.back_with_all(1, LostLog::kKeys);
    }
  }
}

TEST(SimLostLog, AfterAFailedFlush_AMemberWithAnUnreadableLog_FetchesItsDataFromItsPeers) {
  LostLog s(3);
  s.world.allow_failure(1);
  s.world.disk(1).set_capacity(1);
  (void)s.world.request(1, CompactRequest{});
  ASSERT_TRUE(s.world.run_until([&] { return s.logged("reopens its data"); }, seconds{5}));
  s.world.disk(1).set_bad_sector(s.oldest(1), 1'000);
  s.world.disk(1).set_capacity(0);
  s.world.run_for(seconds{20});
  EXPECT_TRUE(s.set_aside(1));
  s.put(1, "later", "v");
  s.expect_all(1, LostLog::kKeys);
}

TEST(SimLostLog, AfterAFailedFlush_ALogThatCannotBeRead_KeepsTheNodeFromReopening) {
  // While a quota lasts, the node cannot tell a bad sector from a bad disk.
  for (const bool quota_lasts : {false, true}) {
    LostLog s(1);
    s.world.allow_failure(1);
    const LifeId life = s.world.life_of(1);
    s.world.disk(1).set_capacity(1);
    (void)s.world.request(1, CompactRequest{});
    ASSERT_TRUE(s.world.run_until([&] { return s.logged("reopens its data"); }, seconds{5}));
    s.world.disk(1).set_bad_sector(s.oldest(1), 1'000);
    if (!quota_lasts) s.world.disk(1).set_capacity(0);
    s.world.run_for(seconds{20});
    ASSERT_EQ(s.world.life_of(1), life) << "reopening would drop the only copy";
    EXPECT_TRUE(s.logged("save the keys"));
    s.expect_all(1, LostLog::kKeys);
  }
}

TEST(SimLostLog, UntilItsLogIsWhole_AFollowerAcknowledgesNothing) {
  LostLog s(3);
  (void)s.ask(1, MoveLeaderRequest{0, 2});
  ASSERT_TRUE(s.world.stop(3));
  ASSERT_EQ(s.leader_up(), 2u);
  ASSERT_TRUE(s.world.disk(1).remove(s.oldest(1)));
  s.fill_disk();
  s.world.run_for(seconds{1});
  EXPECT_FALSE(s.finish(s.world.put(2, "more", "v")));
  ASSERT_TRUE(s.world.disk(1).remove("ballast"));
  s.put_until_ok(2, "more", "v");
  s.expect_whole_after_a_power_cut();
}

TEST(SimLostLog, BesideADamagedTable_AWholeLogStaysWhole_AndRebuildsTheDatabase) {
  LostLog s(1);
  s.flush_all();
  s.flip(1, "engine/0");
  s.remove_all(1, "wal/");
  s.world.run_for(seconds{20});
  s.expect_all(1, LostLog::kKeys);
}

TEST(SimLostLog, TablesDamagedOnEachNode_AMajorityKeepsItsLogs_WhichRebuildThemIfWhole) {
  for (const bool is_trimmed : {false, true}) {
    LostLog s(3);
    s.flush_all();
    if (is_trimmed)
      for (NodeId id = 1; id <= 3; ++id) s.world.disk(id).resize_file(s.oldest(id), 0);
    s.world.run_for(seconds{2});
    for (NodeId id = 1; id <= 3; ++id) s.flip(id, "engine/0");
    s.world.run_for(seconds{30});
    EXPECT_LT(s.world.node(3).groups().at(0).term, 1'000u);
    if (is_trimmed) {
      EXPECT_NE(s.reasons().find("database is damaged"), std::string::npos) << s.reasons();
      EXPECT_LE(s.set_aside(1) + s.set_aside(2) + s.set_aside(3), 1);
    } else {
      ASSERT_TRUE(s.ready());
      s.expect_all(1, LostLog::kKeys);
    }
  }
}

TEST(SimLostLog, OldFileOfLogsThatFullDisksHaveFenced_IsTrimmedAtTheNextStart) {
  LostLog s(3);
  for (NodeId id = 1; id <= 3; ++id) s.world.disk(id).fail(DiskCall::kSync, 1, ENOSPC);
  (void)s.world.put(s.leader_up(), "more", "v");
  for (NodeId id = 1; id <= 3; ++id) ASSERT_TRUE(s.world.disk(id).remove(s.oldest(id)));
  s.world.run_for(seconds{10});
  EXPECT_TRUE(s.logged("the log could not be written"));
  s.expect_whole_after_a_power_cut();
}

TEST(SimLostLog, AStop_SavesTheLog_OrSaysWhatIsLost) {
  for (const bool is_full : {false, true}) {
    LostLog s(1);
    s.remove_all(1, "wal/");
    if (is_full) s.fill_disk();
    ASSERT_TRUE(s.world.stop(1));
    EXPECT_EQ(s.logged("since its last flush are lost"), is_full);
    EXPECT_EQ(s.logged("stopped cleanly"), !is_full);
    if (!is_full) s.expect_whole_after_a_power_cut();
  }
}

TEST(SimLostLog, AStop_WaitsForASlowRescue_ButNotForAStalledOne) {
  for (const bool stalls : {false, true}) {
    LostLog s(1);
    s.remove_all(1, "wal/");
    s.world.hang_disk(1, seconds{stalls ? 100 : 8});
    ASSERT_TRUE(s.world.stop(1, seconds{15}));
    ASSERT_EQ(s.logged("its log is incomplete"), stalls);
    if (!stalls) s.expect_whole_after_a_power_cut();
  }
}

TEST(SimLostLog, AFailedSync_StillFaultsTheNode) {
  LostLog s(1);
  s.world.allow_failure(1);
  s.remove_all(1, "wal/wal-");
  s.world.disk(1).fail(DiskCall::kSync, 1, EIO, true);
  s.world.run_for(seconds{10});
  const auto refused = s.finish(s.world.put(1, "more", "v"));
  EXPECT_TRUE(!refused && refused.error().code == Errc::kFenced);
  s.expect_all(1, LostLog::kKeys);
}

TEST(SimLostLog, SparesRemovedOnEachNode_AreMadeAgain) {
  LostLog s(3);
  s.world.run_for(seconds{1});
  for (NodeId id = 1; id <= 3; ++id) s.remove_all(id, "wal/spare-");
  for (int i = 0; i < 8; ++i) ASSERT_TRUE(s.put(1, "filler", std::string(20'000, 'f')));
}

TEST(SimLostLog, RotAndBadSectorsOnEachNode_CostOnlyTheirFiles) {
  LostLog s(3);
  s.flush_all();
  s.flip_log(1);
  s.flip(2, "wal/wal-");
  s.world.disk(3).set_bad_sector(s.oldest(3), 1'000);
  s.world.run_for(seconds{15});
  s.expect_whole_after_a_power_cut();
}

}  // namespace
}  // namespace cairn::kv::sim
