// Large values lie in files beside the tables. Nobody who reads can tell, whatever crashes or is
// collected meanwhile, and the files take no more space than they must.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/core/look.h"
#include "kv/engine/storage/database.h"
#include "kv/engine/storage/leveldb/merge_backlog.h"
#include "kv/engine/storage/values/value_format.h"
#include "tests/kv/engine/fixture.h"
#include "tests/kv/engine/stream.h"

namespace cairn::kv::test {
namespace {

using ValueDisk = wal::MemoryFileSystem;
constexpr std::size_t kFiledFrom = 100;

EngineOptions with_value_files(std::size_t threshold = kFiledFrom) {
  EngineOptions options = small_options();
  options.value_file_threshold = threshold;
  options.open_value_files_max = 16;
  return options;
}

std::vector<std::string> value_files_in(ValueDisk& disk, const std::string& directory) {
  std::vector<std::string> names = disk.list(directory).value();
  std::erase_if(names, [](const std::string& name) { return !value_file_number(name); });
  return names;
}

/// The files on the disk are the recorded ones, and their counts are exact.
void expect_exact_files(ValueDisk& disk, const std::string& directory, const Engine& engine) {
  EXPECT_EQ(value_files_in(disk, directory), engine.database().value_files().names());
  for (const std::string& name : engine.database().value_files().names())
    EXPECT_FALSE(engine.database().check_value_file(name)) << name;
  EXPECT_EQ(engine.metrics().value_files.miscounts, 0u);
}

class ValueFilesTest : public EngineTest {
 protected:
  static constexpr std::size_t kBytes = 1000;
  static constexpr int kKeys = 20;

  ValueFilesTest() {
    restart();
    run(raise_level());
    flush();
  }
  ~ValueFilesTest() override { close(); }

