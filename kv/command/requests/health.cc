#include "kv/command/requests/health.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <tuple>
#include <utility>

#include "kv/command/requests/backup_health.h"

namespace cairn::kv::health {
namespace {

using Ids = std::vector<std::uint64_t>;

constexpr std::chrono::seconds kLagMax{10};
constexpr std::uint64_t kUndecidedMsMax = 10'000;
constexpr std::chrono::seconds kClockOffsetMax{1};
/// A disk is reported once less than this fraction of it is free. The finding is only a notice
/// while the free space exceeds both the database's size and kDiskRoomMin.
constexpr double kDiskShareMin = 0.1;
constexpr std::uint64_t kDiskRoomMin = 4ull << 30;
constexpr std::size_t kPartitionsNamed = 8;
constexpr const char* kRemoved =
    "this node was removed from the cluster: stop it, and ask a member";

std::string node_name(std::uint64_t id) {
  return "node " + std::to_string(id);
}

std::string partition_names(const Ids& ids) {
  std::string out = ids.size() == 1 ? "partition " : "partitions ";
  for (std::size_t i = 0; i < std::min(ids.size(), kPartitionsNamed); ++i)
    out += (i != 0 ? ", " : "") + std::to_string(ids[i]);
  if (ids.size() <= kPartitionsNamed) return out;
  return out + " and " + std::to_string(ids.size() - kPartitionsNamed) + " more";
}

void append_listed(std::string& list, const std::string& item) {
  list += (list.empty() ? "" : ", ") + item;
}

std::int64_t spare_voters(std::int64_t able, std::size_t voters) {
  return std::max<std::int64_t>(-1, able - static_cast<std::int64_t>(voters / 2 + 1));
}

Ids voters_of(const PartitionView& partition) {
  Ids voters;
  for (const ReplicaView& replica : partition.replicas)
    if (replica.role != "learner") voters.push_back(replica.node);
  return voters;
}

/// Merges reasons that differ only in the leading group name into one line.
std::vector<std::string> folded_reasons(const std::vector<std::string>& reasons) {
  std::vector<std::string> lines;
  // Maps each reason to the index of its first line and its count.
  std::map<std::string, std::pair<std::size_t, std::size_t>> alike;
  for (const std::string& reason : reasons) {
    const std::size_t at = reason.find(" has ");
    const bool of_group = at != std::string::npos && (reason.starts_with("partition ") ||
                                                      reason.starts_with("the metadata group"));
    const std::string rest = of_group ? reason.substr(at + 4) : reason;
    auto& [line, count] = alike.try_emplace(rest, lines.size(), 0).first->second;
    if (++count == 1)
      lines.push_back(reason);
    else if (of_group)
      lines[line] = std::to_string(count) + " of its groups have" + rest;
  }
  return lines;
}

/// Returns a finding's sort key. Nodes come first, then disks and warnings, since these explain
/// most other findings.
std::tuple<bool, bool, bool, int> place_of_finding(const Finding& finding) {
  const bool is_cause = finding.topic == Topic::kDisk || finding.topic == Topic::kWarning;
  return {finding.severity == Severity::kNotice, finding.topic != Topic::kNode, !is_cause,
          -static_cast<int>(finding.severity)};
}

class Assessment {
 public:
  Assessment(const ClusterView& cluster, std::span<const NodeStatus> statuses,
             const std::map<std::uint64_t, std::string>& errors)
      : cluster_(cluster), statuses_(statuses), errors_(errors) {
    for (const NodeView& node : cluster.nodes)
      if ((node.state == "up" || node.state == "self") && !node.stalled)
        up_[node.id] = node.zone.empty() ? node_name(node.id) : node.zone;
    for (const auto* list : {&cluster.partitions, &cluster.emptied})
      for (const PartitionView& partition : *list) partitions_.push_back(&partition);
  }

  Report all() && {
    if (is_view_from_outside())
      note("this node is not in contact with the others: ask another node about the cluster");
    else
      for (const NodeView& node : cluster_.nodes)
        if (node.membership != "removed") judge_member(node);
    for (const NodeStatus& status : statuses_) judge_node(status);
    judge_partitions();
    name_troubled_partitions();
    judge_undecided();
    judge_zones();
    judge_changes();
    judge_layout();
    note_healing();
    judge_warnings();
    note_last_backup();
    note_backup_lag();
    compare_versions();
    compare_feature_levels();
    if (std::ranges::any_of(statuses_, &NodeStatus::serves_etcd))
      note("the cluster serves etcd clients, so history stays on: kvctl etcd");
    std::ranges::stable_sort(report_.findings, {}, place_of_finding);
    return std::move(report_);
  }

