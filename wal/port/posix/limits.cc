#include "wal/port/limits.h"

#include <algorithm>
#include <thread>

namespace cairn::port {

std::optional<std::uint64_t> memory_limit(const std::string& /*root*/) {
  return std::nullopt;
}

std::optional<std::uint64_t> core_limit(const std::string& /*root*/) {
  return std::nullopt;
}

std::uint64_t usable_cores(const std::string& /*root*/) {
  return std::max(1u, std::thread::hardware_concurrency());
}

}  // namespace cairn::port
