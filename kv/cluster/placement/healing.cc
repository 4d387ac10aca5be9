#include "kv/cluster/placement/healing.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "kv/cluster/placement/disk_needs.h"
#include "kv/cluster/placement/spread.h"

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;
using Voters = std::vector<raft::NodeId>;

/// With `replace_after` off, a node whose replicas were moved away is trusted after this uptime.
constexpr milliseconds kSteadyWhileOff = std::chrono::seconds{10};
/// Nodes that flap or never joined delay healing by at most this multiple of `replace_after`.
constexpr int kPutOffFactorMax = 2;
/// The most data in a cluster that counts as new. A cluster with more was upgraded or restored, and
/// nobody expects its replicas to move.
constexpr std::uint64_t kNewClusterBytesMax = 64ull << 20;

constexpr const char* kNoMajority = "their groups have no majority";
constexpr const char* kNoSpareNode = "there is no spare node";
constexpr const char* kNoSpareInZone = "every spare node would put too many replicas into one zone";
constexpr const char* kNoSpareRoom = "the spare nodes have too little free space";
constexpr const char* kStillMoving = "other replicas are still moving";

bool has(const Voters& voters, raft::NodeId member) {
  return std::ranges::contains(voters, member);
}

ClusterRecord successor_of(const ClusterRecord& now) {
  ClusterRecord next = now;
  ++next.epoch;
  next.spreads = true;
  return next;
}

void set_vacated(ClusterRecord& record, NodeNumber id, bool vacated) {
  std::ranges::find(record.nodes, id, &ClusterNode::id)->vacated = vacated;
}

/// Queries on the cluster record and the HealingFacts, for the planner.
class Outlook {
 public:
  Outlook(const ClusterRecord& record, const HealingFacts& facts) : now(record), facts(facts) {}

  [[nodiscard]] const NodeHealth& health(raft::NodeId member) const {
    return facts.nodes.at(node_of(member));
  }
  /// Returns how many more of these voters may fail, which is negative without a majority.
  [[nodiscard]] std::ptrdiff_t spare(const Voters& voters) const {
    const auto up = std::ranges::count_if(voters, [this](auto m) { return health(m).up; });
    return up - (std::ssize(voters) / 2 + 1);
  }
  /// Says whether a majority of the group is up. A blocked group always counts as having one, since
  /// it has a leader and its actual voters differ from those in the record.
  [[nodiscard]] bool has_majority(std::size_t group) const {
    const GroupHealth::State state = facts.groups[group].state;
    return state == GroupHealth::State::kBlocked ||
           (state != GroupHealth::State::kLeaderless && spare(now.groups[group].voters) >= 0);
  }
  /// Returns how much longer trouble on other nodes may delay the healing step for `node`.
  [[nodiscard]] milliseconds may_wait(NodeNumber node) const {
    return std::max(kPutOffFactorMax * facts.replace_after - health(node).for_time,
                    milliseconds{0});
  }
  [[nodiscard]] bool has_room(NodeNumber node, std::uint64_t bytes) const {
    return disk_needed(bytes) < health(node).room.value_or(UINT64_MAX);
  }
  /// Returns how much longer a node whose replicas were moved away must stay up to be trusted.
  [[nodiscard]] milliseconds probation(NodeNumber node) const {
    const milliseconds steady =
        facts.replace_after.count() != 0 ? facts.replace_after : kSteadyWhileOff;
    return std::max(steady - health(node).for_time, milliseconds{0});
  }

  const ClusterRecord& now;
  const HealingFacts& facts;
};

/// Gives replicas of one node to the least loaded members that may take them, and moves no other
/// replica.
class Replacement {
 public:
  enum class Scope { kAllReplicas, kStuckReplicas };

  Replacement(const Outlook& outlook, const ClusterNode& down, Scope scope)
      : outlook_(outlook), down_(down), next_(successor_of(outlook.now)) {
    for (const ClusterNode& node : next_.nodes)
      if (!node.learner && node.state != ClusterNode::State::kLeaving)
        members_.push_back({node.id, node.zone, {}});
    for (std::size_t group = 1; group <= next_.busy_partitions(); ++group) {
      for (const raft::NodeId voter : next_.groups[group].voters) ++held_[node_of(voter)];
      ++led_[node_of(next_.groups[group].voters.front())];
    }
    for (std::size_t group = 0; group < next_.groups.size(); ++group) {
      if (scope == Scope::kStuckReplicas && outlook.facts.groups[group].stuck != down.id) continue;
      if (has(next_.groups[group].voters, down.member())) replace_in(group);
    }
    if (scope == Scope::kStuckReplicas) return;
    set_vacated(next_, down.id, true);
    drop_dead_learners();
  }

