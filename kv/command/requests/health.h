// The single assessment of a cluster's health. `kvctl status`, the console, the metrics and the
// alerts all show the result of the pure function assess(); they differ only in how many nodes they
// have asked.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/members.h"
#include "cairn/kv/status.h"

namespace cairn::kv::health {

enum class Severity {
  kNotice,   // worth knowing, or mere advice; the cluster is healthy all the same
  kProblem,  // somebody has to act
  kFailure,  // requests fail already
};
inline constexpr std::array<std::string_view, 3> kSeverityNames{"notice", "problem", "failure"};

/// What a finding is about. Metrics and alerts identify a topic by its name in kTopicNames.
enum class Topic {
  kNode,
  kReadiness,
  kDisk,
  kClock,
  kWarning,
  kLeader,
  kSpare,
  kLag,
  kDivergence,
  kTransactions,
  kPlacement,
  kWork,  // has only notices
};
inline constexpr std::array<std::string_view, 12> kTopicNames{
    "node",  "readiness", "disk",       "clock",        "warning",   "leader",
    "spare", "lag",       "divergence", "transactions", "placement", "work"};

struct Finding {
  Severity severity = Severity::kNotice;
  Topic topic = Topic::kWork;
  std::string text{};
  std::string advice{};   // may be empty, and may lead up to `command`
  std::string command{};  // may be empty
};

/// A partition's health, ordered from best to worst.
enum class State { kHealthy, kCatchingUp, kDegraded, kDiverged, kNoLeader, kNoMajority };
inline constexpr std::array<std::string_view, 6> kStateNames{
    "healthy", "catching_up", "degraded", "diverged", "no_leader", "no_majority"};

struct Partition {
  std::uint32_t id = 0;
  State state = State::kHealthy;
  std::int64_t failures_tolerated = 0;  // -1 if the partition takes no writes now
};

struct Report {
  /// Causes come before their effects, then the most severe first, and the notices last.
  std::vector<Finding> findings{};
  std::vector<Partition> partitions{};  // includes emptied partitions
  std::int64_t failures_tolerated = 0;  // the least of all groups; -1 if a group takes no writes
  std::optional<std::uint64_t> zone_failures_tolerated{};  // if there are zones
  std::uint64_t undecided = 0;  // transactions, once for each partition where they hold locks
  std::uint64_t oldest_undecided_ms = 0;

  [[nodiscard]] bool healthy() const {
    return findings.empty() || findings.front().severity == Severity::kNotice;
  }
};

/// Assesses the cluster's health. `statuses` are the replies of the nodes that were asked, and
/// `errors` says by node why others did not reply. The rest comes from `cluster`, one node's view.
[[nodiscard]] Report assess(const ClusterView& cluster, std::span<const NodeStatus> statuses,
                            const std::map<std::uint64_t, std::string>& errors = {});

/// Says whether the view is that of a node that was removed, which hears of its cluster no more.
[[nodiscard]] inline bool is_of_removed_node(const ClusterView& cluster) {
  return std::ranges::any_of(cluster.nodes, [](const NodeView& node) {
    return node.state == "self" && node.membership == "removed";
  });
}

/// Says whether a node has not opened its data, so that its status has no figures of them.
[[nodiscard]] inline bool lacks_data(const NodeStatus& status) {
  return !status.not_ready.empty() && !status.disk.full && status.disk.free_bytes == 0 &&
         status.disk.database_bytes == 0;
}

/// Returns how many zones may fail, whichever they are, before these voters lose their majority.
/// `zones` has the nodes that can take a write.
[[nodiscard]] std::uint64_t spare_zones(std::span<const std::uint64_t> voters,
                                        const std::map<std::uint64_t, std::string>& zones);

/// Each of these returns a warning that plans and the status share, or nothing if none applies.
[[nodiscard]] std::optional<std::string> zones_warning(const std::vector<std::string>& zones);
[[nodiscard]] std::optional<std::string> partitions_warning(std::size_t partitions,
                                                            std::size_t replicas,
                                                            std::size_t nodes);
/// Returns the warning for a disk whose free space is known and too small.
[[nodiscard]] std::string room_warning(const DiskPlan& disk);

/// Rounds a size for people to read: "1.2 GiB".
[[nodiscard]] std::string size_text(std::uint64_t bytes);
/// Rounds a duration for people to read: "12 s", "3 min", "5 h", "9 d".
[[nodiscard]] std::string age_text(std::int64_t ms);
/// Writes a clock's offset with its sign: "-4.2 s".
[[nodiscard]] std::string clock_text(std::int64_t ms);
[[nodiscard]] std::string resharding_text(const ReshardingView& change);

}  // namespace cairn::kv::health
