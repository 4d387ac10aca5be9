// What the users of one group hold, as other threads see it.
#pragma once

#include <array>
#include <cstdint>
#include <map>

#include "kv/command/holdings.h"

namespace cairn::kv {

/// Counts refusals by kind and bound.
using HoldingRefusals =
    std::array<std::array<std::uint64_t, kHoldingBoundNames.size()>, kHoldingKinds.size()>;

struct HoldingsReport {
  HoldingLimits limits{};
  HoldingAmounts total{};
  /// The room that all share. That of idempotency keys comes with each command, and is 0 here.
  HoldingAmounts room{};
  std::map<std::uint64_t, HoldingAmounts> by_principal{};  // only if it was asked for
  bool counting = false;              // Records that are older than the table are not all counted.
  std::uint64_t first_expiry_ms = 0;  // No idempotency record expires earlier; 0 if there is none.
  HoldingRefusals refused{};          // since the engine was opened
};

}  // namespace cairn::kv
