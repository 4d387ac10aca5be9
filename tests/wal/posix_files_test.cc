// What the real file system does on Linux, beyond the contract of file_system_test.cc.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "wal/posix_file_system.h"

namespace cairn::wal::test {
namespace {

namespace errc = boost::system::errc;

class PosixFiles : public ::testing::Test {
 protected:
  void SetUp() override {
    root_ = (std::filesystem::temp_directory_path() / "cairn-fs-XXXXXX").string();
    ASSERT_NE(::mkdtemp(root_.data()), nullptr);
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  static unsigned mode(const std::string& path) {
    struct stat st {};
    EXPECT_EQ(::stat(path.c_str(), &st), 0);
    return st.st_mode & 07777;
  }

  PosixFileSystem files_;
  std::string root_;
};

// A volume that a group owns, as Kubernetes mounts it, or a directory that somebody else shares.
TEST_F(PosixFiles, Modes_OfWhatIsMadeArePrivate_OfWhatWasThereStay) {
  ASSERT_EQ(::chmod(root_.c_str(), 02770), 0);
  EXPECT_TRUE(files_.create_directories(root_));
  EXPECT_TRUE(files_.create_directories(root_ + "/d/e"));
  EXPECT_EQ(mode(root_), 02770u);
  EXPECT_EQ(mode(root_ + "/d") & 0777, 0700u);
  EXPECT_EQ(mode(root_ + "/d/e") & 0777, 0700u);
  EXPECT_TRUE(files_.open(root_ + "/f", OpenMode::kCreate));
  EXPECT_EQ(mode(root_ + "/f"), 0600u);
}

TEST_F(PosixFiles, WriteUncached_LeavesOnlyItsEndsInTheCache) {
  struct statfs kind {};
  ASSERT_EQ(::statfs(root_.c_str(), &kind), 0);
  if (kind.f_type != EXT4_SUPER_MAGIC && kind.f_type != XFS_SUPER_MAGIC)
    GTEST_SKIP() << "this file system may cache what it likes";
  const std::string path = root_ + "/f", bytes(1 << 20, 'a');
  const std::string_view piece = bytes;
  ASSERT_TRUE(files_.open(path, OpenMode::kCreate).value()->write_uncached(100, {&piece, 1}));

  const int descriptor = ::open(path.c_str(), O_RDONLY);
  void* const mapped = ::mmap(nullptr, bytes.size(), PROT_READ, MAP_SHARED, descriptor, 0);
  std::vector<unsigned char> pages(bytes.size() / static_cast<std::size_t>(::getpagesize()));
  EXPECT_EQ(::mincore(mapped, bytes.size(), pages.data()), 0);
  EXPECT_LE(std::ranges::count_if(pages, [](unsigned char page) { return (page & 1) != 0; }), 2);
  ::munmap(mapped, bytes.size());
  ::close(descriptor);
}

// /proc knows no fsync for directories, like squashfs, erofs and ISO images.
TEST_F(PosixFiles, SyncDirectory_WhereThatCannotBeDone_IsNoError) {
  EXPECT_TRUE(files_.sync_directory("/proc"));
  EXPECT_TRUE(files_.create_directories("/proc/self"));
}

// btrfs writes elsewhere what is written over: there, room that a file has is no room otherwise.
TEST_F(PosixFiles, CreateInPlace_OnAFullBtrfs_IsWrittenOver) {
  const std::string image = root_ + "/image", disk = root_ + "/disk";
  const std::string make = "truncate -s 128M " + image + " && mkdir " + disk +
                           " && mkfs.btrfs -q --mixed " + image + " && mount -o loop " + image +
                           " " + disk;
  if (std::system(("(" + make + ") >" + root_ + "/log 2>&1").c_str()) != 0)
    GTEST_SKIP() << "no btrfs can be made and mounted here";
  std::string bytes(4 << 20, 'a');
  auto file = files_.open(disk + "/segment", OpenMode::kCreateInPlace).value();
  EXPECT_TRUE(file->write_at(0, bytes));
  EXPECT_TRUE(file->sync());
  auto ballast = files_.open(disk + "/ballast", OpenMode::kCreate).value();
  for (std::uint64_t at = 0; ballast->write_at(at, bytes); at += bytes.size()) {
  }
  bytes.assign(bytes.size(), 'b');
  EXPECT_TRUE(file->write_at(0, bytes));
  EXPECT_TRUE(file->sync());
  file.reset();
  ballast.reset();
  EXPECT_EQ(std::system(("umount " + disk).c_str()), 0);
}

TEST_F(PosixFiles, CreateDirectories_LinkToNowhere_SaysSo) {
  ASSERT_EQ(::symlink("gone", (root_ + "/link").c_str()), 0);
  EXPECT_EQ(files_.create_directories(root_ + "/link").error(), errc::no_such_file_or_directory);
}

}  // namespace
}  // namespace cairn::wal::test
