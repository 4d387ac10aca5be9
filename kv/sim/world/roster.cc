#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

const ClusterRecord& newest_record(World& world) {
  static const ClusterRecord kNone;
  const ClusterRecord* newest = &kNone;
  for (const NodeId id : world.running())
    if (const ClusterRecord& record = world.node(id).record(); record.epoch > newest->epoch)
      newest = &record;
  return *newest;
}

Roster newest_roster(World& world) {
  using State = ClusterNode::State;
  const ClusterRecord& record = newest_record(world);
  Roster roster{record.epoch, record.epoch != 0 && record.settled(), {}, {}, {}, {}, {}, {}};
  for (const ClusterNode& node : record.nodes) {
    roster.nodes.insert(node.id);
    if (node.state == State::kJoining) roster.joining.insert(node.id);
    if (node.state == State::kLeaving) roster.leaving.insert(node.id);
    if (node.learner) roster.learners.insert(node.id);
    if (node.state == State::kActive && !node.learner) roster.voters.insert(node.id);
  }
  for (raft::GroupId group = 1; group < record.groups.size(); ++group) {
    std::set<NodeId>& wanted = roster.wanted.emplace_back();
    for (const raft::NodeId voter : record.groups[group].voters) wanted.insert(node_of(voter));
  }
  return roster;
}

std::string Roster::describe() const {
  std::string text = "epoch " + std::to_string(epoch) + (settled ? ", settled:" : ", changing:");
  for (const NodeId id : nodes) text += " " + std::to_string(id);
  return text;
}

}  // namespace cairn::kv::sim
