#include "tools/lib/status/cluster_page.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <utility>

#include "kv/command/util/count_text.h"
#include "tools/lib/status/placement_notes.h"
#include "tools/lib/status/status_json.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools {
namespace {

namespace json = boost::json;

std::vector<kv::NodeStatus> statuses_of(const std::vector<AskedNode>& nodes) {
  std::vector<kv::NodeStatus> statuses;
  for (const AskedNode& node : nodes)
    if (node.error.empty()) statuses.push_back(status_in(node.status));
  return statuses;
}

/// The longest that the node has been behind in any partition; of those that lead there.
std::string lag_of(std::uint64_t id, const std::vector<kv::NodeStatus>& statuses) {
  std::chrono::milliseconds longest{0};
  for (const kv::NodeStatus& status : statuses)
    for (const kv::LedPartition& led : status.leads)
      for (const kv::ReplicaStatus& replica : led.replicas)
        if (replica.node == id) longest = std::max(longest, replica.behind_for);
  return age_text(longest.count());
}

std::vector<std::string> row_of(const AskedNode& node, const std::string& lag) {
  const std::string id = std::to_string(node.id);
  if (!node.error.empty()) {
    const bool is_up = node.link == "up" || node.link == "self";
    return {id, is_up ? "no status" : node.link, "-", lag, "-", "-", "-", "-", "-", "-"};
  }
  const kv::NodeStatus status = status_in(node.status);
  const char* const readiness = status.not_ready.empty() ? "ready" : "not ready";
  const auto if_known = [&](const std::string& text) {
    return kv::health::lacks_data(status) ? "-" : text;
  };
  return {id,
          status.draining ? "drained" : readiness,
          std::to_string(std::ranges::count(status.leads, false, &kv::LedPartition::metadata)),
          lag,
          status.disk.full ? "full" : if_known(size_text(status.disk.free_bytes)),
          if_known(size_text(status.disk.database_bytes)),
          kv::health::clock_text(status.clock_offset.count()),
          age_text(status.running_for.count()),
          printable(status.version),
          if_known(std::to_string(status.feature_level))};
}

/// Lists the longest round trips, each as the quicker of its two ends has measured it.
std::string round_trips_text(const std::vector<kv::NodeStatus>& statuses) {
  constexpr std::size_t kListedMax = 10;
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::chrono::microseconds> links;
  for (const kv::NodeStatus& status : statuses) {
    for (const kv::PeerStatus& peer : status.peers) {
      if (!peer.up || peer.round_trip.count() <= 0) continue;
      auto& known =
          links.try_emplace(std::minmax(status.node, peer.node), peer.round_trip).first->second;
      known = std::min(known, peer.round_trip);
    }
  }
  std::multimap<std::chrono::microseconds, std::string, std::greater<>> longest;
  for (const auto& [ends, trip] : links)
    longest.emplace(trip, std::to_string(ends.first) + "-" + std::to_string(ends.second));
  std::string text;
  std::size_t listed = 0;
  for (const auto& [trip, ends] : longest) {
    if (listed++ == kListedMax) return text + ", and shorter ones\n";
    const auto tenths = (trip.count() + 99) / 100;
    text += (text.empty() ? "\nround trips between nodes: " : ", ") + ends + " " +
            std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " ms";
  }
  return text.empty() ? text : text + "\n";
}

bool has_cluster(const ClusterPage& page) {
  return page.cluster_id.find_first_not_of('0') != std::string::npos;
}

/// Says whether the page is that of a node that takes no part in its cluster at present.
bool is_from_outside(const ClusterPage& page) {
  return has_cluster(page) && page.partitions == 0;
}

}  // namespace

