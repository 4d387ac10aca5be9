// The parts with which a node hosts its Raft groups. Each part is given only parts that are
// declared before it. They are destroyed in reverse order, so whatever holds a view of the engine
// is destroyed before the engine.
#pragma once

#include <functional>

#include "cairn/kv/options.h"
#include "kv/cluster/membership.h"
#include "kv/node/hosting/backups/backups.h"
#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/disk_monitor.h"
#include "kv/node/hosting/disk/node_directory.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/disk/stall_monitor.h"
#include "kv/node/hosting/maintenance/compaction.h"
#include "kv/node/hosting/maintenance/memory_budget.h"
#include "kv/node/hosting/maintenance/merge_monitor.h"
#include "kv/node/hosting/maintenance/upkeep.h"
#include "kv/node/hosting/members/admin_calls.h"
#include "kv/node/hosting/members/admin_service.h"
#include "kv/node/hosting/members/healer.h"
#include "kv/node/hosting/members/joining.h"
#include "kv/node/hosting/members/leader_balance.h"
#include "kv/node/hosting/members/leader_transfers.h"
#include "kv/node/hosting/members/lone_store.h"
#include "kv/node/hosting/members/peer_admission.h"
#include "kv/node/hosting/members/reconciler.h"
#include "kv/node/hosting/members/record_manager.h"
#include "kv/node/hosting/members/replica_manager.h"
#include "kv/node/hosting/members/suspension.h"
#include "kv/node/hosting/peers/beats.h"
#include "kv/node/hosting/peers/feature_levels.h"
#include "kv/node/hosting/peers/leader_gossip.h"
#include "kv/node/hosting/peers/link_monitor.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/peer_requests.h"
#include "kv/node/hosting/peers/refusals.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/peers/round_trips.h"
#include "kv/node/hosting/peers/router.h"
#include "kv/node/hosting/replication/log_rescue.h"
#include "kv/node/hosting/replication/raft_driver.h"
#include "kv/node/hosting/runtime/health_log.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/hosting/runtime/timings.h"
#include "kv/node/hosting/runtime/tracer.h"
#include "kv/node/repair/damage.h"
#include "kv/node/repair/states.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/seams.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/forwarder.h"
#include "kv/node/replica/routing/map_waits.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/replica/snapshot/snapshot_streams.h"

namespace cairn::kv {

struct NodeParts {
  NodeParts(const NodeSeams& seams, Options options);

  /// Updates the cluster's date from the members' wall clocks. It does not count members that have
  /// not joined yet, or that are still down after their replicas were moved away.
  void adjust_date();
  /// Returns a node's free disk space and write backlog: measured now for this node, and as last
  /// reported for a peer.
  [[nodiscard]] DiskLoad disk_load(NodeNumber node) const;

  // The node's state, timers, view of the cluster, and tracing.
  Lifecycle life;
  NodeRuntime runtime;
  Ticker ticker{runtime};
  Membership membership{runtime.self()};
  Routes routes;
  Timings timings{runtime, routes.map()};
  Tracer tracer{runtime, routes.map()};

  // The data directory, the log, the engine, and disk monitoring.
  DiskGuard disk{runtime.options().segment_bytes};
  NodeDirectory directory{life, runtime};
  NodeStorage storage{life, runtime, routes.map(), disk};
  DiskMonitor disk_monitor{life, runtime, disk, storage};
  StallMonitor stalls{runtime, storage};

  // Local replicas, connections to peers, and request routing.
  ReplicaSet replicas;
  Beats beats;
  Refusals refusals;
  PeerLinks links{runtime, membership};
  PeerRequests requests{runtime, ticker, links, beats};
  RoundTrips round_trips{runtime, membership, links, requests};
  LinkMonitor link_monitor{runtime, membership, links, requests};
  FeatureLevels levels = FeatureLevels(
      runtime.self(), runtime.options().feature_level, membership.record(),
      std::bind_front(&PeerLinks::is_connected, &links), *runtime.seams().clock, runtime.lines());
  Router router{life, membership, routes, replicas, links, requests, levels};
  MapWaits map_waits{runtime, routes};
  Forwarder forwarder{runtime, router};
  Reads reads{runtime, requests, router, replicas, storage, life, runtime.options().memory_bytes};
  LeaderGossip gossip{runtime, membership, routes, replicas, links, requests, forwarder};

  // Raft, snapshots, backups and repair.
  SnapshotOutbox outbox{runtime, requests, replicas, storage,
                        runtime.options().snapshot_bytes_per_second};
  SnapshotInbox inbox{runtime, requests, replicas, storage, before_install(), install_rate()};
  BackupCuts backup_cuts{runtime, routes.map(), requests, router, replicas, storage, reads};
  Backups backups{runtime, routes.map(), requests, router, replicas, storage, reads, backup_cuts};
  States states{runtime, routes.map(),   requests,       replicas,
                storage, runtime.self(), on_quarantine()};
  Damage damage = Damage(runtime, requests, replicas, storage, life, membership, states,
                         runtime.seams(), runtime.options(),
                         std::bind_front(&NodeDirectory::change_identity, &directory), log_hooks());
  LogArchive archive{runtime, storage};
  MemberPositions positions{runtime, storage, replicas, links, requests};
  RaftDriver driver{life,        runtime, ticker, storage, replicas,  links,
                    round_trips, outbox,  gossip, archive, positions, levels};
  MergeMonitor merges{runtime, disk, storage, replicas, links, requests, router};
  Upkeep upkeep{life,     runtime, membership, disk,      storage, disk_monitor,
                replicas, outbox,  archive,    positions, merges};
  Compaction compaction{runtime.waits(), upkeep.compaction_needs()};
  MemoryBudget memory_budget{life, runtime, disk, storage, replicas, upkeep, compaction};
  LogRescue log_rescue{life, runtime, disk, directory, storage, replicas, upkeep.log(), damage};

  // Joining the cluster, and changing its members, replicas and leaders.
  ReplicaManager replica_manager{life,     runtime, membership, routes, storage,
                                 replicas, links,   inbox,      states, driver};
  RecordManager records{life,     runtime, membership, routes, refusals,        directory, storage,
                        replicas, links,   damage,     gossip, replica_manager, levels};
  LeaderTransfers transfers{runtime, membership, routes.map(), replicas, links, states};
  AdminService admin_service{life,    membership, routes,  replicas, links, gossip, replica_manager,
                             records, transfers,  runtime, directory};
  AdminCalls admin{runtime,  life,     membership, routes.map(),
                   replicas, requests, router,     admin_service};
  LeaderBalance balance{runtime,      ticker,   membership, routes.map(), replicas, links,
                        link_monitor, requests, gossip,     driver,       admin};
  Reconciler reconciler{runtime, membership, gossip, outbox, replica_manager, records, balance};
  Healer healer{runtime, membership, stalls, links, gossip, records, balance};
  Joining joining{life, runtime, membership, refusals, directory, links};
  Suspension suspension{life, runtime, refusals, directory, links};
  LoneStore lone_store{life, runtime, membership, directory, links, joining, suspension};
  PeerAdmission admission{life,    runtime,  membership, refusals, directory,
                          storage, replicas, links,      requests, levels,
                          gossip,  damage,   admin,      joining,  suspension};
  HealthLog health{routes.map(), std::bind_front(&NodeRuntime::write, &runtime)};

 private:
  wal::Task before_install();
  SnapshotInbox::WriteRate install_rate();
  States::Quarantined on_quarantine();
  [[nodiscard]] Damage::LogHooks log_hooks();
};

}  // namespace cairn::kv
