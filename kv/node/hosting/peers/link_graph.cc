#include "kv/node/hosting/peers/link_graph.h"

#include <algorithm>

namespace cairn::kv {

void LinkGraph::update(const std::map<NodeNumber, Report>& reports,
                       const std::set<NodeNumber>& nodes, Time now, Time confirmed_after) {
  std::map<NodeNumber, std::set<NodeNumber>> unheard_by;
  for (const auto& [reporter, report] : reports)
    for (const auto& [from, to, fault] : report)
      if (to == reporter && static_cast<LinkFault>(fault) == LinkFault::kSilent)
        unheard_by[from].insert(to);
  running_.clear();
  for (const NodeNumber node : nodes)
    if (reports.contains(node) || unheard_by[node].size() < reports.size()) running_.insert(node);

  const auto earlier = std::exchange(faults_, {});
  for (const auto& [reporter, report] : reports) {
    for (const auto& [from, to, fault] : report) {
      const bool is_its_own = (from == reporter) != (to == reporter);
      if (!is_its_own || fault == 0 || !is_running(from) || !is_running(to)) continue;
      const auto known = earlier.find({from, to});
      const Time since = known == earlier.end() ? now : known->second.since;
      faults_[{from, to}] = {
          static_cast<LinkFault>(fault), since,
          now - since >= confirmed_after ? Certainty::kConfirmed : Certainty::kSuspect};
    }
  }
}

bool LinkGraph::is_broken(NodeNumber one, NodeNumber other, Certainty least) const {
  const auto fails = [this, least](NodeNumber from, NodeNumber to) {
    const auto fault = faults_.find({from, to});
    return fault != faults_.end() && fault->second.certainty >= least;
  };
  return fails(one, other) || fails(other, one);
}

std::size_t LinkGraph::broken_links(NodeNumber node, Certainty least) const {
  if (faults_.empty()) return 0;
  return static_cast<std::size_t>(std::ranges::count_if(
      running_, [&](NodeNumber other) { return is_broken(node, other, least); }));
}

bool LinkGraph::reaches_majority(NodeNumber node, const std::vector<raft::NodeId>& voters,
                                 Certainty least) const {
  const auto is_reached = [&](raft::NodeId voter) {
    return is_running(node_of(voter)) && !is_broken(node, node_of(voter), least);
  };
  return is_running(node) && 2 * std::ranges::count_if(voters, is_reached) > std::ssize(voters);
}

std::vector<raft::NodeId> LinkGraph::partly_linked(std::vector<raft::NodeId> able,
                                                   raft::NodeId leader, std::size_t needed) const {
  const auto broken_among_able = [&](raft::NodeId voter) {
    return std::ranges::count_if(able, [&](raft::NodeId other) {
      return voter != leader && is_broken(node_of(voter), node_of(other));
    });
  };
  std::vector<raft::NodeId> left_out;
  while (!faults_.empty() && able.size() > needed) {
    const auto worst = std::ranges::max_element(able, {}, broken_among_able);
    if (broken_among_able(*worst) == 0) break;
    left_out.push_back(*worst);
    able.erase(worst);
  }
  return left_out;
}

std::vector<std::string> LinkGraph::descriptions() const {
  std::vector<std::string> all;
  for (const auto& [ends, fault] : faults_)
    if (fault.certainty == Certainty::kConfirmed)
      all.push_back(describe_link(ends.first, ends.second, fault.kind));
  return all;
}

std::string describe_link(NodeNumber from, NodeNumber to, LinkFault fault) {
  const std::string link =
      "the link from node " + std::to_string(from) + " to node " + std::to_string(to);
  switch (fault) {
    case LinkFault::kNone:
      return link + " works again";
    case LinkFault::kThin:
      return link + " is seconds behind, and much slower than the others: check its bandwidth";
    case LinkFault::kLosesLargePackets:
      return link + " carries small messages, but loses large ones: check the MTU on its path";
    case LinkFault::kSilent:
      break;
  }
  return link + " is broken, although both nodes run: check the routes and firewalls between them";
}

}  // namespace cairn::kv
