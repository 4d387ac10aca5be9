#include "kv/cluster/placement/cluster_change.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <map>
#include <set>
#include <string_view>

#include "kv/command/util/count_text.h"

namespace cairn::kv {
namespace {

using State = ClusterNode::State;

std::string named(NodeNumber id) {
  return "node " + std::to_string(id);
}

/// The next record, with nothing changed but its epoch.
ClusterRecord next_of(const ClusterRecord& now) {
  ClusterRecord next = now;
  ++next.epoch;
  return next;
}

/// Never one that a member had before: epochs do not come again.
std::uint32_t new_generation(const ClusterRecord& next) {
  return static_cast<std::uint32_t>(next.epoch);
}

ClusterNode* find(ClusterRecord& record, NodeNumber id) {
  for (ClusterNode& node : record.nodes)
    if (node.id == id) return &node;
  return nullptr;
}

void insert(ClusterRecord& record, ClusterNode node) {
  const auto at = std::find_if(record.nodes.begin(), record.nodes.end(),
                               [&](const ClusterNode& known) { return known.id > node.id; });
  record.nodes.insert(at, std::move(node));
}

/// Accepts "host:port". A URL, as etcd takes it, or an impossible port could never be dialled.
bool address_fits(const std::string& peer) {
  const std::size_t colon = peer.rfind(':');
  if (colon == std::string::npos || colon == 0 || peer.size() > kNodeAddressBytesMax) return false;
  std::uint16_t port = 0;
  const char* const end = peer.data() + peer.size();
  if (std::from_chars(peer.data() + colon + 1, end, port).ptr != end || port == 0) return false;
  return std::all_of(peer.begin(), peer.end(),
                     [](char c) { return c > ' ' && c < 0x7f && c != '/'; });
}

std::optional<Error> wrong_addition(const ClusterRecord& now, const NewMember& added) {
  if (added.id == 0 || added.id > kNodeNumberMax)
    return Error(Errc::kBadRequest, "a node's id must be from 1 to 4294967295");
  if (now.node(added.id) != nullptr)
    return Error(Errc::kMemberExists,
                 named(added.id) + " is a member already: kvctl member update changes its address");
  if (!address_fits(added.peer))
    return Error(Errc::kBadRequest, named(added.id) + ": its peer address must be host:port");
  for (const ClusterNode& node : now.nodes) {
    if (node.peer.empty())
      return Error(Errc::kBadRequest, named(node.id) +
                                          " has no peer address: restart it with --peer before "
                                          "adding nodes");
    if (node.peer == added.peer)
      return Error(Errc::kBadRequest,
                   named(added.id) + " has the peer address of " + named(node.id));
  }
  return std::nullopt;
}

/// Says whether the change may be made while nodes join or leave.
bool only_gives_up(const ClusterRecord& now, const MemberChange& change,
                   const std::vector<NodeNumber>& awaited) {
  return !change.remove.empty() && std::ranges::all_of(change.remove, [&](NodeNumber id) {
    return std::ranges::count(awaited, id) != 0 ||
           (change.add.empty() && now.node(id)->state == State::kJoining);
  });
}

Error under_way(const ClusterRecord& now) {
  std::string who;
  for (const ClusterNode& node : now.nodes) {
    if (node.state == State::kActive) continue;
    who += (who.empty() ? "" : ", ") + named(node.id) +
           (node.state == State::kJoining ? " joins" : " leaves");
  }
  Error e(Errc::kChangeUnderWay, "one change at a time: " + who);
  e.retry_after_ms = 1000;
  return e;
}

std::vector<std::uint64_t> nodes_of(const std::vector<raft::NodeId>& members) {
  std::vector<std::uint64_t> nodes;
  for (const raft::NodeId member : members) nodes.push_back(node_of(member));
  return nodes;
}

/// How many more of these may fail; negative: too many have.
std::int64_t spare(const std::vector<raft::NodeId>& voters,
                   const std::function<bool(raft::NodeId)>& alive) {
  const auto up = std::count_if(voters.begin(), voters.end(), alive);
  const auto majority = static_cast<std::int64_t>(voters.size() / 2 + 1);
  return std::max<std::int64_t>(up - majority, -1);
}

std::vector<raft::NodeId> sorted(std::vector<raft::NodeId> members) {
  std::sort(members.begin(), members.end());
  return members;
}

/// `voters`: who votes now.
GroupPlan group_plan(const std::vector<raft::NodeId>& voters, const WantedGroup& after,
                     const std::function<bool(raft::NodeId)>& alive_now,
                     const std::function<bool(raft::NodeId)>& alive_then) {
  GroupPlan plan;
  plan.voters_before = nodes_of(voters);
  plan.voters_after = nodes_of(after.voters);
  plan.learners_after = nodes_of(after.learners);
  const std::int64_t now = spare(voters, alive_now);
  // A node may be joining other groups while it votes in this one, where nobody waits for it.
  const std::set<raft::NodeId> old(voters.begin(), voters.end());
  const std::int64_t then = spare(after.voters, [&](raft::NodeId member) {
    return old.contains(member) ? alive_now(member) : alive_then(member);
  });
  plan.phases.push_back({"now", plan.voters_before, {}, now});
  if (sorted(voters) == sorted(after.voters)) return plan;
  const bool ships = std::any_of(after.voters.begin(), after.voters.end(),
                                 [&](raft::NodeId m) { return old.count(m) == 0; });
  if (ships) plan.phases.push_back({"catch_up", plan.voters_before, {}, now});
  plan.phases.push_back({"joint", plan.voters_after, plan.voters_before, std::min(now, then)});
  plan.phases.push_back({"done", plan.voters_after, {}, then});
  return plan;
}

/// Who is wanted in a group and has never been met has no vote yet, whatever the record says.
std::vector<raft::NodeId> voters_now(const ClusterRecord& record, raft::GroupId group,
                                     const PlanFacts& facts) {
  std::vector<raft::NodeId> voters;
  if (facts.voters) voters = facts.voters(group);
  if (!voters.empty()) return voters;
  for (const raft::NodeId member : record.groups[group].voters)
    if (record.node(node_of(member))->incarnation != 0) voters.push_back(member);
  return voters.empty() ? record.groups[group].voters : voters;
}

std::uint64_t members_new(const WantedGroup& before, const WantedGroup& after) {
  std::set<raft::NodeId> old(before.voters.begin(), before.voters.end());
  old.insert(before.learners.begin(), before.learners.end());
  std::uint64_t fresh = 0;
  for (const auto* list : {&after.voters, &after.learners})
    for (const raft::NodeId member : *list) fresh += old.count(member) == 0 ? 1 : 0;
  return fresh;
}

/// Nodes that get or lose a replica count as joining until that is done.
void move_replicas(const ClusterRecord& now, ClusterRecord& next) {
  place_groups(next);
  for (std::size_t group = 0; group < next.groups.size(); ++group) {
    const auto before = sorted(now.groups[group].voters), after = sorted(next.groups[group].voters);
    std::vector<raft::NodeId> moved;
    std::set_symmetric_difference(before.begin(), before.end(), after.begin(), after.end(),
                                  std::back_inserter(moved));
    for (const raft::NodeId member : moved) find(next, node_of(member))->state = State::kJoining;
  }
}

std::optional<Error> set_zones(ClusterRecord& record, const std::vector<MemberZone>& zones) {
  std::set<NodeNumber> seen;
  for (const auto& [id, zone] : zones) {
    ClusterNode* const node = find(record, id);
    if (node == nullptr) return Error(Errc::kUnknownNode, named(id) + " is not a member");
    if (!seen.insert(id).second) return Error(Errc::kBadRequest, named(id) + " is named twice");
    if (zone.empty()) return Error(Errc::kBadRequest, named(id) + ": its zone needs a name");
    if (!valid_zone(zone)) return Error(Errc::kBadRequest, named(id) + ": its zone " + kZoneForm);
    node->zone = zone;
  }
  return std::nullopt;
}

/// Counts the votes that running nodes lose in the groups in which one of `down` votes afterwards.
std::size_t votes_given_away(const ClusterRecord& now, const ClusterRecord& next,
                             const std::vector<NodeNumber>& down) {
  const auto is_down = [&](raft::NodeId voter) {
    return std::ranges::contains(down, node_of(voter));
  };
  std::size_t lost = 0;
  for (raft::GroupId group = 0; group < now.groups.size(); ++group) {
    if (std::ranges::none_of(next.groups[group].voters, is_down)) continue;
    lost += std::ranges::count_if(now.groups[group].voters, [&](raft::NodeId voter) {
      return !is_down(voter) && !next.wants(group, voter) &&
             next.node(node_of(voter))->state != State::kLeaving;
    });
  }
  return lost;
}

}  // namespace

Result<ClusterRecord> with_change_around(const std::vector<NodeNumber>& down, ClusterRecord now,
                                         const MemberChange& change,
                                         const std::vector<NodeNumber>& awaited) {
  Result<ClusterRecord> next = with_change(now, change, awaited);
  for (const NodeNumber id : down) {
    const std::size_t lost = next ? votes_given_away(now, *next, down) : 0;
    if (lost == 0) break;
    ClusterRecord without = now;
    without.spreads = find(without, id)->vacated = true;
    Result<ClusterRecord> tried = with_change(without, change, awaited);
    if (!tried || votes_given_away(now, *tried, down) >= lost) continue;
    now = std::move(without);
    next = std::move(tried);
  }
  return next;
}

Result<ClusterRecord> with_change(const ClusterRecord& now, const MemberChange& change,
                                  const std::vector<NodeNumber>& awaited) {
  const bool nodes = !change.add.empty() || !change.remove.empty();
  const bool promotes = change.promote != 0, moves = !change.update.empty();
  if ((nodes || !change.zones.empty()) + promotes + moves + (change.replicas != 0) > 1)
    return Error(Errc::kBadRequest,
                 "a promotion, new addresses and a number of replicas are changes of their own");
  if (promotes) return with_promoted(now, change.promote);
  if (moves) return with_addresses(now, change.update);
  if (change.replicas != 0) return with_replicas(now, change.replicas);
  if (!change.zones.empty() && !now.settled()) return under_way(now);
  if (!change.zones.empty() && !nodes) return with_zones(now, change.zones);
  if (!nodes) return Error(Errc::kBadRequest, "nothing is to be added or removed");
  for (const NodeNumber id : change.remove)
    if (now.node(id) == nullptr) return Error(Errc::kUnknownNode, named(id) + " is not a member");
  if (!now.settled() && !only_gives_up(now, change, awaited)) return under_way(now);
  ClusterRecord next = next_of(now);
  for (const NodeNumber id : change.remove) find(next, id)->state = State::kLeaving;
  for (const NewMember& added : change.add) {
    if (auto wrong = wrong_addition(next, added)) return std::move(*wrong);
    insert(next, {added.id, new_generation(next), 0, added.peer, State::kJoining, added.learner});
  }
  if (auto wrong = set_zones(next, change.zones)) return std::move(*wrong);
  const bool voters = std::any_of(next.nodes.begin(), next.nodes.end(), [](const ClusterNode& n) {
    return n.state != State::kLeaving && !n.learner;
  });
  if (!voters)
    return Error(Errc::kQuorumLost,
                 "no node with a vote would be left: replace the last one instead of removing it");
  if (next.nodes.size() > kNodesMax)
    return Error(Errc::kBadRequest, "a cluster has at most 256 nodes");
  place_groups(next);
  return next;
}

Result<ClusterRecord> with_promoted(const ClusterRecord& now, NodeNumber node) {
  const ClusterNode* known = now.node(node);
  if (known == nullptr) return Error(Errc::kUnknownNode, named(node) + " is not a member");
  if (!known->learner)
    return Error(Errc::kUnchanged,
                 known->state == State::kJoining
                     ? named(node) + " gets its votes by itself, once it has caught up"
                     : named(node) + " has its votes already");
  if (known->state == State::kJoining)
    return Error(Errc::kNotCaughtUp, named(node) + " does not hold everything yet: wait");
  const bool others_settled =
      std::all_of(now.nodes.begin(), now.nodes.end(),
                  [&](const ClusterNode& n) { return n.id == node || n.state == State::kActive; });
  if (!others_settled || known->state == State::kLeaving) return under_way(now);
  ClusterRecord next = next_of(now);
  ClusterNode* promoted = find(next, node);
  promoted->learner = false;
  promoted->state = State::kJoining;
  place_groups(next);
  return next;
}

Result<ClusterRecord> with_rejoined(const ClusterRecord& now, NodeNumber node,
                                    std::uint64_t incarnation) {
  const ClusterNode* known = now.node(node);
  if (known == nullptr) return Error(Errc::kUnknownNode, named(node) + " is not a member");
  if (incarnation == 0) return Error(Errc::kBadRequest, "a directory without an incarnation");
  if (known->incarnation == incarnation) return Error(Errc::kUnchanged, "known by it already");
  ClusterRecord next = next_of(now);
  ClusterNode* fresh = find(next, node);
  const raft::NodeId old = fresh->member();
  fresh->incarnation = incarnation;
  fresh->generation = new_generation(next);
  if (fresh->state == State::kActive) fresh->state = State::kJoining;
  for (WantedGroup& group : next.groups) {
    std::replace(group.voters.begin(), group.voters.end(), old, fresh->member());
    std::replace(group.learners.begin(), group.learners.end(), old, fresh->member());
  }
  return next;
}

Result<ClusterRecord> with_met(const ClusterRecord& now, NodeNumber node,
                               std::uint64_t incarnation) {
  const ClusterNode* known = now.node(node);
  if (known == nullptr) return Error(Errc::kUnknownNode, named(node) + " is not a member");
  if (known->incarnation != 0 || incarnation == 0)
    return Error(Errc::kUnchanged, named(node) + " was met before");
  ClusterRecord next = next_of(now);
  find(next, node)->incarnation = incarnation;
  return next;
}

Result<ClusterRecord> with_addresses(const ClusterRecord& now, const std::vector<Member>& members) {
  ClusterRecord next = next_of(now);
  for (const Member& member : members) {
    if (now.node(member.id) == nullptr)
      return Error(Errc::kUnknownNode, named(member.id) + " is not a member");
    if (!address_fits(member.peer))
      return Error(Errc::kBadRequest, named(member.id) + ": its peer address must be host:port");
    find(next, member.id)->peer = member.peer;
  }
  std::map<std::string_view, NodeNumber> taken;
  for (const ClusterNode& node : next.nodes) {
    const auto [at, first] = taken.emplace(node.peer, node.id);
    if (!first && !node.peer.empty())
      return Error(Errc::kBadRequest,
                   named(node.id) + " would have the peer address of " + named(at->second));
  }
  if (next.nodes == now.nodes) return Error(Errc::kUnchanged, "the addresses are these already");
  return next;
}

Result<ClusterRecord> with_replicas(const ClusterRecord& now, std::uint32_t replicas) {
  if (replicas == 0 || replicas > kReplicasMax)
    return Error(Errc::kBadRequest, "replicas: from 1 to " + std::to_string(kReplicasMax));
  if (replicas == now.replicas)
    return Error(Errc::kUnchanged,
                 "each partition is to have " + count_text(replicas, "replica") + " already");
  if (!now.settled()) return under_way(now);
  ClusterRecord next = next_of(now);
  next.replicas = replicas;
  move_replicas(now, next);
  return next;
}

Result<ClusterRecord> with_zones(const ClusterRecord& now, const std::vector<MemberZone>& zones) {
  ClusterRecord next = next_of(now);
  if (auto wrong = set_zones(next, zones)) return std::move(*wrong);
  if (next.nodes == now.nodes) return Error(Errc::kUnchanged, "the zones are these already");
  move_replicas(now, next);
  return next;
}

ClusterRecord with_settled(const ClusterRecord& now) {
  ClusterRecord next = next_of(now);
  std::erase_if(next.nodes, [](const ClusterNode& n) { return n.state == State::kLeaving; });
  for (ClusterNode& node : next.nodes) node.state = State::kActive;
  return next;
}

MemberPlan plan_of(const ClusterRecord& before, const ClusterRecord& after,
                   const PlanFacts& facts) {
  const auto alive_now = [&](raft::NodeId member) { return facts.alive(node_of(member)); };
  // Who joins has to catch up before it votes, and so lives by then.
  const auto alive_then = [&](raft::NodeId member) {
    const ClusterNode* known = before.node(node_of(member));
    return known == nullptr || known->member() != member || known->learner ||
           known->state == State::kJoining || facts.alive(node_of(member));
  };
  MemberPlan plan;
  bool first = true;
  for (raft::GroupId group = 0; group < after.groups.size(); ++group) {
    GroupPlan one =
        group_plan(voters_now(before, group, facts), after.groups[group], alive_now, alive_then);
    one.metadata = group == kMetadataGroup;
    one.partition =
        one.metadata ? 0 : static_cast<std::uint32_t>(group - 1);  // also outside the map
    const std::uint64_t fresh = members_new(before.groups[group], after.groups[group]);
    if (fresh > 0) one.bytes_to_ship = fresh * facts.bytes(group);
    plan.bytes_to_ship += one.bytes_to_ship;
    for (const PlanPhase& phase : one.phases) {
      plan.failures_tolerated = first ? phase.failures_tolerated
                                      : std::min(plan.failures_tolerated, phase.failures_tolerated);
      first = false;
    }
    plan.groups.push_back(std::move(one));
  }
  return plan;
}

Result<void> check_plan(const MemberPlan& plan) {
  for (const GroupPlan& group : plan.groups) {
    if (group.phases.size() == 1) continue;  // nothing changes here
    for (const PlanPhase& phase : group.phases) {
      if (phase.failures_tolerated >= 0) continue;
      const std::string where =
          group.metadata ? "the metadata group" : "partition " + std::to_string(group.partition);
      return Error(Errc::kQuorumLost, where + " would have no majority of living voters (phase " +
                                          phase.name +
                                          "): start nodes that are down, or add others first");
    }
  }
  return {};
}

}  // namespace cairn::kv
