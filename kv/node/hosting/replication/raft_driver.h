// Drives the Raft cores. Each turn of the event loop handles the pending output of all replicas,
// with a single log commit and a single frame per peer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "kv/engine/engine.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/feature_levels.h"
#include "kv/node/hosting/peers/leader_gossip.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/peers/round_trips.h"
#include "kv/node/hosting/replication/lease_time.h"
#include "kv/node/hosting/replication/log_archive.h"
#include "kv/node/hosting/replication/log_write_batcher.h"
#include "kv/node/hosting/replication/member_positions.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/proposal_batcher.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/snapshot/snapshot_streams.h"
#include "kv/node/replica/time/durations.h"
#include "kv/node/replica/time/leader_lease_clock.h"
#include "kv/node/replica/time/revision_clock.h"

namespace cairn::kv {

class RaftDriver final : public ReplicaHost {
 public:
  RaftDriver(const Lifecycle& life, NodeRuntime& runtime, Ticker& ticker, NodeStorage& storage,
             const ReplicaSet& replicas, PeerLinks& links, const RoundTrips& round_trips,
             SnapshotOutbox& outbox, LeaderGossip& gossip, LogArchive& archive,
             const MemberPositions& positions, FeatureLevels& levels)
      : life_(life),
        runtime_(runtime),
        ticker_(ticker),
        storage_(storage),
        replicas_(replicas),
        links_(links),
        round_trips_(round_trips),
        outbox_(outbox),
        gossip_(gossip),
        archive_(archive),
        positions_(positions),
        levels_(levels) {}
  void set_groups(std::size_t count) { is_dirty_.resize(count); }

  /// Handles the Raft cores' pending output now: log writes, messages and entries to apply.
  void process_ready();
  /// Runs process_ready() after the tasks that are queued on the event loop.
  void schedule_ready();
  /// Says whether the node has no peers, and the replica would log and apply a proposal next.
  [[nodiscard]] bool is_idle_alone(const Replica& replica) const;
  /// Logs and applies a command at a replica that is_idle_alone(), and returns its answer and its
  /// `spans`. If a step has to wait, it returns nullopt, and the outcome goes to the callback that
  /// it gets from `later`.
  [[nodiscard]] std::optional<Answer> write_directly(
      Replica& replica, const Command& command, Micros deadline, PhaseSpans& spans,
      const std::function<Replica::ProposeDone()>& later);
  /// Syncs the replicas' pending log writes, and then notifies the replicas.
  void commit_written();
  /// Notes that a peer's entries will be written in the next turn of the loop, so that other writes
  /// can share the sync.
  void peer_appends(NodeNumber peer) {
    proposal_batcher_.goes_along();
    log_batcher_.joins(peer);
  }
  void entries_applied(const std::vector<ApplyResult>& results);
  void on_short_write(std::function<void(BlockedWrite&&)> hold) { hold_ = std::move(hold); }
  void on_conflict(std::function<void(BlockedWrite&&)> hold) { hold_for_lock_ = std::move(hold); }
  /// `begun` is called each time that a write of the log has been handed to the disk.
  void on_log_write(std::function<void()> begun) { log_write_begun_ = std::move(begun); }
  /// Must be called before a replica leaves the ReplicaSet.
  void forget(const Replica& replica);
  /// The times from proposal to apply.
  [[nodiscard]] const Durations& rounds() const { return rounds_; }
  std::uint64_t lease_time_ms(const Replica& leader) override {
    return lease_time_.now_ms(leader, storage_.engine());
  }
  [[nodiscard]] LeaseTime& lease_time() { return lease_time_; }
  std::uint64_t log_time_ms(const Replica& leader) override;

 private:
  void mark_dirty(Replica& replica) override;
  void send_raft(raft::GroupId group, raft::Message message) override {
    links_.send_raft(group, std::move(message));
  }
  void write_log(raft::GroupId group, const raft::Persist& persist) override;
  void apply(raft::GroupId group, std::vector<raft::Entry> entries) override;
  void hurry_apply() override { apply_hurried_ = true; }
  ProposalBatcher& proposal_batcher() override { return proposal_batcher_; }
  Micros read_interval(const Replica& replica) const override;
  void mark_dirty_after(Replica& replica, Micros delay) override;
  void read_log(Replica& replica, const raft::LogRead& read) override;
  void send_snapshot(raft::GroupId group, raft::NodeId peer, raft::Term term) override;
  void on_raft_event(Replica& replica, const raft::Event& event) override;
  Micros now() const override { return runtime_.now(); }
  Micros leader_lease_now() override { return leader_lease_clock_.now(); }
  TraceContext* trace() override { return &runtime_.trace(); }
  std::uint64_t ticks() override { return ticker_.ticks(); }
  void round_took(Micros duration) override;
  void hold_for_share(BlockedWrite&& write) override { hold_(std::move(write)); }
  void hold_for_lock(BlockedWrite&& write) override { hold_for_lock_(std::move(write)); }
  bool takes_plain_batches(raft::GroupId group) const override {
    return storage_.has_engine() && storage_.engine().takes_plain_batches(group);
  }
  bool awaits_raise(const Replica& replica) const override { return levels_.awaits_raise(replica); }
  void raise_level(Replica& leader) override { levels_.raise(leader); }
  /// Compares with 2 because one of the groups holds the metadata and is not a partition.
  bool has_several_partitions() const override { return is_dirty_.size() > 2; }
  RevisionClock* shared_revisions() override { return &shared_revisions_; }
  std::uint64_t date_ms() const override { return runtime_.cluster_clock().confirmed_date_ms(); }
  Revision newest_revision(Revision committed) override {
    runtime_.cluster_clock().saw(committed);
    return runtime_.cluster_clock().newest_revision();
  }

  /// Writes the replica's new entry to the log and commits it, unless that would have to wait.
  [[nodiscard]] bool commit_directly(Replica& replica);
  /// Says whether writes have no cost to share, as without peers and syncs.
  [[nodiscard]] bool shares_nothing() const;
  /// Decides whether the batched writes are proposed in this turn of the event loop. `interval` is
  /// the result of round_interval().
  void release_writes(Micros interval);
  void await_next_round(Micros interval);
  /// Waits briefly for the next writes of the clients that were just answered. It uses a timer,
  /// because spinning would take the CPU from those clients.
  void await_writers();
  /// Delays the log sync by about half a commit round, so that other leaders' entries can share it.
  /// A leader that takes longer is out of step, and is not waited for.
  void await_peers();
  void log_committed(std::vector<PersistUnderWay> persists);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  Ticker& ticker_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  PeerLinks& links_;
  const RoundTrips& round_trips_;
  SnapshotOutbox& outbox_;
  LeaderGossip& gossip_;
  LogArchive& archive_;
  const MemberPositions& positions_;
  FeatureLevels& levels_;

  LeaderLeaseClock leader_lease_clock_{*runtime_.seams().clock};
  LeaseTime lease_time_{runtime_};
  RevisionClock shared_revisions_;
  ProposalBatcher proposal_batcher_;
  RoundPace write_pace_;
  LogWriteBatcher log_batcher_;
  std::vector<Replica*> dirty_;           // replicas with work for the next process_ready()
  std::vector<char> is_dirty_;            // by group
  std::vector<PersistUnderWay> written_;  // added to the log, not committed yet
  bool pump_scheduled_ = false;
  bool apply_hurried_ = false;
  Durations rounds_;
  std::function<void(BlockedWrite&&)> hold_, hold_for_lock_;
  std::function<void()> log_write_begun_ = [] {};
};

}  // namespace cairn::kv
