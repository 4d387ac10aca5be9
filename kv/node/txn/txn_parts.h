// The parts for transactions.
#pragma once

#include "kv/node/leases/lease_parts.h"
#include "kv/node/txn/commits.h"
#include "kv/node/txn/range_service.h"
#include "kv/node/txn/resolver.h"
#include "kv/node/txn/transactions.h"

namespace cairn::kv {

struct TxnParts : LeaseParts {
  TxnParts(const NodeSeams& seams, Options options);

  Commits commits{life,          runtime, routes,
                  router,        history, writes,
                  prerequisites, moments, runtime.seams().commit_page_bytes};
  Resolver resolver{life, runtime, routes, replicas, storage, writes};
  Transactions transactions{routes, levels, reads, moments, prerequisites, commits};
  RangeService ranges{routes, levels, reads, writes};
};

}  // namespace cairn::kv
