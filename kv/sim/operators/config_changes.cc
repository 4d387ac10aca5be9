#include "kv/sim/operators/config_changes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "kv/sim/workloads/workload.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

class ConfigChanges::Handler final : public ConfigHandler {
 public:
  Handler(ConfigChanges& changes, NodeId node) : changes_(changes), node_(node) {}

  Result<HistorySettings> check(const std::vector<ConfigValue>& /*values*/) override {
    return HistorySettings{};
  }
  void apply(const ConfigVersion& version) override {
    changes_.compare(version);
    if (std::exchange(changes_.applied_[node_], version.version) > version.version)
      changes_.world_.fail("CONFIG: " + of_node(node_) + " went back to an older version");
  }
  [[nodiscard]] std::vector<EffectiveSetting> effective(
      const HistorySettings& /*history*/) const override {
    return {};
  }

 private:
  ConfigChanges& changes_;
  const NodeId node_;
};

std::shared_ptr<ConfigHandler> ConfigChanges::new_handler(NodeId node) {
  applied_[node] = 0;
  // kClocks needs the backup status in the settings table, which only nodes with a handler read.
  const bool reads_table = plan_.changes_config || plan_.workloads.contains(WorkloadKind::kClocks);
  return reads_table ? std::make_shared<Handler>(*this, node) : nullptr;
}

void ConfigChanges::begin() {
  if (!plan_.changes_config) return;
  world_.at(plan_.at_work(world_.now() + between(random_, Time(1'000), Time(1'500'000))), [this] {
    if (stopped_) return;
    change();
    begin();
  });
}

void ConfigChanges::change() {
  const ConfigValue value{chance(random_, 500) ? "a" : "b", std::to_string(world_.now().count())};
  const ConfigRequest request{
      .action = ConfigRequest::Action::kChange, .set = {value}, .timeout = plan_.timeout};
  const auto call = world_.request(random_.between(1, world_.nodes()), request);
  call->then = [this, value, before = newest_answered_](const Call<ConfigState>& done) {
    if (!done.ok()) return;
    const ConfigVersion& made = (*done.answer)->versions.at(0);
    if (made.version <= before || !std::ranges::contains(made.values, value))
      world_.fail("CONFIG: version " + std::to_string(made.version) + " is not that of its change");
    compare(made);
    ++answered_;
    newest_answered_ = std::max(newest_answered_, made.version);
  };
}

void ConfigChanges::compare(const ConfigVersion& version) {
  if (versions_.emplace(version.version, version.values).first->second != version.values)
    world_.fail("CONFIG: there are two versions " + std::to_string(version.version));
}

void ConfigChanges::expect_applied(const std::set<NodeId>& nodes) {
  for (const NodeId id : newest_roster(world_).voters) {
    const auto is_content = [&] {
      return applied_[id] >= newest_answered_ || !world_.running(id) ||
             !world_.node(id).not_ready_reasons().empty();
    };
    if (nodes.contains(id) && !world_.run_until(is_content, std::chrono::seconds{10}))
      world_.fail("CONFIG: " + of_node(id) + " has not applied version " +
                  std::to_string(newest_answered_));
  }
}

}  // namespace cairn::kv::sim
