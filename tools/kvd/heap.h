// Returns free heap memory to the system once the process has become quiet. Under load the next
// memtable reuses that memory, which spares page faults. The heap belongs to the program, so the
// library never does this.
#pragma once

#include <sys/resource.h>

#include <ctime>
#include <utility>

#include "wal/port/system.h"

namespace cairn::tools {

class HeapTrimmer {
 public:
  static constexpr int kLookEveryMs = 2000;

  /// Trims the heap if the process has touched new memory and was nearly idle since the last look.
  void look() {
    const std::clock_t now = std::clock();
    const bool quiet = now - std::exchange(processor_time_, now) < kQuietProcessorTime;
    rusage usage{};
    if (!quiet || ::getrusage(RUSAGE_SELF, &usage) != 0) return;
    if (usage.ru_minflt - page_faults_ < kPageFaultsMin) return;
    page_faults_ = usage.ru_minflt;
    port::trim_heap();
  }

 private:
  static constexpr std::clock_t kQuietProcessorTime = CLOCKS_PER_SEC / 5;
  static constexpr long kPageFaultsMin = 256;

  std::clock_t processor_time_ = 0;  // at the last look
  long page_faults_ = 0;             // at the last trim
};

}  // namespace cairn::tools
