// Which part of the hash circle a step of a prefix delete has worked on. It is stored in the step's
// Answer::record, so a repeat sees the scope of the first attempt. A step under the founding map
// stores none.
#pragma once

#include <cstdint>
#include <optional>

#include "kv/cluster/placement/partition_map.h"

namespace cairn::kv {

struct StepScope {
  std::uint32_t map_epoch = PartitionMap::kFoundingEpoch;
  std::uint32_t group_epoch = PartitionMap::kFoundingEpoch;
  /// How many positions the group owned, modulo 2^64. Empty if it owned its founding share.
  std::optional<std::uint64_t> positions{};

  friend void plain_fields(auto& f, OfType<StepScope> auto& x) {
    f(x.map_epoch, x.group_epoch, x.positions);
  }
};

}  // namespace cairn::kv
