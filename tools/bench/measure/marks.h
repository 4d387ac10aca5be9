// Moments of a run worth a line in its picture.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/bench/workloads/work.h"

namespace cairn::tools::bench {

struct Mark {
  Clock::time_point at;
  std::string kind;  // "leader" "chaos" "snapshot" "compaction" "flush" "refused" "stall" "silent"
  std::string text;  // for people
};

/// Any thread. Each kind has a bound of its own, so that hours of flushes hide no election.
class Marks {
 public:
  static constexpr std::size_t kMax = 1000;
  void add(std::string kind, std::string text) {
    const auto now = Clock::now();
    const std::lock_guard lock(mutex_);
    const std::size_t count = ++counts_[kind];
    if (count == kMax) text += "; later events of this kind are not listed";
    if (count <= kMax) marks_.push_back({now, std::move(kind), std::move(text)});
  }
  /// Returns the marks since the last call.
  std::vector<Mark> take() {
    const std::lock_guard lock(mutex_);
    counts_.clear();
    return std::exchange(marks_, {});
  }

  void begin_fault(std::string name) {
    const std::lock_guard lock(mutex_);
    fault_ = std::move(name);
    fault_felt_until_ = Clock::time_point::max();
  }
  /// An election and new connections may follow the end of a fault.
  void end_fault(Clock::time_point now) {
    constexpr std::chrono::seconds kRecovery{2};
    const std::lock_guard lock(mutex_);
    fault_felt_until_ = now + kRecovery;
  }
  /// Returns the latest fault, if an operation that began then and ends now has met it.
  [[nodiscard]] std::optional<std::string> fault_since(Clock::time_point began) const {
    const std::lock_guard lock(mutex_);
    return began < fault_felt_until_ ? std::optional(fault_) : std::nullopt;
  }

 private:
  mutable std::mutex mutex_;
  std::string fault_;
  Clock::time_point fault_felt_until_ = Clock::time_point::min();
  std::map<std::string, std::size_t> counts_;
  std::vector<Mark> marks_;
};

}  // namespace cairn::tools::bench
