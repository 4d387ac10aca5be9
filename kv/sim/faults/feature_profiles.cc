#include "kv/sim/faults/feature_profiles.h"

#include <utility>

namespace cairn::kv::sim {
namespace {

/// A profile for the features above plain reads and writes. It draws its size, its partitions and
/// its levels, and about half of its faults.
Profile with_workloads(std::string_view name, std::string_view what,
                       std::set<WorkloadKind> workloads, std::vector<Fault> faults) {
  using enum Fault;
  faults.insert(faults.end(), {kKill, kPowerCut, kIsolate, kPause, kReset, kLeaderMove});
  Profile p;
  p.info = {name, what};
  p.faults = std::move(faults);
  p.levels = std::nullopt;
  p.workloads = std::move(workloads);
  p.sometimes_calm = true;
  p.length_min = Time(2'500'000);
  p.length_max = Time(5'000'000);
  p.fault_every_min = Time(600'000);
  p.fault_every_max = Time(4'000'000);
  p.think_min = Time(40'000);
  p.think_max = Time(120'000);
  p.keys_max = 4;
  p.value_max = 200;
  return p;
}

/// Lives are measured in seconds, so these runs are longer and their clients slower.
Profile unhurried(Time think, Profile p) {
  p.length_min = Time(5'000'000);
  p.length_max = Time(9'000'000);
  p.think_min = think;
  p.think_max = 2 * think;
  return p;
}

/// Its faults are of any kind, so each kind strikes less often than in the other profiles here.
Profile partitions_profile() {
  using enum WorkloadKind;
  Profile p = with_workloads(
      "partitions", "transactions, lists, backups, watches and leases across partitions",
      {kSpanningTransactions, kSpanningReads, kSpanningWatches, kSpanningLeases}, {});
  p.partitioned = true;
  p.faults.clear();
  p.fault_every_min = Time(1'000'000);
  p.fault_every_max = Time(8'000'000);
  p.think_min = Time(60'000);
  p.think_max = Time(240'000);
  return p;
}

Profile resharding_profile() {
  using enum WorkloadKind;
  Profile p = partitions_profile();
  p.info = {"resharding", "the number of partitions changes again and again, under any workload"};
  p.reshards = true;
  p.workloads.insert(
      {kTransactions, kPast, kLists, kConsistency, kUsage, kWatches, kLeases, kLocks, kAccess});
  p.fault_every_min = Time(2'000'000);
  p.fault_every_max = Time(16'000'000);
  p.length_min = Time(2'000'000);
  p.length_max = Time(3'999'000);
  p.think_min = Time(80'000);
  p.think_max = Time(319'000);
  p.keys_min = 4;
  p.keys_max = 12;
  return p;
}

Profile queue_profile(Profile p, const char* name, const char* what) {
  p.info = {name, what};
  p.workloads = {WorkloadKind::kQueue};
  return unhurried(Time(80'000), std::move(p));
}

Profile library_profile() {
  using enum WorkloadKind;
  Profile p = unhurried(Time(120'000), partitions_profile());
  p.info = {"library", "what embedders call: transact, locks, watches, followers, cancellations"};
  p.workloads = {kLibraryTransactions, kLibraryHolders, kLibraryWatchers};
  p.partitioned = false;
  p.fault_every_min = Time(2'000'000);
  p.fault_every_max = Time(16'000'000);
  return p;
}

Profile ranges_profile() {
  using enum Fault;
  Profile p =
      with_workloads("ranges", "what etcd's clients ask: nested transactions, pages, compactions",
                     {WorkloadKind::kRanges}, {kStop, kClog, kPowerCutAll, kMemberReplace});
  p.small = true;
  return p;
}

/// A step of the clocks counts only after ten seconds, so these runs are long and their clients
/// slow.
Profile wrong_clocks_profile() {
  using enum WorkloadKind;
  Profile p =
      with_workloads("wrong-clocks", "clocks that are off by up to a year, and short windows",
                     {kClocks, kConsistency}, {Fault::kPowerCutAll, Fault::kCutOneWay});
  p.length_min = Time(12'000'000);
  p.length_max = Time(23'999'000);
  p.fault_every_min = Time(5'000'000);
  p.fault_every_max = Time(39'000'000);
  p.think_min = Time(600'000);
  p.think_max = Time(1'199'000);
  return p;
}

Profile order_profile() {
  using enum Fault;
  Profile p = with_workloads("order", "writes that follow from what was seen in another partition",
                             {WorkloadKind::kOrder}, {kWallJump, kClog, kCutOneWay, kSlowNode});
  p.partitioned = true;
  p.length_min = Time(1'500'000);
  p.length_max = Time(2'999'000);
  return p;
}

Profile bulk_profile() {
  using enum Fault;
  Profile p = with_workloads(
      "bulk", "large batches, which a node alone answers before it applies them",
      {WorkloadKind::kBulk}, {kStop, kPowerCutAtWrite, kDiskFull, kDiskHang, kSlowNode});
  p.nodes = 1;
  p.small = true;
  p.length_min = Time(1'000'000);
  p.length_max = Time(2'999'000);
  p.fault_every_min = Time(2'000'000);
  p.fault_every_max = Time(16'000'000);
  return p;
}

Profile unsynced_profile() {
  using enum Fault;
  using enum WorkloadKind;
  Profile p = with_workloads("unsynced", "direct writes to a node alone, which syncs its log later",
                             {kTransactions, kWatches, kLeases, kLocks}, {});
  p.faults = {kKill,     kStop,     kKillWhileStopping, kPause,    kSlowNode,
              kWallJump, kSlowSync, kDiskHang,          kDiskFull, kOutOfMemory};
  p.nodes = 1;
  p.levels = Levels::kNewest;
  p.unsynced = true;
  return p;
}

Profile slow_merges_profile() {
  Profile p = with_workloads("slow-merges",
                             "writers that outrun compactions, beside reads, leases and locks",
                             {WorkloadKind::kLeases, WorkloadKind::kLocks}, {});
  p.slow_merges = true;
  p.sometimes_calm = false;
  p.length_min = Time(10'000'000);
  p.length_max = Time(15'999'000);
  p.fault_every_min = Time(8'000'000);
  p.fault_every_max = Time(63'000'000);
  p.keys_min = p.keys_max = 48;
  p.value_min = 2'000;
  p.value_max = 3'999;
  return p;
}

}  // namespace

std::vector<Profile> feature_profiles() {
  using enum Fault;
  using enum WorkloadKind;
  return {
      with_workloads("transactions", "transactions, transfers and batches with requirements",
                     {kTransactions}, {kStop, kHalfOpen, kClog, kPowerCutAtWrite}),
      with_workloads("past", "reads of the past, lists at one moment, and usage",
                     {kPast, kLists, kUsage}, {kWallJump, kPowerCutAll, kMemberReplace}),
      with_workloads("consistency", "causal, bounded and eventual reads at nodes that fall behind",
                     {kConsistency},
                     {kCutOneWay, kClog, kSlowNode, kWallJump, kClockDrift, kReplay}),
      with_workloads("watches", "watchers that go from node to node", {kWatches},
                     {kStop, kClog, kWallJump, kMemberReplace, kPowerCutAll}),
      unhurried(
          Time(80'000),
          with_workloads("leases", "leases and keys with a ttl, measured by true time", {kLeases},
                         {kWallJump, kClockDrift, kClockEdge, kSuspend, kDiskHang, kCutOneWay})),
      unhurried(
          Time(80'000),
          with_workloads("locks", "queues for locks, and holders that pause behind their fences",
                         {kLocks}, {kWallJump, kClockDrift, kStop, kClog})),
      with_workloads("access", "tokens that end while their users write and read, and quotas",
                     {kAccess, kQuotas},
                     {kStop, kClog, kCutOneWay, kSlowNode, kMemberReplace, kPowerCutAll}),
      ranges_profile(),
      wrong_clocks_profile(),
      order_profile(),
      bulk_profile(),
      unsynced_profile(),
      slow_merges_profile(),
      partitions_profile(),
      resharding_profile(),
      library_profile(),
      queue_profile(with_workloads("", "", {}, {kStop, kClog, kWallJump, kPowerCutAtWrite}),
                    "queue", "workers that claim jobs, and that stall or die"),
      queue_profile(resharding_profile(), "queue-resharding",
                    "the same while the number of partitions changes"),
      unhurried(Time(350'000),
                with_workloads(
                    "features", "all of these at once, while members change",
                    {kTransactions, kPast, kLists, kConsistency, kUsage, kWatches, kLeases, kLocks,
                     kSpanningTransactions, kSpanningReads, kSpanningWatches, kSpanningLeases},
                    {kMemberAdd, kMemberRemove, kMemberReplace, kWiped, kWallJump, kPowerCutTorn,
                     kStop})),
  };
}

}  // namespace cairn::kv::sim
