#include "tools/lib/status/placement_notes.h"

#include <algorithm>
#include <map>
#include <vector>

#include "kv/command/requests/health.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools {
namespace {

namespace json = boost::json;

/// With two partitions for each node, all hold and lead equally many.
constexpr std::size_t kAdvisedForEachNode = 2;

using NodeIds = std::vector<std::uint64_t>;
using ReplicasByNode = std::map<std::uint64_t, std::size_t>;

NodeIds ids_in(const json::object& object, std::string_view name) {
  NodeIds ids;
  for (const auto& value : json_array(object, name))
    if (value.is_int64()) ids.push_back(static_cast<std::uint64_t>(value.get_int64()));
  return ids;
}

void add_voting_nodes(const json::object& object, std::string_view name, ReplicasByNode& held) {
  for (const json::object& node : json_objects(object, name)) {
    const std::string membership = json_text(node, "membership");
    if (json_text(node, "learner") != "true" && membership != "leaving" &&
        membership != "removed" && json_text(node, "vacated") != "true")
      held[json_number(node, "id")] = 0;
  }
}

std::string advice_for(ReplicasByNode held, const std::vector<NodeIds>& partitions,
                       const json::object& cluster) {
  // Zones of different sizes load their nodes unevenly with any number of partitions.
  const bool zoned = has_zones(cluster);
  const std::size_t advised = kAdvisedForEachNode * held.size();
  std::size_t most = 0, idle = 0, most_of_idle = 0;
  for (const NodeIds& voters : partitions)
    for (const std::uint64_t node : voters) most = std::max(most, ++held[node]);
  if (most == 0 || partitions.size() >= advised) return "";
  std::string names;
  for (const auto& [node, replicas] : held) {
    if (2 * replicas > most || (zoned && replicas > 0)) continue;
    names += (idle++ == 0 ? "" : ", ") + std::to_string(node);
    most_of_idle = std::max(most_of_idle, replicas);
  }
  if (idle == 0) return "";
  return (idle == 1 ? "node " + names + " holds " : "nodes " + names + " hold ") +
         (most_of_idle == 0 ? "no keys" : "few of the keys") + ": kvctl partitions " +
         std::to_string(advised) + " would use all nodes";
}

}  // namespace

bool has_zones(const json::object& cluster) {
  return std::ranges::any_of(json_objects(cluster, "nodes"), [](const json::object& node) {
    return !json_text(node, "zone").empty();
  });
}

std::string advice_on_partitions(const json::object& cluster) {
  ReplicasByNode held;
  add_voting_nodes(cluster, "nodes", held);
  std::vector<NodeIds> partitions;
  for (const json::object& partition : json_objects(cluster, "partitions"))
    partitions.push_back(ids_in(partition, "wanted"));
  return advice_for(held, partitions, cluster);
}

std::string advice_on_partitions(const json::object& cluster, const json::object& change,
                                 const json::object& plan) {
  ReplicasByNode held;
  add_voting_nodes(cluster, "nodes", held);
  add_voting_nodes(change, "add", held);
  std::vector<NodeIds> partitions;
  for (const json::object& group : json_objects(plan, "partitions"))
    if (json_text(group, "id") != "metadata" &&
        partitions.size() < json_array(cluster, "partitions").size())
      partitions.push_back(ids_in(group, "voters_after"));
  return advice_for(held, partitions, cluster);
}

std::vector<std::string> notes_on_learners(const json::object& cluster) {
  const auto partitions = json_objects(cluster, "partitions");
  ReplicasByNode held;
  for (const json::object& partition : partitions)
    for (const json::object& replica : json_objects(partition, "replicas"))
      ++held[json_number(replica, "node")];
  const auto nodes = json_objects(cluster, "nodes");
  const auto members = std::ranges::count_if(
      nodes, [](const json::object& node) { return json_text(node, "membership") != "removed"; });
  std::vector<std::string> notes;
  for (const json::object& node : nodes) {
    const std::size_t count = held[json_number(node, "id")];
    if (json_text(node, "learner") == "true" && json_text(node, "membership") == "active" &&
        count < partitions.size())
      notes.push_back("learner " + json_text(node, "id") + " holds only " + std::to_string(count) +
                      " of " + std::to_string(partitions.size()) +
                      " partitions, so it is no complete standby: kvctl replicas " +
                      std::to_string(members) + " gives every node all of them");
  }
  return notes;
}

std::string warning_on_zones(const json::object& cluster, const json::object& change,
                             const json::object& plan) {
  if (!change.contains("zones") && !has_zones(cluster)) return "";
  std::map<std::uint64_t, std::string> zones;
  for (const auto& nodes : {json_objects(cluster, "nodes"), json_objects(change, "zones")})
    for (const json::object& node : nodes)
      zones[json_number(node, "id")] = json_text(node, "zone", "node " + json_text(node, "id"));
  for (const json::object& group : json_objects(plan, "partitions"))
    if (kv::health::spare_zones(ids_in(group, "voters_after"), zones) == 0)
      return "the loss of one zone can stop the cluster: it takes three zones to survive that";
  return "";
}

std::string warnings_text(const json::object& plan) {
  std::string text;
  for (const json::value& warning : json_array(plan, "warnings"))
    if (warning.is_string())
      text += "warning: " + printable(std::string(warning.get_string())) + "\n";
  return text;
}

}  // namespace cairn::tools
