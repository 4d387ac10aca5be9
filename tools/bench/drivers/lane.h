// One stream of operations: what to do next and when, and how long it took. A lane is used by one
// thread at a time; a run has a lane for each loop that works.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>

#include "tools/bench/measure/audit.h"
#include "tools/bench/measure/tally.h"
#include "tools/bench/workloads/fill.h"
#include "tools/bench/workloads/keys.h"
#include "tools/bench/workloads/work.h"

namespace cairn::tools::bench {

/// How far the lanes of a phase are.
struct Advance {
  Clock::time_point start;
  std::uint64_t ended = 0;
  std::uint64_t failures = 0;
  std::uint64_t puts = 0;    // that were acknowledged
  CoarseHistogram recent{};  // the latencies since the lanes were last asked
};

/// Returns the `index`-th of `count` nearly equal parts of `all`. No limit stays no limit.
[[nodiscard]] inline std::uint64_t share(std::uint64_t all, std::uint64_t index,
                                         std::uint64_t count) {
  return all == UINT64_MAX ? all : all / count + (index < all % count ? 1 : 0);
}

class Lane {
 public:
  /// The `index`-th of `count` lanes: each has its share of the phase. `audit` may be null.
  /// All of them get copies of the same `writes`.
  Lane(const Work& work, const Phase& phase, std::uint64_t index, std::uint64_t count,
       Clock::time_point start, Audit* audit, const WriteTimes& writes = {});

  /// The next operation, if it may begin by now.
  std::optional<Operation> take(Clock::time_point now);
  /// No operation will be given any more.
  [[nodiscard]] bool spent(Clock::time_point now) const;
  /// Gives no further operation.
  void abandon() { is_abandoned_ = true; }
  /// Open loop: when the next operation is due.
  [[nodiscard]] Clock::time_point next_due() const { return next_due_; }
  /// Returns when a loop must wake for that. What is due already waits for an answer instead.
  [[nodiscard]] Clock::time_point wake_at(Clock::time_point now) const {
    return open_loop() && next_due_ > now ? next_due_ : Clock::time_point::max();
  }
  [[nodiscard]] bool open_loop() const { return interval_ != Clock::duration::zero(); }

  /// The answer to an operation. A read-modify-write, or a transaction that met a conflict, goes on
  /// with the operation returned here, at once and in the place of the first.
  std::optional<Operation> ended(const Operation& operation, const Outcome& outcome,
                                 Clock::time_point now);

  [[nodiscard]] const Tally& tally() const { return tally_; }
  /// For progress, from any thread.
  void add_to(Advance& advance);

 private:
  /// Outside a measurement, an operation that is refused for overload is repeated after a pause.
  /// So is one of the survey or the load that meets a failover.
  [[nodiscard]] bool puts_off(const Operation& operation, const Outcome& outcome,
                              Clock::time_point now);
  Kind choose_kind();
  void choose(Operation& operation);
  void choose_txn(Operation& operation);
  std::optional<Operation> txn_ended(const Operation& operation, const Outcome& outcome,
                                     Clock::time_point now);
  /// Returns the next attempt of a guarded update or a claim, unless it has had too many.
  std::optional<Operation> guard_failed(const Operation& operation, Clock::time_point now);
  /// These three return the next step of a job or of its verification, if there is one.
  std::optional<Operation> claim_ended(const Operation& claim, const Outcome& outcome,
                                       Clock::time_point now);
  std::optional<Operation> job_ended(const Operation& operation, const Outcome& outcome,
                                     Clock::time_point now);
  std::optional<Operation> job_verified(const Operation& get, const Outcome& outcome,
                                        Clock::time_point now);
  void succeeded(const Operation& operation, Clock::time_point now);
  void failed(const Operation& operation, const Outcome& outcome, Clock::time_point now);
  void publish_latencies(Clock::time_point now);
  void count(Clock::time_point now);
  [[nodiscard]] Clock::time_point within_run(Clock::time_point now) const;
  void verified(const Operation& operation, const Outcome& outcome, Clock::time_point now);

  const Work& work_;
  const Phase phase_;
  std::uint64_t left_;
  bool is_abandoned_ = false;
  std::uint64_t next_in_order_;  // of a load: the key; of a verification: its place in the list
  const std::uint64_t step_;
  const Clock::time_point start_;
  Clock::time_point stop_;
  // An open loop that is late by its whole length has lost, and so has a fill that stands still.
  Clock::time_point give_up_;
  Clock::duration interval_;
  Clock::time_point next_due_;
  Random random_;
  KeyChooser chooser_;
  std::optional<Fill> fill_;
  std::deque<Operation> put_off_;  // Each waits until its `asked`. No new one begins meanwhile.
  Audit* const audit_;
  Witness* const witness_;
  Tally tally_;
  std::atomic<std::uint64_t> done_{0};
  std::atomic<std::uint64_t> failures_{0};
  std::atomic<std::uint64_t> puts_{0};
  CoarseHistogram unpublished_;
  Clock::time_point next_publication_{};
  std::mutex published_mutex_;
  CoarseHistogram published_;
};

}  // namespace cairn::tools::bench
