#include "benchmarks/embedded/timing.h"

#include <ctime>
#include <future>
#include <thread>
#include <vector>

namespace cairn::embedded {

using std::chrono::steady_clock;

Measurement timed(const std::function<std::size_t()>& work) {
  const std::clock_t cpu = std::clock();
  const steady_clock::time_point begun = steady_clock::now();
  const auto items = static_cast<double>(work());
  const std::chrono::duration<double> took = steady_clock::now() - begun;
  const double cpu_seconds = static_cast<double>(std::clock() - cpu) / CLOCKS_PER_SEC;
  return {items / took.count(), cpu_seconds * 1e6 / items};
}

void await_background_work(std::chrono::seconds most) {
  for (const auto end = steady_clock::now() + most; steady_clock::now() < end;) {
    const std::clock_t before = std::clock();
    std::this_thread::sleep_for(std::chrono::milliseconds{100});
    if (std::clock() - before < CLOCKS_PER_SEC / 100) return;
  }
}

Measurement in_threads(unsigned threads, std::chrono::milliseconds time, unsigned steps_per_look,
                       const std::function<void(Worker&)>& step) {
  static std::uint64_t seeds = 0;
  return timed([&] {
    const steady_clock::time_point end = steady_clock::now() + time;
    std::vector<std::future<std::size_t>> workers;
    workers.reserve(threads);
    for (unsigned thread = 0; thread < threads; ++thread) {
      workers.push_back(std::async(std::launch::async, [&, thread, seed = ++seeds] {
        Worker worker{thread, std::mt19937_64(seed)};
        std::size_t steps = 0;
        do {
          for (unsigned i = 0; i < steps_per_look; ++i, ++steps) step(worker);
        } while (steady_clock::now() < end);
        return steps;
      }));
    }
    std::size_t all = 0;
    for (auto& worker : workers) all += worker.get();
    return all;
  });
}

}  // namespace cairn::embedded
