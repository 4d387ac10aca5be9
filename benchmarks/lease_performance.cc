// What many leases cost a durable store in this process: keeping them alive, ending them all at
// once, and starting with them. Each benchmark runs once and reports in its counters.
#include <benchmark/benchmark.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <functional>
#include <future>
#include <optional>
#include <semaphore>
#include <string>
#include <thread>
#include <vector>

#include "benchmarks/scratch.h"
#include "cairn/kv/store.h"

namespace cairn::kv {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;
using std::chrono::seconds;

double ms_since(Clock::time_point start) {
  return std::chrono::duration<double, std::milli>(Clock::now() - start).count();
}

double cpu_ms(clockid_t clock) {
  timespec time{};
  ::clock_gettime(clock, &time);
  return static_cast<double>(time.tv_sec) * 1e3 + static_cast<double>(time.tv_nsec) / 1e6;
}

/// Runs `count` calls, many at once. A call runs its second argument when it is over.
void run_all(std::size_t count,
             const std::function<void(std::size_t, std::function<void()>)>& call) {
  constexpr std::ptrdiff_t kAtOnce = 1024;
  static std::counting_semaphore<kAtOnce> room(kAtOnce);
  for (std::size_t n = 0; n < count; ++n) {
    room.acquire();
    call(n, [] { room.release(); });
  }
  for (std::ptrdiff_t n = 0; n < kAtOnce; ++n) room.acquire();
  room.release(kAtOnce);
}

std::vector<LeaseId> grant_all(Store& store, std::size_t count,
                               const std::function<milliseconds()>& ttl) {
  std::vector<LeaseId> leases(count);
  run_all(count, [&](std::size_t n, const std::function<void()>& over) {
    store.async_grant_lease(ttl(), {}, [&leases, n, over](const Result<Lease>& lease) {
      leases[n] = lease.value().id;
      over();
    });
  });
  return leases;
}

/// Puts `count` keys, which take turns with the leases.
void put_all(Store& store, std::size_t count, const std::vector<LeaseId>& leases) {
  run_all(count, [&](std::size_t n, const std::function<void()>& over) {
    store.async_put("leased/" + std::to_string(n), "value", {.lease = leases[n % leases.size()]},
                    [over](const Result<PutResult>& put) {
                      (void)put.value();
                      over();
                    });
  });
}

/// 10,000 leases are renewed every 3 seconds, ten of them every 3 ms. They are granted at the same
/// pace, so their timers ring one by one as in real use. The thread that asks is not counted.
void BM_KeepAlives(benchmark::State& state) {
  const Scratch directory;
  std::atomic<std::size_t> renewed = 0;
  Store store = Store::open({.data_dir = directory / "store"}).value();
  const std::vector<LeaseId> leases = grant_all(store, 10'000, [next = Clock::now()]() mutable {
    std::this_thread::sleep_until(next += std::chrono::microseconds{300});
    return seconds{10};
  });
  const auto store_cpu_ms = [] {
    return cpu_ms(CLOCK_PROCESS_CPUTIME_ID) - cpu_ms(CLOCK_THREAD_CPUTIME_ID);
  };
  for (auto _ : state) {
    const Clock::time_point start = Clock::now();
    const double cpu_before = store_cpu_ms();
    for (std::size_t n = 0; n < 4 * leases.size(); ++n) {
      if (n % 10 == 0) std::this_thread::sleep_until(start + milliseconds{3} * (n / 10));
      store.async_keep_alive(leases[n % leases.size()],
                             [&renewed](const Result<Lease>& lease) { renewed += lease ? 1 : 0; });
    }
    state.counters["percent_of_core"] = 100 * (store_cpu_ms() - cpu_before) / ms_since(start);
    state.counters["renewed"] = static_cast<double>(renewed);
  }
}

