// Tracks the write rates that the databases of this node and its followers can sustain. A node
// whose compactions (merges) are behind reports a rate limit to its leaders, and each leader obeys
// the limits of the nodes that it depends on.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "kv/command/codec/plain_form.h"
#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/merge_pace.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/peers/router.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

/// The body of RequestKind::kWriteRate.
struct WriteRateReport {
  std::optional<std::uint64_t> bytes_per_second{};  // for each leader; empty for no limit
  bool leads = false;                               // The sender leads a partition.
  friend void plain_fields(auto& f, OfType<WriteRateReport> auto& x) {
    f(x.bytes_per_second, x.leads);
  }
};

struct WriteLimit {
  std::uint64_t bytes_per_second = 0;
  NodeNumber node = 0;  // the node whose merges set the limit
};

class MergeMonitor {
 public:
  MergeMonitor(NodeRuntime& runtime, const DiskGuard& disk, NodeStorage& storage,
               const ReplicaSet& replicas, const PeerLinks& links, PeerCalls& calls, Router& router)
      : runtime_(runtime),
        disk_(disk),
        storage_(storage),
        replicas_(replicas),
        links_(links),
        calls_(calls),
        router_(router),
        pace_(write_buffer_bytes(runtime.options())) {}

  /// Updates the rates. Call this every few hundredths of a second while anything is written.
  void tick();
  [[nodiscard]] bool waited_for() const { return false; }  // Writes wait in the pacer.
  /// Notes a write that is about to be proposed. Writers can fill a small buffer between two ticks.
  void count(std::uint64_t bytes);
  void heard(NodeNumber from, const WriteRateReport& report);

  /// Returns the limit on this node's total write rate for a group led here: the lowest limit among
  /// the nodes that the group needs. Those are this node, a majority, and each member that leads
  /// another partition, since a blocked apply thread would stop that partition.
  [[nodiscard]] std::optional<WriteLimit> limit_of(const Replica& leader) const;
  /// Returns the bytes a second that each leader may write to this node, or nullopt for no limit.
  [[nodiscard]] std::optional<std::uint64_t> own_rate() const { return own_rate_; }
  [[nodiscard]] std::uint64_t backlog_bytes() const { return backlog_bytes_; }
  /// Says whether other nodes write faster than the replicas here can apply.
  [[nodiscard]] bool is_outrun() const { return outrun_; }
  /// Says whether this node has long been stopping the writes of partitions that others lead. They
  /// wait for it only because it is a leader too, so it should give up its leaderships.
  [[nodiscard]] bool holds_others_up() const;

 private:
  struct PeerRate {
    std::uint64_t bytes_per_second = 0;
    bool leads = false;
    Micros heard_at{0};
  };

  [[nodiscard]] std::set<NodeNumber> leaders_of_partitions() const;
  [[nodiscard]] bool has_been_stuck_for(Micros span) const;
  void measure_writes(Micros now);
  void tell(const std::set<NodeNumber>& leaders, Micros now);

  NodeRuntime& runtime_;
  const DiskGuard& disk_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  const PeerLinks& links_;
  PeerCalls& calls_;
  Router& router_;

  MergePace pace_;
  std::optional<std::uint64_t> own_rate_;  // bytes a second allowed to each leader
  std::map<NodeNumber, PeerRate> peers_;   // only the peers that have a rate limit
  std::uint64_t backlog_bytes_ = 0, written_bytes_ = 0, counted_since_tick_ = 0;
  double written_per_second_ = 0;
  Micros measured_at_{0}, told_at_{0};
  std::optional<Micros> stuck_since_;  // since when the rate limit has been close to zero
  bool told_limit_ = false, outrun_ = false;
};

}  // namespace cairn::kv
