// The wiring of a node. Each part is given the parts above it in this list that it needs, and knows
// neither this struct nor the parts below. The few calls against that order are the events that
// node_parts.cc connects.
//
// Parts are destroyed from the bottom up, so whatever holds a view of the engine goes before it.
#pragma once

#include <functional>

#include "cairn/kv/options.h"
#include "kv/cluster/membership.h"
#include "kv/limits/limiter.h"
#include "kv/limits/quota_desk.h"
#include "kv/limits/short_writes.h"
#include "kv/node/access_control.h"
#include "kv/node/admin_calls.h"
#include "kv/node/admin_desk.h"
#include "kv/node/admission.h"
#include "kv/node/backups.h"
#include "kv/node/beats.h"
#include "kv/node/closing.h"
#include "kv/node/compaction.h"
#include "kv/node/disk_guard.h"
#include "kv/node/disk_watch.h"
#include "kv/node/feature_levels.h"
#include "kv/node/fenced_queries.h"
#include "kv/node/gate.h"
#include "kv/node/history_keeper.h"
#include "kv/node/joining.h"
#include "kv/node/keep_alives.h"
#include "kv/node/leader_balance.h"
#include "kv/node/leader_gossip.h"
#include "kv/node/leader_transfers.h"
#include "kv/node/lease_calls.h"
#include "kv/node/lease_desk.h"
#include "kv/node/lease_expiry.h"
#include "kv/node/lock_desk.h"
#include "kv/node/lock_watch.h"
#include "kv/node/node_directory.h"
#include "kv/node/node_runtime.h"
#include "kv/node/node_storage.h"
#include "kv/node/peer_links.h"
#include "kv/node/peer_requests.h"
#include "kv/node/prerequisites.h"
#include "kv/node/queries.h"
#include "kv/node/reconciler.h"
#include "kv/node/record_keeper.h"
#include "kv/node/refusals.h"
#include "kv/node/replica_keeper.h"
#include "kv/node/replica_set.h"
#include "kv/node/request_relay.h"
#include "kv/node/router.h"
#include "kv/node/surveys.h"
#include "kv/node/ticker.h"
#include "kv/node/timings.h"
#include "kv/node/turn.h"
#include "kv/node/upkeep.h"
#include "kv/node/writes.h"
#include "kv/repair/damage.h"
#include "kv/repair/states.h"
#include "kv/replica/forwarder.h"
#include "kv/replica/lifecycle.h"
#include "kv/replica/reads.h"
#include "kv/replica/revision_clock.h"
#include "kv/replica/routes.h"
#include "kv/replica/seams.h"
#include "kv/replica/snapshot_streams.h"
#include "kv/watch/watches.h"

namespace cairn::kv {

struct NodeParts {
  NodeParts(const NodeSeams& seams, Options options, Joining::Events joined);
  NodeParts(const NodeParts&) = delete;
  NodeParts& operator=(const NodeParts&) = delete;

  // What the node is and knows.
  Lifecycle life;
  NodeRuntime runtime;
  Ticker ticker{runtime};
  Membership membership{runtime.self()};
  Routes routes;
  PeerClocks clocks{*runtime.seams().clock};
  Beats beats;
  Refusals refusals;
  Timings timings{runtime, routes.map()};

  // Its data.
  DiskGuard disk{runtime.options().segment_bytes};
  NodeDirectory directory{life, runtime};
  NodeStorage storage{life, runtime, routes.map(), disk, storage_events()};
  DiskWatch disk_watch{life, runtime, disk, storage};
  ReplicaSet replicas;

  // Its peers.
  PeerLinks links{runtime, membership};
  PeerRequests requests{runtime, ticker, links};
  FeatureLevels levels = FeatureLevels(
      runtime.self(), runtime.options().feature_level, membership.record(),
      std::bind_front(&PeerLinks::is_connected, &links), *runtime.seams().clock, runtime.lines());
  Router router{membership, routes, replicas, links, requests, levels};

