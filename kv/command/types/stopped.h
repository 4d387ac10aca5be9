// The errors of a store or client that its own program has stopped, and of a removed member.
#pragma once

#include <string>
#include <utility>

#include "cairn/kv/error.h"

namespace cairn::kv {

[[nodiscard]] inline Error stopped_for_good(std::string detail) {
  return Error(Errc::kShuttingDown, std::move(detail)).because(ErrorReason::kStopped);
}

[[nodiscard]] inline Error removed_for_good() {
  Error error(Errc::kNoLeader, "this node was removed from the cluster: ask another");
  error.retry_after_ms = 500;  // for a remote client, which is not told the reason
  return std::move(error).because(ErrorReason::kRemoved);
}

}  // namespace cairn::kv
