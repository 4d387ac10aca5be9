// Simulates an operator who changes cluster settings, and checks that the nodes apply them.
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

  /// Returns the handler for a node that is starting, or null if the run uses no settings.
  [[nodiscard]] std::shared_ptr<ConfigHandler> new_handler(NodeId node);
  void begin();
  void stop() { stopped_ = true; }
  /// Fails the run unless each ready node in `nodes` soon applies the last acknowledged version.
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
  std::map<NodeId, std::uint64_t> applied_;  // the version applied since the node's last start
};

}  // namespace cairn::kv::sim
