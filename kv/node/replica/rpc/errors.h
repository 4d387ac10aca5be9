// The refusals that tell a caller to try again, and how soon.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "cairn/kv/error.h"

namespace cairn::kv {

[[nodiscard]] inline Error try_again(Errc code, std::string detail, std::uint32_t after_ms) {
  Error error(code, std::move(detail));
  error.retry_after_ms = after_ms;
  return error;
}

[[nodiscard]] inline Error no_leader(
    std::string detail = "the partition has no leader that this node can reach") {
  return try_again(Errc::kNoLeader, std::move(detail), 500);
}

[[nodiscard]] inline Error no_deciding_leader() {
  return no_leader("no leader that decides about it can be reached");
}

/// `decider` names the partition that the transaction waits for, and may be empty.
[[nodiscard]] inline Error still_undecided(const std::string& decider) {
  return no_leader(decider.empty()
                       ? "undecided transactions hold one of the keys: try again"
                       : "an undecided transaction holds one of the keys, and waits for " + decider)
      .because(ErrorReason::kUndecided);
}

/// The error for a paginated scan whose pinned snapshot is gone. A client sees it only if its scan
/// has lost several snapshots in a row.
[[nodiscard]] inline Error pin_is_gone() {
  return Error(Errc::kTimeout, "the moment of the list is no longer kept")
      .because(ErrorReason::kPinGone);
}

[[nodiscard]] inline Error overloaded(std::string detail) {
  return try_again(Errc::kOverloaded, std::move(detail), 100);
}

[[nodiscard]] inline Error no_disk_space(std::string detail) {
  return try_again(Errc::kDiskFull, std::move(detail), 1000);
}

}  // namespace cairn::kv
