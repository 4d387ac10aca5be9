// A store adds at most 1.5 times its `memory_bytes` to its process. This test needs a process of
// its own, because it measures the peak of that.
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <latch>
#include <mutex>
#include <random>
#include <thread>
#include <vector>

#include "tests/kv/store/support.h"

namespace cairn::kv {
namespace {

/// Returns a figure of /proc/self/status, or 0 if there is none.
std::uint64_t status_bytes(const std::string& name) {
  std::ifstream status("/proc/self/status");
  std::uint64_t kib = 0;
  for (std::string word; status >> word;)
    if (word == name + ':') status >> kib;
  return kib << 10;
}

class MemoryTest : public StoreFixture {
 protected:
  static constexpr unsigned kKeys = 200'000, kBatch = 1000;

  static std::string key(std::uint64_t number) { return std::to_string(number * 7919 % kKeys); }
  void load() {
    for (unsigned first = 0; first < kKeys; first += kBatch) {
      WriteBatch batch;
      for (unsigned i = first; i < first + kBatch; ++i) batch.put(key(i), std::string(250, 'v'));
      ASSERT_TRUE(store().write(batch));
    }
  }
  /// Each thread replaces the cached blocks of the one before it. They all end together, or the
  /// allocator would pass the heap of one on to the next.
  void read_in_turns(unsigned threads) {
    std::mutex turn;
    std::latch all_have_read(threads);
    const auto read = [&](unsigned seed) {
      std::minstd_rand random(seed);
      std::unique_lock lock(turn);
      for (int i = 0; i < 30'000; ++i) EXPECT_EQ(get(key(random())).size(), 250U);
      lock.unlock();
      all_have_read.arrive_and_wait();
    };
    std::vector<std::thread> readers;
    for (unsigned seed = 1; seed <= threads; ++seed) readers.emplace_back(read, seed);
    for (std::thread& reader : readers) reader.join();
  }
};

TEST_F(MemoryTest, TheLargestWritesThatTheSmallestNodeTakes_FitIt_AndLargerOnesAreRefused) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "a sanitizer takes memory of its own";
#endif
  if (status_bytes("RssAnon") == 0) GTEST_SKIP() << "the system does not tell the anonymous memory";
  const auto count_all = [this] {
    open({.data_dir = directory(), .memory_bytes = 32U << 20, .timeout = seconds{200}});
    const auto count = [this](unsigned keys) {
      return store().transact([keys](Transaction& t) {
        for (unsigned i = 0; i < keys; ++i)
          t.put(key(i), t.number(key(i)) + 1, {.ttl = seconds{999}});
      });
    };
    if (count(21'846).error().code != Errc::kTooLarge) std::_Exit(2);
    for (int round = 0; round < 3; ++round) count(21'845).value();
    const std::uint64_t mebibytes = (status_bytes("VmHWM") - status_bytes("RssFile")) >> 20;
    std::cerr << mebibytes << " MiB";
    std::_Exit(mebibytes <= 128 ? 0 : 1);
  };
  EXPECT_EXIT(count_all(), testing::ExitedWithCode(0), "");  // in a child, which has its own peak
}

TEST_F(MemoryTest, BatchesAndManyReaders_TakeAtMostHalfAsMuchAgain) {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "a sanitizer takes memory of its own";
#endif
  const std::uint64_t before = status_bytes("RssAnon");
  if (before == 0) GTEST_SKIP() << "the system does not tell the anonymous memory";
  constexpr std::uint64_t kMemory = 64U << 20;
  open({.data_dir = directory(), .memory_bytes = kMemory, .storage = Storage::kBackgroundSync});
  load();
  read_in_turns(6);
  EXPECT_LE(status_bytes("VmHWM") - status_bytes("RssFile") - before, kMemory * 3 / 2);
}

}  // namespace
}  // namespace cairn::kv
