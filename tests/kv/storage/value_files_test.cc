// Value files beside moments, other threads and wrong counts. What the engine makes of them is in
// tests/kv/engine/large_values_test.cc.
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "kv/engine/core/keyspace.h"
#include "kv/engine/storage/database.h"
#include "tests/kv/engine/fixture.h"
#include "tests/kv/engine/stream.h"
#include "wal/manual_executor.h"
#include "wal/thread_executor.h"

namespace cairn::kv::test {
namespace {

std::string item_record_of(std::string value) {
  ItemMeta meta;
  meta.value_size = static_cast<std::uint32_t>(value.size());
  meta.value_hash = hash128(value);
  append_item_trailer(value, meta);
  return value;
}

std::string item_key_of(std::uint64_t number) {
  return space_prefix(kGroup, 1, Space::kCurrent) + std::to_string(number);
}

std::unique_ptr<Database> open_with_value_files(wal::MemoryFileSystem& disk,
                                                wal::Executor* background) {
  std::string detail;
  EngineOptions options = small_options();
  options.value_file_threshold = 100;
  auto database = Database::open(disk, "d", options, background, &detail).value();
  database->allow_value_files();
  database->allow_value_copies(true);
  return database;
}

void flush_unwatched(Database& database) {
  database.flush([](const auto& point) { EXPECT_TRUE(point); }, FlushPace::kSteady);
}

TEST(ValueFiles, WrongCount_IsNoticedAndMended_AndLosesNothing) {
  wal::MemoryFileSystem disk;
  const auto database = open_with_value_files(disk, nullptr);
  for (const char letter : {'a', 'b'}) {
    RecordBatch batch;  // It replaces an item without deleting it first.
    batch.put(item_key_of(0), item_record_of(std::string(500, letter)));
    batch.put(item_key_of(letter), item_record_of(std::string(500, letter)));
    ASSERT_TRUE(database->write(batch, {}));
    flush_unwatched(*database);
  }
  EXPECT_FALSE(database->check_value_file(value_file_name(1)));
  EXPECT_EQ(database->value_files().metrics().miscounts, 1u);
  EXPECT_TRUE(database->collect_values(false));
  EXPECT_LT(database->value_files().metrics().bytes, 4 * 500u);
  std::string record;
  ASSERT_TRUE(database->get(item_key_of('a'), &record).value());
  EXPECT_EQ(record, item_record_of(std::string(500, 'a')));
}

TEST(ValueFiles, CursorFromBeforeTheTableOfACollection_KeepsTheCollectedFile) {
  wal::MemoryFileSystem disk;
  wal::ManualExecutor background;
  const auto database = open_with_value_files(disk, &background);
  const std::string record = item_record_of(std::string(500, 'v'));
  RecordBatch put, remove;
  for (std::uint64_t i = 0; i < 4; ++i) put.put(item_key_of(i), record);
  for (std::uint64_t i = 1; i < 4; ++i) remove.remove(item_key_of(i));
  ASSERT_TRUE(database->write(put, {}));
  flush_unwatched(*database);
  background.run_all();
  ASSERT_TRUE(database->write(remove, {}));
  flush_unwatched(*database);
  ASSERT_TRUE(background.run_one());
  ASSERT_GT(database->value_files().metrics().relocated_bytes, 0u);
  Cursor cursor(*database, item_key_of(0), nullptr, false, Cursor::Begin::kNowhere);
  background.run_all();
  cursor.seek({});
  ASSERT_TRUE(cursor.valid());
  EXPECT_EQ(cursor.value(), record);
}

TEST(ValueFiles, FileThatWasPinnedThroughTheLastFlush_IsRemovedByTheClose) {
  wal::MemoryFileSystem disk;
  auto database = open_with_value_files(disk, nullptr);
  RecordBatch put, remove;
  put.put(item_key_of(0), item_record_of(std::string(500, 'v')));
  remove.remove(item_key_of(0));
  ASSERT_TRUE(database->write(put, {}));
  flush_unwatched(*database);
  Moment pin = database->moment();
  ASSERT_TRUE(database->write(remove, {}));
  flush_unwatched(*database);
  (void)database->collect_values(true);
  pin.reset();
  ASSERT_TRUE(disk.exists("d/" + value_file_name(1)).value());
  database.reset();
  EXPECT_FALSE(disk.exists("d/" + value_file_name(1)).value());
}

TEST(ValueFiles, OldPlace_IsNotTrusted_OnceItsFileIsCollected_OrForASecondVersion) {
  wal::MemoryFileSystem disk;
  const auto database = open_with_value_files(disk, nullptr);
  const auto write = [&](std::uint64_t key, const ValuePlace& old_place = {}) {
    RecordBatch batch;
    batch.remove(item_key_of(key), old_place);
    batch.put(item_key_of(key), item_record_of(std::string(500, 'v')));
    ASSERT_TRUE(database->write(batch, {}));
  };
  const auto flushed_place = [&] {
    flush_unwatched(*database);
    std::string record;
    EXPECT_TRUE(database->get_stored(item_key_of(0), &record).value());
    return place_in(record);
  };
  for (const std::uint64_t key : {0, 1}) write(key);
  const ValuePlace first = flushed_place();
  write(1);
  flush_unwatched(*database);
  ASSERT_TRUE(database->collect_values(true));
  write(0, first);
  write(0, flushed_place());
  const auto between = database->lasting_moment();
  write(0);
  const ValuePlace last = flushed_place();
  for (const std::string& name : database->value_files().names())
    EXPECT_FALSE(database->check_value_file(name));
  EXPECT_EQ(database->value_files().metrics().miscounts, 0u);
  EXPECT_EQ(database->value_files().metrics().live_bytes, 2 * entry_bytes(item_key_of(0), last));
}

TEST(ValueFiles, MomentsOfBothKinds_StayAsTheyWere_WhileFilesComeAndGo) {
  using Records = std::map<std::string, std::string>;
  wal::MemoryFileSystem disk;
  const auto database = open_with_value_files(disk, nullptr);
  Random random(7);
  Records now;
  struct Kept {
    Records records;
    Moment brief;
    std::shared_ptr<const LastingMoment> lasting;
  };
  std::vector<Kept> kept(5);
  for (int step = 0; step < 4000; ++step) {
    const std::string key = item_key_of(random.below(60));
    RecordBatch batch;
    batch.remove(key);
    now.erase(key);
    if (!random.one_in(5))
      batch.put(key,
                now[key] = item_record_of(std::to_string(step).append(random.below(400), 'v')));
    ASSERT_TRUE(database->write(batch, {}));
    if (random.one_in(30)) flush_unwatched(*database);
    if (random.one_in(50)) (void)database->collect_values(true);
    if (!random.one_in(20)) continue;
    Kept& one = kept[random.below(kept.size())];
    if (one.brief || one.lasting) {
      Records seen;
      Cursor cursor(*database, "\x01", one.brief ? one.brief : one.lasting->get(), false);
      for (; cursor.valid(); cursor.next())
        seen.emplace(std::string("\x01").append(cursor.key()), cursor.value());
      ASSERT_TRUE(cursor.status()) << step;
      ASSERT_EQ(seen, one.records) << step;
    }
    one = random.one_in(2) ? Kept{now, database->moment(), nullptr}
                           : Kept{now, nullptr, database->lasting_moment()};
  }
  for (const std::string& name : database->value_files().names())
    EXPECT_FALSE(database->check_value_file(name));
  EXPECT_GT(database->value_files().metrics().relocated_bytes, 0u);
  EXPECT_EQ(database->value_files().metrics().miscounts, 0u);
}

TEST(ValueFiles, GetsAndCompactions_BesideCollection_FindEveryValue_AndLeaveNoGarbage) {
  constexpr std::uint64_t kKeys = 200;
  wal::MemoryFileSystem disk;
  wal::ThreadExecutor background("engine");
  const auto database = open_with_value_files(disk, &background);
  const auto record_of = [](std::uint64_t key) {
    return item_record_of(std::string(500 + key, 'v'));
  };
  const auto write = [&](std::uint64_t key) {
    RecordBatch batch;
    batch.remove(item_key_of(key));
    batch.put(item_key_of(key), record_of(key));
    EXPECT_TRUE(database->write(batch, {}));
  };
  const auto compact_all = [&] {
    for (std::optional<std::string> from = ""; from;)
      from = database->compact(*from, 1u << 20).value().next;
  };
  for (std::uint64_t key = 0; key < kKeys; ++key) write(key);
  {
    const std::jthread compactor([&](const std::stop_token& stop) {
      while (!stop.stop_requested()) compact_all();
    });
    const std::jthread reader([&](const std::stop_token& stop) {
      std::string record;
      for (std::uint64_t key = 0; !stop.stop_requested(); key = (key + 1) % kKeys) {
        ASSERT_TRUE(database->get(item_key_of(key), &record).value());
        ASSERT_EQ(record, record_of(key));
      }
    });
    Random random(3);
    for (int i = 0; i < 5000; ++i) write(random.below(kKeys));
  }
  database->flusher().run_round();
  compact_all();
  const ValueFileMetrics files = database->value_files().metrics();
  EXPECT_EQ(files.bytes, files.live_bytes);
  EXPECT_EQ(files.miscounts, 0u);
  EXPECT_EQ(files.retired_bytes, 0u);
}

}  // namespace
}  // namespace cairn::kv::test
