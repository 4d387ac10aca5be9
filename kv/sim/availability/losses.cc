#include "kv/sim/availability/losses.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "kv/sim/availability/outage.h"
#include "kv/sim/workloads/workload.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

namespace {

using std::chrono::seconds;

/// Healing must end within this time, which includes the 10 s until a node counts as stalled, and
/// the 15 s of a stuck move.
constexpr Time kHealsWithin = seconds{45};
constexpr Time kRestartTakes{300'000};
constexpr Time kCallsFor = seconds{2};
/// Nodes flap only if `replace_after` is at least this, or they might not reconnect in time.
constexpr Time kFlapsFrom = seconds{3};
constexpr int kFlaps = 4;
constexpr std::size_t kLossesMax = 2;

class Losses {
 public:
  Losses(World& world, const Plan& plan, Availability& availability, const Ledger& ledger)
      : world_(world),
        plan_(plan),
        availability_(availability),
        ledger_(ledger),
        random_(world.random("losses")),
        replace_after_(plan.options.replace_after) {}

  std::size_t play() {
    // Let earlier faults of the links end first, or their end would bring a lost node back.
    world_.run_for(seconds{3});
    const Roster roster = newest_roster(world_);
    const std::set<NodeId> sound = availability_.serving();
    // Skip this phase during a membership change, or without majorities: no replica would move.
    if (sound.empty() || !roster.settled) return 0;
    std::ranges::set_intersection(roster.voters, sound, std::back_inserter(left_));
    const std::size_t replicas = newest_record(world_).replicas;
    if (replicas < 3 || left_.size() < replicas) return 0;
    if (sound != roster.nodes || !placement_rests(world_, ledger_))
      return give_up_unsound(roster, sound);
    if (left_.size() == replicas) return 0;
    if (replace_after_ >= kFlapsFrom && chance(random_, 500)) flap(any_left());
    while (go_on() && left_.size() > replicas && lost_.size() < kLossesMax) lose(any_left());
    if (go_on()) bring_back();
    return lost_.size();
  }

 private:
  [[nodiscard]] bool go_on() const { return world_.failures().empty(); }
  NodeId any_left() { return left_[random_.next() % left_.size()]; }

  /// Crashes and restarts the node repeatedly. Checks throughout that it is not replaced, since a
  /// replaced node might have its replicas back by the end.
  void flap(NodeId node) {
    const auto is_vacated = [&] { return newest_record(world_).node(node)->vacated; };
    for (int i = 0; i < kFlaps && go_on(); ++i) {
      world_.crash(node, CrashKind::kProcess);
      const bool while_down = world_.run_until(is_vacated, replace_after_ / 3);
      if (!world_.start(node)) return world_.fail("HEALING: " + of_node(node) + " does not start");
      if (while_down || world_.run_until(is_vacated, seconds{2}))
        world_.fail("HEALING: " + of_node(node) + " was replaced, though it only flapped");
    }
  }

  /// Isolates the nodes that are still broken or catching up, and waits until they are replaced.
  std::size_t give_up_unsound(const Roster& roster, const std::set<NodeId>& sound) {
    for (const NodeId node : roster.nodes) {
      if (sound.contains(node) || node > world_.nodes()) continue;
      world_.isolate(node);
      lost_.push_back(node);
    }
    await_replacement();
    return lost_.size();
  }

  /// Crashes, isolates or hangs a node, and waits until it is replaced. Meanwhile another node may
  /// restart repeatedly, or hang when it should take over replicas.
  void lose(NodeId node) {
    const std::uint64_t way = random_.between(1, 4);
    if (way == 4)
      hang(node);
    else if (way == 3)
      world_.isolate(node);
    else
      world_.crash(node, way == 1 ? CrashKind::kProcess : CrashKind::kPower);
    std::erase(left_, node);
    lost_.push_back(node);
    const NodeId other = any_left();
    std::set<NodeId> rest(left_.begin(), left_.end());
    rest.erase(other);
    if (rest.size() >= newest_record(world_).replicas && chance(random_, 600)) {
      if (availability_.are_majority(rest) && chance(random_, 600)) {
        hang(other);
        std::erase(left_, other);
        lost_.push_back(other);
      } else if (replace_after_ >= kFlapsFrom) {
        restarting_ = other;
      }
    }
    await_replacement();
    restarting_ = 0;
  }

  /// Hangs the log or all I/O: every node has writes for its log, but an idle node may have nothing
  /// to read or to apply.
  void hang(NodeId node) {
    world_.hang_disk(node, std::chrono::hours{24},
                     chance(random_, 500) ? World::Io::kLog : World::Io::kAll);
  }

  void await_replacement() {
    for (const NodeId node : lost_) {
      const auto names_it = [node](const auto& group) {
        const auto is_it = [node](raft::NodeId voter) { return node_of(voter) == node; };
        return std::ranges::any_of(group.second.voters, is_it) ||
               std::ranges::any_of(group.second.voters_outgoing, is_it);
      };
      if (!call_until([&] { return std::ranges::none_of(ledger_.configurations(), names_it); }))
        world_.fail("HEALING: " + of_node(node) + " is lost and still votes:" + prospects());
      else if (newest_record(world_).node(node) == nullptr)
        world_.fail("HEALING: " + of_node(node) + " is no member any more");
    }
  }

  void restart(NodeId node) {
    world_.crash(node, CrashKind::kProcess);
    world_.run_for(kRestartTakes);
    if (!world_.start(node)) world_.fail("HEALING: " + of_node(node) + " does not start");
  }

  void bring_back() {
    for (const NodeId node : lost_) {
      world_.rejoin(node);
      if (world_.hangs(node)) world_.crash(node, CrashKind::kPower);
      if (!world_.running(node) && !world_.start(node))
        return world_.fail("HEALING: " + of_node(node) + " does not start");
    }
    if (!call_until([&] { return placement_rests(world_, ledger_) && are_ready(); }))
      return world_.fail("HEALING: nodes have returned and lack their shares:" + prospects());
    const ClusterRecord& record = newest_record(world_);
    std::map<NodeId, std::size_t> held;
    for (const NodeId node : newest_roster(world_).voters) held[node] = 0;
    for (std::size_t group = 1; group <= record.busy_partitions(); ++group)
      for (const raft::NodeId voter : record.groups[group].voters) ++held[node_of(voter)];
    const auto [least, most] =
        std::ranges::minmax_element(held, {}, [](const auto& node) { return node.second; });
    if (most->second > least->second + 1)
      world_.fail("HEALING: in the end " + of_node(least->first) + " holds " +
                  std::to_string(least->second) + " replicas, and " + of_node(most->first) + " " +
                  std::to_string(most->second));
  }

  bool are_ready() {
    return std::ranges::all_of(
        lost_, [this](NodeId node) { return world_.node(node).not_ready_reasons().empty(); });
  }

  bool call_until(const auto& holds) {
    const Time deadline = world_.now() + 2 * replace_after_ + kHealsWithin;
    while (!holds() && world_.now() < deadline && go_on()) {
      if (restarting_ != 0) restart(restarting_);
      play_calls(world_, plan_, availability_, kCallsFor);
    }
    return holds();
  }

  std::string prospects() {
    std::string text;
    for (const HealingStatus& healing : world_.node(left_.front()).status().healing)
      text += " " + healing.text + ";";
    return text;
  }

  World& world_;
  const Plan& plan_;
  Availability& availability_;
  const Ledger& ledger_;
  raft::Random random_;
  const Time replace_after_;
  std::vector<NodeId> left_, lost_;
  NodeId restarting_ = 0;
};

}  // namespace

std::size_t play_losses(World& world, const Plan& plan, Availability& availability,
                        const Ledger& ledger) {
  return Losses(world, plan, availability, ledger).play();
}

bool placement_rests(World& world, const Ledger& ledger) {
  const ClusterRecord& record = newest_record(world);
  const auto is_as_wanted = [&record](const auto& group) {
    const auto& [number, config] = group;
    return config.voters_outgoing.empty() && number < record.groups.size() &&
           std::ranges::is_permutation(config.voters, record.groups[number].voters);
  };
  return std::ranges::none_of(record.nodes, &ClusterNode::vacated) &&
         std::ranges::all_of(ledger.configurations(), is_as_wanted);
}

}  // namespace cairn::kv::sim
