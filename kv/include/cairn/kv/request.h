// The requests beyond plain reads and writes as one value, so that every protocol, the gate and the
// simulator carry all of them in the same way. Each alternative names its reply's type as `Reply`.
#pragma once

#include <variant>

#include "cairn/kv/auth.h"
#include "cairn/kv/backup_stream.h"
#include "cairn/kv/config.h"
#include "cairn/kv/events.h"
#include "cairn/kv/history.h"
#include "cairn/kv/lease.h"
#include "cairn/kv/members.h"
#include "cairn/kv/quota.h"
#include "cairn/kv/ranges.h"
#include "cairn/kv/status.h"
#include "cairn/kv/txn.h"
#include "cairn/kv/usage.h"

namespace cairn::kv {

/// The place of a kind is its number on the wire, so new kinds go last. Any release may add kinds,
/// so a visitor of a Request or a Reply needs a case for all others, such as `[](auto&) {...}`.
using Request =
    std::variant<Txn, HistoryRequest, UsageRequest, LeaseRequest, LockRequest, EventsRequest,
                 AuthRequest, QuotaRequest, LeaseListRequest, LockListRequest, MemberChange,
                 MoveLeaderRequest, StateComparison, ClusterRequest, CompactRequest, DrainRequest,
                 StatusRequest, LogLevelRequest, BeginBackupRequest, BackupPieceRequest,
                 ConfigRequest, RangeRead, RangeTxn, ReshardRequest>;

namespace detail {
template <class... Asked>
std::variant<typename Asked::Reply...> replies_to(const std::variant<Asked...>* request);
}  // namespace detail

/// A variant of the replies, each at the index of its request.
using Reply = decltype(detail::replies_to(static_cast<const Request*>(nullptr)));

}  // namespace cairn::kv