 private:
  using enum Severity;

  void add(Finding finding) { report_.findings.push_back(std::move(finding)); }
  void note(std::string text) { add({kNotice, Topic::kWork, std::move(text)}); }
  [[nodiscard]] bool has_answered(std::uint64_t node) const {
    return std::ranges::contains(statuses_, node, &NodeStatus::node);
  }

  // --- nodes

  /// Says whether the view is a suspended member's. Such a member knows no partitions and accepts
  /// no peer, so all other nodes seem down to it.
  [[nodiscard]] bool is_view_from_outside() const {
    return cluster_.partitions.empty() &&
           cluster_.cluster_id.find_first_not_of('0') != std::string::npos &&
           std::ranges::any_of(statuses_, [](const auto& one) { return !one.not_ready.empty(); });
  }

  /// Says whether other members have taken over all of a node's replicas, so nothing needs it.
  [[nodiscard]] bool is_replaced(std::uint64_t id) const {
    const auto node = std::ranges::find(cluster_.nodes, id, &NodeView::id);
    const auto has_it = [id](const PartitionView* partition) {
      return std::ranges::count(voters_of(*partition), id) != 0;
    };
    return node != cluster_.nodes.end() && node->vacated && !up_.contains(id) &&
           !std::ranges::contains(cluster_.metadata_nodes, id) &&
           std::ranges::none_of(partitions_, has_it);
  }

  void judge_member(const NodeView& node) {
    const std::string who = node_name(node.id);
    if (is_replaced(node.id))
      add({kNotice, Topic::kNode, who + " is " + (node.stalled ? "stalled" : node.state),
           "Repair it. If it is lost for good, run",
           "kvctl member remove " + std::to_string(node.id)});
    else if (node.stalled)
      add({kProblem, Topic::kNode, who + " is stalled: it has work and does not advance",
           "Check its disk. Its log says what hangs."});
    else if (!has_answered(node.id))
      judge_absent(node);
  }

  void judge_absent(const NodeView& node) {
    const std::string who = node_name(node.id);
    const auto error = errors_.find(node.id);
    std::string why;
    if (error != errors_.end())
      why = ": " + (node.http.empty() ? "its HTTP address is not known" : error->second);
    if (up_.contains(node.id)) {
      if (!why.empty())
        add({kProblem, Topic::kNode, who + " is up, but gives no status here" + why});
      return;
    }
    for (const NodeStatus& other : statuses_)
      for (const PeerStatus& peer : other.peers)
        if (peer.node == node.id && peer.trouble.starts_with("refused: "))
          return add({kProblem, Topic::kNode, who + " is " + peer.trouble});
    add({kProblem, Topic::kNode, who + " is " + node.state + why,
         "Start it again. If it is lost for good, run",
         "kvctl member replace " + std::to_string(node.id) + " ID=PEER"});
  }

  void judge_node(const NodeStatus& status) {
    if (is_replaced(status.node)) return;
    const std::string who = node_name(status.node);
    if (status.draining)
      note(who + " is drained; kvctl drain " + std::to_string(status.node) + " --undo ends that");
    for (const std::string& reason : folded_reasons(status.not_ready))
      if (!status.draining || !reason.starts_with("draining"))
        add({kFailure, Topic::kReadiness, who + " is not ready: " + reason});
    judge_disk(who, status.disk);
    if (std::chrono::abs(status.clock_offset) > kClockOffsetMax)
      add({kProblem, Topic::kClock,
           who + "'s clock is off by " + clock_text(status.clock_offset.count()) +
               ": set it by NTP"});
    for (const std::string& what : status.under_way)
      if (what != "drains") note(who + " " + what);
    for (const LedPartition& led : status.leads) judge_led(led);
  }

  void judge_disk(const std::string& who, const DiskStatus& disk) {
    if (!disk.full && double(disk.free_bytes) >= kDiskShareMin * double(disk.total_bytes)) return;
    const bool is_tight =
        disk.full || disk.free_bytes < std::max(kDiskRoomMin, disk.database_bytes);
    add({is_tight ? kProblem : kNotice, Topic::kDisk,
         who + "'s disk has only " + size_text(disk.free_bytes) + " of " +
             size_text(disk.total_bytes) + " left",
         "Enlarge the disk, or delete keys and run", "kvctl compact"});
  }

