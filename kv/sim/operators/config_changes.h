// An operator who changes a setting of the cluster now and then, and the oracle of settings.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "cairn/kv/config.h"
#include "kv/sim/faults/plan.h"

namespace cairn::kv::sim {

class ConfigChanges {
 public:
  ConfigChanges(World& world, const Plan& plan)
      : world_(world), plan_(plan), random_(world.random("config-changes")) {}

  /// Returns the handler for the life that the node begins, or null if the run sets nothing.
  [[nodiscard]] std::shared_ptr<ConfigHandler> new_handler(NodeId node);
  void begin();
  void stop() { stopped_ = true; }
  /// Fails the run unless the ready ones among `nodes` soon have the last answered version.
  void expect_applied(const std::set<NodeId>& nodes);

  [[nodiscard]] std::uint64_t answered() const { return answered_; }

 private:
  class Handler;

  void change();
  void compare(const ConfigVersion& version);

  World& world_;
  const Plan& plan_;
  raft::Random random_;
  bool stopped_ = false;
  std::uint64_t answered_ = 0, newest_answered_ = 0;
  std::map<std::uint64_t, std::vector<ConfigValue>> versions_;
  std::map<NodeId, std::uint64_t> applied_;  // the version in the node's present life
};

}  // namespace cairn::kv::sim
