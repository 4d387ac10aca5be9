// The parts that bring a node into its cluster, and change members, replicas and leaders.
#pragma once

#include <functional>

#include "kv/node/members/admin_calls.h"
#include "kv/node/members/admin_service.h"
#include "kv/node/members/healer.h"
#include "kv/node/members/joining.h"
#include "kv/node/members/leader_balance.h"
#include "kv/node/members/leader_transfers.h"
#include "kv/node/members/peer_admission.h"
#include "kv/node/members/reconciler.h"
#include "kv/node/members/record_manager.h"
#include "kv/node/members/replica_manager.h"
#include "kv/node/runtime/health_log.h"
#include "kv/service/services.h"

namespace cairn::kv {

struct MemberParts : ServeParts {
  MemberParts(const NodeSeams& seams, Options options);

  /// Returns how much more a node's disk can take. Of this node it is measured now.
  [[nodiscard]] DiskLoad disk_load(NodeNumber node) const;

  ReplicaManager replica_manager{life,     runtime, membership, routes, storage,
                                 replicas, links,   inbox,      states, driver};
  RecordManager records{life,     runtime, membership, routes, refusals,        directory, storage,
                        replicas, links,   damage,     gossip, replica_manager, levels};
  LeaderTransfers transfers{runtime, membership, routes.map(), replicas, links, states};
  AdminService admin_service{life,   membership,      routes,  replicas, links,
                             gossip, replica_manager, records, transfers};
  AdminCalls admin{runtime,  life,   membership, routes.map(), replicas,
                   requests, router, levels,     admin_service};
  LeaderBalance balance{runtime, ticker,   membership, routes.map(), replicas,
                        links,   requests, gossip,     driver,       admin};
  Reconciler reconciler{membership, gossip, replica_manager, records, balance};
  Healer healer{runtime, membership, links, gossip, levels, records, balance};
  Joining joining{life, runtime, membership, refusals, directory, links};
  PeerAdmission admission{life,  runtime, membership, refusals, directory, storage,
                          links, levels,  damage,     admin,    joining};
  HealthLog health{routes.map(), std::bind_front(&NodeRuntime::write, &runtime)};
};

}  // namespace cairn::kv