  /// Reports lagging replicas. Also keeps each group's leader report with the highest term, since
  /// an isolated leader may not know of its successor.
  void judge_led(const LedPartition& led) {
    const LedPartition*& newest = led.metadata ? metadata_ : led_[led.partition];
    if (newest == nullptr || newest->term < led.term) newest = &led;
    const std::string name = led.metadata ? "the metadata group" : partition_names({led.partition});
    for (const ReplicaStatus& replica : led.replicas)
      if (replica.up && replica.behind_for > kLagMax)
        add({kProblem, Topic::kLag,
             node_name(replica.node) + " has been behind in " + name + " for " +
                 age_text(replica.behind_for.count()),
             "Check its disk and its network."});
  }

  /// A warning that several nodes give is shown once.
  void judge_warnings() {
    std::map<std::pair<bool, std::string>, std::string> nodes;
    for (const NodeStatus& status : statuses_)
      for (const NodeWarning& warning : status.warnings)
        append_listed(nodes[{warning.urgent && !is_replaced(status.node), warning.text}],
                      node_name(status.node));
    for (const auto& [warning, list] : nodes) {
      const auto& [urgent, text] = warning;
      add({urgent ? kFailure : kNotice, Topic::kWarning,
           (urgent ? "" : "warning: ") + list + ": " + text});
    }
  }

  // --- partitions

  /// Says whether the replica can take writes, judging by the state that its leader reports.
  [[nodiscard]] bool takes_writes(const ReplicaView& replica) const {
    return up_.contains(replica.node) && replica.state != "snapshot" &&
           replica.state != "stalled" && replica.state != "partly_linked";
  }

  /// Judges a partition by its leader's status, or by the view if the leader gave no status.
  [[nodiscard]] Partition judge_partition(const PartitionView& view) const {
    const auto is_able = [this](const ReplicaView& replica) {
      return replica.role != "learner" && takes_writes(replica);
    };
    const auto led = led_.find(view.id);
    std::int64_t spare =
        led != led_.end()
            ? led->second->failures_tolerated
            : spare_voters(std::ranges::count_if(view.replicas, is_able), voters_of(view).size());
    // A majority exists if a replica is "partly_linked": a leader reports that state only then.
    if (led == led_.end() &&
        std::ranges::contains(view.replicas, "partly_linked", &ReplicaView::state))
      spare = std::max<std::int64_t>(spare, 0);
    if (spare < 0) return {view.id, State::kNoMajority, -1};
    if (led == led_.end() && (!up_.contains(view.leader) || has_answered(view.leader)))
      return {view.id, State::kNoLeader, -1};
    State state = State::kHealthy;
    for (const ReplicaView& replica : view.replicas) {
      if (replica.diverged) state = State::kDiverged;
      if (takes_writes(replica)) continue;
      const bool catches_up = up_.contains(replica.node) && replica.state == "snapshot";
      state = std::max(state, catches_up ? State::kCatchingUp : State::kDegraded);
    }
    return {view.id, state, spare};
  }

  void judge_partitions() {
    std::int64_t& least = report_.failures_tolerated = partitions_.empty() ? -1 : INT64_MAX;
    for (const PartitionView* view : partitions_) {
      report_.partitions.push_back(judge_partition(*view));
      least = std::min(least, report_.partitions.back().failures_tolerated);
    }
    const Ids& voters = cluster_.metadata_nodes;
    const auto is_up = [this](std::uint64_t node) { return up_.contains(node); };
    if (metadata_ != nullptr)
      least = std::min(least, metadata_->failures_tolerated);
    else if (!voters.empty())
      least = std::min(least, spare_voters(std::ranges::count_if(voters, is_up), voters.size()));
  }

