// Simulates an operator who keeps changing the number of partitions, and checks the resulting
// partition maps and key handovers.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "kv/sim/faults/plan.h"
#include "kv/sim/oracles/model.h"

namespace cairn::kv::sim {

class Reshards final : public Observer {
 public:
  Reshards(World& world, const Plan& plan, Ledger& ledger);

  void begin();
  void stop() { stopped_ = true; }
  /// Returns the keys that the group owned before any resharding moved keys to or from it.
  [[nodiscard]] HashedKeys founded_with(raft::GroupId group) const;
  /// Compares the groups' logs with each other, with the maps, and with what these nodes store.
  void judge(const Models& models, const std::set<NodeId>& healed);

  void on_group(const GroupEvent& event) override { look_at(event.node); }
  void on_fault(const FaultEvent& event) override;

  [[nodiscard]] const std::map<std::string, std::uint64_t>& probes() const { return probes_; }

 private:
  using Owners = std::map<raft::GroupId, HashRanges>;

  void request_count();
  void look_at(NodeId id);
  void judge_new_map(const PartitionMap& map);
  void judge_transfers(const Models& models);
  void judge_accept(const Model::Transfer& accept, const Model::Transfer* freeze);
  void judge_maps(const std::map<std::uint32_t, Owners>& owners_by_epoch);
  void judge_stored_items(const Models& models, NodeId id);

  World& world_;
  const Plan& plan_;
  Ledger& ledger_;
  raft::Random random_;
  bool stopped_ = false;
  std::map<std::uint32_t, PartitionMap> maps_;  // by epoch
  std::map<LifeId, std::uint64_t> records_seen_;
  std::uint32_t largest_map_ = 0;
  std::map<std::string, std::uint64_t> probes_;
};

/// Says what a change of partitions has left undone at these nodes, or returns an empty string.
[[nodiscard]] std::string unfinished_resharding(World& world, const std::set<NodeId>& healed);

}  // namespace cairn::kv::sim
