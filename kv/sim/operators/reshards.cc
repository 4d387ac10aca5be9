#include "kv/sim/operators/reshards.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "kv/engine/core/ownership.h"
#include "kv/sim/workloads/workload.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

namespace {

bool covers_circle_once(const PartitionMap& map) {
  HashRanges all;
  for (const PartitionMap::Partition& partition : map.partitions())
    all.insert(all.end(), partition.intervals.begin(), partition.intervals.end());
  std::ranges::sort(all, {}, &HashInterval::first);
  const auto apart = [](const HashInterval& a, const HashInterval& b) {
    return a.last >= b.first || a.last + 1 != b.first;
  };
  return !all.empty() && all.front().first == 0 && all.back().last == UINT64_MAX &&
         std::ranges::adjacent_find(all, apart) == all.end();
}

HashRanges intervals_of(const PartitionMap& map, raft::GroupId group) {
  const std::uint32_t partition = map.partition_of_group(group);
  return partition == kNoPartition ? HashRanges() : map.partitions()[partition].intervals;
}

std::vector<Item> items_in(const Model::Transfer& transfer) {
  std::vector<Item> items;
  for (const auto& [key, item] : transfer.items) items.push_back(item);
  return items;
}

}  // namespace

Reshards::Reshards(World& world, const Plan& plan, Ledger& ledger)
    : world_(world), plan_(plan), ledger_(ledger), random_(world.random("reshards")) {
  if (!plan.reshards()) return;
  for (const std::string probe : {"wishes", "turned-round", "from-one", "back-to-one",
                                  "partition-retired", "partition-returned", "judged"})
    probes_["reshard-" + probe] = 0;
  for (const std::string probe :
       {"accepted", "of-several-chunks", "item-copied-again", "copied-anew", "drained", "resumed",
        "found-decided", "cancelled", "cancelled-too-late", "entries-refused"})
    probes_["handover-" + probe] = 0;
  for (const std::string leader : {"giver", "receiver", "metadata"})
    for (const char* step : {"copy", "freeze", "accept", "release"})
      probes_["struck-" + leader + "-at-" + step] = 0;
}

// --- the operator

