// Redistributes each quota among partitions, in one round at a time. Nodes send their requests to
// the leader of the partition to which the prefix hashes, so that rounds seldom conflict.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "kv/node/limits/quota_partitions.h"
#include "kv/node/limits/shares.h"
#include "kv/node/replica/routing/map_waits.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class QuotaManager {
 public:
  QuotaManager(const QuotaPartitions& partitions, Runtime& runtime, const LocalReplicas& replicas,
               const Leaders& leaders, LocalData& data, MapWaits& map_waits);

  /// Brings all partitions up to date with the quota's authoritative record, and gives `group` room
  /// for `growth` if the quota has room. The answer has the quota, if it exists, with the usage of
  /// all partitions, each read after this call began.
  void settle(const std::string& prefix, raft::GroupId group, const Volume& growth, Micros deadline,
              Callback<QuotaRecords> done);
  /// Answers a peer's request without forwarding it.
  void serve_peer(const QuotaAsk& ask, Micros deadline, Callback<QuotaRecords> done);

  /// Resumes quota changes that were left unfinished. Runs a few times a second.
  void tick();
  /// Returns how many quota redistributions wrote to the Raft logs.
  [[nodiscard]] std::uint64_t rounds() const { return rounds_; }

 private:
  struct Waiter {
    std::string prefix;
    raft::GroupId group = 0;
    Volume growth;
    Callback<QuotaRecords> done;
    bool is_served = false;  // by the running round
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
  Waiters<Waiter> waiters_;
  std::set<std::string> in_round_;  // the prefixes whose quota is being redistributed
  std::uint64_t rounds_ = 0;
};

}  // namespace cairn::kv
