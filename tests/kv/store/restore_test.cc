// A program backs up, verifies and restores its store without kvctl.
#include "cairn/kv/restore.h"

#include <fstream>
#include <iterator>
#include <map>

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
  std::map<std::string, std::string> files() const {
    std::map<std::string, std::string> all;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(directory())) {
      if (!entry.is_regular_file()) continue;
      std::ifstream file(entry.path(), std::ios::binary);
      all[entry.path()].assign(std::istreambuf_iterator<char>(file), {});
    }
    return all;
  }
  Result<DirectoryContents> read_all(const ReadDirectoryOptions& wanted = {}) const {
    return read_directory(directory(), wanted,
                          [](const Item& item) { return item.value == item.key; });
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

TEST_F(RestoreTest, Directory_IsReadOnceItIsClosed_AndStaysAsItWas) {
  open();
  for (const std::string key : {"a/1", "a/2", "b/1"}) put(key, key);
  EXPECT_EQ(read_all().error().code, Errc::kLocked);
  EXPECT_NE(read_all().error().detail.find("close that store"), std::string::npos);
  close();
  const auto before = files();
  EXPECT_EQ(read_all().value().items, 3u);
  EXPECT_TRUE(read_all().value().lacks.empty());
  EXPECT_EQ(read_all({.prefix = "a/"}).value().items, 2u);
  EXPECT_EQ(read_directory(directory(), {}, [](const Item&) { return false; }).value().items, 1u);
  EXPECT_TRUE(files() == before);
  EXPECT_EQ(read_directory(directory(), {}, nullptr).error().code, Errc::kBadRequest);
  EXPECT_FALSE(read_directory(directory("none"), {}, [](const Item&) { return true; }));
  EXPECT_FALSE(std::filesystem::exists(directory("none")));
}

TEST_F(RestoreTest, DamagedTable_CostsOnlyTheKeysOfOneBlock) {
  open();
  for (int first = 0; first < 10'000; first += 1000) {
    WriteBatch batch;
    for (int i = first; i < first + 1000; ++i) batch.put(std::to_string(i), std::to_string(i));
    store().write(batch).value();
  }
  store().compact().value();
  close();
  std::pair<std::size_t, std::string> largest_table;
  for (const auto& [path, bytes] : files())
    if (path.ends_with(".ldb")) largest_table = std::max(largest_table, {bytes.size(), path});
  damage(largest_table.second, static_cast<std::streamoff>(largest_table.first / 2));
  const DirectoryContents saved = read_all().value();
  EXPECT_GT(saved.items, 9000u);
  EXPECT_LT(saved.items, 10'000u);
  EXPECT_FALSE(saved.lacks.empty());
}

TEST_F(RestoreTest, StoreThatIsTooDamagedToOpen_NamesTheWayToItsKeys) {
  open();
  put("k", "k");
  close();
  damage(directory() + "/wal/wal-0000000000000001", 300);
  const auto refused = Store::open(options());
  ASSERT_FALSE(refused);
  EXPECT_NE(refused.error().detail.find("read_directory"), std::string::npos)
      << refused.error().message();
  EXPECT_EQ(read_all().value().items, 1u);
}

}  // namespace
}  // namespace cairn::kv
