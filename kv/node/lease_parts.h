// The parts for leases, locks and fencing tokens.
#pragma once

#include "kv/node/fenced_queries.h"
#include "kv/node/holdings_monitor.h"
#include "kv/node/keep_alives.h"
#include "kv/node/lease_calls.h"
#include "kv/node/lease_expiry.h"
#include "kv/node/lease_service.h"
#include "kv/node/lock_service.h"
#include "kv/node/lock_waiters.h"
#include "kv/node/member_parts.h"
#include "kv/node/prerequisites.h"

namespace cairn::kv {

struct LeaseParts : MemberParts {
  LeaseParts(const NodeSeams& seams, Options options);

  LeaseExpiry lease_expiry{life, runtime, storage, replicas, driver};
  LeaseCalls lease_calls{life, runtime, membership, storage, replicas, router, reads, writes};
  KeepAlives keep_alives{runtime, lease_calls};
  LeaseService leases{runtime, ticker, routes, relay, lease_calls, keep_alives};
  LockWaiters lock_waiters{runtime, storage, relay, lease_calls};
  LockService locks{runtime, ticker, routes, relay, lease_calls, lock_waiters};
  Prerequisites prerequisites{runtime, routes, writes, lease_calls, leases};
  FencedQueries fenced_queries{ticker, prerequisites, queries};
  HoldingsMonitor holdings{runtime, routes, storage, replicas, access.copy, waiting_places()};

 private:
  HoldingsMonitor::PlacesOf waiting_places();
};

}  // namespace cairn::kv
