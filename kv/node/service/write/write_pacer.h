// Limits the writes of the partitions that this node leads to what their replicas can merge
// (kv/node/hosting/maintenance/merge_monitor.h), what the log can commit (log_window.h), and what
// background jobs can follow (allowance.h). A write waits here before it enters the log, so if its
// time runs out, it is refused as not committed. Only the event loop uses this class.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/status.h"
#include "kv/command/codec/command.h"
#include "kv/node/hosting/maintenance/merge_monitor.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/peers/round_trips.h"
#include "kv/node/hosting/runtime/debouncer.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/service/write/allowance.h"
#include "kv/node/service/write/log_window.h"

namespace cairn::kv {

class WritePacer {
 public:
  /// How long a write may wait. kBrief is for a write that holds locks, or whose sender would take
  /// a longer silence for a lost request. kEvenIfFull waits until the deadline even if the queue is
  /// full, and is for AuthStamp::blocks_thread.
  enum class Wait : std::uint8_t { kUntilDeadline, kBrief, kEvenIfFull };
  /// The callback of a queued write. It gets no error if the write may proceed, even if this node
  /// is no longer the leader.
  using Resume = std::function<void(std::optional<Error>)>;

  WritePacer(NodeRuntime& runtime, Ticker& ticker, const ReplicaSet& replicas, MergeMonitor& merges,
             const RoundTrips& round_trips)
      : runtime_(runtime),
        ticker_(ticker),
        replicas_(replicas),
        merges_(merges),
        round_trips_(round_trips) {}

  /// Returns the command's cost if it has to wait, and otherwise counts it as written. Only changes
  /// of items ever wait, not leases, locks or the cluster's own commands. The writes from which
  /// etcd's clients build locks also pass, up to a small rate.
  [[nodiscard]] std::optional<WriteCost> must_wait(const Replica& leader, const Command& command);
  /// Queues a write for which must_wait() returned a cost. `resume` runs once, and within this call
  /// only if the queue is full.
  void hold(raft::GroupId group, WriteCost cost, Wait wait, Micros deadline, Resume resume);
  /// Call this when a write completes, so that the next queued write need not wait for a tick.
  void answered() {
    if (size_ != 0 && !log_.empty()) tick_soon();
  }

  /// Creates a budget that limits the group's writes for as long as the caller holds the pointer.
  [[nodiscard]] std::shared_ptr<WriteAllowance> make_allowance(raft::GroupId group,
                                                               const char* why);
  void grant(WriteAllowance& allowance, WriteCost amount);

  void tick();
  void end_all(const Error& error);
  [[nodiscard]] bool waited_for() const { return !queues_.empty() || !log_.empty(); }
  [[nodiscard]] std::uint64_t refused() const { return refused_; }
  void add_warnings(std::vector<NodeWarning>& warnings) const;
  void add_metrics(Samples& out) const;

 private:
  struct Held {
    WriteCost cost;
    Micros since{0}, until{0}, deadline{0};
    Resume resume;
  };
  struct Queue {
    /// Two queues, for long waits and for Wait::kBrief. They are served alternately, or the brief
    /// waits would always time out.
    std::array<std::deque<Held>, 2> held;
    std::size_t served = 0;
    double debt = 0;                 // bytes that were written ahead of the rate
    const char* obstacle = nullptr;  // why the writes last waited; null for the merge rate limit

    [[nodiscard]] bool empty() const { return held[0].empty() && held[1].empty(); }
  };

  /// Says whether the command skips the queue as a likely lock or unlock. These are rate-limited.
  [[nodiscard]] bool passes_as_lock(const Command& command, std::uint64_t cost);
  /// Returns one group's rate in bytes per second: the groups with a queue share `limit` equally.
  [[nodiscard]] double share_of(const WriteLimit& limit) const;
  /// Returns why the log window, the apply or a WriteAllowance blocks this write now, or null.
  [[nodiscard]] const char* obstacle_to(const Replica& leader, WriteCost cost, raft::Index index);
  /// Counts a write that is about to be proposed at this index.
  void admit(const Replica& leader, WriteCost cost, raft::Index index);
  void follow_log();
  void tick_soon();
  [[nodiscard]] std::string why_slowed() const;
  void release(raft::GroupId group, Queue& queue, double seconds, std::vector<Held>& released);
  void log_changes(Micros now);
  [[nodiscard]] bool is_recent(const std::optional<Micros>& time) const;

  NodeRuntime& runtime_;
  Ticker& ticker_;
  const ReplicaSet& replicas_;
  MergeMonitor& merges_;
  const RoundTrips& round_trips_;

  LogWindow log_;
  std::multimap<raft::GroupId, std::weak_ptr<WriteAllowance>> allowances_;
  raft::GroupId served_last_ = 0;  // The groups share the window round-robin.
  bool ticks_soon_ = false;
  std::map<raft::GroupId, Queue> queues_;  // of the groups with a debt, or with writes that wait
  std::size_t size_ = 0;
  std::uint64_t bytes_ = 0, delayed_ = 0, paced_ = 0, refused_ = 0;
  Micros ticked_at_{0};
  Micros locks_paid_at_{0};  // when the lock writes so far will be within their rate limit
  WriteLimit last_limit_;    // the last limit that a write waited for
  const char* last_obstacle_ = nullptr;  // null if a write last waited for `last_limit_`
  std::optional<Micros> waited_at_, refused_at_;
  Debouncer<bool> slowed_{false, std::chrono::seconds{3}};
};

}  // namespace cairn::kv
