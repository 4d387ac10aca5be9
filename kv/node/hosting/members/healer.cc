#include "kv/node/hosting/members/healer.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "kv/command/requests/health.h"

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;

constexpr Micros kPlanEvery = std::chrono::seconds{1};
/// If watch() has not run for this long, the node was paused and has missed what happened.
constexpr Micros kUnwatchedMax = std::chrono::seconds{5};
/// A new cluster delays its readiness at most this long to spread its replicas evenly.
constexpr Micros kFoundingMax = std::chrono::seconds{10};

constexpr std::array kProspectNames{"off", "blocked", "waiting", "moving", "vacated", "returning"};

std::string prospect_text(const Prospect& prospect) {
  using enum Prospect::State;
  const std::string who = "node " + std::to_string(prospect.node);
  std::string when = " now";
  if (prospect.due_in.count() > 0)
    when = " in " + health::age_text(prospect.due_in.count() + 999);
  else if (!prospect.reason.empty())
    when = " later";
  const std::string why = prospect.reason.empty() ? "" : ": " + prospect.reason;
  switch (prospect.state) {
    case kOff:
    case kBlocked:
      return "the replicas of " + who + " are not rebuilt" + why;
    case kWaiting:
      return "the replicas of " + who + " will be rebuilt on other members" + when + why;
    case kMoving:
      return "the replicas of " + who + " are being rebuilt on other members";
    case kVacated:
      return "other members hold the replicas of " + who + " until it returns";
    case kReturning:
      return who + " has returned, and gets its share of the replicas back" + when + why;
  }
  return {};
}

}  // namespace

bool Healer::is_heard(const ClusterNode& node) const {
  return node.id == runtime_.self() || (links_.is_connected(node) && links_.answers(node.id));
}

bool Healer::is_up(const ClusterNode& node) const {
  return is_heard(node) &&
         !(node.id == runtime_.self() ? stalls_.stalled() : links_.is_stalled(node.id));
}

bool Healer::all_are_up() const {
  return std::ranges::all_of(membership_.record().nodes,
                             [this](const ClusterNode& node) { return is_up(node); });
}

void Healer::watch() {
  const ClusterRecord& record = membership_.record();
  const Micros now = runtime_.now();
  std::erase_if(seen_, [&](const auto& seen) { return record.node(seen.first) == nullptr; });
  // Pause the nodes' up and down timers while this node is cut off or paused, so that it does not
  // count its own outage as theirs. Resetting them would let a flapping node delay them for ever.
  const std::vector<raft::NodeId>& voters = record.groups[kMetadataGroup].voters;
  const auto heard = std::ranges::count_if(
      voters, [&](raft::NodeId voter) { return is_heard(*record.node(node_of(voter))); });
  const Micros unwatched = now - watched_at_.value_or(now);
  const bool was_away = 2 * heard <= std::ssize(voters) || unwatched > kUnwatchedMax;
  watched_at_ = now;
  for (const ClusterNode& node : record.nodes) {
    Seen& seen = seen_.try_emplace(node.id, Seen{.since = now}).first->second;
    const bool up = is_up(node);
    if (was_away) seen.since = std::min(seen.since + unwatched, now);
    seen.is_new = seen.is_new && node.state == ClusterNode::State::kJoining;
    if (!up && !seen.is_new && (seen.up || was_away)) seen.failed_at = now;
    if (std::exchange(seen.up, up) == up) continue;
    seen.since = now;
  }
  watch_moves();
  if (runtime_.running_for() > kFoundingMax) is_founding_ = false;
  if (!is_founding_ || !gossip_.reached_everywhere(record.epoch)) return;
  if (record.epoch != 1)
    is_founding_ = !balance_.has_asked_for_all();
  else if (founded_uneven_.value_or(false))
    founded_uneven_.reset();  // Recompute: the leaders have now said if a restore brought data.
}

void Healer::watch_moves() {
  const ClusterRecord& record = membership_.record();
  if (gossip_.reached_everywhere(record.epoch)) {
    for (auto& [node, seen] : seen_) seen.stuck_at.reset();
    return;
  }
  for (raft::GroupId group = 0; group < record.groups.size(); ++group)
    if (const auto seen = seen_.find(gossip_.stuck(group)); seen != seen_.end())
      seen->second.stuck_at = runtime_.now();
}

