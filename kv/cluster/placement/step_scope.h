// The part of the hash circle that a step of a prefix delete covered. It is stored in the step's
// Answer::record, so a retry learns what the first attempt covered. Nothing is stored under the
// cluster's initial partition map.
#pragma once

#include <cstdint>
#include <optional>

#include "kv/cluster/placement/partition_map.h"

namespace cairn::kv {

struct StepScope {
  std::uint32_t map_epoch = PartitionMap::kFoundingEpoch;
  std::uint32_t group_epoch = PartitionMap::kFoundingEpoch;
  /// How many hash values the group owned, modulo 2^64. Unset if it owned its initial range.
  std::optional<std::uint64_t> positions{};

  friend void plain_fields(auto& f, OfType<StepScope> auto& x) {
    f(x.map_epoch, x.group_epoch, x.positions);
  }
};

}  // namespace cairn::kv
