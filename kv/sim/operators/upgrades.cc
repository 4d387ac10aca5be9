#include "kv/sim/operators/upgrades.h"

#include <string>
#include <variant>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

Upgrades::Upgrades(World& world, const Plan& plan)
    : world_(world), plan_(plan), random_(world.random("upgrades")) {
  if (plan.levels == Levels::kNewest) return;
  old_.insert(random_.between(1, plan.nodes));
  for (NodeId node = 1; node <= plan.nodes; ++node)
    if (plan.levels == Levels::kOlder || chance(random_, 500)) old_.insert(node);
  for (const NodeId node : old_) world_.offer_level(node, plan_.old_level);
  if (plan.levels == Levels::kMixed) never_offered_ = old_;
}

void Upgrades::begin() {
  if (plan_.levels == Levels::kOlder)
    world_.at(world_.now() + plan_.length * static_cast<int>(random_.between(10, 70)) / 100,
              [this] { finish(); });
  if (plan_.levels != Levels::kMixed) return;
  // Upgrade sooner in runs that reshard, since partitions change only after the upgrade.
  const std::uint64_t longest = plan_.reshards() ? 400'000 : 1'200'000;
  const Time pause(static_cast<std::int64_t>(random_.between(100'000, longest)));
  world_.at(world_.now() + pause, [this] {
    if (old_.empty()) return;
    replace_one();
    begin();
  });
}

void Upgrades::replace_one() {
  const NodeId node = random_.between(1, plan_.nodes);
  if (old_.contains(node)) return replace(node, kNewestLevel);
  // Rolling back is safe while some other member has never advertised the new feature level.
  if (!never_offered_.empty() && chance(random_, 300)) return replace(node, plan_.old_level);
  replace(*old_.begin(), kNewestLevel);
}

void Upgrades::replace(NodeId node, FeatureLevel level) {
  if (level == plan_.old_level)
    old_.insert(node);
  else
    old_.erase(node);
  ++replacements_;
  world_.offer_level(node, level);
  if (world_.running(node)) world_.crash(node, CrashKind::kProcess);
}

void Upgrades::finish() {
  while (!old_.empty()) replace(*old_.begin(), kNewestLevel);
}

void Upgrades::on_node(const NodeEvent& event) {
  if (event.kind == NodeEvent::Kind::kStarted && !old_.contains(event.node))
    never_offered_.erase(event.node);
}

void Upgrades::on_sent(const FrameSent& event) {
  for (const net::GroupMessage& sent : event.messages)
    if (const auto* append = std::get_if<raft::AppendRequest>(&sent.message.body))
      for (const raft::Entry& entry : append->entries) judge(entry, event.from);
}

void Upgrades::on_committed(const EntriesCommitted& event) {
  for (const raft::Entry& entry : event.entries) judge(entry, event.node);
}

void Upgrades::judge(const raft::Entry& entry, NodeId at) {
  if (old_.empty() && never_offered_.empty()) return;
  if (entry.kind != raft::EntryKind::kCommand || !entry.data) return;
  const auto split = split_entry(*entry.data);
  Command command;
  if (!split || !decode_command(split->command, command)) return;
  if (command.kind == CommandKind::kSetCluster)
    if (const auto record = decode_cluster_record(command.record))
      std::erase_if(never_offered_, [&](NodeId node) { return record->node(node) == nullptr; });
  if (command.level <= plan_.old_level) return;
  if (!never_offered_.empty()) {
    world_.fail("LEVEL: the log of node " + std::to_string(at) + " holds an entry of level " +
                std::to_string(command.level) + ", which node " +
                std::to_string(*never_offered_.begin()) + " never offered");
    never_offered_.clear();
  }
  // Upgrade the rest now: a node that was removed, or rolled back unnoticed, may still be old.
  world_.at(world_.now(), [this] { finish(); });
}

bool Upgrades::all_groups_are_newest() {
  for (const NodeId id : newest_roster(world_).nodes) {
    if (!world_.running(id)) continue;
    Node& node = world_.node(id);
    for (const Node::GroupStatus& status : node.groups())
      if (status.serves && node.engine()->level(status.group) != kNewestLevel) return false;
  }
  return true;
}

void Upgrades::expect_newest_level() {
  constexpr int kLevelLooks = 50;
  if (plan_.heal_core_only) return;
  for (const NodeId id : newest_roster(world_).nodes)
    if (!world_.running(id) || !world_.node(id).not_ready_reasons().empty()) return;
  for (int look = 0; look < kLevelLooks; ++look) {
    if (all_groups_are_newest()) return;
    world_.run_for(std::chrono::milliseconds{200});
  }
  world_.fail("LEVEL: all members offer the newest level, and a group has not reached it");
}

}  // namespace cairn::kv::sim
