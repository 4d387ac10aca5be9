// Runs all workloads in a run's plan, from their first call to their final checks.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

class Workloads final : public Observer {
 public:
  Workloads(World& world, const Plan& plan, Ledger& ledger);

  void begin();
  /// Adds a node to those that clients may call.
  void also(NodeId node) { scene_.nodes.push_back(node); }
  /// Stops the workloads after the faults have ended. Fails the run unless every feature soon works
  /// again at the `healed` nodes, and every call gets its answer.
  void serve_and_stop(const std::set<NodeId>& healed);
  /// Lets time pass until everything with a ttl must have ended.
  void await_aftermath();
  /// Fails the run unless all cross-partition transactions soon finish and their records are gone.
  void await_transactions();
  void judge(const Models& models);
  void on_fault(const FaultEvent& event) override;
  void on_group(const GroupEvent& event) override;
  void on_installed(const SnapshotInstalled& event) override;

  [[nodiscard]] const std::map<std::string, std::uint64_t>& probes() const { return scene_.probes; }

 private:
  void await_all(bool (Workload::*done)() const, const std::string& otherwise);
  /// Describes a replica that has applied all of its log and still holds a prepared transaction or
  /// a decision. It is empty if there is none.
  [[nodiscard]] std::string find_unfinished() const;

  Scene scene_;
  std::vector<std::unique_ptr<Workload>> workloads_;
};

}  // namespace cairn::kv::sim
