#include "kv/door/routing.h"

#include <string_view>
#include <variant>

#include "kv/command/lease_id.h"

namespace cairn::kv::door {
namespace {

std::uint32_t partition_of_key(std::string_view key, const ClusterMap& map) {
  return map.partition_map.partition_of(key);
}

std::string_view first_key(const Txn& txn) {
  if (!txn.conditions.empty()) return txn.conditions.front().key;
  if (!txn.then.empty()) return txn.then.front().key;
  return txn.otherwise.empty() ? std::string_view() : txn.otherwise.front().key;
}

std::string_view first_key(const WatchOptions& watch) {
  if (!watch.key.empty()) return watch.key;
  return watch.prefix.empty() ? watch.start : watch.prefix;
}

}  // namespace

std::uint32_t partition_for(const Request& request, const ClusterMap& map) {
  if (const auto* command = std::get_if<Command>(&request.body)) {
    if (!command->operations.empty()) return partition_of_key(command->operations.front().key, map);
    return command->requirements.empty() ? 0
                                         : partition_of_key(command->requirements.front().key, map);
  }
  if (const auto* get = std::get_if<Get>(&request.body)) return partition_of_key(get->key, map);
  if (const auto* open = std::get_if<OpenSession>(&request.body)) return open->partition;
  return 0;
}

std::uint32_t partition_for(const kv::Request& request, const ClusterMap& map) {
  if (const auto* txn = std::get_if<Txn>(&request)) return partition_of_key(first_key(*txn), map);
  if (const auto* lock = std::get_if<LockRequest>(&request))
    return partition_of_key(lock->name, map);
  if (const auto* events = std::get_if<EventsRequest>(&request))
    return partition_of_key(first_key(events->watch), map);
  const auto* lease = std::get_if<LeaseRequest>(&request);
  if (lease == nullptr) return 0;
  if (lease->action == LeaseRequest::Action::kGrant) return partition_of_key(lease->near, map);
  return home_of(lease->id) < map.partitions.size() ? home_of(lease->id) : 0;
}

}  // namespace cairn::kv::door
