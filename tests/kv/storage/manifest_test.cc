// A manifest's edits are there or not, whatever moment the power goes, and damage is told from an
// edit that a crash cut off.
#include "kv/engine/storage/leveldb/manifest.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <memory>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/database.h"
#include "kv/engine/storage/leveldb/leveldb_bytes.h"
#include "kv/engine/storage/leveldb/leveldb_env.h"
#include "tests/kv/engine/fixture.h"
#include "tests/kv/engine/stream.h"

namespace cairn::kv::test {
namespace {

using Disk = wal::MemoryFileSystem;
using Tables = std::set<std::uint64_t>;

constexpr const char* kPath = "d/MANIFEST-000002";
constexpr std::size_t kBlock = 32u << 10;
constexpr std::size_t kHeader = 7;

void append_varint(std::string& out, std::uint64_t value) {
  for (; value >= 128; value >>= 7) out += static_cast<char>(value | 128);
  out += static_cast<char>(value);
}

/// Adds the table `number`; the keys that it begins and ends with have so many bytes.
std::string edit(std::uint64_t number, std::size_t key_bytes) {
  std::string out{7, 0};
  append_varint(out, number);
  append_varint(out, 4096);
  for (const char fill : {'a', 'z'}) {
    append_varint(out, key_bytes);
    out.append(key_bytes, fill);
  }
  return out;
}

/// Writes edits as LevelDB does: in records that no block's border cuts, and each is synced.
class Writer {
 public:
  explicit Writer(LevelDbEnv& env) {
    leveldb::WritableFile* file = nullptr;
    EXPECT_TRUE(env.NewWritableFile(kPath, &file).ok());
    file_.reset(file);
  }

  bool add(std::string_view edit) {
    for (bool first = true;; first = false) {
      std::size_t left = kBlock - offset_ % kBlock;
      if (left < kHeader) {
        append(std::string(left, '\0'));
        left = kBlock;
      }
      const std::string_view part = edit.substr(0, left - kHeader);
      edit.remove_prefix(part.size());
      const bool last = edit.empty();
      std::string typed(1, static_cast<char>(first ? (last ? 1 : 2) : (last ? 4 : 3)));
      typed += part;
      std::string record;
      append_le(record, masked_crc(typed));
      append_le(record, static_cast<std::uint16_t>(part.size()));
      append(record + typed);
      if (last) return file_->Sync().ok();
    }
  }

 private:
  void append(const std::string& bytes) {
    EXPECT_TRUE(file_->Append(bytes).ok());
    offset_ += bytes.size();
  }

