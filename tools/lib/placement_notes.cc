#include "tools/lib/placement_notes.h"

#include <algorithm>
#include <map>
#include <vector>

#include "tools/lib/cluster_page.h"
#include "tools/lib/json_view.h"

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
    if (json_text(node, "learner") != "true" && membership != "leaving" && membership != "removed")
      held[json_number(node, "id")] = 0;
  }
}

std::string advice_for(ReplicasByNode held, const std::vector<NodeIds>& partitions,
                       const json::object& cluster) {
  // Zones of different sizes load their nodes unevenly with any number of partitions.
  const bool zoned = zone_failures_tolerated(cluster).has_value();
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

/// `zones` has the nodes that are up.
std::uint64_t spare_zones(const NodeIds& voters,
                          const std::map<std::uint64_t, std::string>& zones) {
  std::map<std::string, std::size_t> votes;
  for (const std::uint64_t node : voters)
    if (zones.contains(node)) ++votes[zones.at(node)];
  std::vector<std::size_t> sizes;
  sizes.reserve(votes.size());
  for (const auto& [zone, count] : votes) sizes.push_back(count);
  std::ranges::sort(sizes);
  // At worst the smallest zones are left.
  std::size_t needed = 0;
  for (std::size_t left = 0; needed < sizes.size() && 2 * left <= voters.size(); ++needed)
    left += sizes[needed];
  return sizes.size() - needed;
}

}  // namespace

std::optional<std::uint64_t> zone_failures_tolerated(const json::object& cluster) {
  std::map<std::uint64_t, std::string> zones;
  bool zoned = false;
  for (const json::object& node : json_objects(cluster, "nodes")) {
    zoned = zoned || !json_text(node, "zone").empty();
    if (const std::string state = json_text(node, "state"); state == "up" || state == "self")
      zones[json_number(node, "id")] = json_text(node, "zone", "node " + json_text(node, "id"));
  }
  if (!zoned) return std::nullopt;
  std::uint64_t least = spare_zones(ids_in(cluster, "metadata_nodes"), zones);
  for (const char* const list : {"partitions", "emptied"}) {
    for (const json::object& partition : json_objects(cluster, list)) {
      NodeIds voters;
      for (const json::object& replica : json_objects(partition, "replicas"))
        if (json_text(replica, "role") != "learner") voters.push_back(json_number(replica, "node"));
      least = std::min(least, spare_zones(voters, zones));
    }
  }
  return least;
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

std::string warning_on_zones(const json::object& cluster, const json::object& change,
                             const json::object& plan) {
  if (!change.contains("zones") && !zone_failures_tolerated(cluster)) return "";
  std::map<std::uint64_t, std::string> zones;
  for (const auto& nodes : {json_objects(cluster, "nodes"), json_objects(change, "zones")})
    for (const json::object& node : nodes)
      zones[json_number(node, "id")] = json_text(node, "zone", "node " + json_text(node, "id"));
  for (const json::object& group : json_objects(plan, "partitions"))
    if (spare_zones(ids_in(group, "voters_after"), zones) == 0)
      return "the loss of one zone can stop the cluster: it takes three zones to survive that";
  return "";
}

std::string resharding_text(const json::object& resharding) {
  std::string text = "the number of partitions changes to " + json_text(resharding, "to") + ": " +
                     json_text(resharding, "percent") + " % done";
  if (const json::object move = json_part(resharding, "move"); !move.empty()) {
    text +=
        "; keys move from partition " + json_text(move, "from") + " to " + json_text(move, "to");
    if (const auto bytes = json_number(move, "bytes")) text += ", " + size_text(bytes) + " so far";
  }
  const std::string obstacle = json_text(resharding, "obstacle");
  return obstacle.empty() ? text : text + "; it waits: " + obstacle;
}

}  // namespace cairn::tools
