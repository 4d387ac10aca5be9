// The memory and cores that this process may use. On Linux its control groups decide: systemd's
// MemoryMax=, or a container's limits. Tests give a `root`, which is put before every path.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace cairn::port {

/// Returns the bytes of memory that this process may use, or nothing if no limit is known. This is
/// the lowest limit of its control group (version 1 or 2) and of all groups above.
[[nodiscard]] std::optional<std::uint64_t> memory_limit(const std::string& root = "");
/// Returns the quota of processor time in whole cores, at least 1, or nothing if there is no quota.
[[nodiscard]] std::optional<std::uint64_t> core_limit(const std::string& root = "");
/// Returns the number of cores that this process may use, by its affinity and core_limit().
[[nodiscard]] std::uint64_t usable_cores(const std::string& root = "");

}  // namespace cairn::port
