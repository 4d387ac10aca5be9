#include "kv/node/hosting/members/reconciler.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

namespace cairn::kv {
namespace {

/// Members must be up to date at this many looks in a row. A single look could be misled by a
/// delayed answer from before a member's log was dropped.
constexpr int kRoundsCaughtUp = 3;
/// A member counts as up to date if it lacks at most this many entries. Raft itself requires all.
constexpr raft::Index kLagMax = 64;
/// A move is stuck after `replace_after` without progress, but never sooner than this.
constexpr Micros kMoveStuckAfterMin = std::chrono::seconds{15};

std::vector<raft::NodeId> sorted(std::vector<raft::NodeId> members) {
  std::sort(members.begin(), members.end());
  return members;
}

const char* stall_text(raft::ChangeOutcome outcome) {
  switch (outcome) {
    case raft::ChangeOutcome::kNotCaughtUp:
      return "a new member has not caught up";
    case raft::ChangeOutcome::kNoQuorum:
      return "no majority of the new voters is heard";
    case raft::ChangeOutcome::kUnderWay:
      return "an earlier change is not committed";
    case raft::ChangeOutcome::kInvalid:
      return "the wanted members are not a legal configuration";
    default:
      return "";
  }
}

}  // namespace

void Reconciler::step(Replica& replica) {
  const ClusterRecord& record = membership_.record();
  const raft::GroupId group = replica.group();
  const LeaderGossip::Reached& reached = gossip_.reached(group);
  if (reached.epoch == record.epoch && reached.term == replica.core().term()) return;
  const raft::Status status = replica.core().status();
  gossip_.announce_stuck(group, find_stuck(group, status));
  const raft::Configuration& config = status.config;
  if (!status.own_term_committed || status.config_index != status.committed_config_index ||
      !config.voters_outgoing.empty() || status.transferee != raft::kNobody)
    return;
  const WantedGroup& wanted = record.groups[group];
  const raft::Configuration goal{sorted(wanted.voters), {}, sorted(wanted.learners)};
  const bool whole = caught_up(replica, status, wanted);
  if (config == goal) {
    if (!whole) return;
    gossip_.announce(group, {record.epoch, status.term, manager_.bytes_of(group)});
    gossip_.announce_stuck(group, 0);
    joiners_.erase(group);
    catching_.erase(group);
    stalled_.erase(group);
    return;
  }
  if (!records_.is_current() || balance_.hand_over_first(replica, status, wanted)) return;
  raft::Configuration wider = config;
  for (const auto* list : {&wanted.voters, &wanted.learners})
    for (const raft::NodeId member : *list)
      if (membership_.is_member(member) && !has_member(config.voters, member) &&
          !has_member(config.learners, member))
        wider.learners.push_back(member);
  std::sort(wider.learners.begin(), wider.learners.end());
  if (wider != config)
    change_group(replica, wider);
  else if (goal.voters == config.voters || whole)
    change_group(replica, goal);
}

NodeNumber Reconciler::find_stuck(raft::GroupId group, const raft::Status& status) {
  const Micros now = runtime_.now();
  const Micros limit = std::max<Micros>(runtime_.options().replace_after, kMoveStuckAfterMin);
  const auto before = std::exchange(joiners_[group], {});
  NodeNumber stuck = 0;
  for (const raft::PeerStatus& peer : status.peers) {
    const bool waits_for_others =
        peer.match == status.last && (peer.recently_active || status.quiet);
    if (has_member(status.config.voters, peer.id) || waits_for_others ||
        !has_member(membership_.record().groups[group].voters, peer.id))
      continue;
    const auto known = before.find(peer.id);
    const bool is_known = known != before.end() && known->second.term == status.term;
    Joiner& joiner = joiners_[group][peer.id] = is_known ? known->second : Joiner{status.term, now};
    const std::uint64_t sent = outbox_.bytes_sent(group, peer.id);
    if (peer.match > joiner.match || sent > joiner.snapshot_bytes)
      joiner = {status.term, now, peer.match, std::max(sent, joiner.snapshot_bytes)};
    // A leader sends only a few snapshots at a time, so a member that waits for its snapshot counts
    // as advancing while the others advance.
    if (sent == 0)
      for (const auto& [other, to] : outbox_.under_way())
        if (const auto ahead = joiners_[other].find(to); ahead != joiners_[other].end())
          joiner.advanced_at = std::max(joiner.advanced_at, ahead->second.advanced_at);
    if (now - joiner.advanced_at >= limit) stuck = node_of(peer.id);
  }
  return stuck;
}

bool Reconciler::caught_up(const Replica& led, const raft::Status& status,
                           const WantedGroup& wanted) {
  const raft::GroupId group = led.group();
  const auto holds = [&](raft::NodeId member) {
    if (member == membership_.member()) return true;
    const auto peer = std::find_if(status.peers.begin(), status.peers.end(),
                                   [&](const raft::PeerStatus& p) { return p.id == member; });
    if (peer == status.peers.end()) return false;
    // A present voter need not be up: the change itself asks for a majority.
    if (has_member(status.config.voters, member)) return true;
    // Under steady writes, a long link or a slow disk always has many entries in flight.
    const bool keeps_up = peer->next > status.commit &&
                          led.behind_since(peer->match) < runtime_.options().election_timeout;
    // An idle group is quiet: no member is heard, and all have every entry.
    return (peer->recently_active || status.quiet) &&
           peer->state == raft::PeerStatus::State::kReplicate &&
           (peer->match + kLagMax >= status.commit || keeps_up);
  };
  const bool all = std::all_of(wanted.voters.begin(), wanted.voters.end(), holds) &&
                   std::all_of(wanted.learners.begin(), wanted.learners.end(), holds);
  const bool fresh =
      std::any_of(status.config.learners.begin(), status.config.learners.end(),
                  [&](raft::NodeId m) { return membership_.record().wants(group, m); });
  if (all && !fresh) return true;
  Catching& catching = catching_[group];
  if (!all || catching.term != status.term) catching = {status.term, 0};
  if (all) ++catching.rounds;
  return catching.rounds >= kRoundsCaughtUp;
}

void Reconciler::change_group(Replica& replica, const raft::Configuration& to) {
  if (replica.alone() && !manager_.write_promised_revisions()) return;
  const raft::Changed changed = replica.change_membership(to);
  std::string& stalled = stalled_[replica.group()];
  stalled = stall_text(changed.outcome);
  if (changed.outcome == raft::ChangeOutcome::kNotCaughtUp)
    stalled = "node " + std::to_string(node_of(changed.node)) + " has not caught up";
}

}  // namespace cairn::kv
