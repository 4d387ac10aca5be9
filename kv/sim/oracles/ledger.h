// The oracles of Raft, fed by what nodes show and send, after every event: one leader a term; votes
// and acks against what is durable; log matching; leader completeness; quorums of consecutive
// configurations that meet; commits that a quorum holds; committed entries that agree; apply
// strictly +1; equal states at equal indexes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kv/sim/oracles/durable_tail.h"
#include "kv/sim/world/observer.h"
#include "kv/sim/world/world.h"
#include "raft/term_map.h"

namespace cairn::kv::sim {

/// One committed entry, what applying it answered and changed, and the hash of the state that it
/// left, as the first node that showed it said.
struct CommittedEntry {
  raft::Entry entry;
  std::optional<Answer> answer{};
  std::optional<std::uint64_t> state{};
  std::optional<std::vector<ItemChange>> changes{};
  Time at{0};             // when the first node knew that it was committed
  raft::Index order = 0;  // among the entries of all groups by that moment, from 1
};

/// Where keys move, a *lineage* stands for whichever group owns a key or a {tag} at the time. It is
/// numbered like a group, and its indexes are CommittedEntry::order.
inline constexpr raft::GroupId kFirstLineage = 1'000'000;
[[nodiscard]] constexpr bool is_lineage(raft::GroupId group) {
  return group >= kFirstLineage;
}

class Ledger final : public Observer {
 public:
  /// `is_sound`: a damaged node's disk and answers prove nothing. `must_remember`: yet when it
  /// starts as the member that it was, then with all that this one promised.
  Ledger(World& world, std::function<bool(NodeId)> is_sound,
         std::function<bool(NodeId)> must_remember)
      : world_(world), is_sound_(std::move(is_sound)), must_remember_(std::move(must_remember)) {}

  /// With Storage::kBackgroundSync, a node alone commits what it has written but not yet synced.
  void allow_unsynced_commits() { commits_unsynced_ = true; }

  void on_node(const NodeEvent& event) override;
  void on_group(const GroupEvent& event) override;
  void on_sent(const FrameSent& event) override;
  void on_committed(const EntriesCommitted& event) override;
  void on_applied(const EntriesApplied& event) override;
  void on_installed(const SnapshotInstalled& event) override;

  /// Who a group's voters are before its first change.
  void founded(raft::GroupId group, raft::Configuration config) {
    configurations_[group] = std::move(config);
  }

  /// Returns a new lineage for the key. commit(), owed(), still_owed() and entry() take it.
  [[nodiscard]] raft::GroupId follow(const std::string& key);
  [[nodiscard]] const std::map<raft::GroupId, std::string>& lineages() const { return lineages_; }

  /// Compares digests of all nodes that have applied the same index. Now and then: it reads
  /// everything.
  void compare_digests();

  /// Highest index of the group that any node ever knew to be committed.
  [[nodiscard]] raft::Index commit(raft::GroupId group) const;
  /// What a linearizable read that begins now must see: all that is known to be committed. But a
  /// group's only member that serves no more may answer from what was applied: nobody was told of
  /// later entries, so their writes have unknown outcomes and may take effect after the read.
  /// This is a lower bound only. The upper bound of every answer is commit().
  [[nodiscard]] raft::Index owed(raft::GroupId group) const;
  /// Corrects what owed() returned at `begin` for a call that ends now: the group's only member
  /// may have stopped serving while the call was on its way.
  [[nodiscard]] raft::Index still_owed(raft::GroupId group, Time begin, raft::Index at_begin) const;
  /// Entry i of a group stands at i - 1.
  [[nodiscard]] const std::map<raft::GroupId, std::vector<CommittedEntry>>& committed() const {
    return committed_;
  }

  [[nodiscard]] const CommittedEntry& entry(raft::GroupId group, raft::Index index) const;

  [[nodiscard]] const std::map<raft::GroupId, raft::Configuration>& configurations() const {
    return configurations_;
  }
  /// The last one that was committed; null: none is known.
  [[nodiscard]] const raft::Configuration* configuration(raft::GroupId group) const {
    const auto at = configurations_.find(group);
    return at == configurations_.end() ? nullptr : &at->second;
  }

  /// How often each oracle had something to judge.
  struct Counts {
    /// Of the leaders, `handed_over` were asked to stand by the one before.
    std::uint64_t leaders = 0, handed_over = 0, votes = 0, acks = 0, audits = 0, recalls = 0,
                  entries_sent = 0, committed = 0, answers = 0, states = 0, digests = 0,
                  snapshots = 0, configurations = 0;
    /// Promises compared with what is durable, as they leave; commits with who holds the entry;
    /// configurations in logs with the ones before them.
    std::uint64_t compared = 0, quorums = 0, in_force = 0;
    std::uint64_t unseated = 0;  // leaders that were replaced against their will
  };
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  /// What a member has said about a group and must find on its disk ever after.
  struct Promise {
    raft::Term vote_term = 0;
    NodeId vote = 0;
    raft::Term ack_term = 0;
    raft::Index ack_index = 0;
  };
  struct SentEntry {
    std::uint64_t hash = 0;
    raft::Term previous_term = 0;
  };
  struct Resignation {
    Time at{0};
    raft::Index applied = 0;
  };
  using EntryKey = std::tuple<raft::GroupId, raft::Index, raft::Term>;

