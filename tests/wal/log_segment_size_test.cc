// Segments grow with what the log holds, and shrink again.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdint>
#include <string>

#include "tests/wal/log_fixture.h"

namespace cairn::wal::test {
namespace {

class LogThatGrows : public LogTest {
 protected:
  static constexpr std::uint64_t kFirst = 64u << 10;
  static constexpr std::uint64_t kLargest = 16 * kFirst;
  LogThatGrows() {
    options.segment_bytes = kLargest;
    options.first_segment_share = 16;
    options.total_bytes_max = 64 * kLargest;
  }
  void add(std::size_t bytes) {
    append(1, std::string(bytes, 'g'));
    ASSERT_FALSE(commit_and_run());
  }
  std::uint64_t newest_bytes() { return *files.file_size(segments().back()); }
  /// Returns how often the files have been changed so far.
  std::uint64_t shrink_some_times() {
    for (int i = 0; i < 3; ++i) {
      wal->shrink();
      run();
    }
    return files.changes();
  }
};

TEST_F(LogThatGrows, Segments_FollowWhatTheLogHolds) {
  for (int i = 0; i < 100; ++i) {  // much is written, little is held
    add(4000);
    if (i > 0) trim(1, model.group(1).last() - 1);
    run();
  }
  EXPECT_EQ(newest_bytes(), kFirst);
  EXPECT_LE(segments().size(), 3u);
  for (int i = 0; i < 300; ++i) add(10'000);
  EXPECT_EQ(newest_bytes(), kLargest);
  EXPECT_LE(segments().size(), 10u) << "some small ones, then the largest";
  survive_power_cut();
  EXPECT_GE(newest_bytes(), kLargest) << "it goes on from there";
  EXPECT_EQ(found(1)->last_index, 400u);
}

TEST_F(LogThatGrows, Shrink_OfALogThatHoldsLittle_GivesItsRoomBackAndKeepsItsEntries) {
  append(2, "of a quiet group");
  for (int i = 0; i < 200; ++i) add(10'000);
  wal->shrink();
  run();
  EXPECT_EQ(newest_bytes(), kLargest) << "it still holds much";
  trim(1, 199);
  run();
  wal->shrink();
  run();
  std::uint64_t bytes = 0;
  for (const auto& [path, content] : files.image().files) bytes += *files.file_size(path);
  EXPECT_LT(bytes, 4 * kFirst) << "one segment, and two spares at most";
  survive_power_cut();
  EXPECT_EQ(entries(2), "1:of a quiet group");
  for (int i = 0; i < 300; ++i) add(10'000);
  EXPECT_EQ(newest_bytes(), kLargest) << "it grows again";
}

TEST_F(LogThatGrows, Shrink_WithOneEntryLargerThanItsSegments_ComesToAnEnd) {
  add(100);
  options.segments_to_double = 8;
  survive_power_cut();
  add(5 * kFirst);
  const std::uint64_t changes = shrink_some_times();
  EXPECT_EQ(shrink_some_times(), changes);
}

TEST_F(LogThatGrows, Shrink_WhoseCopiesAreLargeBatches_ComesToAnEnd) {
  add(100);
  options.segment_bytes = 8 * kLargest;
  options.first_segment_share = 128;
  options.segments_to_double = 8;
  options.batch_bytes_max = WalOptions().batch_bytes_max;
  survive_power_cut();
  std::uint64_t last = 1;  // The model is left out, because it copies the log at each append.
  for (std::uint64_t kept = 100; kept <= 400; kept += 50) {
    for (const std::uint64_t first = last; last - first < 2000;) {
      for (int i = 0; i < 20; ++i) wal->append(1, ++last, 1, 1, std::string(10'000, 'g'));
      ASSERT_FALSE(commit_and_run());
    }
    wal->trim(1, last - kept, 1);
    run();
    const std::uint64_t changes = shrink_some_times();
    EXPECT_EQ(shrink_some_times(), changes) << "with " << kept << " entries";
    EXPECT_LT(newest_bytes(), options.segment_bytes) << "with " << kept << " entries";
  }
}

TEST_F(LogThatGrows, Shrink_WithCheckpointsLargerThanItsSegments_ComesToAnEnd) {
  add(100);
  options.segments_to_double = 8;
  survive_power_cut();
  for (GroupId group = 2; group <= 4096; ++group) wal->append(group, 1, 1, 1, "x");
  for (std::uint64_t last = 2; last <= 8; ++last) {
    wal->append(1, last, 1, 1, std::string(20'000, 'g'));
    ASSERT_FALSE(commit_and_run());
    const std::uint64_t changes = shrink_some_times();
    EXPECT_EQ(shrink_some_times(), changes) << "with " << last << " entries";
  }
}

TEST_F(LogThatGrows, ReleaseDeadSegments_ThatAreMostlyCheckpoints_GivesTheirRoomBack) {
  add(100);
  options.segments_to_double = 8;
  survive_power_cut();
  for (GroupId group = 2; group <= 4096; ++group) wal->set_hard_state(group, {});
  wal->append(2, 1, 1, 1, "of a quiet group");
  for (std::uint64_t last = 2; last <= 40; ++last) {
    wal->append(1, last, 1, 1, std::string(20'000, 'g'));
    if (last <= 25) wal->trim(1, last - 1, 1);
    ASSERT_FALSE(commit_and_run());
  }
  const std::size_t before = segments().size();
  wal->release_dead_segments();
  run();
  EXPECT_LE(segments().size(), before / 2);
}

TEST_F(LogThatGrows, Shrink_PowerCutAtEachOfItsSteps_LosesNothing) {
  for (std::uint64_t steps = 1; steps < 30; ++steps) {
    while (newest_bytes() < 4 * kFirst) add(30'000);
    add(100);
    trim(1, model.group(1).last() - 1);
    run();
    files.fail_changes(steps, EIO);
    wal->shrink();
    run();
    files.clear_faults();
    ASSERT_NO_FATAL_FAILURE(survive_power_cut()) << steps;
  }
}

TEST_F(LogThatGrows, FullDisk_AtAnySize_HasTheNextSegment) {
  for (int life = 0; life < 8; ++life) {
    for (int i = 0; i < 10; ++i) add(10'000);
    const std::string last = segments().back();
    files.set_capacity(files.used_bytes());
    while (segments().back() == last) add(10'000);
    files.set_capacity(0);
    survive_power_cut();
  }
}

}  // namespace
}  // namespace cairn::wal::test
