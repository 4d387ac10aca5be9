#include "kv/sim/workloads/workloads.h"

#include <algorithm>
#include <array>

#include "kv/engine/core/undecided.h"
#include "kv/sim/workloads/spanning.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {
namespace {

/// A damaged node is not started again, and an upgrade cannot end without it.
bool level_waits_for_dead_member(World& world) {
  const auto runs = [&world](NodeId id) { return id <= world.nodes() && world.running(id); };
  const auto is_upgraded = [&world](NodeId id) {
    return world.node(id).engine() != nullptr &&
           world.node(id).engine()->highest_level() == kNewestLevel;
  };
  return !std::ranges::all_of(newest_roster(world).nodes, runs) &&
         std::ranges::none_of(world.running(), is_upgraded);
}

}  // namespace

Crowds::Crowds(World& world, const Plan& plan, Ledger& ledger) : scene_{world, plan, ledger} {
  // They stand in the order of CrowdKind.
  static constexpr std::array kMakers{make_transaction_crowd,
                                      make_past_crowd,
                                      make_list_crowd,
                                      make_consistency_crowd,
                                      make_usage_crowd,
                                      make_watch_crowd,
                                      make_lease_crowd,
                                      make_lock_crowd,
                                      make_access_crowd,
                                      make_range_crowd,
                                      make_quota_crowd,
                                      make_clock_crowd,
                                      make_spanning_transaction_crowd,
                                      make_spanning_read_crowd,
                                      make_spanning_watch_crowd,
                                      make_spanning_lease_crowd,
                                      make_order_crowd};
  for (NodeId id = 1; id <= plan.nodes; ++id) scene_.nodes.push_back(id);
  for (const CrowdKind kind : plan.crowds)
    crowds_.push_back(kMakers.at(static_cast<std::size_t>(kind))(scene_));
  if (!plan.spans_partitions()) return;
  for (const char* probe : {"commit-prepares", "commit-decisions", "commit-waits", "commit-dies",
                            "commit-aborts-by-patience", "commit-decided-too-late",
                            "commit-releases", "commit-late-writes", "commit-revisions-closed",
                            "commit-pages-staged", "commit-prefixes-removed"})
    scene_.probes.emplace(probe, 0);
}

void Crowds::on_fault(const FaultEvent& event) {
  const Fault fault = fault_named(event.kind).value();
  if (fault >= Fault::kDiskFull && fault <= Fault::kWiped) scene_.struck_disks.insert(event.node);
}

void Crowds::begin() {
  for (const auto& crowd : crowds_) crowd->begin();
}

void Crowds::serve_and_stop(const std::set<NodeId>& healed) {
  scene_.nodes.assign(healed.begin(), healed.end());
  scene_.healed_at = scene_.world.now();
  if (!level_waits_for_dead_member(scene_.world))
    await_all(&Crowd::served, "the feature does not work in a healed cluster");
  for (const auto& crowd : crowds_) crowd->stop();
  await_all(&Crowd::idle, "a client has not finished");
}

void Crowds::await_all(bool (Crowd::*done)() const, const std::string& otherwise) {
  constexpr std::chrono::seconds kPatience{60};
  World& world = scene_.world;
  for (const auto& crowd : crowds_) {
    const auto over = [&] { return std::invoke(done, *crowd) || !world.failures().empty(); };
    if (!world.run_until(over, kPatience))
      world.fail(std::string(crowd->oracle()) + ": " + otherwise + " after " + in_ms(kPatience));
  }
}

void Crowds::await_aftermath() {
  Time longest{0};
  for (const auto& crowd : crowds_) longest = std::max(longest, crowd->aftermath());
  if (longest > Time(0)) scene_.world.run_for(longest);
}

void Crowds::await_transactions() {
  constexpr std::chrono::seconds kPatience{30};
  World& world = scene_.world;
  if (!scene_.plan.spans_partitions()) return;
  // It looks twice in a row, because a replica that is just applying an entry is passed over.
  const Time deadline = world.now() + kPatience;
  for (int clean = 0; clean < 2 && world.failures().empty();) {
    const std::string unfinished = find_unfinished();
    clean = unfinished.empty() ? clean + 1 : 0;
    if (clean == 0 && world.now() >= deadline)
      return world.fail("COMMIT: after " + in_ms(kPatience) + " of rest, " + unfinished);
    world.run_for(std::chrono::milliseconds{200});
  }
}

std::string Crowds::find_unfinished() const {
  for (const NodeId id : scene_.nodes) {
    if (!scene_.world.running(id) || scene_.world.node(id).engine() == nullptr) continue;
    Node& node = scene_.world.node(id);
    for (const Node::GroupStatus& replica : node.groups()) {
      const UndecidedTxns& txns = node.engine()->undecided(replica.group);
      if (!txns.any() || replica.applied != scene_.ledger.commit(replica.group)) continue;
      std::string text = of_node(id) + " holds in " + where(replica.group, replica.applied) + ":";
      for (const auto& [revision, txn] : txns.copy_prepared())
        text += " the Prepare " + std::to_string(revision) + " for group " +
                std::to_string(txn->decider) + ";";
      for (const auto& decision : txns.copy_decisions(0))
        text += " the decision " + std::to_string(decision.first) + ";";
      return text;
    }
  }
  return {};
}

void Crowds::judge(const Models& models) {
  if (crowds_.empty()) return;
  const bool whole = are_whole(models);
  scene_.probes["crowds-judged"] = whole ? 1 : 0;
  if (!whole) return;
  for (const auto& [group, model] : models)
    for (const auto& [probe, count] : model.probes()) scene_.probes[probe] += count;
  for (const auto& crowd : crowds_) crowd->judge(models);
}

}  // namespace cairn::kv::sim
