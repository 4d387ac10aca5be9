// The parts for leases, locks and fencing tokens.
#pragma once

#include "kv/node/fenced_queries.h"
#include "kv/node/holdings_watch.h"
#include "kv/node/keep_alives.h"
#include "kv/node/lease_calls.h"
#include "kv/node/lease_desk.h"
#include "kv/node/lease_expiry.h"
#include "kv/node/lock_desk.h"
#include "kv/node/lock_watch.h"
#include "kv/node/member_parts.h"
#include "kv/node/prerequisites.h"

namespace cairn::kv {

struct LeaseParts : MemberParts {
  LeaseParts(const NodeSeams& seams, Options options);

  LeaseExpiry lease_expiry{life, runtime, storage, replicas, turn};
  LeaseCalls lease_calls{life, runtime, membership, storage, replicas, router, reads, writes};
  KeepAlives keep_alives{runtime, lease_calls};
  LeaseDesk leases{runtime, ticker, routes, relay, lease_calls, keep_alives};
  LockWatch lock_watch{runtime, storage, relay, lease_calls};
  LockDesk locks{runtime, ticker, routes, relay, lease_calls, lock_watch};
  Prerequisites prerequisites{runtime, routes, writes, lease_calls, leases};
  FencedQueries fenced_queries{ticker, prerequisites, queries};
  HoldingsWatch holdings{runtime, routes, storage, replicas, access.copy, waiting_places()};

 private:
  HoldingsWatch::PlacesOf waiting_places();
};

}  // namespace cairn::kv
