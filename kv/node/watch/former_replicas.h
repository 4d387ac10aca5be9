// What a node keeps of replicas that have left it, so that it can still read their events.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "cairn/kv/item.h"
#include "kv/command/util/bytes.h"
#include "raft/types.h"

namespace cairn::kv {

struct FormerReplica {
  Revision head = 0;
  std::string ownership{};  // encode_ownership(), or empty if the group had none
};
using FormerReplicas = std::map<raft::GroupId, FormerReplica>;

[[nodiscard]] inline std::string encode_former_replicas(const FormerReplicas& replicas) {
  std::string bytes;
  for (const auto& [group, replica] : replicas) {
    append_le<std::uint32_t>(bytes, group);
    append_le(bytes, replica.head);
    append_sized(bytes, replica.ownership);
  }
  return bytes;
}

/// Returns an empty map if the bytes are damaged.
[[nodiscard]] inline FormerReplicas decode_former_replicas(std::string_view bytes) {
  FormerReplicas replicas;
  ByteReader in(bytes);
  while (in.ok() && !in.done()) {
    FormerReplica& replica = replicas[in.le<std::uint32_t>()];
    replica.head = in.le<Revision>();
    replica.ownership = in.sized();
  }
  return in.ok() ? replicas : FormerReplicas();
}

}  // namespace cairn::kv