  void name_troubled_partitions() {
    Ids leaderless, exposed, diverged;
    bool lacks_majority = false;
    for (std::size_t i = 0; i < partitions_.size(); ++i) {
      const auto& [id, state, spare] = report_.partitions[i];
      const auto is_lacking = [this](const ReplicaView& replica) {
        return replica.role != "learner" && !takes_writes(replica);
      };
      if (state >= State::kNoLeader) leaderless.push_back(id);
      if (state == State::kDiverged) diverged.push_back(id);
      if (spare == 0 && std::ranges::any_of(partitions_[i]->replicas, is_lacking))
        exposed.push_back(id);
      lacks_majority = lacks_majority || state == State::kNoMajority;
    }
    if (!leaderless.empty()) {
      const std::string text = partition_names(leaderless) +
                               (leaderless.size() == 1 ? " has" : " have") +
                               " no leader: writes there fail";
      report_.findings.insert(
          report_.findings.begin(),
          lacks_majority
              ? Finding{kFailure, Topic::kLeader, text,
                        "No majority is up. Start the nodes again, or if they are lost, see",
                        "kvctl recover --help"}
              : Finding{kFailure, Topic::kLeader, text, "Requests wait for an election."});
    }
    if (!diverged.empty())
      add({kFailure, Topic::kDivergence,
           "a replica differs from its leader in " + partition_names(diverged),
           "Compare and repair it with", "kvctl heal"});
    if (!exposed.empty())
      add({kProblem, Topic::kSpare, "one more failure would stop " + partition_names(exposed),
           "Do not stop or restart another node now."});
  }

  void judge_undecided() {
    Ids holding;
    for (const PartitionView& partition : cluster_.partitions) {
      if (partition.undecided == 0) continue;
      holding.push_back(partition.id);
      report_.undecided += partition.undecided;
      report_.oldest_undecided_ms =
          std::max(report_.oldest_undecided_ms, partition.oldest_undecided_ms);
    }
    if (holding.empty()) return;
    const std::uint64_t ms = report_.oldest_undecided_ms;
    const std::string text =
        "undecided transactions: " + std::to_string(report_.undecided) + " in " +
        partition_names(holding) + ", the oldest for " +
        (ms < 1000 ? std::to_string(ms) + " ms" : age_text(static_cast<std::int64_t>(ms)));
    if (ms <= kUndecidedMsMax) return add({kNotice, Topic::kTransactions, text});
    add({kProblem, Topic::kTransactions,
         text + "; their keys are locked until all their partitions have leaders"});
  }

  // --- placement

  void judge_zones() {
    std::map<std::string, std::set<std::uint64_t>> zones;
    for (const NodeView& node : cluster_.nodes)
      if (!node.zone.empty()) zones[node.zone].insert(node.id);
    if (zones.empty()) return;
    std::uint64_t least = spare_zones(cluster_.metadata_nodes, up_);
    for (const PartitionView* partition : partitions_) {
      std::map<std::uint64_t, std::string> able;
      for (const ReplicaView& replica : partition->replicas)
        if (takes_writes(replica)) able[replica.node] = up_.at(replica.node);
      least = std::min(least, spare_zones(voters_of(*partition), able));
    }
    report_.zone_failures_tolerated = least;
    // Check only three or more zones: with fewer, no placement survives the loss of any one zone.
    if (zones.size() >= 3)
      for (const auto& [zone, nodes] : zones) judge_zone(zone, nodes);
  }

  void judge_zone(const std::string& zone, const std::set<std::uint64_t>& nodes) {
    const auto is_elsewhere = [&nodes](std::uint64_t node) { return !nodes.contains(node); };
    Ids lost;
    for (const PartitionView* partition : partitions_)
      if (const Ids voters = voters_of(*partition);
          voters.size() > 2 &&
          spare_voters(std::ranges::count_if(voters, is_elsewhere), voters.size()) < 0)
        lost.push_back(partition->id);
    if (!lost.empty())
      add({kNotice, Topic::kPlacement,
           "losing zone " + zone + " would stop " + partition_names(lost),
           "That zone holds too many of their replicas."});
  }

  void judge_changes() {
    const std::optional<ReshardingView>& change = cluster_.resharding;
    const bool moves = change && change->move;
    if (change)
      add({moves && !change->obstacle.empty() ? kProblem : kNotice, Topic::kPlacement,
           resharding_text(*change)});
    Ids emptied;
    for (const PartitionView& partition : cluster_.emptied)
      if (!moves || partition.id != change->move->to) emptied.push_back(partition.id);
    if (!emptied.empty())
      note("emptied, and kept for leases and the past: " + partition_names(emptied));
    if (cluster_.change_under_way) note("nodes join or leave: kvctl member list");
  }

  void judge_layout() {
    std::vector<std::string> zones;
    for (const NodeView& node : cluster_.nodes) zones.push_back(node.zone);
    const std::size_t replicas = partitions_.empty() ? 0 : voters_of(*partitions_.front()).size();
    for (const auto& warning :
         {zones_warning(zones),
          partitions_warning(cluster_.partitions.size(), replicas, cluster_.nodes.size())})
      if (warning) add({kNotice, Topic::kPlacement, "warning: " + *warning});
  }

