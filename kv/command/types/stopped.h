// The error of a store or client that its own program has stopped.
#pragma once

#include <string>
#include <utility>

#include "cairn/kv/error.h"

namespace cairn::kv {

[[nodiscard]] inline Error stopped_for_good(std::string detail) {
  return Error(Errc::kShuttingDown, std::move(detail)).because(ErrorReason::kStopped);
}

}  // namespace cairn::kv
