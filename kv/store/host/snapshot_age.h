// The warning for a program that has held a Snapshot or an iterator for long, perhaps by mistake.
// That keeps old values on the disk, and the store never ends one because of its age.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "cairn/kv/status.h"

namespace cairn::kv {

[[nodiscard]] inline std::optional<NodeWarning> snapshot_age_warning(std::chrono::nanoseconds age) {
  const auto minutes = std::chrono::floor<std::chrono::minutes>(age);
  if (minutes < std::chrono::minutes{5}) return std::nullopt;
  return NodeWarning{"the program's oldest snapshot or iterator is " +
                     std::to_string(minutes.count()) +
                     " minutes old, and keeps overwritten and deleted values on the disk: destroy "
                     "it once it is no longer needed"};
}

}  // namespace cairn::kv
