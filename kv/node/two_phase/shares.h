// Splits a command into one part (share) per partition, and merges the partitions' answers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <tuple>
#include <vector>

#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/footprint.h"

namespace cairn::kv {

/// Says whether a write or a transaction uses keys of more than one partition.
[[nodiscard]] bool spans_partitions(const Command& command, const PartitionMap& map);

/// Returns the group of the command's first key, which stores the commit decision and the
/// idempotency key.
[[nodiscard]] raft::GroupId deciding_group(const Command& command, const PartitionMap& map);

/// The group that owns the key or range of a KeyUse, or nullopt if the range may span groups.
using UseHome = std::optional<raft::GroupId>;

/// Returns the owning group of each key or range that the command uses, in the command's order.
[[nodiscard]] std::vector<UseHome> homes_of(const Command& command, const PartitionMap& map);

/// Splits the command into one Prepare per group, with the keys that it uses there and no ids.
[[nodiscard]] std::map<raft::GroupId, Prepare> shares_of(const Command& command,
                                                         const PartitionMap& map);

/// Says whether a Prepare, which repeats each key several times, might not fit an entry.
[[nodiscard]] bool has_long_keys(const Prepare& share);
/// Shrinks a Prepare by locking prefixes in place of its long keys. Its reads then only take locks.
void shorten_locks(Prepare& share);

/// Identifies the key or range that a read asks for: (is a range, is reversed, start, end).
using ReadName = std::tuple<bool, bool, std::string_view, std::string_view>;
[[nodiscard]] ReadName name_of_read(const WantedRead& read);
[[nodiscard]] WantedRead wanted_read(const KeyUse& use);
/// Raises the limits of `read` to cover `other`, which asks for the same key or range.
void widen_read(WantedRead& read, const WantedRead& other);

/// Adds a participant's answer to those of the others. Of each range it keeps only as many items as
/// were `asked` for, so the sum does not grow with the number of partitions.
void merge_gathered(Gathered&& answer, std::span<const WantedRead> asked, Gathered& all);
/// Indexes the gathered ranges by the names of the reads that ask for them.
[[nodiscard]] std::map<ReadName, RemoteRange*> ranges_by_name(Gathered& gathered);

/// Returns the revisions (a residue class) reserved for transactions that group `decider` commits.
[[nodiscard]] StampRequest decision_stamps(raft::GroupId decider, const PartitionMap& map);

}  // namespace cairn::kv
