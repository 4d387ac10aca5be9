// Who decides: quorums of consecutive configurations meet, and what a leader commits a quorum
// holds. Counted here by our own rules, not by the core's.
#include <algorithm>

#include "kv/sim/oracles/ledger.h"
#include "raft/describe.h"

namespace cairn::kv::sim {

namespace {

template <class Holds>
bool has_majority(const std::vector<raft::NodeId>& voters, const Holds& holds) {
  const auto many = std::count_if(voters.begin(), voters.end(), holds);
  return voters.empty() || 2 * static_cast<std::size_t>(many) > voters.size();
}

}  // namespace

// A quorum holds a majority of each list; two meet for sure if a list of one and a list of the
// other have no two majorities apart.
bool quorums_meet(const raft::Configuration& a, const raft::Configuration& b) {
  for (const auto* one : {&a.voters, &a.voters_outgoing}) {
    for (const auto* other : {&b.voters, &b.voters_outgoing}) {
      if (one->empty() || other->empty()) continue;
      std::set<NodeId> both(one->begin(), one->end());
      both.insert(other->begin(), other->end());
      if (one->size() / 2 + 1 + other->size() / 2 + 1 > both.size()) return true;
    }
  }
  return false;
}

/// A configuration is in force from the moment its entry is in the log (dissertation 4.1),
/// committed or not, so those that follow each other in any log are judged.
void Ledger::in_force(const GroupEvent& event) {
  if (event.configurations.empty()) return;
  const raft::ConfigEntry* before = nullptr;
  for (const raft::ConfigEntry& entry : event.configurations) {
    // Who joins begins without any.
    if (before != nullptr && !before->config.voters.empty()) {
      ++counts_.in_force;
      if (!quorums_meet(before->config, entry.config)) {
        fail("CONFIGURATION: " + of_node(event.node) + " acts by " + raft::describe(entry.config) +
             " (" + where(event.group, entry.index) +
             "), which has a quorum apart from one of its predecessor, " +
             raft::describe(before->config));
      }
    }
    before = &entry;
  }
  acts_by_[{event.life, event.group}].assign(event.configurations.begin(),
                                             event.configurations.end());
}

/// A leader commits what a quorum says that it holds, itself only by what is durable (hazard R2).
void Ledger::commits_by_quorum(const GroupEvent& event) {
  const GroupEvent::State& now = event.now;
  const bool leads = now.role == raft::Role::kLeader && event.before.role == now.role;
  if (!leads || now.term != event.before.term || now.commit == event.before.commit) return;
  const auto configurations = acts_by_.find({event.life, event.group});
  if (configurations == acts_by_.end()) return;
  ++counts_.quorums;
  const raft::NodeId self = member_of(event.node, event.life);
  const std::map<raft::NodeId, raft::Index>& acked = acked_[{event.group, now.term}];
  const DurableTail::Group* const own =
      commits_unsynced_ ? nullptr : durable(event.node, event.group);
  const auto holds = [&](raft::NodeId member) {
    if (member == self) return own == nullptr || own->last >= now.commit;
    const auto at = acked.find(member);
    return at != acked.end() && at->second >= now.commit;
  };
  // It may have committed by the one and gone on to the next within this event.
  const std::vector<raft::ConfigEntry>& known = configurations->second;
  for (std::size_t i = known.size(); i > 0 && i + 2 > known.size(); --i) {
    const raft::Configuration& config = known[i - 1].config;
    if (has_majority(config.voters, holds) && has_majority(config.voters_outgoing, holds)) return;
  }
  fail("COMMIT-QUORUM: " + of_node(event.node) + " committed " + where(event.group, now.commit) +
       " in term " + std::to_string(now.term) + ", which no quorum of " +
       raft::describe(known.back().config) + " holds");
}

}  // namespace cairn::kv::sim
