// A copy of one group's per-user resource counts, for threads other than the apply thread.
#pragma once

#include <array>
#include <cstdint>
#include <map>

#include "kv/command/codec/holdings.h"

namespace cairn::kv {

/// Counts refusals by kind and bound.
using HoldingRefusals =
    std::array<std::array<std::uint64_t, kHoldingBoundNames.size()>, kHoldingKinds.size()>;

struct HoldingsReport {
  HoldingLimits limits{};
  HoldingAmounts total{};
  /// The capacity that all users share; 0 for idempotency keys, whose limit is in each command.
  HoldingAmounts room{};
  std::map<std::uint64_t, HoldingAmounts> by_principal{};  // only if it was asked for
  bool counting = false;  // Records that predate the holdings table are still being counted.
  std::uint64_t first_expiry_ms = 0;  // the earliest expiry of an idempotency record, or 0
  HoldingRefusals refused{};          // since the engine was opened
};

}  // namespace cairn::kv
