// Finds the groups that a call needs. A fault in any other group must not make the call fail.
//
// A call needs the partitions of the keys that it names. It needs further groups only for a cause
// that the cluster's state has shown during the call: a lock on one of those keys, a move of such a
// key, or a partition that has used up its part of a quota.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/sim/world/observer.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// The groups that a call needs. It is empty if the call may need any group.
using Scope = std::set<raft::GroupId>;

[[nodiscard]] inline bool needs(const Scope& scope, raft::GroupId group) {
  return scope.empty() || scope.contains(group);
}

/// A call in flight. Its `scope`, the set of groups that it needs, can only grow.
struct JudgedCall {
  Time at{0};
  NodeId node = 0;
  CallUses uses{};
  Scope scope{};
  bool repeatable = false, under_quota = false;
};

/// Adds to the groups that a write needs if it exceeds its partition's part of a quota. Such a
/// write waits for all partitions that may have keys under the prefix.
void note_shortfall(JudgedCall& call, raft::GroupId group, std::string_view prefix);

class NeededGroups {
 public:
  explicit NeededGroups(World& world) : world_(world) {}

  /// Records the partition map. Call it for every map, so that a key's former owners are known.
  void note_map(const ClusterRecord& record);
  [[nodiscard]] JudgedCall begin(const ClientEvent& event);
  /// Adds the groups that the call may be waiting for now.
  void widen(JudgedCall& call) const;

 private:
  void add_owners(JudgedCall& call, const std::string& key) const;
  void add_deciders(JudgedCall& call, const std::string& key) const;

  World& world_;
  std::vector<PartitionMap> maps_;  // oldest first
};

}  // namespace cairn::kv::sim
