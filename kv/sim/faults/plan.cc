#include "kv/sim/faults/plan.h"

#include <algorithm>
#include <array>

#include "kv/command/util/count_text.h"
#include "kv/sim/faults/profiles.h"

namespace cairn::kv::sim {

namespace {

/// Between low and high, each doubling as likely as the next.
std::uint64_t log_uniform(raft::Random& random, std::uint64_t low, std::uint64_t high) {
  unsigned doublings = 0;
  while ((low << (doublings + 1)) <= high) ++doublings;
  const std::uint64_t from = low << random.between(0, doublings);
  return random.between(from, std::min(high, from * 2 - 1));
}

Time log_uniform(raft::Random& random, Time low, Time high) {
  return Time(static_cast<std::int64_t>(log_uniform(random, static_cast<std::uint64_t>(low.count()),
                                                    static_cast<std::uint64_t>(high.count()))));
}

class Draw {
 public:
  Draw(const RunRequest& request, const Profile& profile) : profile_(profile) {
    plan_.request = request;
  }

  Plan all() {
    sizes();
    rests();
    leases();
    levels();
    faults();
    resharding();
    network();
    limits();
    ample_logs();
    clients();
    workloads();
    links();
    end();
    zones();
    clocks();
    healing();
    merges();
    value_files();
    return plan_;
  }

 private:
  [[nodiscard]] raft::Random random(std::string_view name) const {
    return stream(plan_.request.seed, name);
  }

  void sizes() {
    raft::Random r = random("plan-sizes");
    static constexpr std::array<std::size_t, 10> kSizes{3, 3, 3, 3, 5, 5, 1, 1, 4, 7};
    plan_.nodes = kSizes[r.next() % kSizes.size()];
    if (profile_.nodes != 0) plan_.nodes = profile_.nodes;
    if (profile_.heals && plan_.nodes < 4) plan_.nodes = 5;
    // Four nodes are enough to leave one without a replica, and idle groups are what costs time.
    const bool crowded = !profile_.workloads.empty() || profile_.backs_up;
    if (crowded && plan_.nodes > 4) plan_.nodes = plan_.nodes == 5 ? 4 : 3;
    plan_.nodes = plan_.request.nodes.value_or(plan_.nodes);
    plan_.unsynced = profile_.unsynced && plan_.nodes == 1;
    const std::uint64_t some = r.between(2, profile_.partitioned ? 5 : crowded ? 2 : 8);
    const bool many = chance(r, profile_.heals ? 800 : 300) || profile_.partitioned;
    plan_.partitions = static_cast<std::uint32_t>(many && !profile_.small ? some : 1);
    plan_.replicas = chance(r, 500) ? 7 : 3;
    if (profile_.partitioned || profile_.heals) plan_.replicas = 3;
    plan_.length = log_uniform(r, profile_.length_min, profile_.length_max);
    plan_.length = plan_.request.length.value_or(plan_.length);
    const bool calm = chance(r, 100);
    plan_.calm = profile_.calm || (calm && profile_.sometimes_calm);
  }

  void rests() {
    if (profile_.rest_max == Time(0)) return;
    raft::Random r = random("plan-rests");
    plan_.shift = log_uniform(r, Time(1'000'000), Time(8'000'000));
    plan_.rest = log_uniform(r, profile_.rest_max / 32, profile_.rest_max);
  }

  void leases() {
    raft::Random r = random("plan-leases");
    const auto bound = static_cast<std::uint32_t>(log_uniform(r, 1'000, 200'000));
    if (chance(r, 250) || profile_.leases) plan_.options.lease_drift_ppm = bound;
    // A ttl is promised only by clocks that run less than 500 ppm fast.
    plan_.drift_ppm_max = profile_.workloads.empty() ? plan_.options.lease_drift_ppm : 450;
  }

  void levels() {
    raft::Random r = random("plan-levels");
    const Levels drawn =
        chance(r, profile_.reshards ? 200 : 400) ? Levels::kMixed : Levels::kNewest;
    plan_.levels = plan_.request.levels.value_or(profile_.levels.value_or(drawn));
    // An upgrade restarts nodes, and in a calm run nothing happens to them.
    if (plan_.calm && plan_.levels == Levels::kMixed) plan_.levels = Levels::kNewest;
    if (plan_.levels == Levels::kOlder)
      plan_.old_level = static_cast<FeatureLevel>(r.between(kFirstLevel, kNinthLevel));
  }

