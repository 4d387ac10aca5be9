// A program backs up, verifies and restores its store without kvctl.
#include "cairn/kv/restore.h"

#include <algorithm>
#include <fstream>
#include <iterator>
#include <map>

#include "tests/kv/store/threads.h"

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
      all[entry.path().generic_string()].assign(std::istreambuf_iterator<char>(file), {});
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

TEST_F(RestoreTest, RestoredAlone_StillWantsThreeReplicasOnceItGrows) {
  open();
  ASSERT_TRUE(restore({.backup = take_backup(), .data_dir = directory("new")}));
  EXPECT_EQ(open(options("new")).cluster().replicas, 3u);
}

TEST_F(RestoreTest, WrongInput_IsRefusedBeforeAnythingIsMade) {
  open();
  put("k", "v");
  const std::string backup = take_backup(), target = directory("new");
  EXPECT_EQ(restore({.backup = backup}).error().code, Errc::kConfiguration);
  EXPECT_EQ(restore({.backup = backup, .data_dir = target, .replicas = 99}).error().code,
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

/// Four value files, each with every fourth of 400 keys.
class ValueFilesTest : public RestoreTest {
 protected:
  static std::string value_of(const std::string& key) { return key + std::string(2000, '.'); }
  void fill() {
    for (int file = 0; file < 4; ++file) {
      Options uncompressed = options();
      uncompressed.compress = false;
      open(uncompressed);
      ASSERT_TRUE(eventually(store(), [this] { return store().status().feature_level >= 7; }));
      WriteBatch batch;
      for (int i = file; i < 400; i += 4) batch.put(std::to_string(i), value_of(std::to_string(i)));
      store().write(batch).value();
      store().compact().value();
      close();
    }
  }
  static std::vector<std::string> value_files_in(const std::string& data_dir) {
    std::vector<std::string> paths;
    for (const auto& entry : std::filesystem::directory_iterator(data_dir + "/engine"))
      if (entry.path().extension() == ".val") paths.push_back(entry.path().generic_string());
    return paths;
  }
  DirectoryContents salvage() const {
    const auto is_whole = [](const Item& item) { return item.value == value_of(item.key); };
    return read_directory(directory(), {}, is_whole).value();
  }
};

TEST_F(ValueFilesTest, Damage_IsNamedByVerify_AndCostsOnlyTheValuesThatItHits) {
  fill();
  EXPECT_EQ(verify_directory(directory()).value().value_files, 4u);
  EXPECT_EQ(salvage().items, 400u);
  const std::vector<std::string> paths = value_files_in(directory());
  damage(paths.at(0), 1000);
  damage(paths.at(0), 150'000);
  const DirectoryReport damaged = verify_directory(directory()).value();
  ASSERT_FALSE(damaged.findings.empty());
  EXPECT_EQ(damaged.findings[0].file, paths[0]);
  EXPECT_EQ(salvage().items, 398u);

  std::filesystem::remove(paths.at(1));
  const std::vector<Finding> findings = verify_directory(directory()).value().findings;
  EXPECT_EQ(std::ranges::count(findings, paths[1], &Finding::file), 1);
  const DirectoryContents saved = salvage();
  EXPECT_EQ(saved.items, 298u);
  ASSERT_EQ(saved.lacks.size(), 1u);
  EXPECT_NE(saved.lacks[0].find("102 keys cannot be read"), std::string::npos) << saved.lacks[0];
}

TEST_F(ValueFilesTest, FileThatACrashLeft_IsNoDamage) {
  fill();
  std::ofstream(directory() + "/engine/000900.val") << "half a fi";
  const DirectoryReport report = verify_directory(directory()).value();
  EXPECT_TRUE(report.findings.empty());
  // A stop that gives up on a slow disk may leave further files.
  const auto names_it = [](const std::string& note) {
    return note.find("000900.val") != std::string::npos;
  };
  EXPECT_EQ(std::ranges::count_if(report.notes, names_it), 1);
}

TEST_F(ValueFilesTest, StoreThatWritesNone_StillReadsThem_AndItsBackupHasTheirValues) {
  fill();
  open({.data_dir = directory(), .value_file_threshold = 0});
  put("more", value_of("more"));
  open({.data_dir = directory(), .value_file_threshold = 0});  // A close flushes.
  EXPECT_EQ(value_files_in(directory()).size(), 4u);
  restore({.backup = take_backup(), .data_dir = directory("new")}).value();
  open(options("new"));
  EXPECT_EQ(get("7"), value_of("7"));
  EXPECT_EQ(get("more"), value_of("more"));
}

TEST_F(RestoreTest, StoreThatIsTooDamagedToOpen_NamesTheWayToItsKeys) {
  open();
  put("k", "k");
  store().compact().value();  // The key must be in a table, and a stop may give up its flush.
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
