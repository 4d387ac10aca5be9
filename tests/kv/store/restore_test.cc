// A program backs up, verifies and restores its store without kvctl.
#include "cairn/kv/restore.h"

#include <fstream>

#include "tests/kv/store/support.h"

namespace cairn::kv {
namespace {

class RestoreTest : public StoreFixture {
 protected:
  std::string take_backup() {
    std::string path = directory("monday.cairn");
    std::ofstream file(path, std::ios::binary);
    store().backup([&](std::string_view piece) { return bool(file << piece); }).value();
    return path;
  }
  static void damage(const std::string& path, std::streamoff offset) {
    std::fstream(path, std::ios::binary | std::ios::in | std::ios::out).seekp(offset) << "damage";
  }
};

TEST_F(RestoreTest, Backup_BecomesAStoreWithItsKeysAndRevisions) {
  const Revision written = open().put("k", "v").value().revision;
  const std::string backup = take_backup();
  put("later", "lost");
  EXPECT_EQ(verify_backup(backup).value().items, 1u);
  std::uint64_t progress = 0;
  const auto restored = restore({.backup = backup, .data_dir = directory("new")},
                                [&](std::uint64_t done, std::uint64_t) { progress = done; });
  EXPECT_EQ(restored.value().items, 1u);
  EXPECT_GT(progress, 0u);
  EXPECT_EQ(open(options("new")).get("k").value()->mod_revision, written);
  EXPECT_EQ(get("later"), "-");
}

TEST_F(RestoreTest, WrongInput_IsRefusedBeforeAnythingIsMade) {
  open();
  put("k", "v");
  const std::string backup = take_backup(), target = directory("new");
  EXPECT_EQ(restore({.backup = backup}).error().code, Errc::kConfiguration);
  EXPECT_EQ(restore({.backup = backup, .data_dir = target, .replicas = 0}).error().code,
            Errc::kConfiguration);
  EXPECT_FALSE(restore({.backup = backup, .data_dir = directory()}));
  damage(backup, 100);
  EXPECT_EQ(verify_backup(backup).error().code, Errc::kCorrupt);
  EXPECT_EQ(restore({.backup = backup, .data_dir = target}).error().code, Errc::kCorrupt);
  EXPECT_FALSE(std::filesystem::exists(target));
  EXPECT_EQ(get("k"), "v");
}

TEST_F(RestoreTest, Directory_IsVerifiedOnceItIsClosed) {
  open();
  put("k", "v");
  EXPECT_EQ(verify_directory(directory()).error().code, Errc::kLocked);
  close();
  EXPECT_TRUE(verify_directory(directory()).value().findings.empty());
  damage(directory() + "/wal/wal-0000000000000001", 300);
  EXPECT_EQ(verify_directory(directory()).value().findings.size(), 1u);
}

}  // namespace
}  // namespace cairn::kv