  void restart(const EngineOptions& options = with_value_files()) {
    close();
    open(options);
    engine_->database().allow_value_copies(true);
  }
  void collect_eagerly(EngineOptions options = with_value_files()) {
    options.collects_eagerly = true;
    restart(options);
  }
  /// Nobody waits for this flush, so it collects too.
  bool flush() {
    bool flushed = false;
    engine_->database().flush([&](const auto& point) { flushed = point.has_value(); },
                              FlushPace::kSteady);
    return flushed;
  }
  static std::string key_of(int i) { return "k" + std::to_string(100 + i); }
  void put_and_flush(int from, int to, char letter) {
    for (int i = from; i < to; ++i) run(put(key_of(i), std::string(kBytes, letter)));
    ASSERT_TRUE(flush());
  }
  ValueFileMetrics files() const { return engine_->metrics().value_files; }
  std::vector<std::string> on_disk() { return value_files_in(disk_, "data/engine"); }
  std::string first_path() { return "data/engine/" + on_disk().front(); }
  void expect_exact() { expect_exact_files(disk_, "data/engine", *engine_); }
  void collect_all() {
    while (engine_->database().garbage().has_work(true) &&
           engine_->database().garbage().step(true)) {
    }
  }
};

TEST_F(ValueFilesTest, Threshold_DecidesWhatIsFiled_AndTheDigestDoesNotTell) {
  run(put("below", std::string(kFiledFrom - 1, 'b')));
  ASSERT_TRUE(flush());
  EXPECT_EQ(files().files, 0u);
  run(put("at", std::string(10 * kFiledFrom, 'x')));
  run(put("at", std::string(kFiledFrom, 'a')));
  const std::string buffered = digest();
  ASSERT_TRUE(flush());
  EXPECT_EQ(files().files, 1u);
  EXPECT_LT(files().written_bytes, 2 * kFiledFrom) << "a value that died in the buffer is left out";
  EXPECT_EQ(digest(), buffered);
  EXPECT_EQ(value("at"), std::string(kFiledFrom, 'a'));
}

TEST_F(ValueFilesTest, BelowTheirLevel_NoneIsWritten_AndOldValuesStayWhereTheyAre) {
  close();
  log_.clear();
  disk_.load({});
  restart();
  put_and_flush(0, kKeys, 'a');
  run(raise_level());
  ASSERT_TRUE(flush());
  EXPECT_TRUE(on_disk().empty());
  put_and_flush(0, 1, 'b');
  EXPECT_EQ(on_disk().size(), 1u);
  EXPECT_EQ(value(key_of(1)), std::string(kBytes, 'a'));
  expect_exact();
}

TEST_F(ValueFilesTest, TurnedOff_OldFilesAreStillReadAndCollected) {
  put_and_flush(0, kKeys, 'a');
  restart(with_value_files(0));
  EXPECT_EQ(value(key_of(3)), std::string(kBytes, 'a'));
  put_and_flush(0, kKeys, 'b');
  EXPECT_TRUE(on_disk().empty());
  expect_exact();
}

TEST_F(ValueFilesTest, CountsAndKeyLists_ReadNoValue_AndScansReadAhead) {
  EngineOptions options = with_value_files();
  options.write_buffer_bytes = 8u << 20;
  restart(options);
  constexpr int kMany = 200;
  put_and_flush(0, kMany, 'a');
  const auto view = engine_->view();
  EXPECT_EQ(view->scan(kGroup, {.start = "k1", .count_only = true}).value().count, kMany);
  EXPECT_EQ(view->scan(kGroup, {.keys_only = true}).value().items.size(), kMany);
  EXPECT_EQ(files().reads, 0u);
  for (const bool reverse : {false, true}) {
    const std::uint64_t before = files().reads;
    const auto page = view->scan(kGroup, {.reverse = reverse}).value();
    ASSERT_EQ(page.items.size(), kMany);
    EXPECT_EQ(page.items[7].value, std::string(kBytes, 'a'));
    EXPECT_LT(files().reads - before, kMany / 10);
  }
  EXPECT_GT(engine_->table_bytes(kGroup), kMany * kBytes);
}

TEST_F(ValueFilesTest, CompressibleValues_TakeLessSpace) {
  EngineOptions options = with_value_files();
  options.compression = TableCompression::kOn;
  collect_eagerly(options);
  put_and_flush(0, kKeys, 'a');
  EXPECT_LT(files().bytes, kKeys * kBytes / 4);
  put_and_flush(0, kKeys - 1, 'b');
  EXPECT_GT(files().relocated_bytes, 0u);
  EXPECT_EQ(value(key_of(kKeys - 1)), std::string(kBytes, 'a'));
}

TEST_F(ValueFilesTest, Garbage_GoesAtHalfIfEager_AndAtAThirdOnceWritesPause) {
  collect_eagerly();
  put_and_flush(0, kKeys, 'a');
  put_and_flush(0, kKeys * 2 / 5, 'b');
  EXPECT_EQ(files().relocated_bytes, 0u);
  EXPECT_FALSE(engine_->database().garbage().has_work(false));
  const std::string before = digest();
  collect_all();
  EXPECT_EQ(files().bytes, files().live_bytes);
  EXPECT_EQ(digest(), before);
  put_and_flush(0, kKeys / 5, 'c');
  EXPECT_EQ(files().bytes, files().live_bytes);
  expect_exact();
}

TEST_F(ValueFilesTest, UnderLoad_GarbageStays_UntilAllFilesTakeTwiceTheirLiveBytes) {
  put_and_flush(0, kKeys, 'a');
  put_and_flush(0, kKeys * 3 / 4, 'b');
  EXPECT_EQ(files().relocated_bytes, 0u);
  EXPECT_TRUE(engine_->database().has_value_garbage(true));
  put_and_flush(0, kKeys / 2, 'c');
  EXPECT_GT(files().relocated_bytes, 0u);
  EXPECT_LT(files().bytes, 2 * files().live_bytes);
  expect_exact();
}

TEST_F(ValueFilesTest, WithoutSpaceForCopies_OnlyDeadFilesGo) {
  collect_eagerly();
  engine_->database().allow_value_copies(false);
  put_and_flush(0, kKeys, 'a');
  put_and_flush(1, kKeys, 'b');
  EXPECT_EQ(on_disk().size(), 2u);
  EXPECT_EQ(engine_->database().backlog().pending_bytes, 0u);
  engine_->database().allow_value_copies(true);
  EXPECT_GT(engine_->database().backlog().pending_bytes, kBytes);
  engine_->database().allow_value_copies(false);
  auto view = engine_->view();
  run(remove_prefix("k", kKeys));
  ASSERT_TRUE(flush());
  view.reset();
  engine_->database().allow_value_copies(false);
  EXPECT_TRUE(on_disk().empty());
  EXPECT_EQ(files().relocated_bytes, 0u);
}

TEST_F(ValueFilesTest, WithoutSpaceForCopies_OneFlushDropsAllDeadFiles) {
  engine_->database().allow_value_copies(false);
  constexpr int kMany = 600;  // They fill about ten write buffers.
  put_and_flush(0, kMany, 'a');
  run(remove_prefix("k", kMany));
  ASSERT_TRUE(flush());
  EXPECT_TRUE(on_disk().empty());
}

TEST_F(ValueFilesTest, AwaitedFlush_LeavesTheCollectionToLater) {
  put_and_flush(0, kKeys, 'a');
  run(remove_prefix("k", kKeys - 1));
  ASSERT_TRUE(EngineTest::flush());
  EXPECT_EQ(files().relocated_bytes, 0u);
  EXPECT_TRUE(engine_->database().garbage().has_work(false));
  EXPECT_TRUE(engine_->database().garbage().step(false));
  EXPECT_LT(files().bytes, 2 * kBytes);
}

TEST_F(ValueFilesTest, ManySmallFiles_AreJoined) {
  for (int i = 0; i < 100; ++i) put_and_flush(i, i + 1, 'a');
  EXPECT_LT(on_disk().size(), 40u);
  expect_exact();
}

TEST_F(ValueFilesTest, OpenView_KeepsItsFile_ButNoneThatCameLater) {
  put_and_flush(0, kKeys, 'a');
  auto view = engine_->view();
  for (char letter = 'b'; letter < 'm'; ++letter) put_and_flush(0, kKeys, letter);
  EXPECT_LE(on_disk().size(), 3u);
  EXPECT_GT(files().retired_bytes, kKeys * kBytes);
  EXPECT_EQ(view->get(kGroup, key_of(5)).value().value().value, std::string(kBytes, 'a'));
  view.reset();
  collect_all();
  EXPECT_EQ(files().retired_bytes, 0u);
  expect_exact();
}

TEST_F(ValueFilesTest, InstalledSnapshotsRepairsAndRetiredGroups_LeaveNoValueBehind) {
  put_and_flush(0, kKeys, 'a');
  const std::uint64_t one_copy = files().live_bytes;
  raft::SnapshotMeta meta;
  const auto chunks = chunks_of(*engine_, kGroup, 4000, &meta);
  const auto clean_up = [&] {
    while (engine_->maintain().value()) {
    }
    ASSERT_TRUE(flush());
  };
  ASSERT_FALSE(install_chunks(*engine_, meta, chunks));
  clean_up();
  EXPECT_EQ(files().bytes, one_copy);
  const ItemRecord item{key_of(0), engine_->state_view(kGroup).value()->record(key_of(0)).value()};
  ASSERT_TRUE(engine_->repair(kGroup, group().applied, {&item, 1}));
  ASSERT_TRUE(flush());
  EXPECT_EQ(files().live_bytes, one_copy);
  ASSERT_TRUE(engine_->remove_group(kGroup));
  clean_up();
  EXPECT_TRUE(on_disk().empty());
  expect_exact();
}

TEST_F(ValueFilesTest, EveryFlippedByte_IsFoundByTheCheck) {
  for (const char* key : {"a", "b"}) run(put(key, std::string(kFiledFrom, 'v')));
  ASSERT_TRUE(flush());
  for (std::uint64_t at = 0; at < files().bytes; ++at) {
    disk_.flip_bit(first_path(), at, at % 8);
    const auto fault = engine_->database().check_value_file(on_disk().front());
    EXPECT_TRUE(fault && !fault->unread) << at;
    disk_.flip_bit(first_path(), at, at % 8);
  }
  expect_exact();
}

TEST_F(ValueFilesTest, DamagedValue_IsNeverRead_NorCopied_AndItsFileStays) {
  put_and_flush(0, kKeys, 'a');
  const std::string path = first_path();
  disk_.flip_bit(path, kBytes / 2, 0);
  EXPECT_EQ(engine_->get(kGroup, key_of(0)).error(), EngineError::kCorrupt);
  EXPECT_EQ(engine_->view()->scan(kGroup, {}).error(), EngineError::kCorrupt);
  EXPECT_EQ(engine_->digest(kGroup).error(), EngineError::kCorrupt);
  restart();
  for (int i = 1; i < kKeys; ++i) run(remove(key_of(i)));
  EXPECT_FALSE(flush());
  EXPECT_TRUE(engine_->metrics().corrupt);
  close();
  EXPECT_TRUE(find_engine_damage(disk_, "data/engine").starts_with(path + " at "));
}

TEST_F(ValueFilesTest, MissingOrShortFile_FailsTheStart_WhichRemovesNothing) {
  put_and_flush(0, kKeys, 'a');
  put_and_flush(kKeys, 2 * kKeys, 'b');
  close();
  const std::string path = first_path();
  ASSERT_TRUE(disk_.open("data/engine/000099.val", wal::OpenMode::kCreate));
  disk_.resize_file(path, kBytes);
  EXPECT_EQ(open_error(), EngineError::kCorrupt);
  ASSERT_TRUE(disk_.remove(path));
  EXPECT_EQ(open_error(), EngineError::kCorrupt);
  EXPECT_NE(detail_.find(path), std::string::npos) << detail_;
  EXPECT_EQ(on_disk().size(), 2u);
  EngineOptions options = small_options();
  options.salvages = true;
  restart(options);
  EXPECT_EQ(engine_->get(kGroup, key_of(0)).error(), EngineError::kCorrupt);
  EXPECT_EQ(value(key_of(kKeys)), std::string(kBytes, 'b'));
}

TEST_F(ValueFilesTest, FileThatCannotBeOpenedNow_IsNoDamage) {
  put_and_flush(0, kKeys, 'a');
  ASSERT_EQ(keys().size(), kKeys);
  put_and_flush(kKeys, kKeys + 1, 'b');
  ASSERT_TRUE(engine_->view()->scan(kGroup, {.keys_only = true}));
  disk_.fail(ValueDisk::Call::kOpen, 1, EMFILE, true);
  EXPECT_EQ(engine_->get(kGroup, key_of(kKeys)).error(), EngineError::kFailed);
  disk_.clear_faults();
  EXPECT_FALSE(engine_->metrics().failed);
  EXPECT_EQ(value(key_of(kKeys)), std::string(kBytes, 'b'));
}

// --- crashes

class ValueCrashTest : public ::testing::Test {
 protected:
  static constexpr raft::Index kEntries = 120;

