// Answers a read-only transaction on single keys of several partitions, without locks. It reads the
// keys twice, linearizably. If none has changed in between, the items form a consistent snapshot.
// The answer carries a revision of that snapshot, so a partition whose revision is below the last
// change of these keys is advanced with one log entry.
#pragma once

#include <functional>
#include <optional>

#include "cairn/kv/txn.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/command.h"
#include "kv/node/replica/read/read_budget.h"
#include "kv/node/service/revisions/closed_revisions.h"

namespace cairn::kv {

/// Answers a transaction that only reads, in one group.
using ReadInGroup = std::function<void(raft::GroupId, TxnBody, Callback<TxnResult>)>;

struct DoubleReadNeeds {
  const PartitionMap& map;
  ClosedRevisions& closed_revisions;
  ReadBudget& budget;
  ReadInGroup read;
  Micros deadline;
};

/// Calls `done` with nullopt if the transaction must take locks instead: because it reads a range,
/// because a key has changed, or because no single revision is known to have all these items.
void read_twice(const Command& command, const DoubleReadNeeds& needs,
                Callback<std::optional<TxnResult>> done);

}  // namespace cairn::kv
