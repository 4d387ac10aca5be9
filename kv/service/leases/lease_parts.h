// The parts for leases, locks and fencing tokens.
#pragma once

#include "kv/service/leases/fenced_queries.h"
#include "kv/service/leases/keep_alives.h"
#include "kv/service/leases/lease_calls.h"
#include "kv/service/leases/lease_expiry.h"
#include "kv/service/leases/lease_service.h"
#include "kv/service/leases/lock_service.h"
#include "kv/service/leases/lock_waiters.h"
#include "kv/service/leases/prerequisites.h"
#include "kv/node/members/member_parts.h"
#include "kv/service/admission/holdings_monitor.h"

namespace cairn::kv {

struct LeaseParts : MemberParts {
  LeaseParts(const NodeSeams& seams, Options options);

  LeaseCalls lease_calls{life, runtime, membership, storage, reads, writes};
  LeaseBranches lease_branches{runtime, routes, levels, lease_calls};
  LeaseExpiry lease_expiry{life, runtime, storage, replicas, driver, lease_branches};
  KeepAlives keep_alives{runtime, lease_calls};
  LeaseService leases{runtime, ticker, routes, lease_calls, keep_alives, lease_branches};
  LockWaiters lock_waiters{runtime, storage, reads, map_waits};
  LockService locks{runtime, ticker, routes, map_waits, lease_calls, lock_waiters};
  Prerequisites prerequisites{runtime, routes, writes, lease_calls, leases};
  FencedQueries fenced_queries{ticker, prerequisites, queries};
  HoldingsMonitor holdings{runtime, routes, storage, replicas, access.copy, waiting_places()};

 private:
  HoldingsMonitor::PlacesOf waiting_places();
};

}  // namespace cairn::kv
