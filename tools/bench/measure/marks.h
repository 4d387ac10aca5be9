// Moments of a run worth a line in its picture.
#pragma once

#include <map>
#include <mutex>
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

 private:
  std::mutex mutex_;
  std::map<std::string, std::size_t> counts_;
  std::vector<Mark> marks_;
};

}  // namespace cairn::tools::bench
