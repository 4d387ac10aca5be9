// Manual compaction: flushes the database, then merges its tables range by range. Callers who
// arrive during a compaction all wait for the next one, since they may have deleted keys in ranges
// that are already done.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/item.h"
#include "cairn/kv/status.h"
#include "kv/engine/storage/common/compaction_step.h"
#include "kv/node/replica/member/waiters.h"

namespace cairn::kv {

class Compaction {
 public:
  /// What a compaction needs from its node. All calls and callbacks run on the event loop.
  struct Needs {
    /// Returns an error if no table may be written now.
    std::function<std::optional<Error>()> refusal;
    std::function<void(std::function<void(bool flushed)>)> flush;
    std::function<void(const std::string& from, Callback<CompactionStep>)> step;
  };

  Compaction(WaitRegistry& waits, Needs needs);

  /// Calls `done` when a compaction that began after this call has ended. That has no deadline,
  /// but a stall ends the wait.
  void request(Callback<CompactResult> done);
  [[nodiscard]] bool under_way() const { return under_way_; }

 private:
  struct Waiter {
    Callback<CompactResult> done;
    bool is_served = false;  // by the running compaction
  };

  void begin_pass();
  void step_from(const std::string& from);
  void end_pass(const Result<CompactResult>& result);

  Needs needs_;
  Waiters<Waiter> callers_;
  bool under_way_ = false;
  CompactResult result_;  // of the running compaction
};

}  // namespace cairn::kv
