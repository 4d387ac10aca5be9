// Cairn's reader finds in tables what LevelDB's own reader does.
#include <gtest/gtest.h>
#include <leveldb/table.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/storage/common/file_names.h"
#include "kv/engine/storage/leveldb/leveldb_env.h"
#include "kv/engine/storage/leveldb/leveldb_slice.h"
#include "kv/engine/storage/tables/run_walk.h"
#include "wal/memory_file_system.h"

namespace cairn::kv::test {
namespace {

class TableReader : public ::testing::Test {
 protected:
  struct Record {
    std::string key;
    std::uint64_t sequence = 0;
    bool removed = false;
    std::string value;
    bool operator==(const Record&) const = default;
  };
  using Records = std::vector<Record>;

  /// Returns the tables that the manifest names, and counts its split keys.
  std::shared_ptr<const TableSet> tables() {
    const auto file = disk_.open(manifest_in_use(disk_, "d"), wal::OpenMode::kRead).value();
    const Manifest manifest = read_manifest(*file);
    split_keys_ += manifest.split_keys.size();
    TableCatalog catalog(context_);
    const std::string edit = from_records(compacted_manifest(*file, manifest.end).value(), 0);
    EXPECT_TRUE(catalog.apply(edit, true).ok());
    return catalog.current();
  }

  void read_with_leveldb(const ListedTable& listed, Records& records) {
    leveldb::RandomAccessFile* opened = nullptr;
    ASSERT_TRUE(
        env_.NewRandomAccessFile("d/" + numbered_name(listed.number, ".ldb"), &opened).ok());
    const std::unique_ptr<leveldb::RandomAccessFile> file(opened);
    leveldb::Table* parsed = nullptr;
    ASSERT_TRUE(leveldb::Table::Open({}, file.get(), listed.bytes, &parsed).ok());
    const std::unique_ptr<leveldb::Table> table(parsed);
    const std::unique_ptr<leveldb::Iterator> at(table->NewIterator({}));
    for (at->SeekToFirst(); at->Valid(); at->Next()) {
      const std::string_view key = view_of(at->key());
      const auto tag = load_le<std::uint64_t>(&key[key.size() - kKeyTagBytes]);
      records.push_back({std::string(key.substr(0, key.size() - kKeyTagBytes)), tag >> 8,
                         (tag & 0xff) == 0, at->value().ToString()});
    }
    ASSERT_TRUE(at->status().ok());
  }

  static Records seen_at(const Records& all, std::uint64_t sequence) {
    Records seen;
    for (const Record& record : all)
      if (record.sequence <= sequence && (seen.empty() || seen.back().key != record.key))
        seen.push_back(record);
    return seen;
  }

  /// Walks the run in both directions, and seeks and gets each key that it has in any version.
  static void compare(const TableRun& run, const Records& all, std::uint64_t sequence) {
    const Records seen = seen_at(all, sequence);
    RunWalk::Shared shared{.sequence = sequence, .fills_cache = true};
    RunWalk walk(run, shared);
    const auto shows = [&](bool has_moved, std::ptrdiff_t i) {
      if (i < 0 || i == std::ssize(seen)) return !has_moved;
      return has_moved && walk.key == seen[i].key && walk.removed == seen[i].removed &&
             walk.value == seen[i].value;
    };
    for (std::ptrdiff_t i = 0; i <= std::ssize(seen); ++i)
      ASSERT_TRUE(shows(i == 0 ? walk.seek({}) : walk.next(), i)) << i;
    for (std::ptrdiff_t last = std::ssize(seen) - 1, i = last; i >= -1; --i)
      ASSERT_TRUE(shows(i == last ? walk.seek_below({}) : walk.prev(), i)) << i;
    const TableSet set{{run}};
    for (const Record& record : seen_at(all, kNewestVersions)) {
      for (const std::string& key : {record.key, record.key + '\0'}) {
        const auto at = std::ranges::lower_bound(seen, key, {}, &Record::key);
        ASSERT_TRUE(shows(walk.seek(key), at - seen.begin())) << key;
        ASSERT_TRUE(shows(walk.seek_below(key), at - seen.begin() - 1)) << key;
        Found found = Found::kUnknown;
        std::string value;
        ASSERT_TRUE(set.find(key, sequence, &found, &value).ok());
        const bool is_known = at != seen.end() && at->key == key;
        ASSERT_EQ(found, !is_known     ? Found::kUnknown
                         : at->removed ? Found::kAbsent
                                       : Found::kPresent);
        ASSERT_TRUE(found != Found::kPresent || value == at->value) << key;
      }
    }
    EXPECT_TRUE(shared.status.ok());
  }

  void compare_all_tables() {
    const std::shared_ptr<const TableSet> set = tables();
    for (const TableRun& run : set->runs) {
      Records all;
      for (const auto& table : run.tables) read_with_leveldb(table->listed(), all);
      compared_tables_ += run.tables.size();
      compare(run, all, kNewestVersions);
      for (int i = 0; i < 3; ++i) compare(run, all, all[random_() % all.size()].sequence);
    }
  }