  /// The truth comes from an engine without value files.
  ValueCrashTest() : log_(random_log(5, kEntries, {.keys = 20, .value_bytes_max = 600})) {
    log_[0] = command_entry(1, 1, raise_level());
    ValueDisk disk;
    const auto engine = open(disk, 0);
    truth_.push_back(engine->digest(kGroup).value());
    for (const raft::Entry& entry : log_) {
      const ApplyItem item{kGroup, entry};
      EXPECT_TRUE(engine->apply({&item, 1}));
      truth_.push_back(engine->digest(kGroup).value());
    }
  }

  static std::unique_ptr<Engine> open(ValueDisk& disk, std::size_t threshold = kFiledFrom) {
    auto engine =
        Engine::open(disk, "e", kCluster, kNode, with_value_files(threshold), nullptr, nullptr);
    if (!engine || !(*engine)->create_group(kGroup, three_voters(), kEpoch)) return nullptr;
    (*engine)->database().allow_value_copies(true);
    return std::move(*engine);
  }

  /// Applies the rest of the log until something fails, and returns what flushes have promised.
  raft::Index live(Engine& engine) {
    raft::Index promised = 0;
    for (raft::Index i = engine.groups().front().applied + 1; i <= kEntries; ++i) {
      const ApplyItem item{kGroup, log_[i - 1]};
      if (!engine.apply({&item, 1})) break;
      if (i % 20 == 0)
        engine.database().flush([&](const auto& point) { promised = point ? i : promised; },
                                FlushPace::kSteady);
      if (i % 50 == 0) (void)engine.database().garbage().step(true);
    }
    return promised;
  }