  [[nodiscard]] bool moves_any() const { return moves_any_; }
  /// Returns why some replica could not be moved, or an empty string.
  [[nodiscard]] const std::string& obstacle() const { return obstacle_; }
  [[nodiscard]] ClusterRecord record() && { return std::move(next_); }

 private:
  void replace_in(std::size_t group) {
    if (!outlook_.has_majority(group)) return stays(kNoMajority);
    Voters voters = next_.groups[group].voters;
    const bool led = voters.front() == down_.member();
    std::erase(voters, down_.member());
    if (!follow_serving(group, voters) && !add_taker(group, voters)) return;
    if (led && group != kMetadataGroup) {
      const auto leads = [this](raft::NodeId voter) { return led_[node_of(voter)]; };
      std::iter_swap(voters.begin(), std::ranges::min_element(voters, {}, leads));
      ++led_[node_of(voters.front())];
    }
    next_.groups[group].voters = std::move(voters);
    moves_any_ = true;
  }

  /// Gives an idle group the same voters as a serving partition, so that it never fails alone.
  /// Returns false if the group is not idle, or if one of those voters is down.
  bool follow_serving(std::size_t group, Voters& voters) const {
    const std::size_t busy = next_.busy_partitions();
    if (group <= std::max<std::size_t>(busy, next_.partition_map().serving())) return false;
    const Voters& serving = next_.groups[1 + (group - 1) % busy].voters;
    const auto is_down = [this](raft::NodeId voter) { return !outlook_.health(voter).up; };
    if (std::ranges::any_of(serving, is_down)) return false;
    voters = serving;
    return true;
  }

  bool add_taker(std::size_t group, Voters& voters) {
    const std::size_t zone_limit = replicas_per_zone(members_, voters.size() + 1);
    const std::uint64_t bytes = outlook_.facts.groups[group].bytes;
    std::vector<const ClusterNode*> takers;
    for (const ClusterNode& node : next_.nodes)
      if (is_spare(node) && !has(voters, node.member())) takers.push_back(&node);
    const char* obstacle = nullptr;
    const auto leave_out = [&](const char* why, const auto& is_unfit) {
      std::erase_if(takers, is_unfit);
      if (takers.empty() && obstacle == nullptr) obstacle = why;
    };
    if (takers.empty()) obstacle = kNoSpareNode;
    leave_out(kNoSpareInZone, [&](auto* node) { return in_zone_of(*node, voters) >= zone_limit; });
    leave_out(kNoSpareRoom,
              [&](auto* node) { return !outlook_.has_room(node->id, taken_[node->id] + bytes); });
    if (obstacle != nullptr) {
      if (group == kMetadataGroup && shrink(voters)) return true;
      stays(obstacle);
      return false;
    }
    const ClusterNode& taker =
        **std::ranges::min_element(takers, {}, [this](auto* node) { return rank_of(node->id); });
    if (group != kMetadataGroup) ++held_[taker.id];
    taken_[taker.id] += bytes;
    voters.push_back(taker.member());
    return true;
  }

  /// Ranks a node as the target for a replica; lower is better. Nodes at which moves were stuck
  /// come last, the most recently stuck at the very end, preceded by nodes that failed recently.
  [[nodiscard]] std::tuple<milliseconds, bool, std::size_t> rank_of(NodeNumber node) {
    const NodeHealth& health = outlook_.health(node);
    return {-health.stuck_ago.value_or(milliseconds::max()),
            health.failed_ago && *health.failed_ago < outlook_.facts.replace_after, held_[node]};
  }

  [[nodiscard]] bool is_spare(const ClusterNode& node) const {
    return outlook_.health(node.id).up && !node.learner &&
           node.state == ClusterNode::State::kActive &&
           (!node.vacated || outlook_.probation(node.id).count() == 0);
  }

  [[nodiscard]] std::size_t in_zone_of(const ClusterNode& node, const Voters& voters) const {
    return static_cast<std::size_t>(std::ranges::count_if(voters, [&](raft::NodeId voter) {
      return !node.zone.empty() && next_.node(node_of(voter))->zone == node.zone;
    }));
  }