ClusterPage make_cluster_page(const json::object& cluster, std::vector<AskedNode> nodes) {
  std::map<std::uint64_t, std::string> errors;
  for (const AskedNode& node : nodes)
    if (!node.error.empty()) errors[node.id] = node.error;
  const kv::ClusterView view = cluster_in(cluster);
  kv::health::Report report = kv::health::assess(view, statuses_of(nodes), errors);
  ClusterPage page;
  page.cluster_id = view.cluster_id;
  page.view = view;
  page.partitions = kv::health::is_of_removed_node(view) ? 0 : view.partitions.size();
  page.nodes = std::move(nodes);
  if (is_from_outside(page))
    for (AskedNode& node : page.nodes)
      if (node.link == "down") node.link = "unknown";
  page.failures_tolerated = report.failures_tolerated;
  page.zone_failures_tolerated = report.zone_failures_tolerated;
  page.undecided = report.undecided;
  page.oldest_undecided_ms = report.oldest_undecided_ms;
  for (kv::health::Finding& finding : report.findings)
    (finding.severity == kv::health::Severity::kNotice ? page.notes : page.problems)
        .push_back(std::move(finding.text));
  if (view.resharding)
    page.resharding = json_part(cluster, "resharding");
  else if (std::string advice = advice_on_partitions(cluster); !advice.empty())
    page.notes.push_back(std::move(advice));
  for (std::string& note : notes_on_learners(cluster)) page.notes.push_back(std::move(note));
  return page;
}

std::string page_text(const ClusterPage& page) {
  std::string out =
      has_cluster(page) ? "cluster " + printable(page.cluster_id) + ": " : "no cluster: ";
  out += page.healthy() ? "healthy" : kv::count_text(page.problems.size(), "problem");
  const std::string partitions = "; " + kv::count_text(page.partitions, "partition") + ", ";
  if (is_from_outside(page))
    out += "; its state is not known here";
  else if (page.failures_tolerated < 0)
    out += partitions + "not all of them have a majority";
  else
    out += partitions + std::to_string(page.failures_tolerated) + " more " +
           (page.failures_tolerated == 1 ? "node" : "nodes") + " may fail";
  if (const auto zones = page.zone_failures_tolerated)
    out += "; " + kv::count_text(*zones, "zone") + " may fail";
  out += "\n";
  for (const std::string& problem : page.problems) out += "  ! " + printable(problem) + "\n";
  for (const std::string& note : page.notes) out += "  - " + printable(note) + "\n";
  TextTable table({"NODE", "STATE", "LEADS", "BEHIND", "DISK FREE", "DATABASE", "CLOCK", "RUNS FOR",
                   "VERSION", "LEVEL"});
  const std::vector<kv::NodeStatus> statuses = statuses_of(page.nodes);
  for (const AskedNode& node : page.nodes) table.add(row_of(node, lag_of(node.id, statuses)));
  return out + "\n" + table.text() + round_trips_text(statuses);
}

std::string users_text(const ClusterPage& page) {
  constexpr std::string_view kOfUser = " of user ";
  std::map<std::pair<std::string, std::string>, std::uint64_t> most;
  for (const AskedNode& node : page.nodes) {
    const json::object counts = json_part(node.status, "counts");
    for (const auto& count : counts) {
      const std::string name(count.key());
      const std::size_t at = name.find(kOfUser);
      if (at == std::string::npos) continue;
      std::uint64_t& held = most[{name.substr(at + kOfUser.size()), name.substr(0, at)}];
      held = std::max(held, json_number(counts, name));
    }
  }
  TextTable table({"USER", "RESOURCE", "MOST ON A NODE"});
  for (const auto& [who, held] : most)
    table.add({printable(who.first), printable(who.second),
               who.second.starts_with("bytes") ? size_text(held) : std::to_string(held)});
  return most.empty() ? std::string() : "\n" + table.text();
}

json::object page_json(const ClusterPage& page) {
  json::array problems(page.problems.begin(), page.problems.end());
  json::array notes(page.notes.begin(), page.notes.end());
  json::array nodes;
  for (const AskedNode& node : page.nodes) {
    json::object one{{"id", node.id},
                     {"http", node.http},
                     {"peer", node.peer},
                     {"state", node.link},
                     {"membership", node.membership},
                     {"error", nullptr},
                     {"status", nullptr}};
    if (node.error.empty())
      one["status"] = node.status;
    else
      one["error"] = node.error;
    nodes.push_back(std::move(one));
  }
  return {
      {"cluster_id", page.cluster_id},
      {"healthy", page.healthy()},
      {"failures_tolerated", page.failures_tolerated},
      {"partitions", page.partitions},
      {"problems", std::move(problems)},
      {"notes", std::move(notes)},
      {"nodes", std::move(nodes)},
      {"undecided", page.undecided},
      {"oldest_undecided_ms", page.oldest_undecided_ms},
      {"zone_failures_tolerated",
       page.zone_failures_tolerated ? json::value(*page.zone_failures_tolerated) : json::value()},
      {"resharding", page.resharding}};
}

}  // namespace cairn::tools
