// What a run will be: drawn from its seed and profile before it begins. Swarm testing: each seed
// leaves most kinds of faults out, so that the others go deep; sizes, rates and limits are drawn
// log-uniformly. Everything comes from a stream of its own: what is overridden shifts nothing else.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/sim/faults/fault_kinds.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Which feature level the nodes offer (upgrades.h): all an older one until the cluster is stopped
/// for its upgrade, some that of the last release and some the newest, or all the newest.
enum class Levels { kOlder, kMixed, kNewest };

/// Which wall clocks Fault::kWallJump sets wrong. A brief jump of all is undone within seconds.
enum class WrongClocks { kAny, kMinority, kBriefly };

/// The features that have clients and an oracle of their own (workloads/).
enum class WorkloadKind {
  kTransactions,
  kPast,
  kLists,
  kConsistency,
  kUsage,
  kWatches,
  kLeases,
  kLocks,
  kAccess,
  kRanges,
  kQuotas,
  kClocks,
  // These use keys of all partitions in one request (workloads/spanning.h).
  kSpanningTransactions,
  kSpanningReads,
  kSpanningWatches,
  kSpanningLeases,
  kOrder,
  kBulk,
  // These call through KeyValue (workloads/library.h).
  kLibraryTransactions,
  kLibraryHolders,
  kLibraryWatchers,
  kQueue,
};

/// What is asked for. Beyond seed and profile all is for shrinking and for the curious.
struct RunRequest {
  std::uint64_t seed = 1;
  std::string profile = "swarm";
  std::optional<std::size_t> nodes{};
  std::optional<Time> length{};             // of the phase with faults
  std::optional<std::set<Fault>> faults{};  // at most these
  std::optional<std::size_t> clients{};
  std::optional<Levels> levels{};
  bool keeps_partitions = false;  // their number stays, whatever the seed says
};

/// One line from which the same run is drawn again: "seed=7 profile=small faults=net-loss,...".
[[nodiscard]] std::string line_of(const RunRequest& request);
/// "" or what is wrong with the line.
[[nodiscard]] std::string parse_line(std::string_view line, RunRequest* request);

struct Plan {
  RunRequest request;
  std::size_t nodes = 3;
  std::uint32_t partitions = 1;
  std::uint32_t replicas = 3;
  Time length{0};
  bool calm = false;
  Levels levels = Levels::kNewest;
  FeatureLevel old_level = kTenthLevel;  // that nodes offer until their upgrade
  /// Monotonic clocks drift by no more than this and never jump; 0: they may do anything.
  std::uint32_t drift_ppm_max = 0;
  WrongClocks wrong_clocks = WrongClocks::kAny;
  std::int64_t wall_offset_ms_max = WorldOptions().wall_offset_ms_max;  // before any fault
  /// Clients and faults come for a shift, and stay away for a rest; 0: they never do.
  Time shift{0}, rest{0};
  /// At the end only a fully connected majority is healed, and the rest stays broken for good.
  bool heal_core_only = false;
  /// The node runs with Storage::kBackgroundSync.
  bool unsynced = false;
  /// Once all is judged, one node goes on without the others, and they come back (ghosts.h).
  bool ghosts = false;
  /// Once all is judged, the cluster meets an operator's mishaps (mishaps.h).
  bool mishaps = false;
  /// Once all is judged, files are removed and sectors go bad (lost_files.h).
  bool loses_files = false;
  /// Once all is judged, machines are cloned (clones.h) and disks rolled back (rollbacks.h).
  bool copies = false;
  bool reinstalls = false;
  /// Once all is judged, the nodes back the cluster up (continuous_backup.h).
  bool backs_up = false;
  /// Once all is judged, a minority fails for good (outage.h).
  bool outage = false;
  /// Some hangs of a disk outlast the time after which its node says that it is stalled.
  bool long_hangs = true;
  /// Once all is judged, as many nodes die as the cluster says that it can spare (spares.h).
  bool kills_spares = false;
  /// Once all is judged, single links break for good (broken_links.h).
  bool breaks_links = false;
  /// Once all is judged, nodes are lost one after the other, and return (losses.h).
  bool losses = false;
  /// An operator puts the nodes into so many zones while the faults strike; 0: nobody does.
  std::uint64_t zones = 0;
  std::map<Fault, Time> faults;  // -> mean time between two
  /// Nodes that may be damaged: so few that every group keeps a majority of sound replicas, or,
  /// past that budget, all; then nobody need serve in the end.
  std::set<NodeId> may_be_damaged;
  bool past_budget = false;

  /// The mean time between two wishes for a number of partitions; 0: the number stays.
  Time reshard_every{0};
  std::uint32_t partitions_max = 0;
  std::size_t handover_chunk_bytes = 0;
  bool changes_config = false;
  /// Small pages make small transactions take the way of large ones. 0 leaves the size of kvd.
  std::size_t commit_page_bytes = 0;

  NetworkLaw network;
  LinkShape link;  // of all links
  Cost log, apply;
  std::uint64_t merge_bytes_per_second = 0;  // while faults strike; 0: merges take no time
  Options options;                           // limits and timeouts; the rest is the world's
  /// Of these nodes the logs are never cut: they can give by entries what others give by snapshots.
  std::set<NodeId> ample_logs;
  NodeId without_value_files = 0;  // This node keeps all values in its tables.

  // Clients.
  std::size_t clients = 4;
  int keys = 3;
  Time think{0};  // between an answer and the next call, at most
  std::chrono::milliseconds timeout{1'500};
  std::size_t value_bytes = 16;
  bool visitors = false;  // those who use the rest of the calls come as well
  std::set<WorkloadKind> workloads;

  [[nodiscard]] bool reshards() const { return reshard_every != Time(0); }
  [[nodiscard]] bool heals() const { return options.replace_after.count() != 0; }
  /// Says whether the cluster must keep the true date.
  [[nodiscard]] bool dates_hold() const { return calm || wrong_clocks != WrongClocks::kAny; }
  /// Says whether some workload's requests span partitions.
  [[nodiscard]] bool spans_partitions() const {
    return workloads.lower_bound(WorkloadKind::kSpanningTransactions) != workloads.end();
  }
  /// Says whether a request may need the leaders of two groups to reach each other.
  [[nodiscard]] bool couples_groups() const {
    return spans_partitions() || reshards() || workloads.contains(WorkloadKind::kQuotas);
  }
  /// The first moment of work that is not before `when`.
  [[nodiscard]] Time at_work(Time when) const;
  [[nodiscard]] std::string describe() const;
};

struct ProfileInfo {
  std::string_view name;
  std::string_view what;
};
[[nodiscard]] std::span<const ProfileInfo> profiles();

/// Replaces the profile `all` by one that the seed draws; any other request stays as it is.
[[nodiscard]] RunRequest with_profile_drawn(RunRequest request);

/// nullopt: there is no such profile.
[[nodiscard]] std::optional<Plan> draw_plan(const RunRequest& asked);

}  // namespace cairn::kv::sim