  // --- notices

  /// Reports healing, preferably from the metadata group's leader, the only node that acts on it.
  void note_healing() {
    const NodeStatus* judge = statuses_.empty() ? nullptr : &statuses_.front();
    for (const NodeStatus& status : statuses_)
      for (const LedPartition& led : status.leads)
        if (&led == metadata_) judge = &status;
    if (judge == nullptr) return;
    for (const HealingStatus& healing : judge->healing)
      add({kNotice, Topic::kPlacement, healing.text});
  }

  /// Shows the newest backup that any node knows of, since nodes may lag.
  void note_last_backup() {
    const NodeStatus* newest = nullptr;
    for (const NodeStatus& status : statuses_)
      if (status.backup.node != 0 && (newest == nullptr || status.backup_age < newest->backup_age))
        newest = &status;
    if (newest == nullptr) return;
    const BackupStatus& backup = newest->backup;
    note("last good backup: " + age_text(newest->backup_age.count()) + " ago, " +
         size_text(backup.bytes) + ", on " + node_name(backup.node) + " in " + backup.file);
  }

  void note_backup_lag() {
    std::int64_t ms = -1;
    for (const NodeStatus& status : statuses_)
      if (status.saves_changes) ms = std::max<std::int64_t>(ms, known_lag(status).count());
    if (ms >= 0) note("continuous backup: " + lag_text(ms, knows_all_writes(cluster_, statuses_)));
  }

  void compare_versions() {
    std::map<std::string, std::string> nodes;
    for (const NodeStatus& status : statuses_)
      append_listed(nodes[status.version], std::to_string(status.node));
    if (nodes.size() < 2) return;
    std::string text = "versions differ:";
    for (const auto& [version, list] : nodes) text += " " + version + " on " + list + ";";
    text.pop_back();
    note(std::move(text));
  }

  void compare_feature_levels() {
    std::uint32_t reached = 0, offered = 0;
    for (const NodeStatus& status : statuses_) {
      reached = std::max(reached, status.feature_level);
      offered = std::max(offered, status.feature_level_offered);
    }
    // A new cluster begins at the first level, and rises by itself once all members have met.
    const bool is_new =
        cluster_.epoch == 0 ||
        (reached <= 1 &&
         std::ssize(cluster_.nodes) ==
             std::ranges::count(statuses_, offered, &NodeStatus::feature_level_offered));
    if (reached < offered && !is_new)
      note("an upgrade is not finished: the cluster works at feature level " +
           std::to_string(reached) +
           " until every member has started once with this version, or is removed");
    for (const NodeStatus& status : statuses_)
      if (status.feature_level_offered < offered)
        note(node_name(status.node) + " offers feature level " +
             std::to_string(status.feature_level_offered) + ", others offer " +
             std::to_string(offered));
  }

  const ClusterView& cluster_;
  const std::span<const NodeStatus> statuses_;
  const std::map<std::uint64_t, std::string>& errors_;
  // Live nodes with their zones; a node without a zone counts as its own zone.
  std::map<std::uint64_t, std::string> up_;
  std::vector<const PartitionView*> partitions_;
  std::map<std::uint32_t, const LedPartition*> led_;
  const LedPartition* metadata_ = nullptr;
  Report report_;
};

}  // namespace

Report assess(const ClusterView& cluster, std::span<const NodeStatus> statuses,
              const std::map<std::uint64_t, std::string>& errors) {
  if (is_of_removed_node(cluster)) return {{{Severity::kFailure, Topic::kNode, kRemoved}}, {}, -1};
  return Assessment(cluster, statuses, errors).all();
}

std::uint64_t spare_zones(std::span<const std::uint64_t> voters,
                          const std::map<std::uint64_t, std::string>& zones) {
  std::map<std::string, std::size_t> votes;
  for (const std::uint64_t node : voters)
    if (zones.contains(node)) ++votes[zones.at(node)];
  std::vector<std::size_t> sizes;
  sizes.reserve(votes.size());
  for (const auto& [zone, count] : votes) sizes.push_back(count);
  std::ranges::sort(sizes);
  // Count the zones needed for a majority in the worst case, in which the smallest zones survive.
  std::size_t needed = 0;
  for (std::size_t left = 0; needed < sizes.size() && 2 * left <= voters.size(); ++needed)
    left += sizes[needed];
  return sizes.size() - needed;
}

}  // namespace cairn::kv::health
