#include "tools/lib/status/status_json.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/lib/text/json_view.h"

namespace cairn::tools {
namespace {

using JsonObject = boost::json::object;

std::int64_t signed_member(const JsonObject& object, std::string_view name) {
  const boost::json::value* const value = object.if_contains(name);
  return value != nullptr && value->is_int64() ? value->get_int64() : 0;
}

std::uint32_t small_member(const JsonObject& object, std::string_view name) {
  return static_cast<std::uint32_t>(json_number(object, name));
}

std::chrono::milliseconds time_member(const JsonObject& object, std::string_view name) {
  return std::chrono::milliseconds{signed_member(object, name)};
}

/// Reads milliseconds that may have a fraction.
std::chrono::microseconds fine_time_member(const JsonObject& object, std::string_view name) {
  constexpr double kMillisecondsMax = 1e9;
  const boost::json::value* const value = object.if_contains(name);
  const double ms = value != nullptr && value->is_number() ? value->to_number<double>() : 0;
  return std::chrono::microseconds{std::llround(std::clamp(ms, 0.0, kMillisecondsMax) * 1000)};
}

bool flag_member(const JsonObject& object, std::string_view name) {
  return json_text(object, name) == "true";
}

std::vector<std::string> texts_member(const JsonObject& object, std::string_view name) {
  std::vector<std::string> texts;
  for (const auto& value : json_array(object, name))
    if (value.is_string()) texts.emplace_back(value.get_string());
  return texts;
}

kv::PartitionView partition_in(const JsonObject& one) {
  kv::PartitionView view{.id = small_member(one, "id"),
                         .leader = json_number(one, "leader"),
                         .undecided = json_number(one, "undecided"),
                         .oldest_undecided_ms = json_number(one, "oldest_undecided_ms")};
  for (const JsonObject& replica : json_objects(one, "replicas"))
    view.replicas.push_back({.node = json_number(replica, "node"),
                             .state = json_text(replica, "state"),
                             .role = json_text(replica, "role"),
                             .diverged = flag_member(replica, "diverged")});
  return view;
}

kv::LedPartition led_in(const JsonObject& one) {
  kv::LedPartition led{.partition = small_member(one, "id"),
                       .metadata = json_text(one, "id") == "metadata",
                       .term = json_number(one, "term"),
                       .failures_tolerated = signed_member(one, "failures_tolerated")};
  for (const JsonObject& replica : json_objects(one, "replicas"))
    led.replicas.push_back({.node = json_number(replica, "node"),
                            .up = flag_member(replica, "up"),
                            .behind_for = time_member(replica, "behind_ms")});
  return led;
}

}  // namespace

kv::ClusterView cluster_in(const JsonObject& answer) {
  kv::ClusterView view{.epoch = json_number(answer, "epoch"),
                       .change_under_way = flag_member(answer, "change_under_way")};
  view.cluster_id = json_text(answer, "cluster_id");
  for (const JsonObject& node : json_objects(answer, "nodes"))
    view.nodes.push_back({.id = json_number(node, "id"),
                          .http = json_text(node, "http"),
                          .state = json_text(node, "state"),
                          .membership = json_text(node, "membership"),
                          .zone = json_text(node, "zone"),
                          .vacated = flag_member(node, "vacated"),
                          .stalled = flag_member(node, "stalled")});
  for (const JsonObject& one : json_objects(answer, "partitions"))
    view.partitions.push_back(partition_in(one));
  for (const JsonObject& one : json_objects(answer, "emptied"))
    view.emptied.push_back(partition_in(one));
  for (const auto& id : json_array(answer, "metadata_nodes"))
    if (id.is_int64()) view.metadata_nodes.push_back(static_cast<std::uint64_t>(id.get_int64()));
  if (const JsonObject change = json_part(answer, "resharding"); !change.empty())
    view.resharding = resharding_in(change);
  return view;
}

kv::NodeStatus status_in(const JsonObject& answer) {
  const JsonObject disk = json_part(answer, "disk"), backup = json_part(answer, "backup");
  kv::NodeStatus status{
      .node = json_number(answer, "node"),
      .version = json_text(answer, "version"),
      .not_ready = texts_member(answer, "reasons"),
      .draining = flag_member(answer, "draining"),
      .running_for = time_member(answer, "running_ms"),
      .clock_offset = time_member(answer, "clock_offset_ms"),
      .disk = {json_number(disk, "free_bytes"), json_number(disk, "total_bytes"),
               flag_member(disk, "full"), json_number(disk, "database_bytes")},
      .under_way = texts_member(answer, "under_way"),
      // A version that does not tell its feature level has the first.
      .feature_level = std::max(1U, small_member(answer, "feature_level")),
      .feature_level_offered = std::max(1U, small_member(answer, "feature_level_offered")),
      .backup = {.node = json_number(backup, "node"),
                 .file = json_bytes(backup, "file").value_or(""),
                 .bytes = json_number(backup, "bytes")},
      .backup_age = time_member(answer, "backup_age_ms"),
      .serves_etcd = flag_member(answer, "serves_etcd"),
      .saves_changes = flag_member(answer, "saves_changes"),
      .backup_lag = time_member(answer, "backup_lag_ms")};
  for (const JsonObject& peer : json_objects(answer, "peers"))
    status.peers.push_back({.node = json_number(peer, "node"),
                            .up = flag_member(peer, "up"),
                            .trouble = json_text(peer, "trouble"),
                            .round_trip = fine_time_member(peer, "round_trip_ms")});
  for (const JsonObject& led : json_objects(answer, "leads")) status.leads.push_back(led_in(led));
  for (const JsonObject& warning : json_objects(answer, "warnings"))
    status.warnings.push_back({json_text(warning, "text"), flag_member(warning, "urgent")});
  for (const JsonObject& healing : json_objects(answer, "healing"))
    status.healing.push_back({.text = json_text(healing, "text")});
  return status;
}

kv::ReshardingView resharding_in(const JsonObject& change) {
  kv::ReshardingView view{.to = small_member(change, "to"),
                          .percent = small_member(change, "percent"),
                          .obstacle = json_text(change, "obstacle")};
  if (const JsonObject move = json_part(change, "move"); !move.empty())
    view.move = {
        small_member(move, "from"), small_member(move, "to"), {}, json_number(move, "bytes")};
  return view;
}

}  // namespace cairn::tools
