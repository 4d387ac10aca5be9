// Works out what a RangeTxn answers and what it writes, as txn_plan.h does for a Txn.
#pragma once

#include <boost/system/result.hpp>
#include <cstddef>
#include <functional>

#include "cairn/kv/ranges.h"
#include "kv/engine/txn/txn_plan.h"

namespace cairn::kv {

/// Walks a range as it was at a revision, or fails with EngineError::kCompacted or kNotReached. It
/// may report a key that did not exist then as an item of version 0, so that the visitor can bound
/// the work.
using PastWalk = std::function<boost::system::result<void>(const KeyRange&, Revision,
                                                           const TxnSource::Visitor&)>;

/// The transaction must have passed check_range_txn(). Errors come only from `source` or `past`.
[[nodiscard]] boost::system::result<TxnPlan> plan_range_txn(const RangeTxn& txn, Revision revision,
                                                            TxnSource& source, const PastWalk& past,
                                                            std::size_t visits_max);

}  // namespace cairn::kv
