// Paths, rights and other programs' handles, as only Windows has them.
#include <gmock/gmock.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <string>

#include "cairn/kv/restore.h"
#include "tests/kv/store/support.h"
#include "wal/port/paths.h"
#include "wal/port/windows/win32.h"
#include "wal/posix_file_system.h"

namespace cairn::kv {
namespace {

using testing::HasSubstr;

class WindowsFiles : public StoreFixture {
 protected:
  ~WindowsFiles() override {
    close();
    std::filesystem::remove_all(port::native_path(directory("")));
  }

  /// Holds a file as a virus scanner may, so that nobody else can open it.
  static port::Handle hold(const std::string& path) {
    port::Handle held = port::open_handle(port::long_path(path), GENERIC_READ, OPEN_ALWAYS, 0, 0);
    EXPECT_TRUE(held);
    return held;
  }

  /// Expects that the call waits while the file is held, and succeeds once it is let go.
  template <class Call>
  static void expect_to_outlast_scanner(const std::string& path, Call call) {
    port::Handle held = hold(path);
    auto done = std::async(std::launch::async, [&call] { return static_cast<bool>(call()); });
    EXPECT_EQ(done.wait_for(milliseconds{200}), std::future_status::timeout);
    held.reset();
    EXPECT_TRUE(done.get());
  }

  wal::PosixFileSystem files_;
};

TEST_F(WindowsFiles, APathWithBackslashesSpacesAndChinese_Of400Characters_HoldsAStoreAndItsBackup) {
  const std::string name = "my 数据 é" + std::string(180, 'x');
  std::string path = directory(name + "/" + name);
  std::ranges::replace(path, '/', '\\');
  ASSERT_EQ(path.substr(1, 2), ":\\");
  open({.data_dir = path + "\\data"});
  put("key", "value");
  const std::wstring wide_name = L"my \u6570\u636e \u00e9" + std::wstring(180, L'x');
  EXPECT_TRUE(exists(port::native_path(directory("")) / wide_name / wide_name / "data" / "wal"));
  EXPECT_EQ(Store::open({.data_dir = directory(name + "/" + name + "/data")}).error().code,
            Errc::kLocked);

  store().backup_to_file(path + "\\备份").value();
  restore({.backup = path + "\\备份", .data_dir = path + "\\restored"}).value();
  open({.data_dir = path + "\\restored"});
  EXPECT_EQ(get("key"), "value");
}

TEST_F(WindowsFiles, ANetworkPath_AndOneThatIsNotUtf8_AreRefusedByName) {
  EXPECT_THAT(Store::open({.data_dir = R"(\\localhost\share\data)"}).error().message(),
              HasSubstr("is on a network drive"));
  EXPECT_THAT(Store::open({.data_dir = directory("caf\xe9")}).error().message(),
              HasSubstr("is not UTF-8"));
}

TEST_F(WindowsFiles, AFileThatAScannerHoldsForAMoment_IsOpenedRenamedReplacedAndRemoved) {
  const std::string one = directory("one"), other = directory("other");
  const auto rename = [&] { return files_.rename(one, other, wal::RenameMode::kReplace); };
  expect_to_outlast_scanner(one, [&] { return files_.open(one, wal::OpenMode::kReadWrite); });
  expect_to_outlast_scanner(one, [&] { return port::open_input(one); });
  expect_to_outlast_scanner(one, rename);
  ASSERT_TRUE(files_.open(one, wal::OpenMode::kCreate));
  expect_to_outlast_scanner(other, rename);
  expect_to_outlast_scanner(other, [&] { return files_.remove(other); });
  EXPECT_THAT(files_.list(directory("")).value(), testing::IsEmpty());
}

TEST_F(WindowsFiles, ADirectoryWhoseRemovedFileAScannerStillReads_IsRemovedOnceThatEnds) {
  const std::string folder = directory("folder");
  const std::string file = folder + "/file";
  ASSERT_TRUE(files_.create_directories(folder));
  port::Handle read = port::open_handle(port::long_path(file), GENERIC_READ, OPEN_ALWAYS, 0);
  EXPECT_EQ(files_.remove_directory(folder).error(), boost::system::errc::directory_not_empty);
  ASSERT_TRUE(files_.remove(file));
  auto done = std::async(std::launch::async, [&] { return files_.remove_directory(folder); });
  (void)done.wait_for(milliseconds{200});  // Only NTFS lets it end while the file is read.
  read.reset();
  EXPECT_TRUE(done.get());
}

TEST_F(WindowsFiles, AFileThatAScannerHasMapped_IsRemovedOnceThatEnds) {
  const std::string file = directory("file");
  ASSERT_TRUE(files_.open(file, wal::OpenMode::kCreate).value()->truncate(1));
  port::Handle mapping(
      ::CreateFileMappingW(port::open_handle(port::long_path(file), GENERIC_READ).get(), nullptr,
                           PAGE_READONLY, 0, 0, nullptr));
  ASSERT_TRUE(mapping);
  auto done = std::async(std::launch::async, [&] { return files_.remove(file); });
  (void)done.wait_for(milliseconds{200});
  mapping.reset();
  EXPECT_TRUE(done.get());
  EXPECT_THAT(files_.list(directory("")).value(), testing::IsEmpty());
}

TEST_F(WindowsFiles, AFileThatStaysHeld_IsBusyAfterSomeSeconds) {
  const port::Handle held = hold(directory("file"));
  EXPECT_EQ(files_.open(directory("file"), wal::OpenMode::kRead).error(),
            boost::system::errc::device_or_resource_busy);
}

}  // namespace
}  // namespace cairn::kv
