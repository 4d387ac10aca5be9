// Cuts a command into the shares of its partitions, and puts their answers together.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "kv/cluster/placement/partition_map.h"
#include "kv/command/command.h"
#include "kv/command/commit_command.h"

namespace cairn::kv {

/// Says whether a write or a transaction uses keys of more than one partition.
[[nodiscard]] bool spans_partitions(const Command& command, const PartitionMap& map);

/// Returns the group of the command's first key, which decides and keeps the idempotency key.
[[nodiscard]] raft::GroupId deciding_group(const Command& command, const PartitionMap& map);

/// Returns what the command uses in each of its groups, as a Prepare without ids.
[[nodiscard]] std::map<raft::GroupId, Prepare> shares_of(const Command& command,
                                                         const PartitionMap& map);

/// Makes a share ask only for the values of the conditions and of these branches.
void want_values_of(TxnBranches branches, const Command& command, Prepare& share);

/// Adds a participant's answer to those of the others. Of each range it keeps only as many items as
/// `asked` wants, so the sum does not grow with the number of partitions.
void merge_gathered(Gathered&& answer, const Prepare& asked, Gathered& all);

/// Returns the revisions that are set aside for the decisions of a group.
[[nodiscard]] StampWish decision_stamps(raft::GroupId decider, const PartitionMap& map);

}  // namespace cairn::kv
