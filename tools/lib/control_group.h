// What the kernel's control groups let this process have: systemd's MemoryMax=, a container's or
// pod's limits on memory and processor time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace cairn::tools {

/// Bytes of memory that this process may use: the least limit of its own control group and of all
/// above it, in version 1 (memory.limit_in_bytes) and 2 (memory.max, memory.high). Nothing where
/// none of them has a limit, or none can be read. `root` is what stands before /proc/self/cgroup,
/// /proc/self/mountinfo and the mount points that the latter names.
[[nodiscard]] std::optional<std::uint64_t> control_group_memory(const std::string& root = "");
/// Returns likewise for how many whole cores its quota of processor time is enough, and at least 1
/// (cpu.cfs_quota_us, cpu.max).
[[nodiscard]] std::optional<std::uint64_t> control_group_cores(const std::string& root = "");
/// Returns the cores that this process may use, by its affinity and by that quota.
[[nodiscard]] std::uint64_t usable_cores(const std::string& root = "");

}  // namespace cairn::tools
