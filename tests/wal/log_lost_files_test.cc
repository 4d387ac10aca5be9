// Another program removes or empties files of the log, while it is open or before a start.
#include <gtest/gtest.h>

#include <cerrno>
#include <map>
#include <string>

#include "tests/wal/log_fixture.h"
#include "wal/segment.h"

namespace cairn::wal::test {
namespace {

/// Group 1 has a vote, and entries in three segments.
class LostFiles : public LogTest {
 protected:
  static constexpr std::uint64_t kEntries = 17;

  void SetUp() override {
    LogTest::SetUp();
    vote(1, {4, 2, 0});
    write_entries();
    ASSERT_EQ(segments().size(), 3u);
  }
  void write_entries() {
    for (std::uint64_t i = 0; i < kEntries; ++i) {
      append(1, std::string(1000, static_cast<char>('a' + i)));
      ASSERT_FALSE(commit_and_run());
    }
  }
  void remove_all(const std::string& prefix) {
    const auto names = files.list("log").value();
    for (const std::string& name : names)
      if (name.starts_with(prefix)) files.remove("log/" + name).value();
  }
  /// Returns the oldest segment's last entry.
  std::uint64_t abandon_oldest() {
    wal->abandon_segments(wal->live_segments().front().sequence);
    return wal->last_abandoned(1);
  }
  Evacuation evacuate() {
    Evacuation outcome = Evacuation::kUnderWay;
    for (int step = 0; step < 50 && outcome == Evacuation::kUnderWay; ++step, run())
      outcome = wal->evacuate();
    return outcome;
  }
  void expect_whole_from(std::uint64_t start) {
    power_cut();
    ASSERT_FALSE(open()) << detail;
    const RecoveredGroup group = found(1).value_or(RecoveredGroup());
    EXPECT_EQ(group.start_index, start);
    EXPECT_EQ(group.hard_state.vote, 2u);
    EXPECT_TRUE(consistent());
  }
};

TEST_F(LostFiles, AFileIsLost_IfItIsGoneOrShort_ButNotIfTheDiskCannotTell) {
  const LiveSegment segment = wal->live_segments().front();
  EXPECT_FALSE(is_file_lost(files, segment.path, segment.file_bytes));
  EXPECT_TRUE(is_file_lost(files, segment.path, segment.file_bytes + 1));
  EXPECT_TRUE(is_file_lost(files, "log/none"));
  files.fail(MemoryFileSystem::Call::kLook, 1, EIO, true);
  EXPECT_FALSE(is_file_lost(files, "log/none"));
}

TEST_F(LostFiles, TheWholeFolder_IsCopiedOutOfTheOpenFiles_OnceThereIsRoom) {
  remove_all("");
  ASSERT_TRUE(files.remove_directory("log"));
  EXPECT_EQ(wal->last_abandoned(1), 0u);
  wal->abandon_segments(UINT64_MAX);
  EXPECT_EQ(wal->last_abandoned(1), kEntries);
  files.set_capacity(1);
  EXPECT_EQ(evacuate(), Evacuation::kLacksRoom);
  files.set_capacity(0);
  (void)evacuate();  // It may still report the attempt before.
  ASSERT_EQ(evacuate(), Evacuation::kDone);
  EXPECT_EQ(wal->last_abandoned(1), 0u);
  EXPECT_TRUE(files.exists("log/reached").value());
  expect_whole_from(0);
}

TEST_F(LostFiles, ADamagedSegment_GoesOnlyWithATrim_AndNeverComesBack) {
  const std::string damaged = segments().front();
  files.resize_file(damaged, 100);
  const std::uint64_t last = abandon_oldest();
  EXPECT_EQ(evacuate(), Evacuation::kUnreadable);
  trim(1, last);
  ASSERT_EQ(evacuate(), Evacuation::kDone);
  expect_whole_from(last);
  EXPECT_FALSE(files.exists(damaged).value());
}

TEST_F(LostFiles, RemovedSpares_AreMadeAgain) {
  const std::uint64_t before = files.list("log").value().size();
  remove_all("spare-");
  ASSERT_LT(files.list("log").value().size(), before);
  write_entries();
  expect_whole_from(0);
}

TEST_F(LostFiles, AStart_TrimsPastAnOldSegment_OnlyAsFarAsItsOwnerAllows) {
  const std::uint64_t last = abandon_oldest();
  trim(1, last);  // Only the model keeps this.
  kill();
  const MemoryFileSystem::Image sound = files.image();
  for (const bool is_emptied : {false, true}) {
    vanish();
    files.load(sound);
    is_emptied ? files.resize_file(segments().front(), 0)
               : files.remove(segments().front()).value();
    EXPECT_EQ(open(), WalError::kCorrupt);
    std::map<GroupId, std::uint64_t> limits{{1, last - 1}};
    options.trimmable = [&limits] { return limits; };
    EXPECT_EQ(open(), WalError::kCorrupt);
    limits[1] = kEntries;
    ASSERT_FALSE(open()) << detail;
    limits.clear();  // The trim is durable.
    expect_whole_from(last);
    options.trimmable = nullptr;
  }
}

TEST_F(LostFiles, AStart_NeverTrimsPastTheNewestSegment) {
  kill();
  ASSERT_TRUE(files.remove(newest_segment()));
  options.trimmable = [] { return std::map<GroupId, std::uint64_t>{{1, kEntries}}; };
  EXPECT_EQ(open(), WalError::kCorrupt) << "it may have held a vote";
}

}  // namespace
}  // namespace cairn::wal::test
