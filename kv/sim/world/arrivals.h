// An open-loop load: calls arrive at random at a given rate, without waiting for earlier answers.
// Unlike closed-loop clients, it shows how long a call waits for the next batch to begin.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <functional>
#include <vector>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// The latencies and failures of the calls of one run_arrivals().
struct Arrivals {
  std::vector<Time> latencies;  // of the calls that succeeded, ascending
  std::size_t failed = 0;

  [[nodiscard]] Time median() const {
    return latencies.empty() ? Time::max() : latencies[latencies.size() / 2];
  }
};

/// Begins `per_second` calls a second on average for `span`, and lets time pass until all have
/// ended.
template <class T>
Arrivals run_arrivals(World& world, double per_second, Time span,
                      const std::function<CallPtr<T>()>& begin) {
  raft::Random random = world.random("arrivals");
  std::vector<CallPtr<T>> calls;
  for (const Time end = world.now() + span; world.now() < end;) {
    calls.push_back(begin());
    const double uniform = static_cast<double>(random.between(1, 1'000'000)) / 1e6;
    world.run_for(Time(std::llround(-std::log(uniform) * 1e6 / per_second)));
  }
  Arrivals arrivals;
  for (const CallPtr<T>& call : calls) {
    world.run_until([&call] { return call->done(); }, std::chrono::minutes{1});
    if (call->ok())
      arrivals.latencies.push_back(call->answered - call->invoked);
    else
      ++arrivals.failed;
  }
  std::ranges::sort(arrivals.latencies);
  return arrivals;
}

}  // namespace cairn::kv::sim
