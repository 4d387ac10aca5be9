#include "kv/sim/availability/availability.h"

#include <algorithm>
#include <string>

#include "kv/cluster/placement/member.h"
#include "kv/command/codec/quota_command.h"
#include "kv/sim/workloads/workload.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

namespace {

constexpr Time kLookAtNodesEvery{100'000};
/// An answer may count as lost after this time: a node sends a write again after a second, by a
/// clock that may run fast.
constexpr Time kAnswerLostAfter{800'000};
/// A cluster that has been steady for kAvailableWithin must also answer calls with this timeout.
constexpr Time kSteadyAnswersWithin = std::chrono::seconds{1};
/// A node whose I/O hangs must report not ready and give up its leaderships within this time.
constexpr Time kStallShowsWithin = std::chrono::seconds{13};
/// How long a leader relies on a follower's report of its compaction backlog.
constexpr Time kMergeReportHoldsFor = std::chrono::seconds{1};

}  // namespace

// --- who could serve -----------------------------------------------------------------------------

bool Availability::is_sound(NodeId node) const {
  return world_.running(node) && !world_.is_paused(node) && !world_.is_slowed(node) &&
         nemesis_.is_sound(node) && !nemesis_.disk_troubled(node);
}

bool Availability::is_broken(NodeId a, NodeId b) const {
  return broken_.contains({a, b}) || broken_.contains({b, a});
}

bool Availability::is_held_up(NodeId a, NodeId b) const {
  return held_up_.contains({a, b}) || held_up_.contains({b, a});
}

bool Availability::reach_each_other(NodeId a, NodeId b) const {
  return !is_broken(a, b) && !is_held_up(a, b);
}

/// Returns healthy nodes that all reach each other, by repeatedly dropping the worst-connected.
std::set<NodeId> Availability::sound_and_connected() {
  for (NodeId node = 1; node <= world_.nodes(); ++node) {
    if (world_.failures().empty() && world_.stuck_for(node) > kStallShowsWithin &&
        world_.node(node).not_ready_reasons().empty())
      world_.fail("STALL: " + of_node(node) +
                  " says that it is ready, though its work has hung for " +
                  in_ms(world_.stuck_for(node)));
    if (!is_sound(node) || newest_record(world_).node(node) == nullptr) {
      caught_up_.erase(node);
      were_ready_.erase(node);
    } else if (!caught_up_.contains(node) && world_.node(node).not_ready_reasons().empty()) {
      caught_up_.insert(node);
      were_ready_.insert(node);
    }
  }
  std::set<NodeId> nodes = caught_up_;
  const auto broken_links = [&](NodeId a) {
    return std::ranges::count_if(nodes,
                                 [&](NodeId b) { return a != b && !reach_each_other(a, b); });
  };
  while (!nodes.empty()) {
    const NodeId worst = std::ranges::max(nodes, {}, broken_links);
    if (broken_links(worst) == 0) break;
    nodes.erase(worst);
    caught_up_.erase(worst);
  }
  return nodes;
}

bool Availability::are_majority(const std::set<NodeId>& nodes, const Scope& scope) const {
  const ClusterRecord& record = newest_record(world_);
  // Compare member ids, since a node that returns with an empty directory is a new Raft member.
  const auto is_there = [&](raft::NodeId voter) {
    const ClusterNode* const node = record.node(node_of(voter));
    return node != nullptr && node->member() == voter && nodes.contains(node->id);
  };
  const auto suffice = [&is_there](const std::vector<raft::NodeId>& voters) {
    return voters.empty() || 2 * std::ranges::count_if(voters, is_there) > std::ssize(voters);
  };
  const auto& groups = record.groups;
  const auto as_it_is = [&](const auto& group) {
    const auto& [number, config] = group;
    return number >= groups.size() || !needs(scope, number) ||
           (suffice(config.voters) && suffice(config.voters_outgoing));
  };
  for (raft::GroupId group = 0; group < groups.size(); ++group)
    if (needs(scope, group) && !suffice(groups[group].voters)) return false;
  return (scope.empty() || *scope.rbegin() < groups.size()) &&
         std::ranges::all_of(ledger_.configurations(), as_it_is);
}

void Availability::look_at_links() {
  std::set<std::pair<NodeId, NodeId>> broken, held_up;
  for (NodeId from = 1; from <= world_.nodes(); ++from) {
    for (NodeId to = 1; to <= world_.nodes(); ++to) {
      if (from != to && world_.network().is_broken(from, to)) broken.emplace(from, to);
      if (from != to && world_.network().is_held_up(from, to)) held_up.emplace(from, to);
    }
  }
  if (broken != broken_ || held_up != held_up_) changed_at_ = world_.now();
  broken_ = std::move(broken);
  held_up_ = std::move(held_up);
}

Time Availability::settled_at(const Servers& servers) const {
  const bool loses_packets = std::ranges::any_of(broken_, [this](const auto& link) {
    return world_.network().limits_packets(link.first, link.second);
  });
  return std::max(changed_at_, servers.changed_at) +
         (loses_packets ? kPoorLinkShowsWithin : kSilentLinkShowsWithin);
}

std::map<NodeId, std::vector<raft::GroupId>> Availability::leaders(const Scope& scope) {
  std::map<NodeId, std::vector<raft::GroupId>> led;
  for (const NodeId node : world_.running()) {
    if (world_.is_paused(node)) continue;
    world_.node(node).glance(groups_);
    for (const Node::GroupGlance& group : groups_)
      if (group.role == raft::Role::kLeader && needs(scope, group.group))
        led[node].push_back(group.group);
  }
  return led;
}

bool Availability::reaches_majority(NodeId node, raft::GroupId group, HeldUp held_up) const {
  const auto is_reached = [&](raft::NodeId voter) {
    const NodeId other = node_of(voter);
    return were_ready_.contains(other) && !is_broken(node, other) &&
           (held_up == HeldUp::kCountsAsSound || !is_held_up(node, other));
  };
  const auto suffice = [&](const std::vector<raft::NodeId>& voters) {
    return voters.empty() || 2 * std::ranges::count_if(voters, is_reached) > std::ssize(voters);
  };
  const raft::Configuration* const config = ledger_.configuration(group);
  return config != nullptr && suffice(config->voters) && suffice(config->voters_outgoing);
}

/// Removes from `nodes` those that cannot reach a leader in `scope` that may still have followers.
/// Returns false if such a leader is unhealthy, lacks a majority, or cannot reach another leader.
bool Availability::excuse_by_leaders(std::set<NodeId>& nodes, const Scope& scope) {
  if (nodes.size() == world_.running().size()) return true;
  auto led = leaders(scope);
  std::erase_if(led, [&](const auto& leader) {
    return std::ranges::all_of(nodes, [&, node = leader.first](NodeId other) {
      return world_.network().is_cut(node, other) || world_.network().is_cut(other, node);
    });
  });
  for (const auto& [leader, groups] : led) {
    const auto reaches_it = [&, at = leader](NodeId node) { return reach_each_other(at, node); };
    const bool must_have_given_way =
        world_.stuck_for(leader) > kStallShowsWithin && std::ranges::all_of(nodes, reaches_it);
    if (caught_up_.contains(leader) || must_have_given_way) continue;
    if (!were_ready_.contains(leader)) return false;
    for (const raft::GroupId group : groups)
      if (!reaches_majority(leader, group)) return false;
    for (const auto& other : led)
      if (!reach_each_other(leader, other.first)) return false;
    std::erase_if(nodes, [&, at = leader](NodeId node) { return !reach_each_other(at, node); });
  }
  return true;
}

/// Checks that no voter is better connected than a leader with broken links. Only then may calls
/// keep failing because of that leader. A congested link may or may not work, so it counts as
/// working for the leader and as broken for the other voter.
void Availability::judge_leaders() {
  std::vector<NodeId> nodes = world_.running();
  std::erase_if(nodes, [this](NodeId node) { return world_.is_paused(node); });
  if (!std::ranges::all_of(nodes, [this](NodeId node) { return is_sound(node); }))
    unsound_at_ = world_.now();
  // A node whose disk hangs completes no handshake, so its links show only after it has recovered.
  if (broken_.empty() || record_changes_ || !links_have_settled() ||
      world_.now() < unsound_at_ + kSilentLinkShowsWithin)
    return;
  std::erase_if(nodes, [this](NodeId node) { return newest_record(world_).node(node) == nullptr; });
  const auto broken_links = [&](NodeId a) {
    return std::ranges::count_if(nodes, [&](NodeId b) { return is_broken(a, b); });
  };
  const auto doubtful_links = [&](NodeId a) {
    return std::ranges::count_if(nodes, [&](NodeId b) { return !reach_each_other(a, b); });
  };
  for (const auto& [leader, groups] : leaders()) {
    for (const raft::GroupId group : groups) {
      if (!were_ready_.contains(leader) || ledger_.configuration(group) == nullptr) continue;
      for (const raft::NodeId voter : ledger_.configuration(group)->voters) {
        const NodeId other = node_of(voter);
        if (!were_ready_.contains(other) || !reaches_majority(other, group)) continue;
        if (!reaches_majority(leader, group, HeldUp::kCountsAsSound) ||
            (reach_each_other(leader, other) && doubtful_links(other) < broken_links(leader) &&
             world_.node(other).not_ready_reasons().empty()))
          return world_.fail("LEADERS: " + of_node(leader) + " still leads group " +
                             std::to_string(group) + ", though " + of_node(other) +
                             " has been linked better since " + in_ms(changed_at_));
      }
    }
  }
}

void Availability::find_servers(Servers& servers, std::set<NodeId> nodes, const Scope& scope) {
  const bool is_served = are_majority(nodes, scope) && excuse_by_leaders(nodes, scope);
  if (!is_served) nodes.clear();
  // Exempt nodes with a congested link to a leader: they cannot notice while data still arrives.
  const auto awaits_leader = [&](NodeId node) {
    return !held_up_.empty() && std::ranges::any_of(leaders(scope), [&](const auto& leader) {
      return is_held_up(node, leader.first);
    });
  };
  for (NodeId node = 1; node <= world_.nodes(); ++node) {
    if (is_served && !nodes.contains(node) && were_ready_.contains(node) && !awaits_leader(node) &&
        world_.node(node).not_ready_reasons().empty())
      servers.ready_since.try_emplace(node, world_.now());
    else
      servers.ready_since.erase(node);
  }
  if (nodes != servers.nodes) servers.changed_at = world_.now();
  if (!std::ranges::includes(servers.nodes, nodes)) servers.since = world_.now();
  servers.nodes = std::move(nodes);
}

const Availability::Servers& Availability::servers_of(const Scope& scope) {
  return scope.empty() ? all_ : by_scope_.try_emplace(scope, all_).first->second;
}

std::set<NodeId> Availability::serving_or_ready() {
  std::set<NodeId> nodes = serving();
  for (const auto& [node, since] : all_.ready_since) nodes.insert(node);
  return nodes;
}

const std::set<NodeId>& Availability::serving() {
  looked_at_ = world_.now();
  look_at_links();
  const std::set<NodeId> nodes = sound_and_connected();
  const ClusterRecord& record = newest_record(world_);
  record_changes_ = record.resharding.wanted != 0 || !record.settled();
  if (std::exchange(record_epoch_, record.epoch) != record.epoch) changed_at_ = world_.now();
  needed_.note_map(record);
  for (raft::GroupId group = kMetadataGroup + 1; group < record.groups.size(); ++group)
    servers_of({group});
  for (auto& [number, call] : begun_) {
    needed_.widen(call);
    servers_of(call.scope);
  }
  find_servers(all_, nodes, {});
  for (auto& [scope, servers] : by_scope_) find_servers(servers, nodes, scope);
  if (plan_.merge_bytes_per_second != 0)
    for (const auto& [leader, groups] : leaders())
      if (groups != std::vector{kMetadataGroup}) led_partition_at_[leader] = world_.now();
  if (plan_.merge_bytes_per_second != 0) look_at_snapshots(nodes);
  changed_at_ = std::max(changed_at_, all_.changed_at);
  if (world_.failures().empty()) judge_leaders();
  return all_.nodes;
}

/// A plan with slow compactions also limits the rate of snapshots, so that one takes seconds.
void Availability::look_at_snapshots(const std::set<NodeId>& sound) {
  for (const NodeId node : sound) {
    world_.node(node).glance(groups_);
    for (const Node::GroupGlance& group : groups_) {
      std::set<NodeId> following = sound;
      const raft::Status status = group.core->status();
      for (const raft::PeerStatus& peer : status.peers)
        if (peer.state == raft::PeerStatus::State::kSnapshot) following.erase(node_of(peer.id));
      if (following == sound || are_majority(following, {group.group})) continue;
      snapshot_held_writes_at_[group.group] = world_.now();
      if (!status.own_term_committed) snapshot_held_reads_at_[group.group] = world_.now();
    }
  }
}

void Availability::on_node(const NodeEvent& event) {
  using enum NodeEvent::Kind;
  changed_at_ = event.at;
  caught_up_.erase(event.node);
  were_ready_.erase(event.node);
  const auto leave = [&event](Servers& servers) {
    servers.ready_since.erase(event.node);
    servers.nodes.erase(event.node);
  };
  leave(all_);
  for (auto& [scope, servers] : by_scope_) leave(servers);
  if (event.kind == kFailed || event.kind == kDistrusts) disk_or_memory_failed_ = true;
}

void Availability::on_group(const GroupEvent& event) {
  const GroupEvent::State &before = event.before, &now = event.now;
  if (before.term != now.term || before.config != now.config) changed_at_ = event.at;
  if (before.config != now.config) reconfigured_at_[event.group] = event.at;
  if (before.role == raft::Role::kLeader && event.group != kMetadataGroup)
    led_partition_at_[event.node] = event.at;
  if (before.role == raft::Role::kLeader && now.role != before.role)
    deposed_at_[event.node][event.group] = event.at;
}

/// Samples the nodes' state when a frame is delivered, since no node's code is running then.
/// Heartbeats never stop, so this needs no timer, which would change the run.
void Availability::on_ended(const FrameEnded& event) {
  if (!event.delivered) return;
  if (plan_.reshards()) needed_.note_map(newest_record(world_));
  if (event.at >= looked_at_ + kLookAtNodesEvery) (void)serving();
}

void Availability::on_applied(const EntriesApplied& event) {
  for (const ApplyResult& result : event.results) {
    if (result.answer && result.answer->session_unknown)
      session_missed_at_[result.group] = event.at;
    const std::optional<Errc> refusal = result.answer ? result.answer->error : std::nullopt;
    const auto shortfall = refusal ? shortfall_of(*result.answer) : std::nullopt;
    if (refusal == Errc::kOverloaded && !shortfall) table_full_at_[result.group] = event.at;
    if (refusal == Errc::kQuotaExceeded || shortfall) quota_full_at_ = event.at;
    if (!shortfall) continue;
    for (auto& [number, call] : begun_) note_shortfall(call, result.group, shortfall->prefix);
  }
}

void Availability::on_fault(const FaultEvent& event) {
  changed_at_ = event.at;
  if (event.node == 0) return;
  if (nemesis_.disk_troubled(event.node) || damages(fault_named(event.kind).value()) ||
      event.kind == name_of(Fault::kOutOfMemory))
    disk_or_memory_failed_ = true;
}

// --- judging -------------------------------------------------------------------------------------

void Availability::on_client(const ClientEvent& event) {
  if (event.kind == ClientEvent::Kind::kBegin) {
    servers_of(begun_.insert_or_assign(event.call, needed_.begin(event)).first->second.scope);
    return;
  }
  if (!begun_.contains(event.call)) return;
  if (event.error != nullptr || event.at >= looked_at_ + kLookAtNodesEvery) (void)serving();
  JudgedCall call = std::move(begun_.extract(event.call).mapped());
  call.repeatable = event.repeatable;
  call.under_quota |= event.under_quota;
  const Servers* owing = is_owed(call, event.timeout, all_) ? &all_ : nullptr;
  if (const Servers& own = servers_of(call.scope);
      owing == nullptr && is_owed(call, event.timeout, own)) {
    owing = &own;
    ++judged_by_partition_;
  }
  judged_ += owing != nullptr ? 1 : 0;
  judged_by_readiness_ += owing != nullptr && !owing->nodes.contains(call.node) ? 1 : 0;
  if (event.error != nullptr) judge(call, event, owing);
}

/// Says whether the cluster was required to serve the call. With a short timeout, only a stable
/// cluster is, since the call ends too soon to show whether the nodes stay healthy.
bool Availability::is_owed(const JudgedCall& call, Time timeout, const Servers& servers) const {
  if (!servers.nodes.contains(call.node)) {
    const auto ready = servers.ready_since.find(call.node);
    if (ready == servers.ready_since.end() ||
        std::max(ready->second, settled_at(servers)) > call.at)
      return false;
    if (timeout >= kAvailableWithin) return true;
  } else if (timeout >= kAvailableWithin) {
    return servers.since <= std::max(call.at, world_.now() - kAvailableWithin);
  }
  // Calls with a short timeout may fail if transactions span partitions, or while keys or replicas
  // move, since the wait for those may exceed the timeout.
  return timeout >= kSteadyAnswersWithin && !plan_.spans_partitions() && !record_changes_ &&
         std::max(changed_at_, servers.changed_at) + kAvailableWithin <= call.at;
}

/// Says whether any of `times` falls into the call. Only the groups that the call needs count.
bool Availability::happened_during(const JudgedCall& call, const TimeByGroup& times) {
  return std::ranges::any_of(times, [&call](const auto& last) {
    return needs(call.scope, last.first) && last.second >= call.at;
  });
}

bool Availability::met_limit(const JudgedCall& call) const {
  return happened_during(call, table_full_at_) || (call.under_quota && quota_full_at_ >= call.at);
}

/// Says whether the write's outcome may rightly be unknown. Without an idempotency key, only a
/// session makes it safe to repeat a write whose answer is lost. A leader's own proposals have no
/// session, and a jump of the clocks may end a session at any time.
bool Availability::may_have_lost_write(const JudgedCall& call) const {
  // A retry that is refused by a limit does not reveal the outcome of the first attempt.
  if (met_limit(call)) return true;
  if (changed_at_ >= call.at && may_have_waited_for_merges(call)) return true;
  if (call.repeatable) return false;
  const auto deposed = deposed_at_.find(call.node);
  if (deposed != deposed_at_.end() && happened_during(call, deposed->second)) return true;
  const bool answer_is_lost = changed_at_ >= call.at || world_.now() >= call.at + kAnswerLostAfter;
  return answer_is_lost && happened_during(call, session_missed_at_);
}

/// Says whether slow merges may have throttled the write. Only the merges of the leader, of voters
/// that lead another partition, and of a majority can throttle a group.
bool Availability::may_have_waited_for_merges(const JudgedCall& call) const {
  if (plan_.merge_bytes_per_second == 0 || call.uses.access == KeyAccess::kReads) return false;
  const Time from = call.at - kMergeReportHoldsFor;
  const auto votes = [&](NodeId node) {
    return happened_during(call, reconfigured_at_) ||
           std::ranges::any_of(ledger_.configurations(), [&](const auto& group) {
             const auto& [number, config] = group;
             return needs(call.scope, number) &&
                    std::ranges::count(config.voters, node, node_of) +
                            std::ranges::count(config.voters_outgoing, node, node_of) !=
                        0;
           });
  };
  const Servers& servers = call.scope.empty() ? all_ : by_scope_.at(call.scope);
  std::set<NodeId> keeping_up = servers.since <= from ? servers.nodes : std::set<NodeId>{};
  bool any_voter_was_busy = false;
  for (NodeId node = 1; node <= world_.nodes(); ++node) {
    if (world_.merges(node).busy_until() < from || !votes(node)) continue;
    const auto led = led_partition_at_.find(node);
    if (led != led_partition_at_.end() && led->second + kLookAtNodesEvery >= from) return true;
    any_voter_was_busy = true;
    keeping_up.erase(node);
  }
  return any_voter_was_busy && !are_majority(keeping_up, call.scope);
}

bool Availability::may_have_waited_for_snapshot(JudgedCall call) const {
  call.at = std::max(call.at, world_.now() - kAvailableWithin);
  const bool reads = call.uses.access == KeyAccess::kReads;
  return happened_during(call, reads ? snapshot_held_reads_at_ : snapshot_held_writes_at_);
}

void Availability::judge(const JudgedCall& call, const ClientEvent& end, const Servers* owing) {
  const Error& error = *end.error;
  const auto fail = [&](const std::string& though) {
    const Span span{.call = end.call, .node = call.node, .begin = call.at, .end = world_.now()};
    world_.fail("AVAILABILITY: " + std::string(end.what) + span.text() + " ended in \"" +
                error.message() + "\", though " + though);
  };
  const Errc code = error.code;
  if ((code == Errc::kCorrupt || code == Errc::kIo || code == Errc::kInternal) &&
      !disk_or_memory_failed_)
    return fail("no disk has failed and no node has run out of memory");
  if (error.reason == ErrorReason::kMergeBacklog) {
    ++paced_;
    if (error.committed == Committed::kNo && may_have_waited_for_merges(call)) return;
  }
  if (owing == nullptr || code < Errc::kOverloaded || code > Errc::kOutcomeUnknown) return;
  // Allow kOverloaded only at a configured limit, or while a node that has just returned has a
  // backlog. No run generates more load than its nodes can handle.
  if (code == Errc::kOverloaded &&
      (met_limit(call) || world_.now() < owing->since + kAvailableWithin))
    return;
  if (error.committed != Committed::kNo && may_have_lost_write(call)) return;
  if ((code == Errc::kTimeout || code == Errc::kNoLeader || code == Errc::kOutcomeUnknown) &&
      may_have_waited_for_snapshot(call))
    return;
  // A write that spends its timeout waiting for merges may end while a new leader is elected.
  if (code == Errc::kNoLeader &&
      changed_at_ >= std::max(call.at, world_.now() - kAvailableWithin) &&
      may_have_waited_for_merges(call))
    return;
  std::string groups;
  for (const raft::GroupId group : call.scope)
    groups += (groups.empty() ? "group " : " and of group ") + std::to_string(group);
  if (groups.empty()) groups = "every group";
  fail(owing->nodes.contains(call.node)
           ? "its node and a majority of " + groups + " were sound and connected since " +
                 in_ms(owing->since)
           : "its node said that it was ready, and nothing had changed since " +
                 in_ms(changed_at_));
}

}  // namespace cairn::kv::sim