  /// A snapshot makes LevelDB keep all versions.
  void write_versions(leveldb::Options options, int keys, int versions, std::size_t value_bytes) {
    disk_.load({});
    options.create_if_missing = true;
    options.env = &env_;
    ASSERT_TRUE(env_.NewLogger({}, &options.info_log).ok());
    const std::unique_ptr<leveldb::Logger> logger(options.info_log);
    leveldb::DB* opened = nullptr;
    ASSERT_TRUE(leveldb::DB::Open(options, "d", &opened).ok());
    const std::unique_ptr<leveldb::DB> db(opened);
    const leveldb::Snapshot* const snapshot = db->GetSnapshot();
    for (int i = 1; i <= versions; ++i) {
      const std::size_t number = random_() % keys;
      const std::string key = std::string(number % 3 * 9, 'k') + std::to_string(number);
      const std::string value = std::to_string(i) + std::string(random_() % value_bytes, 'v');
      ASSERT_TRUE((random_() % 4 == 0 ? db->Delete({}, key) : db->Put({}, key, value)).ok());
      if (i % (versions / 7) == 0) {
        ASSERT_TRUE(db->Write({}, nullptr).ok());
      }
      env_.drain();
    }
    db->ReleaseSnapshot(snapshot);
  }

  wal::MemoryFileSystem disk_;
  LevelDbEnv env_{disk_, "d", nullptr, [] {}, [] { return 0.0; }};
  const std::unique_ptr<const leveldb::FilterPolicy> filter_{leveldb::NewBloomFilterPolicy(10)};
  TableContext context_{disk_, "d", env_.health(), *filter_, {256U << 10, 2}};
  std::mt19937_64 random_{1};
  std::size_t compared_tables_ = 0, split_keys_ = 0;
};

TEST_F(TableReader, TablesOfEveryRelease) {
  namespace fs = std::filesystem;
  for (const fs::path& folder : fs::recursive_directory_iterator(CAIRN_KEPT_DATA)) {
    if (!fs::exists(folder / "CURRENT")) continue;
    SCOPED_TRACE(folder.string());
    wal::MemoryFileSystem::Image image{.directories = {"d"}};
    for (const fs::directory_entry& file : fs::directory_iterator(folder)) {
      if (!file.is_regular_file()) continue;
      std::ifstream in(file.path(), std::ios::binary);
      image.files["d/" + file.path().filename().string()].assign(std::istreambuf_iterator(in), {});
    }
    disk_.load(std::move(image));
    compare_all_tables();
  }
  EXPECT_GE(compared_tables_, 50U);
}

TEST_F(TableReader, TablesWithAndWithoutCompressionAndFilter) {
  for (int kind = 0; kind < 4; ++kind) {
    SCOPED_TRACE(kind);
    leveldb::Options options;
    options.compression = kind % 2 == 0 ? leveldb::kNoCompression : leveldb::kSnappyCompression;
    options.filter_policy = kind < 2 ? nullptr : filter_.get();
    write_versions(options, kind == 3 ? 5 : 300, 1400, 400);
    compare_all_tables();
  }
  EXPECT_GE(compared_tables_, 8U);
}

TEST_F(TableReader, VersionsOfOneKeyThatFillSeveralTables) {
  leveldb::Options options;
  options.compression = leveldb::kNoCompression;
  options.filter_policy = filter_.get();
  options.max_file_size = 1U << 20;
  write_versions(options, 2, 700, 30'000);
  compare_all_tables();
  EXPECT_GT(split_keys_, 0U);
}

TEST(KeyIndex, FindsWhatABinarySearchDoes) {
  std::mt19937_64 random(1);
  const auto some_key = [&random] {
    std::string key(random() % 3 * 10, 'p');
    for (std::size_t left = random() % 12; left > 0; --left) key += "\0\1a\xff"[random() % 4];
    return key;
  };
  for (const std::size_t size : {1, 2, 15, 16, 17, 256, 257, 5000}) {
    for (const std::string prefix : {"", "pppp"}) {
      std::vector<std::string> keys(size);
      for (std::string& key : keys) key = prefix + some_key();
      std::ranges::sort(keys);
      const KeyIndex index(std::vector<std::string_view>(keys.begin(), keys.end()));
      for (int i = 0; i < 2000; ++i) {
        const std::string key = i % 2 == 0 ? some_key() : keys[random() % size];
        const std::size_t place = std::ranges::lower_bound(keys, key) - keys.begin();
        ASSERT_EQ(index.lower_bound(key), place) << size << " keys";
        ASSERT_TRUE(place == size || index.is_at(place, key) == (keys[place] == key));
      }
    }
  }
}

}  // namespace
}  // namespace cairn::kv::test
