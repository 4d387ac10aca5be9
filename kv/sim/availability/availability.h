// The oracle of refusals. It follows which nodes could serve, by the state of machines, disks and
// links, and fails a call that such a node has refused for want of a leader, of time or of a disk.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "kv/sim/faults/nemesis.h"
#include "kv/sim/faults/plan.h"
#include "kv/sim/oracles/ledger.h"
#include "kv/sim/world/observer.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// The promise of docs/guarantees.md: 15 of the shortest election timeouts.
inline constexpr Time kAvailableWithin = std::chrono::milliseconds{300} * 15;

/// So long after a link has broken, leaders have moved and a node that cannot serve says so.
inline constexpr Time kSilentLinkShowsWithin = std::chrono::seconds{5};
inline constexpr Time kPoorLinkShowsWithin = std::chrono::seconds{10};  // thin, or loses packets

class Availability final : public Observer {
 public:
  Availability(World& world, const Plan& plan, const Ledger& ledger, const Nemesis& nemesis)
      : world_(world), plan_(plan), ledger_(ledger), nemesis_(nemesis) {}

  /// Returns the nodes that must serve now: they are sound, reach each other, and are a majority of
  /// every group. It is empty if there are no such nodes, or if their failures would be excused.
  [[nodiscard]] const std::set<NodeId>& serving();
  /// Adds the nodes that have broken links and still say that they are ready.
  [[nodiscard]] std::set<NodeId> serving_or_ready();
  /// Says whether nothing has changed for as long as the nodes may take to act on broken links.
  [[nodiscard]] bool links_have_settled() const { return settled_at() <= world_.now(); }
  /// Says whether these nodes have a majority of every group's voters.
  [[nodiscard]] bool are_majority(const std::set<NodeId>& nodes) const;
  /// Counts the calls that were owed an answer, whether they got it or not.
  [[nodiscard]] std::uint64_t judged() const { return judged_; }
  /// Counts those of them that were owed it only because their node said that it was ready.
  [[nodiscard]] std::uint64_t judged_by_readiness() const { return judged_by_readiness_; }
  /// Counts the writes that were refused because merges were behind.
  [[nodiscard]] std::uint64_t paced() const { return paced_; }

  void on_node(const NodeEvent& event) override;
  void on_group(const GroupEvent& event) override;
  void on_ended(const FrameEnded& event) override;
  void on_applied(const EntriesApplied& event) override;
  void on_client(const ClientEvent& event) override;
  void on_fault(const FaultEvent& event) override;

 private:
  [[nodiscard]] bool is_sound(NodeId node) const;
  [[nodiscard]] bool reach_each_other(NodeId a, NodeId b) const;
  [[nodiscard]] std::set<NodeId> sound_and_connected();
  [[nodiscard]] bool is_broken(NodeId a, NodeId b) const;
  void look_at_links();
  [[nodiscard]] Time settled_at() const;
  [[nodiscard]] std::map<NodeId, std::vector<raft::GroupId>> leaders();
  [[nodiscard]] bool reaches_majority(NodeId node, raft::GroupId group) const;
  [[nodiscard]] bool excuse_by_leaders(std::set<NodeId>& nodes);
  void judge_leaders();
  void note_ready(const std::set<NodeId>& serving, bool cluster_serves);
  [[nodiscard]] bool is_owed(const ClientEvent& begin, Time timeout) const;
  [[nodiscard]] bool met_limit(const ClientEvent& begin) const;
  [[nodiscard]] bool may_have_lost_write(const ClientEvent& begin) const;
  [[nodiscard]] bool may_be_overloaded(const ClientEvent& begin) const;
  [[nodiscard]] bool merges_were_busy(const ClientEvent& begin) const;
  void judge(const ClientEvent& begin, const Error& error, bool owed);

  World& world_;
  const Plan& plan_;
  const Ledger& ledger_;
  const Nemesis& nemesis_;
  std::set<NodeId> caught_up_;   // were ready, and have been sound ever since
  std::set<NodeId> were_ready_;  // likewise, whatever has happened to their links
  std::map<NodeId, Time>
      ready_since_;  // of sound nodes outside `serving_`, while the cluster serves
  std::set<std::pair<NodeId, NodeId>> broken_, held_up_;  // directed links
  std::set<NodeId> serving_;
  Time serving_since_{0};  // No node has joined `serving_` since.
  Time changed_at_{0};     // of the last fault, election or change of any of these
  Time looked_at_{0};
  std::uint64_t record_epoch_ = 0;
  bool record_changes_ = false;
  bool disk_or_memory_failed_ = false;
  std::map<NodeId, Time> deposed_at_;
  Time table_full_at_{0};  // when an entry was last refused for want of room in a table
  Time quota_full_at_{0};
  Time session_missed_at_{0};                   // when a write last found its session expired
  std::map<std::uint64_t, ClientEvent> begun_;  // by call, without their texts
  std::vector<Node::GroupGlance> groups_;       // reused
  std::uint64_t judged_ = 0, judged_by_readiness_ = 0, paced_ = 0;
};

}  // namespace cairn::kv::sim
