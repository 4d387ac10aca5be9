// The result of compacting one key range of the database on demand.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace cairn::kv {

struct CompactionStep {
  std::optional<std::string> next;  // where the next step begins; none after the last step
  std::uint64_t bytes_before = 0;   // size of all tables and value files before the step
  std::uint64_t bytes_after = 0;    // their size after the step
};

}  // namespace cairn::kv
