// Answers the requests that concern all partitions: history retention, usage under a prefix, and
// lists of leases and locks. Each partition is read linearizably, here or on a node that has a
// replica. The partitions share no common snapshot.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "cairn/kv/history.h"
#include "cairn/kv/lease.h"
#include "cairn/kv/usage.h"
#include "kv/command/codec/history_command.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/read_errors.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/admission/gate.h"
#include "kv/node/service/write/writes.h"

namespace cairn::kv {

/// Adds up what the partitions have answered to one request for `limit` children.
[[nodiscard]] Usage merge_usage(const std::vector<Usage>& parts, std::uint32_t limit);

/// Only the event loop uses this class.
class AllPartitionReads {
 public:
  AllPartitionReads(NodeRuntime& runtime, Ticker& ticker, const Routes& routes, LocalData& data,
                    const LocalReplicas& replicas, Reads& reads, Gate& gate, Writes& writes)
      : runtime_(runtime),
        ticker_(ticker),
        routes_(routes),
        data_(data),
        replicas_(replicas),
        reads_(reads),
        gate_(gate),
        writes_(writes) {}

  void history(const HistoryRequest& asked, Callback<HistoryState> done);
  void usage(const UsageRequest& asked, Callback<Usage> done);
  /// Lists the leases or locks of all partitions. `Asked` is LeaseListRequest or LockListRequest.
  template <class Asked>
  void list(const Asked& asked, Callback<typename Asked::Reply> done);
  /// Reads the state of all partitions' history. Only a `complete` read is sure to have the newest
  /// revision: it fails with keys_moved() if this node's map lacks a handover.
  void history_state(Micros deadline, Callback<HistoryState> done, bool complete = false);
  /// Has a partition's leader propose a command of the history table.
  void submit(raft::GroupId group, const HistoryCommand& command, Micros deadline,
              Callback<Answer> done);

  /// These functions answer for one group from this node's replica, and never ask another node.
  void read_here(raft::GroupId group, const HistoryRequest& asked, Micros deadline,
                 Callback<HistoryState> done);
  void read_here(raft::GroupId group, const UsageRequest& asked, Micros deadline,
                 Callback<Usage> done);
  template <class Asked>
  void read_here(raft::GroupId group, const Asked& list, Micros deadline,
                 Callback<typename Asked::Reply> done);

  template <class T>
  using Read = std::function<boost::system::result<T>(const Engine&, const std::atomic<bool>&)>;
  /// Runs `read` on the read executor, after a read index if it is to be `linearizable`.
  template <class T>
  void read_fresh(raft::GroupId group, Micros deadline, Read<T> read, Callback<T> done,
                  bool linearizable = true);

 private:
  struct Reading {
    Callback<void> done;
  };

  void change_history(const HistoryRequest& asked, Micros deadline, Callback<HistoryState> done);
  [[nodiscard]] bool awaits_suggestion() const;
  /// Submits the command to every partition. On failure, the error's `committed` describes all
  /// partitions together.
  void submit_to_all(const HistoryCommand& command, Micros deadline, Callback<void> done);
  /// Asks all partitions for a page, once there is memory for that, and merges their answers.
  template <class Asked, class Merge>
  void gather(const Asked& asked, std::size_t entry_bytes_max, Merge merge,
              Callback<typename Asked::Reply> done);
  template <class Asked>
  void ask_all(const Asked& asked, Micros deadline,
               Callback<std::vector<typename Asked::Reply>> done, bool complete = true);

  NodeRuntime& runtime_;
  Ticker& ticker_;
  const Routes& routes_;
  LocalData& data_;
  const LocalReplicas& replicas_;
  Reads& reads_;
  Gate& gate_;
  Writes& writes_;
  /// The bound is on `tasks_`, which also counts the reads that a hanging disk keeps past their
  /// end.
  Waiters<Reading> readings_{runtime_.waits(), WaitStage::kPartitionRead, kNoWaitBound,
                             AtStall::kWaits, [](const Reading&) { return read_too_slow(); }};
  std::size_t tasks_ = 0;
};

}  // namespace cairn::kv
