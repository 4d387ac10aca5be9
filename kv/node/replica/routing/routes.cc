#include "kv/node/replica/routing/routes.h"

#include <algorithm>
#include <utility>

namespace cairn::kv {

void Routes::update(const ClusterRecord& record) {
  map_ = record.partition_map();
  founding_map_ =
      record.resharding.map ? PartitionMap::founding(record.partitions(), map_.hash()) : map_;
  resharding_ = record.resharding.wanted != 0;
  nodes_.clear();
  for (const ClusterNode& node : record.nodes) nodes_.push_back(node.id);
  members_.assign(record.groups.size(), {});
  for (std::size_t group = 0; group < record.groups.size(); ++group)
    for (const raft::NodeId member : record.groups[group].voters)
      members_[group].push_back(node_of(member));
  leads_.resize(record.groups.size());
}

bool Routes::known(raft::GroupId group) const {
  return group < leads_.size();
}

const std::vector<raft::NodeId>& Routes::members(raft::GroupId group) const {
  return members_.at(group);
}

raft::NodeId Routes::leader(raft::GroupId group) const {
  return known(group) ? leads_[group].node : raft::kNobody;
}

raft::Term Routes::term(raft::GroupId group) const {
  return known(group) ? leads_[group].term : 0;
}

void Routes::leads(raft::GroupId group, raft::Term term, raft::NodeId node) {
  if (!known(group)) return;
  if (!std::binary_search(nodes_.begin(), nodes_.end(), node)) return;
  Lead& lead = leads_[group];
  if (term == 0) {
    if (lead.node == raft::kNobody) lead.node = node;
  } else if (term >= lead.term) {
    lead = {node, term};
  }
}

void Routes::forget(raft::GroupId group, raft::NodeId node) {
  if (known(group) && leads_[group].node == node) leads_[group].node = raft::kNobody;
}

void Routes::forget(raft::NodeId node) {
  for (Lead& lead : leads_)
    if (lead.node == node) lead.node = raft::kNobody;
}

}  // namespace cairn::kv
