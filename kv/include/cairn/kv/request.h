// The requests beyond plain reads and writes as one value, so that every door, the gate and the
// simulator carry all of them in the same way. Each alternative names its reply's type as `Reply`.
#pragma once

#include <variant>

#include "cairn/kv/auth.h"
#include "cairn/kv/events.h"
#include "cairn/kv/history.h"
#include "cairn/kv/lease.h"
#include "cairn/kv/quota.h"
#include "cairn/kv/txn.h"
#include "cairn/kv/usage.h"

namespace cairn::kv {

using Request =
    std::variant<Txn, HistoryRequest, UsageRequest, LeaseRequest, LockRequest, EventsRequest,
                 AuthRequest, QuotaRequest, LeaseListRequest, LockListRequest>;
using Reply = std::variant<TxnResult, HistoryState, Usage, Lease, LockState, EventBatch, AuthState,
                           Quotas, LeaseList, LockList>;

}  // namespace cairn::kv
