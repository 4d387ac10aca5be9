// What the system lets this process have. On Linux that follows its control groups: systemd's
// MemoryMax=, or a container's limits. Tests give a `root`, which stands before every path.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace cairn::port {

/// Returns the bytes of memory that this process may use, or nothing if no limit is known. It is
/// the least limit of its own control group and of all above it, in version 1 or 2.
[[nodiscard]] std::optional<std::uint64_t> memory_limit(const std::string& root = "");
/// Returns likewise for how many whole cores its quota of processor time is enough, and at least 1.
[[nodiscard]] std::optional<std::uint64_t> core_limit(const std::string& root = "");
/// Returns the cores that this process may use, by its affinity and by that quota.
[[nodiscard]] std::uint64_t usable_cores(const std::string& root = "");

}  // namespace cairn::port
