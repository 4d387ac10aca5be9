// Divides a quota among the partitions of its prefix.
#pragma once

#include <cstddef>
#include <vector>

#include "kv/command/codec/quota_command.h"

namespace cairn::kv {

/// A partition's request for a larger part of a quota.
struct ShareClaim {
  std::size_t partition = 0;  // an index into `used`
  Volume growth{};
};

[[nodiscard]] Volume sum_of(const std::vector<Volume>& volumes);

/// Returns each partition's share. The shares add up to the limit, or are 0 for a measure of which
/// more than the limit is used. Claims are met in order while there is room. Half of what is left
/// goes to the claimants and half to all, so that each round at least halves the room that is free.
[[nodiscard]] std::vector<Volume> divide_quota(const Volume& limit, const std::vector<Volume>& used,
                                               const std::vector<ShareClaim>& claims);

}  // namespace cairn::kv