  /// How many nodes may be damaged: no group loses the majority of its replicas.
  void pick_damageable() {
    plan_.past_budget = profile_.past_budget;
    for (NodeId id = 1; plan_.past_budget && id <= plan_.nodes; ++id)
      plan_.may_be_damaged.insert(id);
    raft::Random r = random("plan-damage");
    // The metadata group has five members at most.
    const std::size_t replicas = std::min<std::size_t>({plan_.replicas, plan_.nodes, 5});
    while (plan_.may_be_damaged.size() < (replicas - 1) / 2) {
      plan_.may_be_damaged.insert(r.between(1, plan_.nodes));
    }
  }

  void faults() {
    pick_damageable();
    if (plan_.calm) return;
    raft::Random r = random("plan-faults");
    const std::uint64_t share = r.between(60, 350);  // of a thousand: how many kinds take part
    for (const FaultInfo& info : fault_infos()) {
      raft::Random one =
          stream(plan_.request.seed, "plan-fault", static_cast<std::uint64_t>(info.fault));
      const Time mean = log_uniform(one, profile_.fault_every_min, profile_.fault_every_max);
      const bool favoured = profile_.partitioned && info.fault == Fault::kWallJump;
      const bool wanted =
          profile_.faults.empty()
              ? chance(one, favoured ? 500 : share) && is_drawn_by_default(info.fault)
              : std::find(profile_.faults.begin(), profile_.faults.end(), info.fault) !=
                        profile_.faults.end() &&
                    (profile_.all_faults || chance(one, 600));
      if (wanted) take(info, mean);
    }
    if (plan_.faults.empty()) {  // each run but a calm one has some
      const Fault fallback = profile_.faults.empty() ? Fault::kKill : profile_.faults.front();
      take(fault_infos()[static_cast<std::size_t>(fallback)], Time(400'000));
    }
  }

  void take(const FaultInfo& info, Time mean) {
    if (plan_.request.faults && !plan_.request.faults->contains(info.fault)) return;
    if (info.damages && plan_.may_be_damaged.empty()) return;
    // A jump of the clock is beyond any bound on its drift.
    if (plan_.drift_ppm_max != 0 && info.fault == Fault::kClockStep) return;
    const bool network =
        info.fault < Fault::kKill || is_operators(info.fault) || info.fault == Fault::kHandoverCut;
    if (plan_.nodes == 1 && network) return;  // there is none
    plan_.faults[info.fault] = mean;
  }

  void resharding() {
    raft::Random r = random("plan-resharding");
    const RunRequest& request = plan_.request;
    const bool may =
        request.profile == "library" || (request.profile == "swarm" && !request.levels);
    const bool drawn = chance(r, 333) && may;
    if (request.keeps_partitions || !(drawn || profile_.reshards)) return;
    plan_.reshard_every = log_uniform(r, Time(300'000), Time(1'200'000));
    if (!profile_.reshards) plan_.reshard_every *= 2;  // Its runs are longer.
    plan_.partitions_max = static_cast<std::uint32_t>(log_uniform(r, 2, 6));
    plan_.handover_chunk_bytes = log_uniform(r, 128, 8'191);
    plan_.changes_config = chance(r, 300);
    // An emptied partition retires only when its events have expired.
    if (chance(r, 400))
      plan_.options.watch_window = std::chrono::milliseconds{r.between(200, 1'500)};
    if (profile_.reshards)
      plan_.partitions = chance(r, 500) ? 1 : std::min(plan_.partitions, plan_.partitions_max);
    for (const Fault fault : {Fault::kHandoverCrash, Fault::kHandoverCut}) {
      const Time mean = log_uniform(r, Time(500'000), Time(3'000'000));
      if (chance(r, 500) && !plan_.calm) take(fault_infos()[static_cast<std::size_t>(fault)], mean);
    }
  }

  void network() {
    raft::Random r = random("plan-network");
    NetworkLaw& law = plan_.network;
    law.latency_min = log_uniform(r, Time(20), Time(2'000));
    law.latency_max = law.latency_min * static_cast<std::int64_t>(r.between(2, 8));
    law.spike_per_mille = plan_.calm ? 0 : r.between(0, 10);
    law.stall_min = Time(200'000);
    law.stall_max = Time(2'000'000);
    plan_.log = {Time(40), log_uniform(r, Time(100), Time(8'000)), plan_.calm ? 0u : 5u,
                 Time(30'000)};
    plan_.apply = {Time(10), log_uniform(r, Time(50), Time(2'000)), plan_.calm ? 0u : 3u,
                   Time(20'000)};
  }

  /// The round trips fit the default timeouts. In the wide area the largest value takes up to a
  /// second, which is longer than any election timeout.
  void links() {
    raft::Random r = random("plan-links");
    if (profile_.wide_area) {
      plan_.link.delay = log_uniform(r, Time(1'000), Time(30'000));
      plan_.link.bytes_per_second =
          std::max<std::uint64_t>(plan_.value_bytes * log_uniform(r, 1, 16), 128u << 10);
      plan_.timeout = std::chrono::seconds{5};
      // No call of a calm run may fail, and each of its three hops may queue behind all clients.
      const std::chrono::milliseconds queued(3'000 * plan_.clients * plan_.value_bytes /
                                             plan_.link.bytes_per_second);
      if (plan_.calm) plan_.timeout = std::max(plan_.timeout, queued);
    } else if (chance(r, 100) && plan_.request.profile != "hours" && !plan_.request.levels) {
      plan_.link = {log_uniform(r, Time(500), Time(8'000)), log_uniform(r, 8u << 20, 128u << 20)};
    }
  }

  void limits() {
    raft::Random r = random("plan-limits");
    Options& o = plan_.options;
    o.partitions = plan_.partitions;
    o.replicas = plan_.replicas;
    o.segment_bytes = log_uniform(r, 4, 64) * 4096;
    o.log_entries_kept = log_uniform(r, 8, 2'000);
    o.log_bytes_kept = log_uniform(r, 16u << 10, 1u << 20);
    // A memtable takes an eighth of it.
    o.memory_bytes = chance(r, 500) ? 512u << 10 : 32u << 20;
    if (chance(r, 400)) o.idempotency_keys_max = static_cast<std::uint32_t>(r.between(4, 64));
    if (profile_.tiny_logs) {
      o.log_entries_kept = r.between(8, 60);
      o.segment_bytes = 16u << 10;
    }
  }

  void ample_logs() {
    raft::Random r = random("plan-ample-logs");
    const bool some = chance(r, 150);
    if (some || profile_.ample_logs) plan_.ample_logs.insert(r.between(1, plan_.nodes));
  }

  void clients() {
    raft::Random r = random("plan-clients");
    plan_.clients = r.between(2, 6);
    plan_.clients = plan_.request.clients.value_or(plan_.clients);
    plan_.keys = static_cast<int>(log_uniform(r, profile_.keys_min, profile_.keys_max));
    plan_.think = log_uniform(r, profile_.think_min, profile_.think_max);
    plan_.value_bytes = log_uniform(r, profile_.value_min, profile_.value_max);
    plan_.visitors = profile_.visitors;
    plan_.timeout = std::chrono::milliseconds{static_cast<std::int64_t>(r.between(300, 2'000))};
    // A call waits while its keys or its node's replica move, and a calm run lets none time out.
    if (plan_.calm && plan_.reshards()) plan_.timeout = std::chrono::seconds{5};
  }

  void workloads() {
    plan_.workloads = profile_.workloads;
    if (plan_.workloads.empty()) return;
    raft::Random r = random("plan-crowds");
    plan_.clients = plan_.request.clients.value_or(1);
    plan_.options.idempotency_keys_max = Options{}.idempotency_keys_max;
    const bool from_the_start = chance(r, 700);
    if (from_the_start && plan_.workloads.contains(WorkloadKind::kPast))
      plan_.options.history = std::chrono::milliseconds{log_uniform(r, 1'000, 16'000)};
    const std::uint64_t few_events = log_uniform(r, 4u << 10, 64u << 10);
    if (chance(r, 300)) plan_.options.watch_bytes_max = few_events;
    // Without the log that is kept for watches, followers that were away need snapshots.
    if (chance(r, 500)) plan_.options.log_entries_kept = r.between(8, 60);
    spanning_workloads();
  }

  /// A run takes only some of these workloads, so that it stays cheap.
  void spanning_workloads() {
    if (!plan_.spans_partitions()) return;
    if (raft::Random pages = random("plan-commit-pages"); chance(pages, 250))
      plan_.commit_page_bytes = log_uniform(pages, 32, 1'023);
    raft::Random r = random("plan-spanning");
    using enum WorkloadKind;
    static constexpr std::array kKinds{kSpanningTransactions, kSpanningReads, kSpanningWatches,
                                       kSpanningLeases};
    const WorkloadKind certain = kKinds.at(r.next() % kKinds.size());
    for (const WorkloadKind kind : kKinds)
      if (plan_.partitions == 1 || (!chance(r, 300) && kind != certain))
        plan_.workloads.erase(kind);
    if (profile_.reshards) {
      const std::vector<WorkloadKind> all(profile_.workloads.begin(), profile_.workloads.end());
      plan_.workloads = {all[r.next() % all.size()]};
      if (chance(r, 300)) plan_.workloads = {certain};
      plan_.visitors = chance(r, 200);
    } else if (!plan_.spans_partitions()) {
      return;
    }
    // Transactions wait for each other, and in a calm run none of them may run out of time.
    if (plan_.calm) plan_.timeout = std::chrono::seconds{5};
    if (!profile_.partitioned) return;
    const bool retires = plan_.options.watch_window != Options{}.watch_window;
    if (chance(r, 500)) plan_.options.history = std::chrono::seconds{retires ? 1 : 16};
  }

  void end() {
    raft::Random r = random("plan-end");
    plan_.heal_core_only = chance(r, 500) && plan_.nodes >= 3 && !plan_.calm && !profile_.ghosts &&
                           !profile_.mishaps && !profile_.copies && !profile_.loses_files &&
                           !profile_.backs_up && !profile_.reinstalls;
    plan_.mishaps = profile_.mishaps;
    plan_.loses_files = profile_.loses_files;
    plan_.backs_up = profile_.backs_up;
    plan_.ghosts = profile_.ghosts;
    plan_.copies = profile_.copies;
    plan_.reinstalls = profile_.reinstalls;
    const bool has_last_act = plan_.nodes >= 3 && !plan_.calm && !plan_.heal_core_only &&
                              !plan_.past_budget && !plan_.ghosts && !plan_.mishaps &&
                              !plan_.copies && !plan_.loses_files && !plan_.backs_up &&
                              !plan_.reinstalls;
    plan_.outage = chance(r, 500) && has_last_act;
    plan_.kills_spares = chance(r, 400) && has_last_act && !plan_.outage;
    plan_.breaks_links = chance(r, 700) && has_last_act && !plan_.outage && !plan_.kills_spares;
  }

  /// The operator of the members makes one change at a time, so these runs have none.
  void zones() {
    raft::Random r = random("plan-zones");
    const auto is_operated = [](const auto& fault) {
      return is_operators(fault.first) && fault.first != Fault::kLeaderMove;
    };
    if (chance(r, 250) && plan_.nodes >= 3 && !plan_.calm && plan_.levels != Levels::kOlder &&
        !plan_.request.faults && std::ranges::none_of(plan_.faults, is_operated))
      plan_.zones = chance(r, 800) ? 3 : 2;
  }

  void clocks() {
    // No key must expire under its client's hands, unless the workload expects that.
    plan_.options.idempotency_window = std::chrono::hours{24 * 30};
    raft::Random r = random("plan-clocks");
    // Each node then stamps by its own clock, so revisions differ most from leader to leader.
    if (chance(r, plan_.workloads.contains(WorkloadKind::kOrder) ? 800 : 500))
      plan_.wall_offset_ms_max = 240;
    if (!plan_.workloads.contains(WorkloadKind::kClocks)) return;
    plan_.options.idempotency_window = std::chrono::milliseconds{r.between(2'000, 8'000)};
    plan_.options.history = plan_.options.idempotency_window;
    if (chance(r, 500)) plan_.options.history = std::chrono::minutes{10};
    plan_.heal_core_only = plan_.outage = plan_.breaks_links = false;
    if (plan_.calm) return;
    const std::uint64_t which = r.between(1, 6);
    if (which <= 2 && plan_.nodes >= 3) plan_.wrong_clocks = WrongClocks::kMinority;
    if (which == 3) {  // A node that starts believes what the clocks say then.
      plan_.wrong_clocks = WrongClocks::kBriefly;
      plan_.faults.clear();
      if (plan_.levels == Levels::kMixed) plan_.levels = Levels::kNewest;  // An upgrade restarts.
    }
    take(fault_infos()[static_cast<std::size_t>(Fault::kWallJump)], Time(2'000'000));
  }

  void healing() {
    raft::Random r = random("plan-healing");
    const bool has_spare = plan_.nodes > plan_.replicas && plan_.levels != Levels::kOlder;
    const bool drawn = chance(r, 250) && has_spare && !plan_.request.levels;
    if (!(drawn || profile_.heals) || plan_.calm) return;
    plan_.options.replace_after = std::chrono::milliseconds{log_uniform(r, 500, 3'999)};
    // It may move replicas to nodes that are to stay half broken.
    plan_.heal_core_only = false;
    plan_.losses = plan_.zones == 0 && (profile_.heals || chance(r, 500));
    if (plan_.losses) plan_.outage = plan_.kills_spares = plan_.breaks_links = false;
  }

  /// A write buffer takes 64 KiB, and its flush takes seconds.
  void merges() {
    if (!profile_.slow_merges) return;
    raft::Random r = random("plan-merges");
    plan_.merge_bytes_per_second = r.between(4u << 10, 8u << 10);
    plan_.options.memory_bytes = 512u << 10;
    // The rate is also the size of a chunk, which must be well below that of a write buffer.
    plan_.options.snapshot_bytes_per_second = 16u << 10;
    plan_.clients = plan_.request.clients.value_or(4);
    plan_.timeout = std::chrono::seconds{5};
  }

  void value_files() {
    raft::Random r = random("plan-value-files");
    if (chance(r, 500)) plan_.options.value_file_threshold = log_uniform(r, 1, 32);
    if (chance(r, 500)) plan_.without_value_files = r.between(1, plan_.nodes + 1);
  }

  const Profile& profile_;
  Plan plan_;
};

/// Weighs a profile against the others of its half. A run of `hours` costs as much as many others.
std::size_t weight_of(const Profile& p) {
  if (p.info.name == "swarm") return 100;
  return p.info.name == "hours" ? 1 : 5;
}

}  // namespace

RunRequest with_profile_drawn(RunRequest request) {
  if (request.profile != "all") return request;
  raft::Random random = stream(request.seed, "profile");
  const bool of_a_feature = chance(random, 500);
  std::vector<std::string_view> names;
  for (const ProfileInfo& info : profiles()) {
    const Profile& p = *profile_named(info.name);
    if (p.workloads.empty() != of_a_feature) names.insert(names.end(), weight_of(p), p.info.name);
  }
  request.profile = names[random.next() % names.size()];
  return request;
}

std::optional<Plan> draw_plan(const RunRequest& asked) {
  const RunRequest request = with_profile_drawn(asked);
  // A request that names its levels stays what it is, so that a kept seed can opt out.
  const bool partitioned = request.profile == "swarm" && !request.levels && request.seed % 6 == 2;
  const Profile* profile = profile_named(partitioned ? "partitions" : request.profile);
  if (!profile) return std::nullopt;
  return Draw(request, *profile).all();
}

/// What would come in a rest is spread over the next shift.
Time Plan::at_work(Time when) const {
  if (rest == Time(0) || when % (shift + rest) < shift) return when;
  const Time late = when % (shift + rest) - shift;
  return when + rest - late + late % shift;
}

std::string Plan::describe() const {
  const std::uint32_t drift = options.lease_drift_ppm;
  std::string text = count_text(nodes, "node") + ", " + count_text(partitions, "partition") + ", " +
                     count_text(clients, "client") + ", " + count_text(keys, "key") + ", " +
                     std::to_string(length.count() / 1000) + " ms with faults:";
  if (faults.empty()) text += " none";
  if (rest != Time(0))
    text = "shifts of " + std::to_string(shift.count() / 1000) + " ms every " +
           std::to_string((shift + rest).count() / 1'000'000) + " s, " + text;
  if (drift != 0) text = "leases within " + std::to_string(drift) + " ppm, " + text;
  if (reshards()) text = "resharding up to " + std::to_string(partitions_max) + ", " + text;
  if (link.bytes_per_second != 0)
    text = "links of " + std::to_string(link.bytes_per_second >> 10) + " KiB/s and " +
           std::to_string(link.delay.count()) + " us one way, " + text;
  if (merge_bytes_per_second != 0)
    text = "merges of " + std::to_string(merge_bytes_per_second >> 10) + " KiB/s, " + text;
  if (const auto from = options.value_file_threshold; from != Options().value_file_threshold)
    text = "value files from " + count_text(from, "byte") + ", " + text;
  if (zones != 0) text = std::to_string(zones) + " zones, " + text;
  if (heals())
    text = "replacing after " + std::to_string(options.replace_after.count()) + " ms, " + text;
  if (levels == Levels::kMixed) text = "mixed feature levels, " + text;
  if (levels == Levels::kOlder) text = "from level " + std::to_string(old_level) + ", " + text;
  for (const auto& [fault, mean] : faults) text += " " + std::string(name_of(fault));
  text += heal_core_only ? "; at the end a majority is healed" : "; at the end all is healed";
  if (outage) text += ", and then a minority fails";
  if (kills_spares) text += ", and then the spares are killed";
  if (breaks_links) text += ", and then links break for good";
  if (losses) text += ", and then nodes are lost and return";
  return text;
}

}  // namespace cairn::kv::sim
