// The space of real tables and value files comes back, and values lie where they take the least.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <random>
#include <string>
#include <utility>

#include "cairn/kv/restore.h"
#include "kv/store/host/snapshot_age.h"
#include "tests/kv/store/threads.h"

namespace cairn::kv {
namespace {

class SpaceTest : public StoreFixture {
 protected:
  static constexpr std::size_t kKeys = 4000, kValueBytes = 2000, kBytes = kKeys * kValueBytes;

  static std::string key_of(std::size_t number) { return std::to_string(100'000 + number); }
  static std::string noise(std::size_t seed, std::size_t bytes) {
    std::minstd_rand random(seed + 1);
    std::string value(bytes, '\0');
    for (char& byte : value) byte = static_cast<char>(random() >> 8);
    return value;
  }
  static std::string unique_value(std::size_t number) { return noise(number, kValueBytes); }
  /// These share their first 1,100 bytes, as documents share the names of their fields.
  static std::string similar_value(std::size_t number) {
    return noise(kKeys, 1100) + noise(number, 100);
  }

  void start(std::uint64_t threshold = 1024, bool compress = true) {
    Options wanted = options(name_);
    wanted.value_file_threshold = threshold;
    wanted.compress = compress;
    wanted.batch_operations_max = kKeys;
    wanted.scrub_bytes_per_second = 0;
    wanted.stop_flush_wait = std::chrono::minutes{1};
    open(wanted);
    ASSERT_TRUE(eventually(store(), [this] { return store().status().feature_level >= 7; }));
  }
  void fill(const std::function<std::string(std::size_t)>& value_of) {
    WriteBatch batch;
    for (std::size_t i = 0; i < kKeys; ++i) {
      batch.put(key_of(i), value_of(i));
      if (i % 200 == 199) store().write(std::exchange(batch, {})).value();
    }
  }
  void delete_nine_in_ten() {
    WriteBatch batch;
    for (std::size_t i = 0; i < kKeys; ++i)
      if (i % 10 != 0) batch.remove(key_of(i));
    store().write(batch).value();
  }
  void expect_all(const std::function<std::string(std::size_t)>& value_of) {
    for (std::size_t i = 0; i < kKeys; ++i) ASSERT_TRUE(get(key_of(i)) == value_of(i)) << i;
    EXPECT_EQ(metric_of(store(), "cairn_value_file_miscounts_total"), 0);
  }
  std::uint64_t bytes_of(const std::string& extension) const {
    std::uint64_t sum = 0;
    std::error_code gone;
    for (const auto& file : std::filesystem::directory_iterator(directory(name_) + "/engine"))
      if (const auto bytes = file.file_size(gone); !gone && file.path().extension() == extension)
        sum += bytes;
    return sum;
  }
  bool tables_shrink_to(std::uint64_t bytes) {
    return eventually(store(), [&] { return bytes_of(".ldb") < bytes; });
  }

  std::string name_ = "first";
};

TEST_F(SpaceTest, Compact_AppliesThePresentThreshold_InBothDirections) {
  start(0);
  fill(unique_value);
  for (const std::uint64_t threshold : {1024, 4096, 100, 0}) {
    SCOPED_TRACE(threshold);
    start(threshold);
    store().compact().value();
    const bool are_filed = threshold != 0 && threshold <= kValueBytes;
    EXPECT_GT(bytes_of(are_filed ? ".val" : ".ldb"), kBytes);
    EXPECT_LT(bytes_of(are_filed ? ".ldb" : ".val"), kBytes / 10);
    expect_all(unique_value);
  }
}

TEST_F(SpaceTest, AMetricAndAWarning_GiveTheAgeOfTheOldestSnapshot) {
  start(0);
  const auto age = [this] {
    const std::vector<Sample> samples = store().metrics();
    const auto found =
        std::ranges::find(samples, "cairn_oldest_snapshot_age_seconds", &Sample::name);
    return found != samples.end() ? found->value : -1;
  };
  {
    const Iterator oldest = store().snapshot().value().iterator({});
    fill(unique_value);
    const double before = age();
    EXPECT_GT(before, 0);
    const Snapshot newer = store().snapshot().value();
    EXPECT_GE(age(), before);
  }
  EXPECT_EQ(age(), 0);
  EXPECT_FALSE(snapshot_age_warning(std::chrono::minutes{4}));
  const NodeWarning warning = snapshot_age_warning(std::chrono::hours{2}).value_or(NodeWarning());
  EXPECT_NE(warning.text.find("120 minutes old"), std::string::npos);
}

TEST_F(SpaceTest, Compact_SaysWhatASnapshotKeeps) {
  for (const std::uint64_t threshold : {0, 1024}) {
    start(threshold);
    fill(unique_value);
    EXPECT_EQ(store().compact().value().bytes_left, 0u);
    {
      const auto snapshot = store().snapshot().value();
      fill([](std::size_t number) { return unique_value(kKeys + number); });
      EXPECT_NEAR(store().compact().value().bytes_left, kBytes, kBytes * 0.2) << threshold;
    }
    EXPECT_TRUE(eventually(store(), [&] { return store().compact().value().bytes_left == 0; }));
    EXPECT_LT(bytes_of(".val") + bytes_of(".ldb"), kBytes * 12 / 10);
  }
}

TEST_F(SpaceTest, RestoredStore_MovesItsValuesToFiles_ByItself) {
  start();
  fill(unique_value);
  ASSERT_TRUE(store().backup_to_file(directory("backup")));
  name_ = "restored";
  ASSERT_TRUE(restore({.backup = directory("backup"), .data_dir = directory(name_)}));
  start();
  EXPECT_TRUE(tables_shrink_to(kBytes / 10));
  expect_all(unique_value);
}

TEST_F(SpaceTest, SimilarValues_StayInTheTables_WhereTheyCompressTogether) {
  start();
  fill(similar_value);
  start();
  EXPECT_LT(bytes_of(".val") + bytes_of(".ldb"), kKeys * 600);
  start(1024, false);
  store().compact().value();
  EXPECT_GT(bytes_of(".val"), kKeys * 1200);
  start();
  EXPECT_LT(store().compact().value().bytes_after, kKeys * 600);
  expect_all(similar_value);
}

TEST_F(SpaceTest, ScatteredDeletesBeforeARestart_LeaveTheTables) {
  start(0);
  fill(unique_value);
  start(0);
  delete_nine_in_ten();
  start(0);
  EXPECT_TRUE(tables_shrink_to(kBytes / 4));
}

// The deletes are one batch, because a collection between several would leave less garbage than a
// close collects. They are enough to start the background search for deleted keys, which may pin
// the old file through the last flush.
TEST_F(SpaceTest, ProgramThatClosesAtOnce_StillCollectsItsValueFiles) {
  constexpr std::size_t kLargeKeys = 1000;
  open(options(name_));
  ASSERT_TRUE(eventually(store(), [this] { return store().status().feature_level >= 7; }));
  WriteBatch puts, deletes;
  for (std::size_t i = 0; i < kLargeKeys; ++i) {
    puts.put(key_of(i), noise(i, kBytes / kLargeKeys));
    if (i % 50 == 49) store().write(std::exchange(puts, {})).value();
    if (i % 10 != 0) deletes.remove(key_of(i));
  }
  store().compact().value();
  open(options(name_));
  ASSERT_GT(bytes_of(".val"), kBytes);
  store().write(deletes).value();
  close();
  EXPECT_LT(bytes_of(".val"), kBytes / 4);
}

/// Long keys that differ only at their ends give a few tables the indexes of very many.
TEST_F(SpaceTest, Tables_WhoseIndexesExceedTheCache_StayOpenWithinTheMemory) {
  constexpr std::size_t kMiB = 1U << 20;
  Options small = options();
  small.memory_bytes = 32 * kMiB;
  small.storage = Storage::kBackgroundSync;
  small.value_file_threshold = 0;
  open(small);
  std::size_t keys = 0;
  const auto index_mib_with = [&](std::size_t wanted) {
    const auto key = [](std::size_t i) {
      return key_of(i / 20) + std::string(980, '.') + key_of(i);
    };
    for (; keys < wanted; ++keys) store().put(key(keys), std::string(3500, 'v')).value();
    store().compact().value();
    for (std::size_t i = 0; i < keys; i += 20) EXPECT_TRUE(store().get(key(i)).value());
    const std::vector<Sample> samples = store().metrics();
    const auto indexes = std::ranges::find(samples, "part=\"table_indexes\"", &Sample::labels);
    return indexes == samples.end() ? 0 : indexes->value / kMiB;
  };
  EXPECT_GT(index_mib_with(10'000), 8);
  EXPECT_LE(index_mib_with(30'000), 24);
}

}  // namespace
}  // namespace cairn::kv
