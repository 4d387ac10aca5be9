// The parts for transactions.
#pragma once

#include "kv/service/leases/lease_parts.h"
#include "kv/service/txn/commits.h"
#include "kv/service/txn/range_service.h"
#include "kv/service/txn/resolver.h"
#include "kv/service/txn/transactions.h"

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
