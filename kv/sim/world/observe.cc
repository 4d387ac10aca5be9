// What a world's oracles and tests see of the nodes, and how their I/O hangs.

#include <algorithm>

#include "kv/cluster/placement/member.h"
#include "kv/command/types/invariant.h"
#include "kv/engine/engine.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/sim/world/life.h"
#include "kv/sim/world/world.h"
#include "raft/check.h"

namespace cairn::kv::sim {

namespace {

constexpr Time kWatchEvery{2'000};

/// Runs Raft's own checks. Comparing two states costs more, so it is done only after a change.
void check_core(const raft::Core& core, raft::InvariantWatch& watch, bool has_changed) {
  try {
    has_changed ? watch.observe(core) : raft::check_invariants(core);
  } catch (const raft::InvariantBroken& broken) {
    CAIRN_INVARIANT(false, broken.what());
  }
}

/// Says whether the write buffer is well beyond where a leader stops its writers.
bool has_overfull_buffer(Node& node, const Options& options) {
  return node.engine()->metrics().buffered_bytes > 2 * write_buffer_bytes(options);
}

}  // namespace

/// A majority does not wait for one follower, which may then fall behind as a slow node does, even
/// if it is elected before it has caught up, or with an overfull write buffer. The writers of a
/// leader must never get that far.
void World::block_apply(NodeId id, Time until) {
  constexpr Time kCaughtUpAfter = std::chrono::seconds{1};
  Life& life = *members_.at(id).life;
  const bool leads = std::ranges::any_of(life.seen, [](const auto& group) {
    return group.first != kMetadataGroup && group.second.role == raft::Role::kLeader;
  });
  if (leads && (!life.outrun_until || now() > *life.outrun_until + kCaughtUpAfter))
    return life.apply.block_until(until);
  life.outrun_until = until;
  life.apply.stall_until(until);
}

void World::hang_disk(NodeId id, Time span, Io io) {
  Member& member = members_.at(id);
  if (!member.life) return;
  Life& life = *member.life;
  const Time until = now() + span;
  life.hung_until = std::max(life.hung_until, until);
  const auto hits = [io](Io kind) { return io == kind || io == Io::kAll; };
  if (hits(Io::kLog)) life.log.stall_until(until);
  if (hits(Io::kReads)) life.read.stall_until(until);
  if (hits(Io::kTables) && member.merges) member.merges->hang(until);
  if (hits(Io::kApply) || (hits(Io::kTables) && !member.merges)) life.apply.stall_until(until);
}

bool World::hangs(NodeId id) const {
  const Life* const life = members_.at(id).life.get();
  return life != nullptr && now() < life->hung_until;
}

Time World::stuck_for(NodeId id) const {
  if (!hangs(id)) return Time(0);
  const Member& member = members_.at(id);
  const Life& life = *member.life;
  const Time since =
      std::min({life.log.stuck_since(), life.apply.stuck_since(), life.read.stuck_since(),
                member.merges ? member.merges->stuck_since() : now()});
  return now() - std::clamp(life.paused_until, since, now());
}

void World::watch_leaders() {
  next_watch_ = now() + kWatchEvery;
  if (allows_rival_leaders_) return;
  for (const auto& [id, member] : members_) {
    if (!member.life || !member.life->node) continue;
    member.life->node->glance(glances_);
    for (const Node::GroupGlance& group : glances_) {
      if (group.role != raft::Role::kLeader) continue;
      const auto [known, first] = leaders_.emplace(std::pair(group.group, group.term), id);
      if (!first && known->second != id) {
        fail("group " + std::to_string(group.group) + ", term " + std::to_string(group.term) +
             ": both " + std::to_string(known->second) + " and " + std::to_string(id) + " lead");
      }
    }
  }
}

/// Tells observers what changed of a node's groups in the event that has just run.
void World::watch_groups(NodeId id) {
  Life* life = members_.at(id).life.get();
  if (!life || !life->node) return;
  life->node->glance(glances_);
  if (life->seen.size() > glances_.size()) {  // a replica that went may begin anew
    std::erase_if(life->seen, [this](const auto& seen) {
      return std::none_of(glances_.begin(), glances_.end(),
                          [&](const Node::GroupGlance& g) { return g.group == seen.first; });
    });
  }
  for (const Node::GroupGlance& g : glances_) {
    const auto [at, first] = life->seen.try_emplace(g.group);
    GroupEvent::State& seen = at->second;
    const GroupEvent::State state{g.role, g.term,  kv::node_of(g.leader), g.commit, g.applied,
                                  g.last, g.config};
    if (first) life->cores[g.group] = {};
    // A task that has found no memory may have left its core in the middle of a step.
    if (!life->memory.ran_out && failures_.empty())
      check_core(*g.core, life->cores[g.group], seen != state);
    if (seen == state && !first) continue;
    std::vector<raft::ConfigEntry> configurations;
    if (first || seen.config != state.config) configurations = life->node->configurations(g.group);
    if (const auto& merges = members_.at(id).merges;
        merges && g.role == raft::Role::kLeader && seen.role != g.role &&
        has_overfull_buffer(*life->node, options_of(id)))
      life->outrun_until = std::max(life->outrun_until.value_or(now()), merges->busy_until());
    const GroupEvent event{now(), id, life->id, g.group, seen, state, configurations};
    seen = state;
    for (Observer* observer : observers_) observer->on_group(event);
  }
}

void World::tell(NodeEvent::Kind kind, NodeId id, std::string_view detail, Time until) {
  if (observers_.empty()) return;
  const NodeEvent event{kind, now(), id, life_of(id), until, detail};
  for (Observer* observer : observers_) observer->on_node(event);
}

void World::fail(std::string what) {
  for (Observer* observer : observers_) observer->on_failure(now(), what);
  failures_.push_back(std::move(what));
}

LifeId World::life_of(NodeId id) const {
  const Member& member = members_.at(id);
  return member.life ? member.life->id : 0;
}

void World::Witness::committed(raft::GroupId group, std::span<const raft::Entry> entries) {
  const EntriesCommitted event{world_.now(), node_, life_, group, entries};
  for (Observer* observer : world_.observers_) observer->on_committed(event);
}

void World::Witness::applied(std::span<const ApplyResult> results) {
  const EntriesApplied event{world_.now(), node_, life_, results};
  for (Observer* observer : world_.observers_) observer->on_applied(event);
}

void World::Witness::installed(raft::GroupId group, const raft::SnapshotMeta& meta) {
  const SnapshotInstalled event{world_.now(), node_, life_, group, meta.index, meta.term};
  for (Observer* observer : world_.observers_) observer->on_installed(event);
}

void World::Witness::distrusts(Distrust what, const std::string& why) {
  // In the moment of a power cut nobody hears it.
  if (power_is_gone(world_.members_.at(node_))) return;
  const NodeEvent event{
      NodeEvent::Kind::kDistrusts, world_.now(), node_, life_, Time(0), why, what};
  for (Observer* observer : world_.observers_) observer->on_node(event);
}

bool World::all_ready() const {
  for (const auto& [id, member] : members_) {
    if (member.life && !member.life->node->not_ready_reasons().empty()) return false;
  }
  return true;
}

NodeId World::leader(raft::GroupId group) const {
  NodeId leader = 0;
  raft::Term term = 0;
  for (const auto& [id, member] : members_) {
    if (!member.life) continue;
    for (const Node::GroupStatus& status : member.life->node->groups()) {
      if (status.group == group && status.leads && status.serves && status.term > term) {
        leader = id;
        term = status.term;
      }
    }
  }
  return leader;
}

std::string World::digest(NodeId id, raft::GroupId group) {
  Engine* engine = node(id).engine();
  if (!engine) return {};
  auto digest = engine->digest(group);
  return digest ? *digest : std::string();
}

std::optional<World::State> World::state_of(NodeId id, raft::GroupId group) {
  Engine* engine = node(id).engine();
  if (!engine) return std::nullopt;
  State state;
  state.applied = engine->view()->applied(group);
  auto digest = engine->digest(group);
  if (!digest) return std::nullopt;
  state.digest = std::move(*digest);
  return state;
}

bool World::converged_but_for(const std::map<raft::GroupId, Entries>& ignored) {
  const auto counted = [&ignored](raft::GroupId group, raft::Index index) {
    const auto found = ignored.find(group);
    if (found == ignored.end() || index > found->second.last) return index;
    return std::min(index, found->second.first - 1);
  };
  std::map<raft::GroupId, raft::Index> reached;
  std::map<std::pair<raft::GroupId, raft::Index>, std::vector<NodeId>> at_index;
  for (const auto& [id, member] : members_) {
    if (!member.life) continue;
    const auto groups = member.life->node->groups();
    if (groups.empty() && member.life->node->cluster().epoch == 0) return false;
    for (const Node::GroupStatus& status : groups) {
      const raft::Index common =
          reached.emplace(status.group, counted(status.group, status.applied)).first->second;
      for (const raft::Index index : {status.applied, status.commit, status.last})
        if (counted(status.group, index) != common) return false;
      // The engine may be anywhere between these two.
      if (status.applied == status.commit) at_index[{status.group, status.applied}].push_back(id);
    }
  }
  for (const auto& [place, ids] : at_index) {
    for (const NodeId id : ids) {
      const std::string one = digest(id, place.first);
      if (one.empty() || one != digest(ids.front(), place.first)) return false;
    }
  }
  return true;
}

}  // namespace cairn::kv::sim
