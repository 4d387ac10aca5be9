// Redistributes each quota among partitions, in one round at a time. Nodes send their requests to
// the leader of the partition to which the prefix hashes, so that rounds seldom conflict.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "kv/limits/quota_partitions.h"
#include "kv/limits/shares.h"
#include "kv/replica/routing/map_waits.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class QuotaManager {
 public:
  QuotaManager(const QuotaPartitions& partitions, Runtime& runtime, const LocalReplicas& replicas,
               const Leaders& leaders, LocalData& data, MapWaits& map_waits)
      : partitions_(partitions),
        runtime_(runtime),
        replicas_(replicas),
        leaders_(leaders),
        data_(data),
        map_waits_(map_waits) {}

  /// Brings all partitions up to date with the quota's authoritative record, and gives `group` room
  /// for `growth` if the quota has room. The answer has the quota, if it exists, with the usage of
  /// all partitions, each read after this call began.
  void settle(const std::string& prefix, raft::GroupId group, const Volume& growth, Micros deadline,
              Callback<QuotaRecords> done);
  /// Answers a peer's request without forwarding it.
  void serve_peer(const QuotaAsk& ask, Micros deadline, Callback<QuotaRecords> done);

  /// Times out overdue waiters, and resumes quota changes that were left unfinished. Runs a few
  /// times a second.
  void tick();
  void end_all(const Error& error);
  /// Returns how many quota redistributions wrote to the Raft logs.
  [[nodiscard]] std::uint64_t rounds() const { return rounds_; }

 private:
  struct Waiter {
    raft::GroupId group = 0;
    Volume growth;
    Micros deadline{0};
    Callback<QuotaRecords> done;
  };
  /// The callers that wait for one quota. A queue exists while the quota is being redistributed.
  struct Queue {
    std::vector<Waiter> served, next;
  };

  void settle_here(const QuotaAsk& ask, Micros deadline, Callback<QuotaRecords> done);
  void run_round(const std::string& prefix);
  void round_ended(const std::string& prefix, const Result<QuotaRecords>& total);
  void resume_changes(raft::GroupId group);

  const QuotaPartitions& partitions_;
  Runtime& runtime_;
  const LocalReplicas& replicas_;
  const Leaders& leaders_;
  LocalData& data_;
  MapWaits& map_waits_;
  std::map<std::string, Queue> queues_;
  std::uint64_t rounds_ = 0;
};

}  // namespace cairn::kv