  // The work that needs only the roles of kv/replica/roles.h.
  Forwarder forwarder{runtime, router};
  Reads reads{
      runtime, requests, router, replicas, storage, life, runtime.options().memory_bytes / 4};
  RequestRelay relay{runtime, requests, router, runtime.self()};
  SnapshotOutbox outbox{runtime, requests, replicas, storage,
                        runtime.options().snapshot_bytes_per_second};
  SnapshotInbox inbox{runtime, requests, replicas, storage, before_install()};
  Backups backups{runtime, routes.map(), requests, router, replicas, storage, reads};
  States states{runtime, routes.map(),   requests,       replicas,
                storage, runtime.self(), on_quarantine()};
  Damage damage =
      Damage(runtime, requests, replicas, storage, life, membership, states, runtime.seams(),
             runtime.options(), std::bind_front(&NodeDirectory::change_identity, &directory));

  // Replication.
  LeaderGossip gossip{runtime, membership, routes, replicas, links, forwarder};
  Turn turn{life, runtime, ticker, clocks, storage, replicas, links, outbox, gossip};
  ReplicaKeeper keeper{life,     runtime, membership, routes, storage,
                       replicas, links,   inbox,      states, turn};
  Upkeep upkeep{life, runtime, membership, disk, storage, disk_watch, replicas, outbox};
  Compaction compaction{upkeep.compaction_needs()};

  // Changes of the cluster.
  RecordKeeper records{life,    runtime,  membership, routes, refusals, directory,
                       storage, replicas, links,      damage, gossip,   keeper};
  LeaderTransfers transfers{runtime, membership, routes.map(), replicas, links, states};
  AdminDesk desk{life, membership, routes, replicas, links, gossip, keeper, records, transfers};
  AdminCalls admin{runtime, life, membership, routes.map(), replicas, requests, router, desk};
  LeaderBalance balance{runtime, ticker, membership, routes.map(), replicas, links, turn, admin};
  Reconciler reconciler{membership, gossip, keeper, records, balance};
  Joining joining;
  Admission admission{life,  runtime, membership, refusals, directory, storage,
                      links, levels,  damage,     admin,    joining};

  // Requests.
  AccessControl access{runtime, policy_needs(), policy_submit()};
  Gate gate{life, runtime, membership, routes, disk, storage, replicas, access.rights};
  Writes writes{life,     runtime, membership, routes, storage,
                replicas, links,   levels,     router, forwarder};
  HistoryKeeper history{life, runtime, routes, storage, replicas, levels};
  Surveys surveys{runtime, ticker, routes, storage, replicas, router, reads, relay, gate, writes};
  Closing closing{storage, history, surveys};
  Queries queries{runtime, ticker, routes, storage, replicas, levels, reads, closing};
  Watches watches{watches_needs()};

  // Leases, locks and fences.
  LeaseExpiry lease_expiry{life, runtime, storage, replicas, turn};
  LeaseCalls lease_calls{life, runtime, membership, storage, replicas, router, reads, writes};
  KeepAlives keep_alives{runtime, lease_calls};
  LeaseDesk leases{runtime, ticker, routes, relay, lease_calls, keep_alives};
  LockWatch lock_watch{runtime, storage, relay, lease_calls};
  LockDesk locks{runtime, ticker, routes, relay, lease_calls, lock_watch};
  Prerequisites prerequisites{runtime, routes, writes, lease_calls, leases};
  FencedQueries fenced_queries{ticker, prerequisites, queries};

  // Limits and quotas.
  Limiter limiter{runtime.options().limits, *runtime.seams().clock};
  QuotaPartitions quota_partitions{quota_needs()};
  QuotaKeeper quota_keeper{quota_partitions, runtime, replicas, router, storage};
  ShortWrites short_writes{quota_keeper, runtime, replicas};
  QuotaDesk quotas{quota_partitions, quota_keeper};

 private:
  QuotaPartitions::Needs quota_needs();
  Watches::Needs watches_needs();
  PolicyCopy::Needs policy_needs();
  AccessControl::Submit policy_submit();
  NodeStorage::Events storage_events();
  wal::Task before_install();
  States::Quarantined on_quarantine();
};

}  // namespace cairn::kv
