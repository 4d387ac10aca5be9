// The database is one ordered map, with moments that stay as they were, whatever of it is in the
// write buffer, on its way, or in tables. Random changes, flushes, merges and reopenings against
// a std::map; CAIRN_SEED=N plays one seed alone.
#include "kv/engine/storage/database.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstdlib>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/engine/core/changes.h"
#include "tests/kv/engine/fixture.h"
#include "tests/kv/engine/stream.h"
#include "wal/manual_executor.h"
#include "wal/memory_file_system.h"

namespace cairn::kv::test {
namespace {

using Model = std::map<std::string, std::string, std::less<>>;

class World {
 public:
  /// Every eighth world has values so large that its levels have several tables, and split keys.
  explicit World(std::uint64_t seed)
      : random_(seed),
        value_bytes_max_(seed % 8 == 0 ? 60'000 : 60),
        buffer_bytes_((8000 + random_.below(60'000)) * (seed % 8 == 0 ? 100 : 1)) {
    reopen();
  }
  ~World() {
    background_.run_all();
    frozen_.clear();
  }

  void reopen() {
    if (database_) flush();
    work_off();
    frozen_.clear();
    database_.reset();
    std::string detail;
    EngineOptions options = small_options();
    options.write_buffer_bytes = buffer_bytes_;
    options.record_cache_bytes = 40'000 << random_.below(6);
    options.block_cache_bytes = 4000 << random_.below(12);
    options.open_files_max = 1 + static_cast<int>(random_.below(8));
    options.compression =
        random_.one_in(3) ? TableCompression::kOnceAllowed : TableCompression::kOff;
    database_ = *Database::open(disk_, "d", options, &background_, &detail);
  }
  void merge() {
    if (random_.one_in(20)) database_->allow_compression();
    database_->merge_at(some_key());
  }

  void change() {
    // A writer who is far ahead would wait for the background: it is this very thread.
    if (database_->flusher().unflushed_bytes() > buffer_bytes_ / 6) work_off();
    RecordBatch batch;
    for (std::size_t n = 1 + random_.below(20); n > 0; --n) {
      const std::string key = some_key();
      if (random_.one_in(4)) {
        batch.remove(key);
        model_.erase(key);
      } else {
        const std::string value(random_.below(random_.one_in(20) ? 3000 : value_bytes_max_),
                                static_cast<char>('a' + random_.below(26)));
        batch.put(key, value);
        model_[key] = value;
      }
    }
    ASSERT_TRUE(database_->write(batch, {}));
  }

  void freeze() {
    if (frozen_.size() == 4) thaw();
    if (random_.one_in(2))
      frozen_.emplace_back([moment = database_->moment()] { return moment; }, model_);
    else
      frozen_.emplace_back([lasting = database_->lasting_moment()] { return lasting->get(); },
                           model_);
  }
  void thaw() {
    if (!frozen_.empty())
      frozen_.erase(frozen_.begin() + static_cast<std::ptrdiff_t>(random_.below(frozen_.size())));
  }
  void flush() {
    database_->flush([](const auto& point) { EXPECT_TRUE(point); });
  }
  void work() { background_.run_one(); }
  void work_off() { background_.run_all(); }

  void look() {
    if (random_.one_in(2) || frozen_.empty()) return look(nullptr, model_);
    const auto& [moment, model] = frozen_[random_.below(frozen_.size())];
    look(moment(), model);
  }

  std::string some_key() {
    return std::string(1, "abc"[random_.below(3)]) + std::to_string(random_.below(80));
  }
  std::uint64_t below(std::uint64_t n) { return random_.below(n); }
  std::uint64_t flushes() { return database_->flusher().flushes(); }

 private:
  void look(const Moment& moment, const Model& model) {
    const std::string key = some_key();
    std::string value;
    const auto found = database_->get(key, &value, moment);
    ASSERT_TRUE(found);
    const auto expected = model.find(key);
    ASSERT_EQ(*found, expected != model.end()) << key;
    if (*found) {
      ASSERT_EQ(value, expected->second);
    }

    for (int i = 0; i < 20; ++i) {
      const std::string any = some_key();
      if (!database_->get_cached(any, &value).value()) value = "absent";
      ASSERT_EQ(value, model_.contains(any) ? model_[any] : "absent") << any;
    }

    const std::string prefix = random_.one_in(3) ? "" : std::string(1, "abcd"[random_.below(4)]);
    const std::string from = random_.one_in(3) ? "" : std::to_string(random_.below(80));
    Cursor cursor(*database_, prefix, moment, true);
    Model seen;
    const bool up = random_.one_in(2);
    std::string last;
    up ? cursor.seek(from) : cursor.seek_below(from);
    for (; cursor.valid(); up ? cursor.next() : cursor.prev()) {
      const std::string at(cursor.key());
      ASSERT_TRUE(seen.empty() || (up ? last < at : at < last)) << last << " " << at;
      last = at;
      seen.emplace(prefix + at, cursor.value());
    }
    ASSERT_TRUE(cursor.status());
    Model wanted;
    for (const auto& [k, v] : model) {
      if (!k.starts_with(prefix)) continue;
      const std::string_view suffix = std::string_view(k).substr(prefix.size());
      if (up ? suffix >= from : from.empty() || suffix < from) wanted.emplace(k, v);
    }
    ASSERT_TRUE(seen == wanted) << seen.size() << " keys of " << wanted.size();
  }

  Random random_;
  const std::size_t value_bytes_max_, buffer_bytes_;
  wal::MemoryFileSystem disk_;
  wal::ManualExecutor background_;
  std::unique_ptr<Database> database_;
  Model model_;
  std::vector<std::pair<std::function<Moment()>, Model>> frozen_;
};

void play(std::uint64_t seed) {
  SCOPED_TRACE("CAIRN_SEED=" + std::to_string(seed));
  World world(seed);
  for (int step = 0; step < 400 && !::testing::Test::HasFatalFailure(); ++step) {
    switch (world.below(13)) {
      case 0:
        world.freeze();
        break;
      case 1:
        world.thaw();
        break;
      case 2:
        world.flush();
        break;
      case 3:
      case 4:
        world.work();
        break;
      case 5:
        world.below(15) == 0 ? world.reopen() : world.merge();
        break;
      default:
        world.change();
    }
    world.look();
  }
  world.change();
  world.flush();
  world.work_off();
  EXPECT_GT(world.flushes(), 0u);
}

TEST(Database, RandomChanges_AllMoments_AreAnOrderedMap) {
  if (const char* seed = std::getenv("CAIRN_SEED")) return play(std::strtoull(seed, nullptr, 10));
  for (std::uint64_t seed = 1; seed <= 25; ++seed) play(seed);
}

TEST(Database, LastingMoments_KeepNoBufferThatWasFlushed) {
  wal::MemoryFileSystem disk;
  std::string detail, value;
  const auto database = *Database::open(disk, "d", small_options(), nullptr, &detail);
  std::vector<std::shared_ptr<const LastingMoment>> moments;
  for (int i = 0; i < 3; ++i) {
    RecordBatch batch;
    batch.put("k", std::to_string(i));
    ASSERT_TRUE(database->write(batch, {}));
    moments.push_back(database->lasting_moment());
  }
  const std::weak_ptr buffer = moments[0]->get()->buffer.filling;
  ASSERT_FALSE(buffer.expired());
  database->flush([](const auto& point) { EXPECT_TRUE(point); });
  EXPECT_TRUE(buffer.expired());
  for (std::size_t i = 0; i < moments.size(); ++i) {
    ASSERT_TRUE(database->get("k", &value, moments[i]->get()).value());
    EXPECT_EQ(value, std::to_string(i));
  }
}

TEST(RecordCache, ARecordThatWasReadBeforeItsKeyMoved_IsNotKept) {
  RecordCache cache(1u << 20);
  std::string value;
  const RecordCache::Era slow_reader = cache.era();
  cache.end_era();
  cache.forget("k");
  cache.keep("k", "old", slow_reader);
  EXPECT_FALSE(cache.find("k", &value));

  cache.keep("k", "new", cache.era());
  ASSERT_TRUE(cache.find("k", &value));
  EXPECT_EQ(value, "new");
}

TEST(RecordCache, MoreIsReadThanFits_ItKeepsItsBound_AndNeverMixesRecordsUp) {
  constexpr std::size_t kBytes = 1u << 20;
  RecordCache cache(kBytes);
  EXPECT_EQ(cache.bytes(), 0u);
  const auto value_of = [](int i) { return std::string(i % 700, 'v') + std::to_string(i); };
  int hits = 0;
  std::string value;
  for (int read = 0; read < 100'000; ++read) {
    const int i = read * 7919 % 10'007;
    if (!cache.find(std::to_string(i), &value)) {
      cache.keep(std::to_string(i), value_of(i), cache.era());
      continue;
    }
    ++hits;
    ASSERT_EQ(value, value_of(i));
  }
  EXPECT_GT(hits, 10'000);
  EXPECT_LE(cache.bytes(), kBytes);
}

TEST(Database, TooManyFilesOpen_FailsThatReadAlone) {
  wal::MemoryFileSystem disk;
  std::string detail, value;
  const auto open = [&] { return *Database::open(disk, "d", small_options(), nullptr, &detail); };
  {
    const auto database = open();
    RecordBatch batch;
    batch.put("k", "v");
    ASSERT_TRUE(database->write(batch, {}));
    database->flush([](const auto& point) { EXPECT_TRUE(point); });
  }
  const auto database = open();
  disk.fail(wal::MemoryFileSystem::Call::kOpen, 1, EMFILE, /*sticky=*/true);
  EXPECT_EQ(database->get("k", &value).error(), EngineError::kFailed);
  EXPECT_FALSE(database->failed());
  // The get closes the other tables, and tries once more.
  disk.fail(wal::MemoryFileSystem::Call::kOpen, 1, EMFILE);
  ASSERT_TRUE(database->get("k", &value));
  EXPECT_EQ(value, "v");
}

Memtable::Entry& entry_of(Memtable& table, std::string_view key, std::uint64_t hash) {
  Memtable::Place place{key, hash};
  table.locate({&place, 1});
  return place.entry != nullptr ? *place.entry : table.make_entry(place);
}

RecordBatch::Change put_of(std::string_view value) {
  return {{}, {value.substr(0, 1), value.substr(1)}};
}

TEST(Memtable, ItsLargeBlock_ServesTheNextTable_OnlyOnceItHasEnded) {
  const auto spare = std::make_shared<SpareBlock>();
  const auto fill = [value = std::string(1u << 20, 'v')](Memtable& table) {
    for (const char* key : {"a", "b"}) table.set(entry_of(table, key, 7), put_of(value), 1, 0);
  };
  std::optional<Memtable> table(spare);
  fill(*table);
  EXPECT_FALSE(spare->exchange(nullptr));
  fill(table.emplace(spare));
  EXPECT_FALSE(spare->exchange(nullptr)) << "the second table has taken it";
  table.reset();
  EXPECT_TRUE(spare->exchange(nullptr));
}

TEST(Memtable, Values_AreWrittenOver_UnlessSomebodyReadsThem) {
  Memtable table(std::make_shared<SpareBlock>());
  const std::uint64_t hash = Memtable::hash_of("k");
  Memtable::Entry& entry = entry_of(table, "k", hash);
  table.set(entry, put_of("one"), 1, 0);
  const std::size_t bytes = table.bytes();
  table.set(entry, put_of("two"), 2, 0);
  EXPECT_EQ(table.bytes(), bytes);
  EXPECT_EQ(entry.value_at(1), nullptr) << "nobody asks for what nobody reads";
  table.set(entry, put_of("three"), 3, 2);
  table.set(entry, put_of("four"), 4, 2);
  EXPECT_EQ(entry.value_at(2)->bytes(), "two");
  EXPECT_EQ(entry.value_at(4)->bytes(), "four");
  EXPECT_EQ(entry.value_at(3), entry.value_at(2)) << "it was written over";
}

TEST(Cursor, WhenATableCannotBeRead_ItShowsNoKeyThatTheTableDeletes) {
  int failed = 0;
  for (std::uint64_t failing_read = 1; failing_read <= 4; ++failing_read) {
    wal::MemoryFileSystem disk;
    std::string detail;
    const auto database = Database::open(disk, "d", small_options(), nullptr, &detail).value();
    RecordBatch older, newer;
    older.put("deleted", "v");
    newer.remove("deleted");
    for (const RecordBatch* batch : {&older, &newer}) {
      ASSERT_TRUE(database->write(*batch, {}));
      database->flush([](const auto& point) { EXPECT_TRUE(point); });
    }
    disk.fail(wal::MemoryFileSystem::Call::kRead, failing_read, EIO);
    const Cursor cursor(*database, "", nullptr, false);
    EXPECT_FALSE(cursor.valid()) << "read " << failing_read;
    failed += cursor.passed() ? 0 : 1;
  }
  EXPECT_GT(failed, 0);
}

TEST(Memtable, KeysOfOneHash_AreToldApart) {
  Memtable table(std::make_shared<SpareBlock>());
  table.set(entry_of(table, "a", 7), put_of("1"), 1, 0);
  table.set(entry_of(table, "b", 7), put_of("2"), 1, 0);
  EXPECT_EQ(table.find("a", 7)->newest->bytes(), "1");
  EXPECT_EQ(table.find("b", 7)->newest->bytes(), "2");
  EXPECT_EQ(table.find("c", 7), nullptr);
}

TEST(Memtable, KeysLocatedTogether_GetOneEntryEach_InOrder) {
  Memtable table(std::make_shared<SpareBlock>());
  const Memtable::Entry& known = entry_of(table, "m", 7);
  const Memtable::Entry& last = entry_of(table, "x", 8);
  std::vector<Memtable::Place> places{{"d", 1}, {"m", 7}, {"b", 7}, {"z", 2},
                                      {"d", 1}, {"p", 3}, {"c", 4}, {"y", 5}};
  table.locate(places);
  EXPECT_EQ(places[1].entry, &known);
  EXPECT_EQ(&*places[0].successor, &known);
  EXPECT_EQ(&*places[5].successor, &last);
  EXPECT_TRUE(places[3].successor == table.end());
  for (Memtable::Place& place : places)
    if (place.entry == nullptr) place.entry = &table.make_entry(place);
  EXPECT_EQ(places[0].entry, places[4].entry);
  std::string keys;
  for (const Memtable::Entry& entry : table) keys += entry.key();
  EXPECT_EQ(keys, "bcdmpxyz");
}

TEST(Changes, RecordThatComesAndGoesInOneBatch_IsWrittenOnce) {
  Changes both, last;
  both.put_record("answer 1", "yes");
  both.remove_record("answer 1");
  last.remove_record("answer 1");
  EXPECT_EQ(both.finish().bytes(), last.finish().bytes());
}

}  // namespace
}  // namespace cairn::kv::test
