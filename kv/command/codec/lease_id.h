// A lease's id names its home: the partition that granted it. So any node can route a request for
// the lease without asking another.
#pragma once

#include <cstdint>

#include "cairn/kv/item.h"

namespace cairn::kv {

inline constexpr unsigned kLeaseHomeBits = 12;

/// Builds a lease's id. Drops the revision's highest bits, so the id is positive as an int64 too.
[[nodiscard]] constexpr LeaseId lease_id(Revision granted, std::uint32_t home) {
  return ((granted << kLeaseHomeBits) | home) & (~LeaseId{0} >> 1);
}

[[nodiscard]] constexpr std::uint32_t home_of(LeaseId id) {
  return static_cast<std::uint32_t>(id & ((LeaseId{1} << kLeaseHomeBits) - 1));
}

/// Returns the partition that granted the lease. With one partition, a client may choose any id.
[[nodiscard]] constexpr std::uint32_t home_of(LeaseId id, std::uint32_t partitions) {
  return partitions == 1 ? 0 : home_of(id);
}

/// Returns the Raft group of a partition without consulting a map. The group is the same in every
/// map, and a lease may have a branch in a group that is not in the map.
[[nodiscard]] constexpr std::uint32_t partition_group(std::uint32_t partition) {
  return partition + 1;
}
[[nodiscard]] constexpr std::uint32_t partition_in(std::uint32_t group) {
  return group - 1;
}

}  // namespace cairn::kv
