// Large batches go into segments that are only allocated, and small ones into zeros.
#include <gtest/gtest.h>

#include <cerrno>
#include <string>

#include "tests/wal/log_fixture.h"

namespace cairn::wal::test {
namespace {

class LogAllocation : public LogTest {
 protected:
  using Call = MemoryFileSystem::Call;
  static constexpr std::size_t kLarge = 200'000;

  LogAllocation() { options.segment_bytes = 1 << 20; }
  /// Returns how many writes the disk has got for it.
  std::uint64_t write_batches(int count, std::size_t bytes) {
    const std::uint64_t before = files.calls(Call::kWrite);
    for (int i = 0; i < count; ++i) {
      append(1, std::string(bytes, static_cast<char>('a' + i % 26)));
      EXPECT_FALSE(commit_and_run());
    }
    return files.calls(Call::kWrite) - before;
  }
};

// A batch takes three writes and a birth one, and each one more if it ends in a new page.
// Filling a segment would take sixteen more.
TEST_F(LogAllocation, LargeBatches_WriteNoZeros_UnlessTheDiskCannotAllocate) {
  write_batches(10, kLarge);
  EXPECT_EQ(write_batches(10, kLarge), 10 * 4 + 2 * 2U);
  files.fail(Call::kTruncate, 1, ENOTSUP, true);
  EXPECT_EQ(write_batches(10, kLarge), 10 * 4 + 2 * 18U);
  power_cut();
  ASSERT_FALSE(open()) << detail;
  EXPECT_TRUE(consistent());
}

TEST_F(LogAllocation, SmallBatchesAfterLargeOnes_TakeZerosAlongNowAndThen) {
  write_batches(11, kLarge);
  EXPECT_EQ(write_batches(40, 100), 40 * 3 + 2 + 5U);  // two new pages, and 256 KiB of zeros
  power_cut();
  ASSERT_FALSE(open()) << detail;
  EXPECT_TRUE(consistent());
}

TEST_F(LogAllocation, FullDisk_RefusesABatchUntilThereIsSpace) {
  write_batches(10, kLarge);
  files.set_capacity(files.used_bytes() + 1000);
  boost::system::error_code refusal;
  for (int i = 0; i < 20 && !refusal; ++i) {
    append(1, std::string(kLarge, 'x'));
    refusal = commit_and_run();
  }
  EXPECT_EQ(refusal, boost::system::errc::no_space_on_device);
  files.set_capacity(0);
  EXPECT_FALSE(commit_and_run());
  power_cut();
  ASSERT_FALSE(open()) << detail;
  EXPECT_TRUE(consistent());
}

TEST(LogAllocationCrash, PowerCutAtAnyChange_KeepsWhatWasAcknowledged) {
  for (std::uint64_t change = 1;; change += 3) {
    MemoryFileSystem disk;
    LogRig log(disk);
    log.options.segment_bytes = 1 << 20;
    ASSERT_FALSE(log.open());
    log.run();
    disk.fail_changes(change, EIO);
    bool is_cut = false;
    for (int i = 0; i < 24 && !is_cut; ++i) {
      log.append(1, std::string(i < 11 ? 200'000 : 100, 'x'));
      is_cut = log.commit_and_run().failed();
    }
    log.vanish();
    disk.crash(MemoryFileSystem::Crash::kRandom, change);
    ASSERT_FALSE(log.open()) << "change " << change << ": " << log.detail;
    ASSERT_TRUE(log.consistent()) << "change " << change;
    if (!is_cut) return;
  }
}

}  // namespace
}  // namespace cairn::wal::test
