// Where a run took place: what its figures cannot be compared without.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "tools/lib/histogram.h"

namespace cairn::tools::bench {

struct Environment {
  std::string cpu;
  unsigned cores = 0;
  std::string kernel;
  std::string compiler;
  std::string build;  // "Release", with sanitizers named
  std::string version;
  std::string filesystem;  // of the directory that was timed
  std::string disk_of;     // which directory that was, for people
  Histogram sync;          // 4 KiB written and synced with fdatasync, in nanoseconds
};

/// Times the disk of `directory`, which may be empty: then of the working directory.
[[nodiscard]] Environment look_around(const std::string& directory);
/// One line for people.
[[nodiscard]] std::string environment_line(const Environment& environment);

/// User and system time of this process so far, in seconds.
[[nodiscard]] double own_cpu_seconds();
/// The same of the calling thread.
[[nodiscard]] double thread_cpu_seconds();

/// The clock ticks so far of the processors on which this process may run.
struct MachineTicks {
  double busy = 0, all = 0;
  double stolen = 0;  // the part of `busy` in which a virtual machine's host ran something else
  std::map<std::uint64_t, double> of_run{};  // by process: kvbench, and every kvd or etcd

  /// Returns the share of the time that other programs have taken.
  [[nodiscard]] double others_since(const MachineTicks& before) const;

  /// Returns the share of the time in which they were busy, or 0 if too little time has passed.
  [[nodiscard]] double busy_since(const MachineTicks& before) const {
    return all - before.all >= 50 ? (busy - before.busy) / (all - before.all) : 0;
  }
  [[nodiscard]] double stolen_since(const MachineTicks& before) const {
    return busy_since(before) > 0 ? (stolen - before.stolen) / (all - before.all) : 0;
  }
};
[[nodiscard]] MachineTicks machine_ticks();

/// Returns the present time as in 2026-12-20T10:00:00Z.
[[nodiscard]] std::string utc_date();

}  // namespace cairn::tools::bench
