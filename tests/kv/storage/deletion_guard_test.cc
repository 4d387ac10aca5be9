// A deleted key stays deleted although a merge ends a table between its deletion and its value.
//
// The stories use real tables. A filler takes up all of the first table but the last few records,
// so the merge cuts exactly among the records of one long key.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/storage/database.h"
#include "kv/engine/storage/leveldb/manifest.h"
#include "wal/manual_executor.h"
#include "wal/memory_file_system.h"
#include "wal/thread_executor.h"

namespace cairn::kv::test {
namespace {

class SplitKey : public ::testing::Test {
 protected:
  using Records = std::map<std::string, std::optional<std::string>>;
  static constexpr std::size_t kTableBytes = 1u << 20, kKeyBytes = 8u << 10;

  void open(wal::Executor* background = nullptr,
            TableCompression compression = TableCompression::kOff) {
    std::string detail;
    database_.reset();
    const EngineOptions options{.write_buffer_bytes = 4 * kTableBytes, .compression = compression};
    auto opened = Database::open(disk_, "d", options, background, &detail);
    ASSERT_TRUE(opened) << detail;
    database_ = std::move(*opened);
  }
  std::unique_ptr<leveldb::DB> open_plain_leveldb(LevelDbEnv& env) {
    leveldb::Options options;
    options.create_if_missing = options.paranoid_checks = true;
    options.env = &env;
    EXPECT_TRUE(env.NewLogger({}, &options.info_log).ok());
    logger_.reset(options.info_log);
    options.max_file_size = kTableBytes;
    options.compression = leveldb::kNoCompression;
    leveldb::DB* opened = nullptr;
    EXPECT_TRUE(leveldb::DB::Open(options, "d", &opened).ok());
    return std::unique_ptr<leveldb::DB>(opened);
  }
  static RecordBatch batch_of(const Records& records) {
    RecordBatch batch;
    for (const auto& [key, value] : records) value ? batch.put(key, *value) : batch.remove(key);
    return batch;
  }
  /// Makes one table of the records.
  bool store(const Records& records) {
    if (!database_->write(batch_of(records), {})) return false;
    std::promise<bool> done;
    database_->flush([&done](const auto& point) { done.set_value(point.has_value()); });
    return done.get_future().get();
  }
  /// The first table has room for the filler and so many records of the key.
  [[nodiscard]] Records first_records(std::size_t records_before_the_cut = 1) const {
    const std::size_t filler = kTableBytes + kKeyBytes / 2 - records_before_the_cut * kKeyBytes;
    return {{"a", std::string(filler, 'f')}, {key_, "old"}, {"z", "1"}};
  }
  /// The last key gives the table a range in which merge_at() can miss.
  [[nodiscard]] Records change(std::optional<std::string> value) const {
    return {{key_, std::move(value)}, {"z", "2"}};
  }
  void merge_at(const std::string& key) {
    database_->merge_at(key);
    for (std::uint64_t before = 0; std::exchange(before, disk_.changes()) != before;) {
      std::promise<void> passed;
      thread_.post([&passed] { passed.set_value(); });
      passed.get_future().wait();
    }
  }
  void merge_the_changes() { merge_at("m"); }
  /// Has LevelDB merge a newer table into the key's first table, and leave the second one alone.
  void merge_the_first_table() {
    ASSERT_TRUE(store(beside_the_filler_));
    merge_at("a1");
  }
  std::set<std::string> split_keys() {
    return read_manifest(**disk_.open(manifest_in_use(disk_, "d"), wal::OpenMode::kRead))
        .split_keys;
  }

  /// Returns what a get finds, after checking that walks in both directions agree with it.
  std::string read(const Moment& moment = nullptr) const {
    std::string value;
    if (!database_->get(key_, &value, moment).value()) value = "absent";
    Cursor cursor(*database_, {}, moment, false, Cursor::Begin::kNowhere);
    const auto walked = [&] { return cursor.key() == key_ ? cursor.value() : "absent"; };
    cursor.seek("b");
    EXPECT_EQ(walked(), value) << "after a seek";
    cursor.seek_below("y");
    EXPECT_EQ(walked(), value) << "after a seek from above";
    for (cursor.seek("a"); cursor.key() < "b";) cursor.next();
    EXPECT_EQ(walked(), value) << "on the way up";
    for (cursor.seek_below({}); cursor.key() > "y";) cursor.prev();
    EXPECT_EQ(walked(), value) << "on the way down";
    return value;
  }