  void fail(const std::string& what) { world_.fail(what); }
  void vote(NodeId node, raft::NodeId voter, NodeId candidate, raft::GroupId group,
            raft::Term term);
  void ack(NodeId node, raft::NodeId member, raft::GroupId group, raft::Term term,
           raft::Index index);
  /// What the node's disk holds of the group now; null: its disk proves nothing.
  [[nodiscard]] const DurableTail::Group* durable(NodeId node, raft::GroupId group);
  /// The member's promises in the group against that.
  void compare(NodeId node, raft::NodeId member, raft::GroupId group);
  void judge(raft::NodeId member, raft::GroupId group, const Promise& promise,
             const wal::LogHardState& state, raft::Index last);
  void same_entry(NodeId node, raft::NodeId member, raft::GroupId group, raft::Term term,
                  raft::Index index);
  void state(NodeId node, const ApplyResult& result, CommittedEntry& entry);
  [[nodiscard]] raft::NodeId member_of(NodeId node, LifeId life);
  void kept_hash(NodeId node, const Node::GroupStatus& status);
  /// Returns the node of the group's only member, or 0 if the group has several.
  [[nodiscard]] NodeId only_member(raft::GroupId group) const;
  /// Returns the last index of the lineages at which the group had no entry beyond `index`.
  [[nodiscard]] raft::Index order_within(raft::GroupId group, raft::Index index) const;
  void note_applied(const GroupEvent& event);
  void still_a_voter(const GroupEvent& event);
  void entries(raft::GroupId group, raft::Term term, const raft::AppendRequest& append);
  void leader(const GroupEvent& event);
  void configuration(raft::GroupId group, const raft::Entry& entry);
  void in_force(const GroupEvent& event);
  void commits_by_quorum(const GroupEvent& event);
  /// The node's promises against what its disk would hold after a power cut in this moment.
  void audit(NodeId node, raft::NodeId member);
  /// What it starts with against its promises.
  void recall(NodeId node);
  void begins(raft::NodeId member, raft::GroupId group, raft::Term term, raft::Index last);
  void forget_acks(raft::GroupId group, const raft::Configuration& config);

  World& world_;
  std::function<bool(NodeId)> is_sound_;
  std::function<bool(NodeId)> must_remember_;
  bool commits_unsynced_ = false;
  std::map<std::pair<raft::GroupId, raft::Term>, std::pair<NodeId, LifeId>> leaders_;
  std::set<std::tuple<raft::GroupId, raft::Term, NodeId>> handed_;  // who was asked to stand
  std::map<std::tuple<raft::GroupId, raft::Term, raft::NodeId>, NodeId> votes_;  // member -> node
  std::map<raft::NodeId, std::map<raft::GroupId, Promise>> promises_;            // by member
  std::map<LifeId, raft::NodeId> members_;  // as which a life speaks
  std::map<NodeId, std::pair<LifeId, DurableTail>> tails_;
  using GroupTerm = std::pair<raft::GroupId, raft::Term>;
  std::map<GroupTerm, raft::TermMap> led_;  // a leader's log, as it was sent
  std::map<GroupTerm, std::map<raft::NodeId, raft::Index>> acked_;  // to that leader
  /// What its log shows, oldest first; it acts by the last one.
  std::map<std::pair<LifeId, raft::GroupId>, std::vector<raft::ConfigEntry>> acts_by_;
  std::map<EntryKey, SentEntry> sent_;
  std::map<raft::GroupId, raft::Index> commit_;
  std::map<raft::GroupId, raft::Index> applied_;       // highest of any node, in any life
  std::map<raft::GroupId, Resignation> resignations_;  // the last one of a group's only member
  /// Highest commit index that a member showed while it was in this term.
  std::map<std::pair<raft::GroupId, raft::Term>, raft::Index> commit_in_term_;
  std::map<raft::GroupId, std::vector<CommittedEntry>> committed_;
  std::vector<std::pair<raft::GroupId, raft::Index>> in_order_;
  std::map<raft::GroupId, std::string> lineages_;
  std::map<raft::GroupId, raft::Configuration> configurations_;   // the last one that was committed
  std::map<raft::GroupId, raft::Index> configured_at_;            // where its entry stands
  std::map<std::pair<LifeId, raft::GroupId>, raft::Index> next_;  // to be applied
  std::map<std::pair<raft::GroupId, raft::Index>, std::pair<std::string, NodeId>> digests_;
  std::map<std::pair<LifeId, raft::GroupId>, raft::Index> compared_;  // by digest
  std::map<LifeId, Time> ended_;                                      // said that it serves no more
  Time next_audit_{0};
  Counts counts_;
};

/// Does every quorum of one meet every quorum of the other?
[[nodiscard]] bool quorums_meet(const raft::Configuration& a, const raft::Configuration& b);

/// As a voter or a learner.
[[nodiscard]] bool names(const raft::Configuration& config, raft::NodeId member);

// For failures' texts.
[[nodiscard]] std::string where(raft::GroupId group, raft::Index index);
[[nodiscard]] std::string of_node(NodeId node);
/// Of a node that came back as another one: "node 3.2".
[[nodiscard]] std::string of_member(raft::NodeId member);

}  // namespace cairn::kv::sim
