// A fair queue for long reads on the read executor. A long read runs in bounded steps, and of all
// long reads only one further step is queued there at a time. So a short read waits for one step,
// however many long reads are running. Only the event loop uses this class.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

class ReadQueue {
 public:
  explicit ReadQueue(Runtime& runtime) : runtime_(runtime) {}

  /// Calls `step` on the read executor until it returns true, and then `done` on the event loop.
  /// The first step bypasses the fair queue.
  void run(std::function<bool()> step, std::function<void()> done);
  /// Drops all reads without calling their callbacks.
  void clear() { reads_.clear(); }

  /// Counts the steps after the first of each read.
  [[nodiscard]] std::uint64_t further_steps() const { return further_steps_; }

 private:
  /// A running read. Queued tasks may outlive the node, so they refer to a read by its id.
  struct Read {
    std::function<bool()> step;
    std::function<void()> done;
    bool waits = false;
  };

  void run_step(std::uint64_t id, bool is_further);
  void run_next();

  Runtime& runtime_;
  std::map<std::uint64_t, Read> reads_;
  std::uint64_t last_id_ = 0, further_steps_ = 0;
  std::uint64_t rotated_to_ = 0;  // the id of the read that the round robin served last
  bool step_runs_ = false;
};

}  // namespace cairn::kv
