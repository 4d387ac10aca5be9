#include "kv/native_protocol/routing.h"

#include <string_view>
#include <variant>

#include "kv/command/codec/lease_id.h"
#include "kv/command/requests/traits.h"

namespace cairn::kv::door {
namespace {

std::uint32_t partition_of_key(std::string_view key, const ClusterMap& map) {
  return map.partition_map.partition_of(key);
}

}  // namespace

std::uint32_t partition_for(const Request& request, const ClusterMap& map) {
  if (const auto* command = std::get_if<Command>(&request.body)) {
    if (!command->operations.empty()) return partition_of_key(command->operations.front().key, map);
    return command->requirements.empty() ? 0
                                         : partition_of_key(command->requirements.front().key, map);
  }
  // Route a get at a past revision like a scan, since a scan may have pinned the revision there.
  if (const auto* get = std::get_if<Get>(&request.body))
    return get->read.revision == 0 ? partition_of_key(get->key, map) : 0;
  if (const auto* open = std::get_if<OpenSession>(&request.body)) return open->partition;
  return 0;
}

std::uint32_t partition_for(const kv::Request& request, const ClusterMap& map) {
  const RoutingKey to = routing_key_of(request);
  if (to.kind == RoutingKey::Kind::kKey) return partition_of_key(to.key, map);
  const std::uint64_t named = to.kind == RoutingKey::Kind::kLease       ? home_of(to.id)
                              : to.kind == RoutingKey::Kind::kPartition ? to.id
                                                                        : 0;
  return named < map.partitions.size() ? static_cast<std::uint32_t>(named) : 0;
}

}  // namespace cairn::kv::door