  const std::string key_ = std::string(kKeyBytes, 'k');
  const Records beside_the_filler_{{"a0", "1"}, {"a2", "1"}};
  wal::MemoryFileSystem disk_;
  wal::ThreadExecutor thread_{"background"};
  std::unique_ptr<leveldb::Logger> logger_;
  std::unique_ptr<Database> database_;
};

TEST_F(SplitKey, DeletedUnderASnapshot_StaysDeleted_WhenItsFirstTableIsMergedAlone) {
  open();
  ASSERT_TRUE(store(first_records()));
  Moment before = database_->moment();
  ASSERT_TRUE(store(change(std::nullopt)));
  merge_the_changes();
  ASSERT_EQ(split_keys().size(), 1u);
  EXPECT_EQ(read(before), "old");
  before.reset();
  merge_the_first_table();
  EXPECT_TRUE(split_keys().empty()) << "LevelDB has not dropped the deletion";
  EXPECT_EQ(read(), "absent");
  open();
  EXPECT_EQ(read(), "absent");
}

TEST_F(SplitKey, RepairedByAFlushInParts_StaysDeleted) {
  wal::ManualExecutor background;
  open(&background);
  const auto flush = [&](const Records& records) {
    ASSERT_TRUE(database_->write(batch_of(records), {}));
    database_->flush([](const auto& point) { EXPECT_TRUE(point); });
    background.run_all();
  };
  flush(first_records());
  Moment before = database_->moment();
  flush(change(std::nullopt));
  Records run{{std::string(1, '\0'), "below"}, {"zz", "above"}};
  for (int i = 0; i < 100; ++i)
    run[std::string(kGenerationPrefixBytes + 1, '\1') + std::to_string(i)] =
        std::string(kTableBytes / 40, 'v');
  ASSERT_TRUE(database_->write(batch_of(run), {}));
  database_->merge_at("m");
  background.run_all();
  EXPECT_EQ(split_keys().size(), 1u);
  EXPECT_EQ(database_->flusher().flushes_in_parts(), 1u);
  before.reset();
  flush(beside_the_filler_);
  for (int level = 0; level < 2; ++level) {
    database_->merge_at("a1");
    background.run_all();
  }
  EXPECT_TRUE(split_keys().empty()) << "LevelDB has not dropped the deletion";
  EXPECT_EQ(read(), "absent");
  background.run_all();
  database_.reset();
}

TEST_F(SplitKey, FirstTableEndsWithAValueBehindTheDeletion_StaysDeleted) {
  open();
  ASSERT_TRUE(store(first_records(2)));
  Moment before = database_->moment();
  ASSERT_TRUE(database_->write(batch_of({{key_, "newer"}}), {}));
  auto between = database_->lasting_moment();  // It makes the flush write both versions.
  ASSERT_TRUE(store(change(std::nullopt)));
  merge_the_changes();
  ASSERT_EQ(split_keys().size(), 1u);
  EXPECT_EQ(read(between->get()), "newer");
  before.reset();
  between.reset();
  merge_the_first_table();
  EXPECT_EQ(read(), "absent");
}

TEST_F(SplitKey, SnapshotsAfterTheDeletion_DoNotSeeTheOldValue_EvenIfTheKeyExistsAgain) {
  for (const bool exists_again : {false, true}) {
    SCOPED_TRACE(exists_again);
    database_.reset();
    disk_.load({});
    open();
    ASSERT_TRUE(store(first_records(exists_again ? 2 : 1)));
    Moment before = database_->moment();
    ASSERT_TRUE(database_->write(batch_of({{key_, std::nullopt}}), {}));
    const auto deleted = database_->lasting_moment();
    ASSERT_TRUE(store(exists_again ? change("again") : Records{{"z", "2"}}));
    const Moment latest = database_->moment();
    merge_the_changes();
    ASSERT_EQ(split_keys().size(), 1u);
    before.reset();
    merge_the_first_table();
    EXPECT_EQ(read(deleted->get()), "absent");
    EXPECT_EQ(read(latest), exists_again ? "again" : "absent");
    EXPECT_EQ(read(), exists_again ? "again" : "absent");
  }
}

TEST_F(SplitKey, NextMergeComesBeforeAnyFlush_StaysDeleted_AndACompactionFreesItsSpace) {
  open(&thread_);
  ASSERT_TRUE(store(first_records()));
  Moment before = database_->moment();
  ASSERT_TRUE(store(beside_the_filler_) && store(beside_the_filler_));  // The second is in level 0.
  ASSERT_TRUE(store(change(std::nullopt)));
  ASSERT_TRUE(database_->between_flushes([&] {
    merge_the_changes();
    EXPECT_EQ(split_keys().size(), 1u);
    before.reset();
    merge_at("a1");
    merge_at("a1");
    EXPECT_EQ(database_->level0_files(), 0);
    EXPECT_EQ(read(), "absent");
  }));
  ASSERT_TRUE(database_->compact(KeyRange{"b", "y"}));
  EXPECT_EQ(read(), "absent");
  EXPECT_LT(database_->table_bytes(KeyRange{"b", "y"}), kKeyBytes);
}

TEST_F(SplitKey, PowerCutAtAnyStepOfTheMergeAndItsRepair_StaysDeleted) {
  int left_split = 0;
  for (std::uint64_t step = 1;; ++step) {
    SCOPED_TRACE(step);
    database_.reset();
    disk_.load({});
    open();
    ASSERT_TRUE(store(first_records()));
    Moment before = database_->moment();
    ASSERT_TRUE(store(change(std::nullopt)));
    const std::uint64_t changes = disk_.changes();
    disk_.fail_changes(step, EIO);
    merge_the_changes();
    const bool has_ended = disk_.changes() - changes < step;
    before.reset();
    database_.reset();
    disk_.crash(wal::MemoryFileSystem::Crash::kRandom, step);
    left_split += split_keys().empty() ? 0 : 1;
    open();
    merge_the_first_table();
    ASSERT_EQ(read(), "absent");
    if (has_ended) break;
  }
  EXPECT_GT(left_split, 3);
}

TEST_F(SplitKey, FlushThatTurnsCompressionOn_RepairsFirst) {
  open(&thread_, TableCompression::kOnceAllowed);
  ASSERT_TRUE(store(first_records()));
  Moment before = database_->moment();
  ASSERT_TRUE(store(change(std::nullopt)));
  const Moment deleted = database_->moment();
  database_->allow_compression();
  merge_the_changes();
  ASSERT_EQ(split_keys().size(), 1u);
  before.reset();
  merge_the_first_table();
  EXPECT_EQ(read(deleted), "absent");
  EXPECT_EQ(read(), "absent");
  EXPECT_LT(database_->table_bytes("a"), kTableBytes / 4) << "the filler is not compressed";
}

// Plain LevelDB writes the directory, as every release up to 0.5.0 does. The split is in level 1,
// so the very first merge of the next start takes the first table, and level 0 has no room before.
TEST_F(SplitKey, LeftByAnEarlierReleaseWithAFullLevel0_IsRepairedBeforeTheFirstMerge) {
  wal::MemoryFileSystem::Image left;
  {
    wal::ManualExecutor background;
    LevelDbEnv env(
        disk_, "d", &background, [] {}, [] { return 0.0; });
    const std::unique_ptr<leveldb::DB> db = open_plain_leveldb(env);
    const auto make_table = [&](const Records& records) {
      leveldb::WriteBatch batch;
      for (const auto& [key, value] : records) value ? batch.Put(key, *value) : batch.Delete(key);
      EXPECT_TRUE(db->Write({}, &batch).ok() && db->Write({}, nullptr).ok());
      background.run_one();
    };
    make_table(beside_the_filler_);  // In level 2, it keeps the next table in level 1.
    make_table(first_records());
    const leveldb::Snapshot* const before = db->GetSnapshot();
    make_table(change(std::nullopt));
    std::string ignored;
    while (background.pending() == 0) (void)db->Get({}, "m", &ignored);
    background.run_all();
    db->ReleaseSnapshot(before);
    for (std::uint64_t i = 0; i < kLevel0StopFiles; ++i) make_table(beside_the_filler_);
    left = disk_.image();
    background.run_all();
  }
  disk_.load(left);
  ASSERT_EQ(split_keys().size(), 1u);
  open();
  EXPECT_LT(database_->level0_files(), 4);
  EXPECT_EQ(read(), "absent");
}

TEST_F(SplitKey, LogOfManyDeletions_IsReadByLevelDb) {
  std::vector<std::string> keys;
  Records records;
  for (std::size_t size = 1; size < 9000; size += 211) records[keys.emplace_back(size, 'k')] = "v";
  open();
  records["stays"] = "v";
  ASSERT_TRUE(store(records));
  database_.reset();
  const Manifest manifest =
      read_manifest(**disk_.open(manifest_in_use(disk_, "d"), wal::OpenMode::kRead));
  LevelDbEnv env(
      disk_, "d", nullptr, [] {}, [] { return 0.0; });
  env.replay_log(manifest.log_number, log_of_deletions(keys, manifest.last_sequence + 1));
  const std::unique_ptr<leveldb::DB> db = open_plain_leveldb(env);
  std::string value;
  for (const std::string& key : keys) EXPECT_TRUE(db->Get({}, key, &value).IsNotFound());
  EXPECT_TRUE(db->Get({}, "stays", &value).ok());
}

}  // namespace
}  // namespace cairn::kv::test