/// Schedules resharding requests, some so soon that the previous resharding is still running.
void Reshards::begin() {
  if (!plan_.reshards()) return;
  const Time longest = chance(random_, 350) ? Time(150'000) : 2 * plan_.reshard_every;
  world_.at(plan_.at_work(world_.now() + between(random_, Time(1'000), longest)), [this] {
    if (stopped_) return;
    request_count();
    begin();
  });
}

void Reshards::request_count() {
  const std::vector<NodeId> running = world_.running();
  if (running.empty()) return;
  const NodeId at = running[random_.next() % running.size()];
  ReshardRequest request;
  const ClusterRecord& record = newest_record(world_);
  const bool turns = record.resharding.wanted != 0;
  request.count = static_cast<std::uint32_t>(random_.between(1, plan_.partitions_max - 1));
  if (request.count >= (turns ? record.resharding.wanted : record.partition_map().serving()))
    ++request.count;
  request.timeout = plan_.timeout;
  world_.request(at, request)->then = [this, turns](const auto& call) {
    if (call.ok()) {
      ++probes_["reshard-wishes"];
      if (turns) ++probes_["reshard-turned-round"];
    } else if (const Error& error = call.answer->error(); plan_.calm &&
                                                          error.code != Errc::kUnchanged &&
                                                          error.code != Errc::kUpgradePending) {
      world_.fail("CALM: a change of partitions was refused: " + error.message());
    }
  };
}

void Reshards::on_fault(const FaultEvent& event) {
  if (event.begin && event.kind.starts_with("handover-"))
    ++probes_.at("struck-" + std::string(event.detail));
}

// --- maps

void Reshards::look_at(NodeId id) {
  const Node& node = world_.node(id);
  const ClusterRecord& record = node.record();
  if (std::exchange(records_seen_[world_.life_of(id)], record.epoch) == record.epoch) return;
  for (raft::GroupId group = record.partitions() + 1; group < record.groups.size(); ++group)
    if (ledger_.configuration(group) == nullptr)
      ledger_.founded(group, {*record.founders_of(group), {}, {}});
  const PartitionMap map = record.partition_map();
  const auto [known, first] = maps_.emplace(map.epoch(), map);
  if (first) judge_new_map(map);
  if (known->second != map)
    world_.fail("MAP: " + of_node(id) + " has another map of epoch " + std::to_string(map.epoch()));
}

void Reshards::judge_new_map(const PartitionMap& map) {
  if (!covers_circle_once(map))
    world_.fail("MAP: epoch " + std::to_string(map.epoch()) +
                " does not cover the circle exactly once");
  const std::uint32_t largest = std::exchange(largest_map_, std::max(largest_map_, map.size()));
  const auto previous = maps_.find(map.epoch() - 1);
  if (previous == maps_.end()) return;
  const PartitionMap& before = previous->second;
  if (before.serving() == 1 && map.serving() > 1) ++probes_["reshard-from-one"];
  if (before.serving() > 1 && map.serving() == 1) ++probes_["reshard-back-to-one"];
  if (map.size() < before.size()) ++probes_["reshard-partition-retired"];
  if (map.size() > before.size() && map.size() <= largest) ++probes_["reshard-partition-returned"];
}

HashedKeys Reshards::founded_with(raft::GroupId group) const {
  const PartitionMap& founding = maps_.at(PartitionMap::kFoundingEpoch);
  return {founding.hash(), intervals_of(founding, group)};
}

// --- logs

void Reshards::judge(const Models& models, const std::set<NodeId>& healed) {
  if (!plan_.reshards() || !are_whole(models)) return;
  probes_["reshard-judged"] = 1;
  for (const auto& [group, model] : models)
    for (const auto& [probe, count] : model.probes())
      if (probes_.contains(probe)) probes_[probe] += count;
  for (const NodeId id : world_.running()) look_at(id);
  judge_transfers(models);
  for (const NodeId id : healed) judge_stored_items(models, id);
}

void Reshards::judge_transfers(const Models& models) {
  using enum Model::Transfer::Kind;
  Owners owners;
  for (const auto& [group, log] : ledger_.committed()) owners[group] = founded_with(group).ranges;
  std::map<std::uint32_t, Owners> owners_by_epoch{{PartitionMap::kFoundingEpoch, owners}};
  const Model::Transfer* freeze = nullptr;
  for (const Model::Transfer* const transfer : transfers_in_order(models, ledger_)) {
    const std::string entry = "OWNER: " + where(transfer->group, transfer->index);
    const HashRanges& ranges = transfer->keys.ranges;
    HashRanges& own = owners[transfer->group];
    if (transfer->kind == kFrozen) {
      if (!without(ranges, own).empty()) world_.fail(entry + " freezes keys of another group");
      own = without(own, ranges);
      freeze = transfer;
      continue;
    }
    for (const auto& [group, owned] : owners)
      if (without(ranges, owned) != ranges)
        return world_.fail(entry + " takes keys that group " + std::to_string(group) + " owns");
    own = joined(own, ranges);
    if (transfer->kind != kAccepted) continue;
    judge_accept(*transfer, freeze);
    owners_by_epoch[transfer->epoch] = owners;
  }
  judge_maps(owners_by_epoch);
}

void Reshards::judge_accept(const Model::Transfer& accept, const Model::Transfer* freeze) {
  const std::string entry = "HANDOVER: the Accept in " + where(accept.group, accept.index);
  if (freeze == nullptr || freeze->epoch != accept.epoch)
    return world_.fail(entry + " has no Freeze");
  const std::string other = "the Freeze in " + where(freeze->group, freeze->index);
  if (accept.revision <= freeze->revision) world_.fail(entry + " is not stamped above " + other);
  if (const std::string wrong = check_items(items_in(accept), items_in(*freeze)); !wrong.empty())
    world_.fail(entry + " has other items than " + other + ": it " + wrong);
}

void Reshards::judge_maps(const std::map<std::uint32_t, Owners>& owners_by_epoch) {
  for (const auto& [epoch, map] : maps_)
    for (const auto& [group, owned] : std::prev(owners_by_epoch.upper_bound(epoch))->second)
      if (intervals_of(map, group) != owned)
        return world_.fail("MAP: epoch " + std::to_string(epoch) + " gives group " +
                           std::to_string(group) + " other keys than its log does");
}

void Reshards::judge_stored_items(const Models& models, NodeId id) {
  Engine* const engine = world_.running(id) ? world_.node(id).engine() : nullptr;
  if (engine == nullptr) return;
  for (const Node::GroupStatus& replica : world_.node(id).groups()) {
    const OwnershipPtr ownership = engine->ownership(replica.group);
    if (!ownership || ownership->stores_foreign_items()) continue;
    const Model& model = models.at(replica.group);
    const auto records =
        engine->records(replica.group, static_cast<std::uint8_t>(Space::kCurrent), {});
    if (!records || replica.applied != model.last()) continue;
    std::vector<Item> stored;
    for (const auto& [key, value] : *records)
      stored.push_back(to_item(key, std::string(value)).value_or(Item{}));
    if (const auto wrong = check_items(stored, model.at_prefix("", model.last())); !wrong.empty())
      world_.fail("HANDOVER: a look at " + where(replica.group, replica.applied) + " on " +
                  of_node(id) + " " + wrong);
  }
}

std::string unfinished_resharding(World& world, const std::set<NodeId>& healed) {
  const ClusterRecord& record = newest_record(world);
  const Resharding& state = record.resharding;
  if (!state.map) return {};
  if (state.move)
    return "group " + std::to_string(state.move->giver()) + " still hands over to group " +
           std::to_string(state.move->receiver()) + " (" + state.move->obstacle + ")";
  // Resharding may be blocked by a node that is down: new partitions need all nodes, and so may a
  // membership change, which must finish first.
  const auto is_healed = [&healed](const ClusterNode& node) { return healed.contains(node.id); };
  const bool may_wait = !record.settled() || (state.wanted >= record.groups.size() &&
                                              !std::ranges::all_of(record.nodes, is_healed));
  if (state.wanted != 0) return may_wait ? "" : "no handover has begun";
  for (const auto& partition : state.map->partitions().first(state.map->serving()))
    if (std::abs(share_of(partition.intervals) * state.map->serving() - 1) > 0.25)
      return "group " + std::to_string(partition.group) + " is more than 25 % off its share";
  for (raft::GroupId group = 1; group < record.groups.size(); ++group) {
    const NodeId leader = world.leader(group);
    if (!healed.contains(leader)) continue;
    const OwnershipPtr ownership = world.node(leader).engine()->ownership(group);
    if (ownership && ownership->stores_foreign_items())
      return "group " + std::to_string(group) + " stores keys that it does not own";
  }
  return {};
}

}  // namespace cairn::kv::sim
