#include "kv/sim/workloads/workloads.h"

#include <algorithm>
#include <array>

#include "kv/engine/core/undecided.h"
#include "kv/sim/workloads/spanning.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

Workloads::Workloads(World& world, const Plan& plan, Ledger& ledger) : scene_{world, plan, ledger} {
  // The workload factories, in the order of WorkloadKind.
  static constexpr std::array kMakers{make_transaction_workload,
                                      make_past_workload,
                                      make_list_workload,
                                      make_consistency_workload,
                                      make_usage_workload,
                                      make_watch_workload,
                                      make_lease_workload,
                                      make_lock_workload,
                                      make_access_workload,
                                      make_range_workload,
                                      make_quota_workload,
                                      make_clock_workload,
                                      make_spanning_transaction_workload,
                                      make_spanning_read_workload,
                                      make_spanning_watch_workload,
                                      make_spanning_lease_workload,
                                      make_order_workload,
                                      make_bulk_workload,
                                      make_library_transaction_workload,
                                      make_library_holder_workload,
                                      make_library_watcher_workload,
                                      make_queue_workload};
  for (NodeId id = 1; id <= plan.nodes; ++id) scene_.nodes.push_back(id);
  for (const WorkloadKind kind : plan.workloads)
    workloads_.push_back(kMakers.at(static_cast<std::size_t>(kind))(scene_));
  if (!plan.spans_partitions()) return;
  for (const char* probe : {"commit-prepares", "commit-decisions", "commit-waits", "commit-dies",
                            "commit-aborts-by-patience", "commit-decided-too-late",
                            "commit-releases", "commit-late-writes", "commit-revisions-closed",
                            "commit-pages-staged", "commit-prefixes-removed"})
    scene_.probes.emplace(probe, 0);
}

void Workloads::on_fault(const FaultEvent& event) {
  const Fault fault = fault_named(event.kind).value();
  if (fault >= Fault::kDiskFull && fault <= Fault::kWiped) scene_.struck_disks.insert(event.node);
}

void Workloads::on_group(const GroupEvent& event) {
  const GroupEvent::State& now = event.now;
  if (now.role != raft::Role::kLeader) return;
  Scene::Takeover& takeover =
      scene_.takeovers.try_emplace({event.group, now.term}, Scene::Takeover{now.last})
          .first->second;
  if (!takeover.applied_at && now.applied >= takeover.last) takeover.applied_at = event.at;
  if (now.applied + 1 < now.commit && scene_.world.stuck_for(event.node) > Time(0))
    scene_.stuck_leaders.emplace(event.group, event.at);
}

void Workloads::on_installed(const SnapshotInstalled& event) {
  Revision& upto = scene_.snapshots_upto[event.group];
  upto = std::max(upto, scene_.world.node(event.node).engine()->revision(event.group));
}

void Workloads::begin() {
  for (const auto& workload : workloads_) workload->begin();
}

void Workloads::serve_and_stop(const std::set<NodeId>& healed) {
  scene_.nodes.assign(healed.begin(), healed.end());
  scene_.healed_at = scene_.world.now();
  await_all(&Workload::served, "the feature does not work in a healed cluster");
  for (const auto& workload : workloads_) workload->stop();
  await_all(&Workload::idle, "a client has not finished");
}

void Workloads::await_all(bool (Workload::*done)() const, const std::string& otherwise) {
  constexpr std::chrono::seconds kTimeout{60};
  World& world = scene_.world;
  for (const auto& workload : workloads_) {
    const auto over = [&] { return std::invoke(done, *workload) || !world.failures().empty(); };
    if (!world.run_until(over, kTimeout))
      world.fail(std::string(workload->oracle()) + ": " + otherwise + " after " + in_ms(kTimeout));
  }
}

void Workloads::await_aftermath() {
  Time longest{0};
  for (const auto& workload : workloads_) longest = std::max(longest, workload->aftermath());
  if (longest > Time(0)) scene_.world.run_for(longest);
}

void Workloads::await_transactions() {
  constexpr std::chrono::seconds kTimeout{30};
  World& world = scene_.world;
  if (!scene_.plan.spans_partitions()) return;
  // Require two clean checks in a row, because a check skips replicas with unapplied entries.
  const Time deadline = world.now() + kTimeout;
  for (int clean = 0; clean < 2 && world.failures().empty();) {
    const std::string unfinished = find_unfinished();
    clean = unfinished.empty() ? clean + 1 : 0;
    if (clean == 0 && world.now() >= deadline)
      return world.fail("COMMIT: after " + in_ms(kTimeout) + " of rest, " + unfinished);
    world.run_for(std::chrono::milliseconds{200});
  }
}

std::string Workloads::find_unfinished() const {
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

void Workloads::judge(const Models& models) {
  if (workloads_.empty()) return;
  const bool whole = are_whole(models);
  scene_.probes["crowds-judged"] = whole ? 1 : 0;
  if (!whole) return;
  for (const auto& [group, model] : models)
    for (const auto& [probe, count] : model.probes()) scene_.probes[probe] += count;
  for (const auto& workload : workloads_) workload->judge(models);
}

}  // namespace cairn::kv::sim
