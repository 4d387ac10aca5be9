// The result of compacting one key range of the database on demand.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace cairn::kv {

struct CompactionStep {
  std::optional<std::string> next;  // what to pass to the next step; none after the last step
  std::uint64_t bytes_before = 0;   // size of all tables and value files before the step
  std::uint64_t bytes_after = 0;    // their size after the step
  std::uint64_t bytes_left = 0;     // what this step could not free or move
};

}  // namespace cairn::kv
