#include "kv/sim/availability/needed_groups.h"

#include <algorithm>
#include <optional>

#include "kv/engine/core/undecided.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

void note_shortfall(JudgedCall& call, raft::GroupId group, std::string_view prefix) {
  const auto is_below = [prefix](const std::string& key) { return key.starts_with(prefix); };
  if (call.uses.access == KeyAccess::kReads || !call.scope.contains(group) ||
      std::ranges::none_of(call.uses.keys, is_below))
    return;
  call.under_quota = true;
  if (hashed_part(prefix) == prefix) call.scope.clear();  // The prefix has no {tag}.
}

void NeededGroups::note_map(const ClusterRecord& record) {
  const std::optional<PartitionMap>& changed = record.resharding.map;
  if (maps_.empty() ? record.epoch != 0 : changed && changed->epoch() > maps_.back().epoch())
    maps_.push_back(record.partition_map());
}

JudgedCall NeededGroups::begin(const ClientEvent& event) {
  note_map(newest_record(world_));
  JudgedCall call{event.at, event.node, event.uses};
  if (call.uses.keys.empty() || maps_.empty()) return call;
  if (call.uses.metadata) call.scope.insert(kMetadataGroup);
  for (const std::string& key : call.uses.keys)
    for (const PartitionMap& map : maps_)
      if (call.uses.former_owners || &map == &maps_.back()) call.scope.insert(map.group_of(key));
  widen(call);
  return call;
}

void NeededGroups::widen(JudgedCall& call) const {
  if (call.scope.empty()) return;
  for (const std::string& key : call.uses.keys) {
    add_owners(call, key);
    add_deciders(call, key);
  }
}

/// Adds the key's owners to the groups that the call needs. If the owner changes, adds the metadata
/// group too, through which nodes learn of the change.
void NeededGroups::add_owners(JudgedCall& call, const std::string& key) const {
  const PartitionMap& map = maps_.back();
  const raft::GroupId owner = map.group_of(key);
  if (call.scope.insert(owner).second) call.scope.insert(kMetadataGroup);
  const std::optional<Move>& move = newest_record(world_).resharding.move;
  if (move && HashedKeys{map.hash(), move->ranges}.contains(key))
    call.scope.insert({kMetadataGroup, move->giver(), move->receiver()});
  if (maps_.size() == 1 || !world_.running(call.node)) return;
  const ClusterRecord& known = world_.node(call.node).record();
  const raft::GroupId asked = known.epoch != 0 ? known.partition_map().group_of(key) : owner;
  if (asked != owner) call.scope.insert({kMetadataGroup, asked});
}

/// Adds the deciding group of each transaction that locks the key on any replica. A lagging replica
/// may still hold a lock that its leader has released, and reads wait for that lock.
void NeededGroups::add_deciders(JudgedCall& call, const std::string& key) const {
  const raft::GroupId owner = maps_.back().group_of(key);
  for (const NodeId node : world_.running()) {
    const Engine* const engine = world_.node(node).engine();
    if (engine == nullptr || !engine->undecided(owner).any()) continue;
    const KeyRange range = key.ends_with('/') ? range_of_prefix(key) : range_of_key(key);
    for (const auto& [revision, txn] : engine->undecided(owner).copy_prepared()) {
      const bool only_reads = call.uses.access == KeyAccess::kReads;
      if ((only_reads ? txn->locks.written : txn->locks.all).overlaps(range))
        call.scope.insert(txn->decider);
    }
  }
}

}  // namespace cairn::kv::sim
