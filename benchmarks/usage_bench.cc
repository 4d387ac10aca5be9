// How long the embedded store takes to answer a UsageRequest when it holds ten million keys.
#include <benchmark/benchmark.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "benchmarks/scratch.h"
#include "cairn/kv/store.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kKeys = 10'000'000;
constexpr std::uint64_t kKeysPerBatch = 1000;

/// Half of the keys belong to 100 tenants, and each of the others has a prefix of its own.
std::string key_of(std::uint64_t n) {
  const std::string number = std::to_string(kKeys + n);
  if (n >= kKeys / 2) return "users/" + number + "/name";
  return "tenants/" + std::to_string(100 + n / (kKeys / 200)) + "/" + number;
}

struct Loaded {
  Loaded() {
    for (std::uint64_t first = 0; first < kKeys; first += kKeysPerBatch) {
      WriteBatch batch;
      for (std::uint64_t n = first; n < first + kKeysPerBatch; ++n) batch.put(key_of(n), "a value");
      store.write(batch, {.timeout = std::chrono::minutes{1}}).value();
    }
  }

  Scratch directory;
  Store store = Store::open({.data_dir = directory / "data"}).value();
};

void BM_Usage(benchmark::State& state, const char* prefix) {
  static Loaded loaded;
  Usage usage;
  for (auto _ : state) usage = loaded.store.usage({.prefix = prefix}).value();
  state.counters["keys"] = static_cast<double>(usage.total.keys);
  state.counters["children"] = static_cast<double>(usage.children.size());
}
BENCHMARK_CAPTURE(BM_Usage, all, "")->UseRealTime()->Unit(benchmark::kMillisecond);
BENCHMARK_CAPTURE(BM_Usage, tenants, "tenants/")->UseRealTime()->Unit(benchmark::kMillisecond);
BENCHMARK_CAPTURE(BM_Usage, no_slash, "tenants/1")->UseRealTime()->Unit(benchmark::kMillisecond);
BENCHMARK_CAPTURE(BM_Usage, overflowed, "users/")->UseRealTime()->Unit(benchmark::kMillisecond);
BENCHMARK_CAPTURE(BM_Usage, uncounted, "users/19")->UseRealTime()->Unit(benchmark::kMillisecond);

}  // namespace
}  // namespace cairn::kv