HealingFacts Healer::facts() const {
  const ClusterRecord& record = membership_.record();
  const auto ago = [now = runtime_.now()](Micros then) {
    return std::chrono::duration_cast<milliseconds>(now - then);
  };
  HealingFacts facts{runtime_.options().replace_after};
  for (const ClusterNode& node : record.nodes) {
    NodeHealth& health = facts.nodes[node.id];
    health.room = gossip_.disk_load(node.id).room;
    const auto seen = seen_.find(node.id);
    if (seen == seen_.end()) continue;
    health.up = seen->second.up;
    health.for_time = ago(seen->second.since);
    if (seen->second.failed_at) health.failed_ago = ago(*seen->second.failed_at);
    if (seen->second.stuck_at) health.stuck_ago = ago(*seen->second.stuck_at);
  }
  for (raft::GroupId group = 0; group < record.groups.size(); ++group) {
    using enum GroupHealth::State;
    const LeaderGossip::Reached& reached = gossip_.reached(group);
    const NodeNumber stuck = gossip_.stuck(group);
    const GroupHealth::State state = !gossip_.is_led(group)                    ? kLeaderless
                                     : reached.epoch == record.epoch           ? kAtRest
                                     : gossip_.is_blocked(group) || stuck != 0 ? kBlocked
                                                                               : kMoving;
    facts.groups.push_back({state, reached.bytes, state == kBlocked ? stuck : 0});
  }
  return facts;
}

HealingPlan Healer::plan() const {
  const ClusterRecord& record = membership_.record();
  const bool all_is_well =
      std::ranges::all_of(
          seen_, [](const auto& seen) { return seen.second.up && !seen.second.stuck_at; }) &&
      std::ranges::none_of(record.nodes, &ClusterNode::vacated);
  return all_is_well || membership_.removed() ? HealingPlan() : plan_healing(record, facts());
}

void Healer::reconcile() {
  if (!records_.may_propose() || records_.applied().epoch != membership_.record().epoch) return;
  if (even_epoch_ != membership_.record().epoch) even_out();
  if (runtime_.now() < next_plan_) return;
  next_plan_ = runtime_.now() + kPlanEvery;
  const HealingPlan made = plan();
  log_changes(made.prospects);
  if (!made.next) return;
  if (made.passed_over != 0)
    runtime_.write({LogLine::Level::kWarning,
                    "the replicas that move to node " + std::to_string(made.passed_over) +
                        " do not advance, so other members take them",
                    "healing"});
  records_.propose(*made.next,
                   [this](const Result<std::uint64_t>& epoch) { changes_ += epoch ? 1 : 0; });
}

std::optional<ClusterRecord> Healer::even_record() const {
  const ClusterRecord& record = membership_.record();
  std::uint64_t bytes = 0;
  for (raft::GroupId group = 0; group < record.groups.size(); ++group)
    bytes += gossip_.reached(group).bytes;
  return with_even_placement(record, bytes);
}

/// Proposes an even placement of the replicas, unless zones are about to be recorded, which moves
/// the replicas anyway.
void Healer::even_out() {
  const ClusterRecord& record = membership_.record();
  if (!all_are_up() || !gossip_.reached_everywhere(record.epoch) ||
      !records_.new_zones(record).empty())
    return;
  const std::optional<ClusterRecord> next = even_record();
  if (!next) {
    even_epoch_ = record.epoch;
    return;
  }
  records_.propose(*next, [this](const Result<std::uint64_t>& epoch) {
    if (epoch) runtime_.log(LogLine::Level::kInfo, "evens the placement of the replicas out");
  });
}

bool Healer::awaits_even_placement() const {
  const ClusterRecord& record = membership_.record();
  if (!is_founding_ || !all_are_up()) return false;
  if (record.epoch != 1) return record.epoch == 2 && record.spreads;
  if (!founded_uneven_) founded_uneven_ = even_record().has_value();
  return *founded_uneven_;
}

void Healer::log_changes(const std::vector<Prospect>& prospects) {
  const auto before = std::exchange(logged_, {});
  for (const Prospect& prospect : prospects) {
    // An obstacle matters only once the replicas are due to move, and not at every restart.
    if (const auto seen = seen_.find(prospect.node);
        prospect.state == Prospect::State::kBlocked && seen != seen_.end() &&
        runtime_.now() - seen->second.since < runtime_.options().replace_after)
      continue;
    // Include replace_after, so that a new due time is logged too.
    const auto& now = logged_[prospect.node] = {
        prospect.state, prospect.reason + std::to_string(runtime_.options().replace_after.count())};
    const auto known = before.find(prospect.node);
    if (known != before.end() && known->second == now) continue;
    runtime_.write({LogLine::Level::kInfo, prospect_text(prospect), "healing"});
  }
}

std::vector<HealingStatus> Healer::statuses() const {
  std::vector<HealingStatus> all;
  for (const Prospect& prospect : plan().prospects)
    all.push_back({prospect.node, kProspectNames.at(static_cast<std::size_t>(prospect.state)),
                   prospect.due_in, prospect_text(prospect)});
  return all;
}

void Healer::add_metrics(Samples& out) const {
  const std::vector<Prospect> prospects = plan().prospects;
  for (std::size_t state = 0; state < kProspectNames.size(); ++state)
    out.gauge("cairn_healing_nodes", "nodes that are down or vacated, by what becomes of them",
              static_cast<double>(std::ranges::count(prospects, static_cast<Prospect::State>(state),
                                                     &Prospect::state)),
              label("state", std::string(kProspectNames.at(state))));
  out.counter("cairn_healing_changes_total",
              "times that this node has moved a node's replicas away or back", changes_);
}

}  // namespace cairn::kv
