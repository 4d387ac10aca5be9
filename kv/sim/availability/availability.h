// The availability oracle. It tracks which nodes could serve, from the state of machines, disks and
// links. It fails the run if such a node fails a call for lack of a leader, with a timeout or with
// a disk error. Only the groups that the call needs count (needed_groups.h).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "kv/sim/availability/needed_groups.h"
#include "kv/sim/faults/nemesis.h"
#include "kv/sim/faults/plan.h"
#include "kv/sim/oracles/ledger.h"
#include "kv/sim/world/observer.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// The recovery time that docs/guarantees.md promises: 15 minimum election timeouts.
inline constexpr Time kAvailableWithin = std::chrono::milliseconds{300} * 15;

/// Within this time after a link breaks, leaders have moved and a node that cannot serve says so.
inline constexpr Time kSilentLinkShowsWithin = std::chrono::seconds{5};
/// Like kSilentLinkShowsWithin, for a link that is slow or loses packets.
inline constexpr Time kPoorLinkShowsWithin = std::chrono::seconds{10};

class Availability final : public Observer {
 public:
  Availability(World& world, const Plan& plan, const Ledger& ledger, const Nemesis& nemesis)
      : world_(world), plan_(plan), ledger_(ledger), nemesis_(nemesis), needed_(world) {}

  /// Returns the nodes that must serve any call: they are healthy, reach each other, and are a
  /// majority of every group. The set is empty if there are no such nodes, or if the state of a
  /// leader allows their calls to fail.
  [[nodiscard]] const std::set<NodeId>& serving();
  /// Returns serving(), and the nodes that have broken links but still say that they are ready.
  [[nodiscard]] std::set<NodeId> serving_or_ready();
  /// Says whether the cluster has been stable long enough for the nodes to react to broken links.
  [[nodiscard]] bool links_have_settled() const { return settled_at() <= world_.now(); }
  /// Says whether these nodes have a majority of the voters of each group in `scope`.
  [[nodiscard]] bool are_majority(const std::set<NodeId>& nodes, const Scope& scope = {}) const;
  /// Counts the calls that the cluster was required to serve, whether it did or not.
  [[nodiscard]] std::uint64_t judged() const { return judged_; }
  /// Counts the calls that had to be served only because their node reported ready.
  [[nodiscard]] std::uint64_t judged_by_readiness() const { return judged_by_readiness_; }
  /// Counts the calls that had to be served although a group that they do not need may have failed.
  [[nodiscard]] std::uint64_t judged_by_partition() const { return judged_by_partition_; }
  /// Counts the writes that were refused because compactions were behind.
  [[nodiscard]] std::uint64_t paced() const { return paced_; }

  void on_node(const NodeEvent& event) override;
  void on_group(const GroupEvent& event) override;
  void on_ended(const FrameEnded& event) override;
  void on_applied(const EntriesApplied& event) override;
  void on_client(const ClientEvent& event) override;
  void on_fault(const FaultEvent& event) override;

 private:
  /// The nodes that must serve the calls which need one particular set of groups (a Scope).
  struct Servers {
    std::set<NodeId> nodes;
    std::map<NodeId, Time> ready_since;  // of healthy nodes not in `nodes`, if the scope is up
    Time since{0};                       // when a node last joined `nodes`
    Time changed_at{0};                  // when `nodes` last changed
  };
  enum class HeldUp { kCountsAsBroken, kCountsAsSound };
  using TimeByGroup = std::map<raft::GroupId, Time>;

  [[nodiscard]] bool is_sound(NodeId node) const;
  [[nodiscard]] bool reach_each_other(NodeId a, NodeId b) const;
  [[nodiscard]] std::set<NodeId> sound_and_connected();
  [[nodiscard]] bool is_broken(NodeId a, NodeId b) const;
  [[nodiscard]] bool is_held_up(NodeId a, NodeId b) const;
  void look_at_links();
  [[nodiscard]] Time settled_at() const { return settled_at(all_); }
  [[nodiscard]] Time settled_at(const Servers& servers) const;
  [[nodiscard]] std::map<NodeId, std::vector<raft::GroupId>> leaders(const Scope& scope = {});
  [[nodiscard]] bool reaches_majority(NodeId node, raft::GroupId group,
                                      HeldUp held_up = HeldUp::kCountsAsBroken) const;
  [[nodiscard]] bool excuse_by_leaders(std::set<NodeId>& nodes, const Scope& scope);
  void judge_leaders();
  void find_servers(Servers& servers, std::set<NodeId> nodes, const Scope& scope);
  /// Returns the nodes that must serve calls to the groups in `scope`. A new entry starts as a copy
  /// of `all_`, which is valid for any subset of the groups.
  const Servers& servers_of(const Scope& scope);
  [[nodiscard]] bool is_owed(const JudgedCall& call, Time timeout, const Servers& servers) const;
  [[nodiscard]] static bool happened_during(const JudgedCall& call, const TimeByGroup& times);
  [[nodiscard]] bool met_limit(const JudgedCall& call) const;
  [[nodiscard]] bool may_have_lost_write(const JudgedCall& call) const;
  void look_at_snapshots(const std::set<NodeId>& sound);
  [[nodiscard]] bool may_have_waited_for_snapshot(JudgedCall call) const;
  [[nodiscard]] bool may_have_waited_for_merges(const JudgedCall& call) const;
  /// Fails the run if the call's error is unjustified. `owing` is null if no node had to serve it.
  void judge(const JudgedCall& call, const ClientEvent& end, const Servers* owing);

  World& world_;
  const Plan& plan_;
  const Ledger& ledger_;
  const Nemesis& nemesis_;
  std::set<NodeId> caught_up_;   // nodes that were ready, and healthy and connected ever since
  std::set<NodeId> were_ready_;  // like `caught_up_`, but ignoring link faults
  std::set<std::pair<NodeId, NodeId>> broken_, held_up_;  // directed links
  Servers all_;
  std::map<Scope, Servers> by_scope_;
  NeededGroups needed_;
  Time unsound_at_{0};  // when a running node was last seen unsound
  Time changed_at_{0};  // of the last fault, election or change of the links or of `all_`
  Time looked_at_{0};
  std::uint64_t record_epoch_ = 0;
  bool record_changes_ = false;
  bool disk_or_memory_failed_ = false;
  std::map<NodeId, TimeByGroup> deposed_at_;
  std::map<NodeId, Time> led_partition_at_;  // when each node was last seen to lead a partition
  TimeByGroup reconfigured_at_;
  /// When a group's majority last needed a member that was receiving a snapshot.
  TimeByGroup snapshot_held_writes_at_, snapshot_held_reads_at_;
  TimeByGroup table_full_at_;  // when an entry was last refused for want of room in a table
  Time quota_full_at_{0};
  TimeByGroup session_missed_at_;              // when a write last found its session expired
  std::map<std::uint64_t, JudgedCall> begun_;  // the calls in flight, by call number
  std::vector<Node::GroupGlance> groups_;      // scratch buffer of leaders()
  std::uint64_t judged_ = 0, judged_by_readiness_ = 0, judged_by_partition_ = 0, paced_ = 0;
};

}  // namespace cairn::kv::sim
