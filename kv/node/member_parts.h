// The parts that bring a node into its cluster, and change members, replicas and leaders.
#pragma once

#include <functional>

#include "kv/node/admin_calls.h"
#include "kv/node/admin_desk.h"
#include "kv/node/admission.h"
#include "kv/node/health_log.h"
#include "kv/node/joining.h"
#include "kv/node/leader_balance.h"
#include "kv/node/leader_transfers.h"
#include "kv/node/reconciler.h"
#include "kv/node/record_keeper.h"
#include "kv/node/replica_keeper.h"
#include "kv/node/serve_parts.h"

namespace cairn::kv {

struct MemberParts : ServeParts {
  MemberParts(const NodeSeams& seams, Options options);

  ReplicaKeeper keeper{life,     runtime, membership, routes, storage,
                       replicas, links,   inbox,      states, turn};
  RecordKeeper records{life,    runtime,  membership, routes, refusals, directory,
                       storage, replicas, links,      damage, gossip,   keeper};
  LeaderTransfers transfers{runtime, membership, routes.map(), replicas, links, states};
  AdminDesk desk{life, membership, routes, replicas, links, gossip, keeper, records, transfers};
  AdminCalls admin{runtime, life, membership, routes.map(), replicas, requests, router, desk};
  LeaderBalance balance{runtime, ticker, membership, routes.map(), replicas, links, turn, admin};
  Reconciler reconciler{membership, gossip, keeper, records, balance};
  Joining joining{life, runtime, membership, refusals, directory, links};
  Admission admission{life,  runtime, membership, refusals, directory, storage,
                      links, levels,  damage,     admin,    joining};
  HealthLog health{routes.map(), std::bind_front(&NodeRuntime::write, &runtime)};
};

}  // namespace cairn::kv
