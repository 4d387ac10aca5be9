// Which part of the hash circle a step of a prefix delete has worked on. It stands in the step's
// Answer::record, so a repeat learns how things were the first time. A step that went by the
// founding map has none.
#pragma once

#include <cstdint>
#include <optional>

#include "kv/cluster/placement/partition_map.h"

namespace cairn::kv {

struct StepScope {
  std::uint32_t map_epoch = PartitionMap::kFoundingEpoch;
  std::uint32_t group_epoch = PartitionMap::kFoundingEpoch;
  /// The number of positions that the group owned, modulo 2^64, unless they were its founding ones.
  std::optional<std::uint64_t> positions{};

  friend void plain_fields(auto& f, OfType<StepScope> auto& x) {
    f(x.map_epoch, x.group_epoch, x.positions);
  }
};

}  // namespace cairn::kv