  /// Lets the metadata group go on without the dead voter, if enough voters remain. It has more
  /// voters than a partition, and a dead voter only raises its quorum. Four voters in three zones
  /// do not survive the loss of the fullest zone, so in that case one more voter is dropped.
  bool shrink(Voters& voters) const {
    const std::vector<PlacementNode> left = members_among(voters);
    if (!suffice_for_metadata(left, members_, next_.replicas)) return false;
    const ReplicaTable safest = spread(left, {{}}, 1, safest_width(left, left.size()));
    Voters fewer = voters;
    std::erase_if(fewer, [&](raft::NodeId voter) { return !has(safest.front(), node_of(voter)); });
    if (outlook_.spare(fewer) >= outlook_.spare(voters) &&
        suffice_for_metadata(members_among(fewer), members_, next_.replicas))
      voters = std::move(fewer);
    return true;
  }

  [[nodiscard]] std::vector<PlacementNode> members_among(const Voters& voters) const {
    std::vector<PlacementNode> found;
    for (const PlacementNode& member : members_)
      if (has(voters, next_.node(member.id)->member())) found.push_back(member);
    return found;
  }

  /// Drops learners that are down, because a group changes its voters only when its learners have
  /// caught up too.
  void drop_dead_learners() {
    for (ClusterNode& node : next_.nodes) {
      if (!node.learner || outlook_.health(node.id).up) continue;
      node.vacated = true;
      for (WantedGroup& group : next_.groups) std::erase(group.learners, node.member());
    }
  }

  /// Records why a replica cannot move. The last reason wins, since a partition's reason matters
  /// more than that of the metadata group, which is handled first.
  void stays(const char* why) { obstacle_ = why; }

  const Outlook& outlook_;
  const ClusterNode& down_;
  ClusterRecord next_;
  std::vector<PlacementNode> members_;  // the voting nodes, up or not
  std::map<NodeNumber, std::size_t> held_, led_;
  std::map<NodeNumber, std::uint64_t> taken_;  // the bytes newly assigned to each node
  bool moves_any_ = false;
  std::string obstacle_;
};

class Planner {
 public:
  Planner(const ClusterRecord& now, const HealingFacts& facts)
      : outlook_(now, facts), now_(now), facts_(facts) {}

  /// Builds the plan. Replacing dead nodes has priority, since that restores lost redundancy.
  HealingPlan all() && {
    for (const ClusterNode& node : now_.nodes)
      if (!outlook_.health(node.id).up && node.state != ClusterNode::State::kLeaving)
        consider_down(node);
    for (const ClusterNode& node : now_.nodes)
      if (!plan_.next && node.state == ClusterNode::State::kActive) consider_stuck(node);
    for (const ClusterNode& node : now_.nodes)
      if (outlook_.health(node.id).up && node.vacated && node.state != ClusterNode::State::kLeaving)
        plan_.prospects.push_back(consider_returned(node));
    return std::move(plan_);
  }

 private:
  using enum Prospect::State;

  void consider_down(const ClusterNode& node) {
    if (node.vacated && (is_moving() || !votes(node)))
      plan_.prospects.push_back({node.id, is_moving() ? kMoving : kVacated});
    else if (votes(node))
      plan_.prospects.push_back(consider_replacing(node));
  }

  /// Redirects the moves that are stuck at `node` to other nodes. There is no further delay, since
  /// the moves have waited long enough and abandoning them loses nothing.
  void consider_stuck(const ClusterNode& node) {
    if (facts_.replace_after.count() == 0 ||
        !std::ranges::contains(facts_.groups, node.id, &GroupHealth::stuck))
      return;
    ClusterRecord next = Replacement(outlook_, node, Replacement::Scope::kStuckReplicas).record();
    if (next.groups == now_.groups) return;
    plan_.next = std::move(next);
    plan_.passed_over = node.id;
  }

  Prospect consider_replacing(const ClusterNode& node) {
    if (facts_.replace_after.count() == 0) return {node.id, kOff, "replace_after is off"};
    if (!outlook_.has_majority(kMetadataGroup))
      return {node.id, kBlocked, "the metadata group has no majority"};
    Replacement replacement(outlook_, node, Replacement::Scope::kAllReplicas);
    if (!replacement.moves_any()) return {node.id, kBlocked, replacement.obstacle()};
    Prospect prospect{node.id, kWaiting};
    prospect.due_in =
        std::max(facts_.replace_after - outlook_.health(node.id).for_time, milliseconds{0});
    if (may_begin(prospect)) plan_.next = std::move(replacement).record();
    return prospect;
  }

  Prospect consider_returned(const ClusterNode& node) {
    Prospect prospect{node.id, kReturning, {}, outlook_.probation(node.id)};
    if (!may_begin(prospect)) return prospect;
    plan_.next = with_share_back(node);
    if (!plan_.next) prospect.reason = "a disk has too little free space";
    return prospect;
  }

