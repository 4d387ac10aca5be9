#include "kv/backup/backup_map.h"

#include <algorithm>
#include <set>
#include <utility>

#include "kv/command/codec/lease_id.h"

namespace cairn::kv {
namespace {

HashInterval founding_interval(std::uint32_t partition, std::uint32_t count) {
  return {partition_start(partition, count),
          partition + 1 >= count ? UINT64_MAX : partition_start(partition + 1, count) - 1};
}

/// Infers with how many partitions the cluster was founded. The founding partitions divide the
/// hashes evenly, and those in `untouched` have had no handover, so they still own their first
/// share, together `theirs`. The result is the count with which the last of them ends where
/// `theirs` does.
std::uint32_t founding_count(const std::vector<std::uint32_t>& untouched,
                             const HashRanges& theirs) {
  for (std::uint32_t count = untouched.back() + 1; count < kPartitionsMax && !theirs.empty();
       ++count)
    if (founding_interval(untouched.back(), count).last == theirs.back().last) return count;
  return kPartitionsMax;
}

}  // namespace

void BackupMap::note(std::uint32_t partition, std::string_view key, std::string_view value) {
  if (!key.starts_with(static_cast<char>(kHandoverSpace)) || key.substr(1) != kOwnershipKey) return;
  if (std::optional<Ownership> ownership = decode_ownership(value))
    ownerships_[partition] = std::move(*ownership);
}

Revision BackupMap::accepted(std::uint32_t partition) const {
  const Ownership::Handover& own = ownerships_.at(partition).handover;
  const auto peer = ownerships_.find(partition_in(own.peer));
  if (own.phase != HandoverPhase::kFrozen || peer == ownerships_.end()) return own.accepted;
  for (const Ownership::Change& change : peer->second.changes)
    if (change.gained && change.revision > own.frozen_at && change.ranges == own.keys.ranges)
      return change.revision;
  return 0;
}

bool BackupMap::has_foreign_items() const {
  return std::ranges::any_of(ownerships_,
                             [](const auto& one) { return one.second.stores_foreign_items(); });
}

Ownership BackupMap::settled(std::uint32_t partition) const {
  Ownership state = ownerships_.at(partition);
  if (!state.frozen()) return state;
  if (const Revision revision = accepted(partition); revision != 0) {
    state.changes.push_back({revision, false, state.handover.keys.ranges});
  } else {
    state.owned.ranges = joined(state.owned.ranges, state.handover.keys.ranges);
    state.epoch = state.handover.epoch_before;
  }
  state.handover.phase = HandoverPhase::kDone;
  return state;
}

std::optional<PartitionMap> BackupMap::at(const BackupHeader& header, Revision revision) const {
  if (header.partitions > kPartitionsMax) return std::nullopt;
  std::vector<PartitionMap::Partition> all;
  std::vector<std::uint32_t> untouched;
  HashRanges covered;
  // A handover is recorded by both its giver and its receiver, and the loop below cancels such
  // pairs. What remains here are the handovers whose other partition has since left the map.
  std::set<std::pair<Revision, std::uint64_t>> one_sided;
  std::uint32_t epoch = PartitionMap::kFoundingEpoch;
  for (std::uint32_t p = 0; p < header.partitions; ++p) {
    PartitionMap::Partition& partition =
        all.emplace_back(PartitionMap::Partition{partition_group(p)});
    if (!ownerships_.contains(p)) {
      untouched.push_back(p);
      continue;
    }
    const Ownership state = settled(p);
    const EngineResult<HashedKeys> owned = state.owned_at(revision);
    if (!owned) return std::nullopt;
    partition.intervals = owned->ranges;
    partition.epoch = state.epoch;
    covered.insert(covered.end(), owned->ranges.begin(), owned->ranges.end());
    epoch = std::max({epoch, state.epoch, state.handover.epoch});
    for (const Ownership::Change& change : state.changes) {
      partition.changed_at = change.revision;
      const std::pair name(change.revision,
                           change.ranges.empty() ? 0 : change.ranges.front().first);
      if (one_sided.erase(name) == 0) one_sided.insert(name);
    }
  }
  if (!untouched.empty()) {
    const std::uint32_t count =
        founding_count(untouched, without({{0, UINT64_MAX}}, joined(covered, {})));
    for (const std::uint32_t p : untouched) all[p].intervals = {founding_interval(p, count)};
  }
  auto map = PartitionMap::make(epoch, {header.hash_id, header.hash_seed}, std::move(all),
                                one_sided.empty() ? 0 : one_sided.rbegin()->first);
  return map ? std::optional(std::move(*map)) : std::nullopt;
}

}  // namespace cairn::kv