  std::unique_ptr<leveldb::WritableFile> file_;
  std::size_t offset_ = 0;
};

Manifest read(Disk& disk) {
  return read_manifest(**disk.open(kPath, wal::OpenMode::kRead));
}

TEST(Manifest, PowerCutAtAnyChange_LeavesEachEditWholeOrNone) {
  int torn = 0;
  for (std::uint64_t seed = 1; seed <= 3000; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Random random(seed);
    Disk disk;
    ASSERT_TRUE(disk.create_directories("d"));
    ASSERT_TRUE(disk.sync_directory(""));
    LevelDbEnv env(
        disk, "d", nullptr, [] {}, [] { return 0.0; });
    Writer writer(env);
    ASSERT_TRUE(writer.add(edit(1, random.below(2 * kBlock))));
    disk.fail_changes(1 + random.below(12), EIO);
    Tables tables{1};
    for (std::uint64_t next = 2;; ++next) {
      const std::size_t most = random.one_in(4) ? kBlock : 600;
      if (!writer.add(edit(next, random.below(most)))) break;
      tables.insert(next);
    }
    disk.crash(random.one_in(2) ? Disk::Crash::kRandom : Disk::Crash::kRandomTorn, seed);
    const Manifest left = read(disk);
    ASSERT_FALSE(left.fault) << left.fault->offset << ": " << left.fault->what;
    torn += left.torn;
    if (left.tables == tables) continue;
    tables.insert(tables.size() + 1);  // nobody was told, but it is there
    ASSERT_EQ(left.tables, tables);
  }
  EXPECT_GT(torn, 500);
}

TEST(Manifest, EveryBitFlipped_OrASectorLost_IsDamage) {
  Disk disk;
  ASSERT_TRUE(disk.create_directories("d"));
  LevelDbEnv env(
      disk, "d", nullptr, [] {}, [] { return 0.0; });
  Writer writer(env);
  for (std::uint64_t number = 1; number <= 9; ++number)
    ASSERT_TRUE(writer.add(edit(number, 20 * number)));
  const std::size_t size = disk.read_file(kPath).size();
  ASSERT_EQ(read(disk).end, size);
  for (std::size_t at = 0; at < size; ++at) {
    for (unsigned bit = 0; bit < 8; ++bit) {
      disk.flip_bit(kPath, at, bit);
      EXPECT_TRUE(read(disk).fault) << at << " bit " << bit;
      disk.flip_bit(kPath, at, bit);
    }
  }
  const std::string bytes = disk.read_file(kPath);
  for (std::size_t at = 0; at + 1024 < size; at += 512) {
    disk.overwrite(kPath, at, std::string(512, '\0'));
    EXPECT_TRUE(read(disk).fault) << at;
    disk.overwrite(kPath, 0, bytes);
  }
}

TEST(Manifest, OfADatabase_NamesTheTablesThatAreThere) {
  Disk disk;
  std::string detail;
  EngineOptions options = small_options();
  auto engine = Engine::open(disk, "e", kCluster, kNode, options, nullptr, &detail).value();
  ASSERT_TRUE(engine->create_group(kGroup, three_voters(), kEpoch));
  raft::Index index = 0;
  for (const raft::Entry& entry : random_log(5, 300)) {
    const ApplyItem item{kGroup, entry};
    ASSERT_TRUE(engine->apply(std::span(&item, 1)));
    if (++index % 20 == 0) engine->database().flush([](const auto& point) { EXPECT_TRUE(point); });
  }
  std::set<std::string> there;
  for (const std::string& name : disk.list("e").value())
    if (is_table(name) || is_manifest(name)) there.insert(name);
  EXPECT_GT(there.size(), 1u);
  EXPECT_EQ(files_in_use(disk, "e"), there);
}

/// Each flush of these long keys adds 8 kB to the manifest, and merges add more.
class GrowingManifest : public ::testing::Test {
 protected:
  GrowingManifest() { open(); }
  void open() {
    std::string detail;
    database_.reset();
    database_ = Database::open(disk_, "d", small_options(), nullptr, &detail).value();
  }
  static std::string key_of(int number) {
    return std::string(4000, 'k') + std::to_string(number % 3);
  }
  bool store(int number) {
    RecordBatch batch;
    batch.put(key_of(number), std::to_string(number));
    bool flushed = false;
    if (database_->write(batch, {}))
      database_->flush([&](const auto& point) { flushed = point.has_value(); });
    return flushed;
  }
  bool holds(int number, const Moment& moment = nullptr) const {
    std::string value;
    return database_->get(key_of(number), &value, moment).value() &&
           value == std::to_string(number);
  }
  std::uint64_t bytes() { return disk_.file_size(manifest_in_use(disk_, "d")).value(); }

  Disk disk_;
  std::unique_ptr<Database> database_;
};

TEST_F(GrowingManifest, StaysSmall_BesideAnOpenSnapshot_AndLevelDbReadsIt) {
  ASSERT_TRUE(store(0));
  Moment old = database_->moment();
  for (int i = 1; i < 300; ++i) {
    ASSERT_TRUE(store(i));
    ASSERT_LT(bytes(), 600'000u) << i;
  }
  EXPECT_TRUE(holds(0, old));
  EXPECT_EQ(find_damage(disk_, "d"), "");
  old.reset();
  open();
  EXPECT_TRUE(holds(297) && holds(298) && holds(299));
}

TEST_F(GrowingManifest, FailureAtAnyStepOfItsCompaction_LosesNothingThatWasFlushed) {
  int last = -1;
  std::uint64_t steps = 0;
  for (std::uint64_t before = 0; bytes() >= before;) {
    before = bytes();
    steps = disk_.changes();
    ASSERT_TRUE(store(++last) && last < 100);
    steps = disk_.changes() - steps;
  }
  for (std::uint64_t step = 1; step <= steps + 1; ++step) {
    for (const bool lasts : {true, false}) {
      SCOPED_TRACE(step);
      database_.reset();
      disk_.load({});
      open();
      for (int i = 0; i < last; ++i) ASSERT_TRUE(store(i));
      disk_.fail_changes(step, ENOSPC, lasts);
      const bool flushed = store(last);
      disk_.crash(lasts ? Disk::Crash::kRandomTorn : Disk::Crash::kLoseUnsynced, step);
      open();
      EXPECT_TRUE(holds(last - 2) && holds(last - 1) && (!flushed || holds(last)));
      EXPECT_FALSE(disk_.exists("d/000000.dbtmp").value());
    }
  }
}

TEST_F(GrowingManifest, StatisticsOfThisLevelDb_AreUnderstood_AndOthersAreNot) {
  EXPECT_TRUE(database_->flusher().knows_levels());
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(store(0));
  EXPECT_TRUE(database_->flusher().knows_levels());
  EXPECT_EQ(database_->level0_files(), 2);  // The first two tables went to deeper levels.
  for (const char* other :
       {"", "Level Size(GB)\n--\n0 1 2\n", "Level  Files Size(MB)\n--\nL0 1 2\n"})
    EXPECT_FALSE(parse_levels(other).is_known) << other;
}

}  // namespace
}  // namespace cairn::kv::test
