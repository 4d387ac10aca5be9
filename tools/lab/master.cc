#include "tools/lab/master.h"

#include <algorithm>

namespace cairn::lab {

Master::Master(Stage& stage, int nodes, Pace pace) : stage_(stage), pace_(pace), known_(nodes + 1) {
  view_.epoch = 1;
  for (NodeId node = 1; node <= nodes; ++node) view_.members.push_back(node);
}

void Master::heard(NodeId node, int boot, Time its_clock) {
  Known& known = known_[node];
  if (boot < known.boot || (boot == known.boot && its_clock < known.its_clock))
    return;  // overtaken
  const bool forgot = boot > known.boot;
  known = {boot, stage_.now(), its_clock};
  if (forgot) leave_out(node);
  tell(node);
}

void Master::look() {
  const std::vector<NodeId> members = view_.members;
  for (const NodeId node : members) {
    if (stage_.now() - known_[node].heard > pace_.patience) leave_out(node);
  }
  stage_.at(stage_.now() + pace_.tick, [this] { look(); });
}

void Master::leave_out(NodeId node) {
  // Of the last one nobody could take over: the group waits for it.
  if (view_.members.size() == 1 || std::erase(view_.members, node) == 0) return;
  ++view_.epoch;
  for (NodeId other = 1; other < static_cast<NodeId>(known_.size()); ++other) tell(other);
}

void Master::tell(NodeId node) {
  View view = view_;
  const bool member = std::count(view.members.begin(), view.members.end(), node) > 0;
  // Clocks run up to 3 % fast or slow: four fifths by the slowest end before all by the fastest.
  if (member) view.lease_until = known_[node].its_clock + pace_.patience * 4 / 5;
  stage_.tell_view(node, known_[node].boot, view);
}

}  // namespace cairn::lab
