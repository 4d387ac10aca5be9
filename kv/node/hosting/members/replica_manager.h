// Brings replicas onto this node and takes them off it. A new replica starts empty, without even a
// configuration, and waits for its leader's snapshot. An unwanted replica is removed in three
// durable steps: the log marks it retired, the engine forgets it, and its log is emptied. Its term
// and vote stay.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>

#include "kv/cluster/membership.h"
#include "kv/engine/engine.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/replication/raft_driver.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/repair/states.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/replica/snapshot/snapshot_streams.h"

namespace cairn::kv {

class ReplicaManager {
 public:
  ReplicaManager(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
                 const Routes& routes, NodeStorage& storage, ReplicaSet& replicas,
                 const PeerLinks& links, SnapshotInbox& inbox, States& states, RaftDriver& driver)
      : life_(life),
        runtime_(runtime),
        membership_(membership),
        routes_(routes),
        storage_(storage),
        replicas_(replicas),
        links_(links),
        inbox_(inbox),
        states_(states),
        driver_(driver) {}

  /// Creates the replicas found in the log and the engine. Either may lack a group that the other
  /// has, because the group was not flushed before a crash or was being retired.
  [[nodiscard]] Result<void> recover();
  /// Starts the first elections, and continues what the previous run left unfinished.
  void start();
  /// Writes to the log each replica's promise to give no new write a revision at or below some
  /// bound (promise_closed()). Returns true once all are written. Until then no group may leave
  /// this node, because the promises depend on its disk.
  [[nodiscard]] bool write_promised_revisions();
  /// Lets a new group's preferred leader ask for votes as soon as a majority is within reach.
  void campaign_first();
  void create_wanted();
  /// Retires the replicas that the cluster record no longer assigns to this node, once their
  /// leaders report having reached exactly this record's epoch. A report from an older term may
  /// predate the replica, and a newer record may have added the replica again. `leaves` is called
  /// for each replica before it is retired.
  void retire_unwanted(const net::Gossip& word, const std::function<void(raft::GroupId)>& leaves);
  /// Estimates the size of the group's data here.
  [[nodiscard]] std::uint64_t bytes_of(raft::GroupId group) const;
  /// Destroys all replicas, after the node has stopped.
  void release();

 private:
  [[nodiscard]] Result<void> create_group(raft::GroupId group, const wal::RecoveredGroup* log);
  [[nodiscard]] raft::CoreOptions core_options(raft::GroupId group);
  /// Says whether this member is an initial voter of a group that was created after bootstrap, and
  /// has never had a replica of that group.
  [[nodiscard]] bool must_found(raft::GroupId group) const;
  void create_replica(raft::GroupId group);
  void replica_created(raft::GroupId group, const EngineGroup& state);
  void adopt_replica(raft::GroupId group, raft::Restored restored, const EngineGroup& state);
  void retire(raft::GroupId group);
  void finish_retirement(raft::GroupId group);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  const Routes& routes_;
  NodeStorage& storage_;
  ReplicaSet& replicas_;
  const PeerLinks& links_;
  SnapshotInbox& inbox_;
  States& states_;
  RaftDriver& driver_;

  std::set<raft::GroupId> creating_;
  /// The replicas that are being removed. Null stands for a removal that a restart interrupted.
  std::map<raft::GroupId, std::unique_ptr<Replica>> retiring_;
  std::map<raft::GroupId, wal::LogHardState> promises_;  // term and vote of absent replicas
  std::set<raft::GroupId> first_campaign_due_;
};

}  // namespace cairn::kv
