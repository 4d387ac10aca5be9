#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>

#include "tools/kvd/kvd.h"
#include "wal/port/limits.h"

namespace cairn::tools {
namespace {

constexpr std::uint64_t kMiB = 1 << 20;

/// A machine's /proc and /sys, as far as they are written here.
class ControlGroupTest : public testing::Test {
 protected:
  void SetUp() override {
    root_ = (std::filesystem::temp_directory_path() / "cairn-groups-XXXXXX").string();
    ASSERT_NE(::mkdtemp(root_.data()), nullptr);
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  void write(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(root_ + path).parent_path());
    std::ofstream(root_ + path) << text << '\n';
  }

  std::string root_;
};

const char* const kVersion2 =
    "25 30 0:23 / /proc rw - proc proc rw\n"
    "31 22 0:26 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate";

TEST_F(ControlGroupTest, UnitOfSystemd_ItsOwnLimitCounts) {
  write("/proc/self/mountinfo", kVersion2);
  write("/proc/self/cgroup", "0::/system.slice/cairn.service");
  write("/sys/fs/cgroup/system.slice/memory.max", "max");
  write("/sys/fs/cgroup/system.slice/cairn.service/memory.max", "536870912");
  EXPECT_EQ(port::memory_limit(root_), 512 * kMiB);
  EXPECT_EQ(default_memory(root_), 128 * kMiB);
  // MemoryHigh=: above it the unit is slowed down until it gives memory back.
  write("/sys/fs/cgroup/system.slice/cairn.service/memory.high", "402653184");
  EXPECT_EQ(port::memory_limit(root_), 384 * kMiB);
  // The slice may have less than its unit.
  write("/sys/fs/cgroup/system.slice/memory.max", "268435456");
  EXPECT_EQ(port::memory_limit(root_), 256 * kMiB);
}

TEST_F(ControlGroupTest, LimitBelowTheLeastMemory_IsWarnedOf) {
  write("/proc/self/mountinfo", kVersion2);
  write("/proc/self/cgroup", "0::/pod");
  write("/sys/fs/cgroup/pod/memory.max", std::to_string(128 * kMiB));
  EXPECT_EQ(low_memory_warning(root_), std::nullopt);
  write("/sys/fs/cgroup/pod/memory.max", std::to_string(96 * kMiB));
  EXPECT_TRUE(low_memory_warning(root_).value_or("").ends_with("at least 128MiB"));
}

TEST_F(ControlGroupTest, Cores_AreTheWholeOnesOfTheLeastQuota) {
  write("/proc/self/mountinfo", kVersion2);
  write("/proc/self/cgroup", "0::/pod/container");
  write("/sys/fs/cgroup/pod/container/cpu.max", "max 100000");
  EXPECT_EQ(port::core_limit(root_), std::nullopt);
  write("/sys/fs/cgroup/pod/container/cpu.max", "400000 50000");
  EXPECT_EQ(port::core_limit(root_), 8u);
  write("/sys/fs/cgroup/pod/cpu.max", "350000 100000");
  EXPECT_EQ(port::core_limit(root_), 3u);

  write("/proc/self/mountinfo", "32 31 0:29 / /sys/cpu rw - cgroup cgroup rw,cpu,cpuacct");
  write("/proc/self/cgroup", "2:cpuset:/other\n1:cpu,cpuacct:/unit");
  write("/sys/cpu/cpu.cfs_quota_us", "-1");
  write("/sys/cpu/cpu.cfs_period_us", "100000");
  EXPECT_EQ(port::core_limit(root_), std::nullopt);
  write("/sys/cpu/unit/cpu.cfs_quota_us", "50000");
  write("/sys/cpu/unit/cpu.cfs_period_us", "100000");
  EXPECT_EQ(port::usable_cores(root_), 1u);
}

TEST_F(ControlGroupTest, Container_LimitStandsWhereTheMountBegins) {
  // With a namespace of its own it sees itself as the root.
  write("/proc/self/mountinfo", kVersion2);
  write("/proc/self/cgroup", "0::/");
  write("/sys/fs/cgroup/memory.max", "1073741824");
  EXPECT_EQ(port::memory_limit(root_), 1024 * kMiB);
  // Without one it reads its path on the host, of which the mount shows the end.
  write("/proc/self/mountinfo", "9 8 0:26 /docker/4f1 /sys/fs/cgroup ro - cgroup2 cgroup rw");
  write("/proc/self/cgroup", "0::/docker/4f1/inner");
  write("/sys/fs/cgroup/inner/memory.max", "134217728");
  EXPECT_EQ(port::memory_limit(root_), 128 * kMiB);
  write("/proc/self/cgroup", "0::/docker/4f1x");  // another one, that only begins alike
  EXPECT_EQ(port::memory_limit(root_), 1024 * kMiB);
}

TEST_F(ControlGroupTest, Version1_BesideAnEmptyVersion2) {
  write("/proc/self/mountinfo",
        "32 31 0:29 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n"
        "35 31 0:32 / /sys/fs/cgroup/of\\040memory rw - cgroup cgroup rw,memory\n"
        "41 31 0:38 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw");
  write("/proc/self/cgroup",
        "4:memory:/system.slice/a:b.service\n1:cpu,cpuacct:/\n0::/system.slice/a:b.service");
  write("/sys/fs/cgroup/of memory/memory.limit_in_bytes", "9223372036854771712");
  write("/sys/fs/cgroup/of memory/system.slice/a:b.service/memory.limit_in_bytes", "209715200");
  EXPECT_EQ(port::memory_limit(root_), 200 * kMiB);
}

TEST_F(ControlGroupTest, NoLimitOrNothingToRead_TheMachineCounts) {
  EXPECT_EQ(port::memory_limit(root_), std::nullopt);
  write("/proc/self/mountinfo", kVersion2);
  write("/proc/self/cgroup", "0::/../../elsewhere");
  write("/sys/fs/cgroup/memory.max", "max");
  EXPECT_EQ(port::memory_limit(root_), std::nullopt);
  EXPECT_GE(default_memory(root_), 32 * kMiB);
}

}  // namespace
}  // namespace cairn::tools
