// Load on what is called and answers by callback.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "tools/bench/drivers/driver.h"

namespace cairn::tools::bench {

class CallDriver final : public Driver {
 public:
  CallDriver(const Work& work, std::unique_ptr<CallTarget> target, Audit* audit);
  ~CallDriver() override;

  std::string open(const Concurrency& concurrency) override;
  MetricsPage own_metrics() const override { return target_->own_metrics(); }
  RunResult run(const Phase& phase, const Progress& progress) override;

 private:
  // The operations of one door. Its answers come on the target's threads, its first operations and
  // those that are due in an open loop on the thread of run().
  struct Station;

  using Stations = std::vector<std::shared_ptr<Station>>;

  /// Ends the phase once calls have found no connection for a timeout, and then returns why.
  [[nodiscard]] std::string end_if_lost(const Stations& stations);
  void pump(const std::shared_ptr<Station>& station);
  void issue(const std::shared_ptr<Station>& station, const Operation& operation);
  void ended(const std::shared_ptr<Station>& station, const Operation& operation,
             const Outcome& outcome);

  const Work& work_;
  const std::unique_ptr<CallTarget> target_;
  Concurrency concurrency_;  // over all doors
  bool is_open_ = false;
  Audit* const audit_;
  Clock::time_point next_look_{};      // at the target's connections
  Clock::time_point cut_off_since_{};  // It counts only while `is_cut_off_`.
  std::atomic<bool> is_cut_off_{false};

  std::mutex mutex_;  // guards busy_
  std::condition_variable all_ended_;
  std::size_t busy_ = 0;  // stations that still work
};

}  // namespace cairn::tools::bench