  /// Says whether the step may begin now, and otherwise adds to `prospect` what it has to wait for.
  bool may_begin(Prospect& prospect) const {
    for (const ClusterNode& other : now_.nodes) {
      const std::optional<milliseconds> ago = outlook_.health(other.id).failed_ago;
      if (other.id == prospect.node || !ago || (other.vacated && !votes(other))) continue;
      const milliseconds wait =
          std::min(facts_.replace_after - *ago, outlook_.may_wait(prospect.node));
      if (wait <= prospect.due_in) continue;
      prospect.due_in = wait;
      prospect.reason = "node " + std::to_string(other.id) + " has failed too recently";
    }
    if (members_change())
      prospect.reason = "a change of members goes first";
    else if (prospect.due_in.count() == 0 && (plan_.next || is_moving()))
      prospect.reason = kStillMoving;
    return prospect.due_in.count() == 0 && prospect.reason.empty();
  }

  /// Says whether a change of members must finish first. A blocked change does not count, or a
  /// change that waits for a dead member would hold up that member's replacement for ever.
  [[nodiscard]] bool members_change() const {
    const bool is_stuck = any_group_is(GroupHealth::State::kBlocked);
    return std::ranges::any_of(now_.nodes, [&](const ClusterNode& node) {
      const bool changes =
          node.state == ClusterNode::State::kLeaving ||
          (node.state == ClusterNode::State::kJoining && outlook_.health(node.id).up);
      const bool is_expected = node.incarnation == 0 && outlook_.may_wait(node.id).count() != 0;
      return is_expected || (changes && !is_stuck);
    });
  }

  [[nodiscard]] bool is_moving() const { return any_group_is(GroupHealth::State::kMoving); }

  [[nodiscard]] bool any_group_is(GroupHealth::State state) const {
    return std::ranges::contains(facts_.groups, state, &GroupHealth::state);
  }

  [[nodiscard]] bool votes(const ClusterNode& node) const {
    return std::ranges::any_of(
        now_.groups, [&](const WantedGroup& group) { return has(group.voters, node.member()); });
  }

  /// Returns the record that gives a returned node replicas again, or nullopt if a disk lacks room.
  /// A group stays as it is if its even placement needs a node that is down, or is less safe.
  [[nodiscard]] std::optional<ClusterRecord> with_share_back(const ClusterNode& node) const {
    ClusterRecord next = successor_of(now_);
    set_vacated(next, node.id, false);
    place_groups(next);
    std::map<NodeNumber, std::uint64_t> taken;
    for (std::size_t group = 0; group < next.groups.size(); ++group) {
      WantedGroup& after = next.groups[group];
      const auto is_new = [&](raft::NodeId m) { return !now_.wants(raft::GroupId(group), m); };
      const auto is_awaited = [&](raft::NodeId m) { return is_new(m) && !outlook_.health(m).up; };
      std::erase_if(after.learners, is_awaited);
      if (!outlook_.has_majority(group) || std::ranges::any_of(after.voters, is_awaited) ||
          outlook_.spare(after.voters) < outlook_.spare(now_.groups[group].voters))
        after = now_.groups[group];
      for (const Voters* members : {&after.voters, &after.learners})
        for (const raft::NodeId member : *members)
          if (is_new(member)) taken[node_of(member)] += facts_.groups[group].bytes;
    }
    for (const auto& [taker, bytes] : taken)
      if (!outlook_.has_room(taker, bytes)) return std::nullopt;
    return next;
  }

  const Outlook outlook_;
  const ClusterRecord& now_;
  const HealingFacts& facts_;
  HealingPlan plan_;
};

}  // namespace

HealingPlan plan_healing(const ClusterRecord& now, const HealingFacts& facts) {
  return Planner(now, facts).all();
}

std::optional<ClusterRecord> with_even_placement(const ClusterRecord& now, std::uint64_t bytes) {
  const bool is_new = now.epoch == 1 && !now.resharding.map && bytes <= kNewClusterBytesMax;
  const bool has_idle_groups = now.busy_partitions() + 1 < now.groups.size();
  if (!now.settled() || now.resharding.wanted != 0 || !(is_new || has_idle_groups))
    return std::nullopt;
  ClusterRecord next = successor_of(now);
  if (is_new) place_groups(next);
  const std::size_t busy = next.busy_partitions();
  for (std::size_t group = busy + 1; group < next.groups.size(); ++group) {
    const WantedGroup& serving = next.groups[1 + (group - 1) % busy];
    if (!std::ranges::is_permutation(next.groups[group].voters, serving.voters))
      next.groups[group] = serving;
  }
  if (next.groups == now.groups) return std::nullopt;
  return next;
}

}  // namespace cairn::kv
