// Times the work of one store.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <random>

#include "benchmarks/embedded/measure.h"

namespace cairn::embedded {

/// `work` returns how many items it has handled.
Measurement timed(const std::function<std::size_t()>& work);

/// Waits until this process is nearly idle, but no longer than `most`.
void await_background_work(std::chrono::seconds most);

/// What one thread of in_threads() has for itself.
struct Worker {
  unsigned number;  // from 0
  std::mt19937_64 random;
};

/// Each thread repeats `step` until the time is over, and looks at the clock after so many steps.
[[nodiscard]] Measurement in_threads(unsigned threads, std::chrono::milliseconds time,
                                     unsigned steps_per_look,
                                     const std::function<void(Worker&)>& step);

}  // namespace cairn::embedded
