// Profiles: which part of all runs a seed is drawn from.
#pragma once

#include <set>
#include <string_view>
#include <vector>

#include "kv/sim/faults/fault_kinds.h"
#include "kv/sim/faults/plan.h"

namespace cairn::kv::sim {

struct Profile {
  ProfileInfo info;
  std::vector<Fault> faults{};  // drawn from these; empty: from all
  bool all_faults = false;      // all of them take part
  std::size_t nodes = 0;        // 0: drawn
  bool small = false;           // one partition
  bool calm = false;
  bool sometimes_calm = false;
  bool tiny_logs = false;    // snapshots all the time
  bool ample_logs = false;   // always at one node; else sometimes
  bool leases = false;       // always; else sometimes
  bool visitors = false;     // clients who use the rest of the calls; one partition
  bool past_budget = false;  // every node may be damaged: judged for safety alone
  bool ghosts = false;       // in the end one goes on alone, and the others come back
  std::optional<Levels> levels = Levels::kNewest;  // nullopt: drawn
  bool mishaps = false;      // in the end an operator's mishaps follow each other
  bool loses_files = false;  // in the end files are removed and damaged, on all nodes at once too
  bool backs_up = false;     // in the end a continuous backup meets faults of its own
  bool partitioned = false;  // always several partitions, and more jumps of wall clocks
  bool reshards = false;     // their number changes, and each run takes only one workload
  bool wide_area = false;    // links are always long and thin; else sometimes a little
  bool heals = false;        // dead nodes are always replaced; else sometimes
  bool slow_merges = false;  // tables are written more slowly than the clients write
  bool copies = false;       // in the end machines are cloned, and disks rolled back
  bool reinstalls = false;   // in the end machines come back empty, or with another store
  bool unsynced = false;     // Storage::kBackgroundSync, and so no fault may lose unsynced bytes
  std::set<WorkloadKind> workloads{};
  Time length_min{2'000'000};
  Time length_max{16'000'000};
  Time fault_every_min{150'000};
  Time fault_every_max{3'000'000};
  Time rest_max{0};  // between shifts of work and faults, at most; 0: they never end
  Time think_min{4'000};
  Time think_max{250'000};
  std::uint64_t keys_min = 1, keys_max = 48;
  std::uint64_t value_min = 16, value_max = 2'000;  // bytes
};

[[nodiscard]] const Profile* profile_named(std::string_view name);

}  // namespace cairn::kv::sim
