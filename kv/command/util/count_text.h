// Formats a count with its noun, for messages.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::kv {

/// Returns "1 key" or "2 keys".
[[nodiscard]] inline std::string count_text(std::uint64_t count, std::string_view thing) {
  return std::to_string(count) + ' ' + std::string(thing) + (count == 1 ? "" : "s");
}

}  // namespace cairn::kv
