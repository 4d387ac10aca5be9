// Turns a database's merge backlog into the rate at which it can take writes without ever blocking
// its apply thread. It does no I/O.
//
// The rate is the lower of two. The first spreads what level 0 can still take over the time that
// the backlog needs at the measured merge speed. The second falls to zero as the write buffer fills
// behind a flush, and so protects the apply thread even if the first estimate is wrong.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "kv/engine/storage/leveldb/merge_backlog.h"

namespace cairn::kv {

class MergePace {
 public:
  explicit MergePace(std::size_t buffer_bytes) : buffer_bytes_(static_cast<double>(buffer_bytes)) {}

  /// Returns the limit in write buffer bytes per second, or nothing if there is no limit.
  [[nodiscard]] std::optional<std::uint64_t> update(const MergeBacklog& backlog,
                                                    std::chrono::microseconds now);

 private:
  void measure_speed(const MergeBacklog& backlog, std::chrono::microseconds now);
  [[nodiscard]] double rate_by_merges(const MergeBacklog& backlog) const;
  [[nodiscard]] double rate_by_buffer(const MergeBacklog& backlog) const;

  const double buffer_bytes_;
  double merge_speed_ = 50e6;  // bytes a second; a guess until merges have run
  MergeBacklog last_;
  std::chrono::microseconds last_at_{0};
};

}  // namespace cairn::kv