/// Sends 2,000 puts a second until `end`, and returns the p99.9 of their times since they were due.
double p999_of_puts(Store& store, Clock::time_point end) {
  constexpr std::chrono::microseconds kApart{500};
  const Clock::time_point start = Clock::now();
  std::vector<double> took(static_cast<std::size_t>((end - start) / kApart));
  run_all(took.size(), [&](std::size_t n, const std::function<void()>& over) {
    const Clock::time_point due = start + kApart * static_cast<std::int64_t>(n);
    std::this_thread::sleep_until(due);
    store.async_put("plain/" + std::to_string(n % 1000), std::string(256, 'v'), {},
                    [&took, n, due, over](const Result<PutResult>& put) {
                      (void)put.value();
                      took[n] = ms_since(due);
                      over();
                    });
  });
  std::sort(took.begin(), took.end());
  return took.at(took.size() * 999 / 1000);
}

/// Returns how long after `end` the last leased key has gone.
double ms_until_keys_are_gone(Store& store, Clock::time_point end) {
  std::this_thread::sleep_until(end);
  while (store.usage({.prefix = "leased/", .limit = 0}).value().total.keys != 0)
    std::this_thread::sleep_for(milliseconds{20});
  return ms_since(end);
}

/// 100,000 keys end. The arguments are the number of leases that they belong to, and the
/// milliseconds over which the ends of those are spread.
void BM_Expiry(benchmark::State& state) {
  const Scratch directory;
  Store store = Store::open({.data_dir = directory / "store"}).value();
  const std::int64_t leases = state.range(0);
  const milliseconds spread{state.range(1)};
  const Clock::time_point first_end = Clock::now() + seconds{8};
  const Clock::time_point last_end = first_end + spread;
  std::int64_t granted = 0;
  put_all(store, 100'000, grant_all(store, static_cast<std::size_t>(leases), [&] {
            const Clock::time_point end = first_end + spread * granted++ / leases;
            return std::chrono::ceil<milliseconds>(end - Clock::now());
          }));
  for (auto _ : state) {
    std::this_thread::sleep_until(first_end - seconds{2});
    state.counters["calm_p999_ms"] = p999_of_puts(store, first_end);
    const double cpu_before = cpu_ms(CLOCK_PROCESS_CPUTIME_ID);
    auto gone = std::async(std::launch::async, ms_until_keys_are_gone, std::ref(store), last_end);
    state.counters["p999_ms"] = p999_of_puts(store, last_end + seconds{2});
    state.counters["keys_left_after_2s"] =
        static_cast<double>(store.scan({.prefix = "leased/", .count_only = true}).value().count);
    state.counters["gone_after_ms"] = gone.get();
    state.counters["cpu_ms"] = cpu_ms(CLOCK_PROCESS_CPUTIME_ID) - cpu_before;
  }
}

/// Opens a store with a million keys until a put succeeds. With the argument 1 each has a lease.
void BM_Start(benchmark::State& state) {
  constexpr std::size_t kKeys = 1'000'000;
  const Scratch directory;
  const Options options{.data_dir = directory / "store"};
  std::optional<Store> store = Store::open(options).value();
  put_all(*store, kKeys,
          state.range(0) == 1 ? grant_all(*store, kKeys, [] { return seconds{3600}; })
                              : std::vector<LeaseId>{0});
  for (auto _ : state) {
    std::vector<double> took;
    for (int round = 0; round < 7; ++round) {
      store.reset();
      const Clock::time_point start = Clock::now();
      store = Store::open(options).value();
      (void)store->put("started", "yes").value();
      took.push_back(ms_since(start));
    }
    std::sort(took.begin(), took.end());
    state.counters["median_start_ms"] = took[took.size() / 2];
  }
}

BENCHMARK(BM_KeepAlives)->Iterations(1)->Unit(benchmark::kSecond);
BENCHMARK(BM_Expiry)
    ->Args({100'000, 0})
    ->Args({100'000, 1000})
    ->Args({1, 0})
    ->Iterations(1)
    ->Unit(benchmark::kSecond);
BENCHMARK(BM_Start)->Arg(0)->Arg(1)->Iterations(1)->Unit(benchmark::kSecond);

}  // namespace
}  // namespace cairn::kv