  void expect_nothing_lost(ValueDisk& disk, raft::Index promised) {
    const auto engine = open(disk);
    ASSERT_TRUE(engine);
    const raft::Index applied = engine->groups().front().applied;
    ASSERT_GE(applied, promised);
    ASSERT_EQ(engine->digest(kGroup).value(), truth_[applied]);
    expect_exact_files(disk, "e", *engine);
    live(*engine);
    ASSERT_EQ(engine->digest(kGroup).value(), truth_[kEntries]);
    expect_exact_files(disk, "e", *engine);
  }

  std::vector<raft::Entry> log_;
  std::vector<std::string> truth_;
};

TEST_F(ValueCrashTest, PowerCut_AtEveryChangeOfTheDisk_LosesNothingAndLeaksNoFile) {
  using Mode = ValueDisk::Crash;
  for (const Mode mode : {Mode::kLoseUnsynced, Mode::kKeepAll, Mode::kRandomTorn}) {
    for (std::uint64_t kth = 1; !HasFailure(); ++kth) {
      SCOPED_TRACE("mode " + std::to_string(static_cast<int>(mode)) + ", " + std::to_string(kth));
      ValueDisk disk;
      disk.fail_changes(kth, EIO);
      raft::Index promised = 0;
      std::uint64_t relocated = 0;
      if (const auto engine = open(disk)) {
        promised = live(*engine);
        relocated = engine->metrics().value_files.relocated_bytes;
      }
      const bool reached = disk.changes() >= kth;
      disk.crash(mode, kth);
      expect_nothing_lost(disk, promised);
      if (reached) continue;
      EXPECT_GT(relocated, 0u) << "the story must collect";
      break;
    }
  }
}

TEST_F(ValueCrashTest, OneFailedCall_OfAnyKind_IsNoDamageAndLosesNothing) {
  using Call = ValueDisk::Call;
  for (const Call call : {Call::kOpen, Call::kRead, Call::kWrite, Call::kSync, Call::kRemove,
                          Call::kSyncDirectory, Call::kLook}) {
    bool reached = true;
    for (std::uint64_t kth = 1; reached && !HasFailure(); ++kth) {
      SCOPED_TRACE("call " + std::to_string(static_cast<int>(call)) + ", " + std::to_string(kth));
      ValueDisk disk;
      disk.fail(call, kth, EIO);
      raft::Index promised = 0;
      if (const auto engine = open(disk)) {
        promised = live(*engine);
        EXPECT_FALSE(engine->metrics().corrupt);
      }
      reached = disk.calls(call) >= kth;
      disk.crash(ValueDisk::Crash::kLoseUnsynced);
      expect_nothing_lost(disk, promised);
    }
  }
}

}  // namespace
}  // namespace cairn::kv::test
