#include "tools/lib/cluster_page.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <set>
#include <utility>

#include "tools/lib/json_view.h"
#include "tools/lib/placement_notes.h"
#include "tools/lib/text_table.h"

namespace cairn::tools {
namespace {

namespace json = boost::json;

constexpr std::int64_t kBehindMs = 10'000;
constexpr std::int64_t kUndecidedMs = 10'000;
constexpr std::int64_t kClockMs = 1'000;
constexpr double kDiskNearlyFull = 0.1;  // of it is free
constexpr std::size_t kListed = 8;

std::int64_t signed_number(const json::object& object, std::string_view name) {
  const json::value* const value = object.if_contains(name);
  return value != nullptr && value->is_number() ? value->to_number<std::int64_t>() : 0;
}

bool is_true(const json::object& object, std::string_view name) {
  return json_text(object, name) == "true";
}

std::string node_name(std::uint64_t id) {
  return "node " + std::to_string(id);
}

std::string clock_text(std::int64_t ms) {
  char text[32];
  std::snprintf(text, sizeof text, "%+.1f s", static_cast<double>(ms) / 1000);
  return std::abs(ms) < 50 ? "0 s" : text;
}

std::string partition_names(const std::vector<std::string>& ids) {
  std::string out = ids.size() == 1 ? "partition " : "partitions ";
  for (std::size_t i = 0; i < std::min(ids.size(), kListed); ++i) out += (i ? ", " : "") + ids[i];
  return ids.size() > kListed ? out + " and " + std::to_string(ids.size() - kListed) + " more"
                              : out;
}

// --- what is wrong -----------------------------------------------------------------------------

/// Returns why another node refuses this one, or `otherwise` if none does.
std::string refusal_or(const ClusterPage& page, std::uint64_t id, const std::string& otherwise) {
  for (const AskedNode& other : page.nodes) {
    for (const auto& peer : json_array(other.status, "peers")) {
      if (!peer.is_object() || json_number(peer.get_object(), "node") != id) continue;
      std::string trouble = json_text(peer.get_object(), "trouble");
      if (trouble.starts_with("refused: ")) return trouble;
    }
  }
  return otherwise;
}

void judge_node(const AskedNode& node, ClusterPage& page) {
  const std::string who = node_name(node.id);
  if (!node.error.empty()) {
    const std::string door = node.http.empty() ? "it has no HTTP address" : node.error;
    if (node.link == "up" || node.link == "self")
      page.problems.push_back(who + " is up, but gives no status here: " + door);
    else
      page.problems.push_back(who + " is " + refusal_or(page, node.id, node.link + ": " + door));
    return;
  }
  if (is_true(node.status, "draining"))
    page.notes.push_back(who + " is drained; kvctl drain " + std::to_string(node.id) +
                         " --undo ends that");
  for (const auto& reason : json_array(node.status, "reasons"))
    if (reason.is_string() && !reason.get_string().starts_with("draining"))
      page.problems.push_back(who + " is not ready: " + std::string(reason.get_string()));
  const json::object disk = json_part(node.status, "disk");
  const std::uint64_t free = json_number(disk, "free_bytes");
  const std::uint64_t total = json_number(disk, "total_bytes");
  if (!is_true(disk, "full") && double(free) < kDiskNearlyFull * double(total))
    page.problems.push_back(who + "'s disk has only " + size_text(free) + " of " +
                            size_text(total) + " left");
  const std::int64_t clock = signed_number(node.status, "clock_offset_ms");
  if (std::abs(clock) > kClockMs)
    page.problems.push_back(who + "'s clock is off by " + clock_text(clock) + ": set it by NTP");
  for (const auto& what : json_array(node.status, "under_way"))
    if (what.is_string() && what.get_string() != "drains")
      page.notes.push_back(who + " " + std::string(what.get_string()));
}

/// What several nodes say alike is shown once.
void judge_warnings(ClusterPage& page) {
  std::map<std::pair<bool, std::string>, std::string> nodes;
  for (const AskedNode& node : page.nodes) {
    for (const auto& value : json_array(node.status, "warnings")) {
      if (!value.is_object()) continue;
      const json::object& warning = value.get_object();
      std::string& list = nodes[{is_true(warning, "urgent"), json_text(warning, "text")}];
      list += (list.empty() ? "" : ", ") + node_name(node.id);
    }
  }
  for (const auto& [warning, list] : nodes) {
    const auto& [urgent, text] = warning;
    if (urgent)
      page.problems.push_back(list + ": " + text);
    else
      page.notes.push_back("warning: " + list + ": " + text);
  }
}

void judge_led(const json::object& led, ClusterPage& page) {
  const std::string id = json_text(led, "id");
  const std::string name = id == "metadata" ? "the metadata group" : "partition " + id;
  for (const auto& value : json_array(led, "replicas")) {
    if (!value.is_object()) continue;
    const json::object& replica = value.get_object();
    const std::int64_t behind = signed_number(replica, "behind_ms");
    if (is_true(replica, "up") && behind > kBehindMs)
      page.problems.push_back(node_name(json_number(replica, "node")) + " has been behind in " +
                              name + " for " + age_text(behind));
  }
  page.failures_tolerated =
      std::min(page.failures_tolerated, signed_number(led, "failures_tolerated"));
}

/// Leaders speak for their partitions. Of those whose leader gave no status, the first node's word
/// counts.
void judge_partitions(const json::object& cluster, ClusterPage& page) {
  std::set<std::string> led;
  std::set<std::uint64_t> silent;
  bool any = false;
  page.failures_tolerated = INT64_MAX;
  for (const AskedNode& node : page.nodes) {
    if (!node.error.empty()) silent.insert(node.id);
    for (const auto& value : json_array(node.status, "leads")) {
      if (!value.is_object()) continue;
      led.insert(json_text(value.get_object(), "id"));
      judge_led(value.get_object(), page);
      any = true;
    }
  }
  if (!any) page.failures_tolerated = -1;
  std::vector<std::string> leaderless;
  page.partitions = json_objects(cluster, "partitions").size();
  for (const char* const list : {"partitions", "emptied"}) {
    for (const json::object& partition : json_objects(cluster, list)) {
      const std::string id = json_text(partition, "id");
      const std::uint64_t leader = json_number(partition, "leader");
      if (led.count(id) == 0 && (leader == 0 || silent.count(leader) == 0))
        leaderless.push_back(id);
    }
  }
  if (leaderless.empty()) return;
  page.failures_tolerated = -1;
  page.problems.insert(page.problems.begin(), partition_names(leaderless) +
                                                  (leaderless.size() == 1 ? " has" : " have") +
                                                  " no leader: writes there fail");
}

void judge_undecided(const json::object& cluster, ClusterPage& page) {
  std::vector<std::string> holding;
  for (const auto& value : json_array(cluster, "partitions")) {
    const json::object* const partition = value.if_object();
    if (partition == nullptr || json_number(*partition, "undecided") == 0) continue;
    holding.push_back(json_text(*partition, "id"));
    page.undecided += json_number(*partition, "undecided");
    page.oldest_undecided_ms =
        std::max(page.oldest_undecided_ms, signed_number(*partition, "oldest_undecided_ms"));
  }
  if (holding.empty()) return;
  const std::int64_t ms = page.oldest_undecided_ms;
  const std::string text = "undecided transactions: " + std::to_string(page.undecided) + " in " +
                           partition_names(holding) + ", the oldest for " +
                           (ms < 1000 ? std::to_string(ms) + " ms" : age_text(ms));
  if (ms <= kUndecidedMs) return page.notes.push_back(text);
  page.problems.push_back(text + "; their keys are locked until all their partitions have leaders");
}

void judge_placement(const json::object& cluster, ClusterPage& page) {
  page.zone_failures_tolerated = zone_failures_tolerated(cluster);
  if (const json::object change = json_part(cluster, "resharding"); !change.empty()) {
    page.resharding = change;
    const bool stuck = change.contains("obstacle") && !json_part(change, "move").empty();
    (stuck ? page.problems : page.notes).push_back(resharding_text(change));
  } else if (std::string advice = advice_on_partitions(cluster); !advice.empty()) {
    page.notes.push_back(std::move(advice));
  }
  std::vector<std::string> emptied;
  for (const json::object& partition : json_objects(cluster, "emptied"))
    if (json_text(partition, "id") !=
        json_text(json_part(json_part(cluster, "resharding"), "move"), "to"))
      emptied.push_back(json_text(partition, "id"));
  if (!emptied.empty())
    page.notes.push_back("emptied, and kept for leases and the past: " + partition_names(emptied));
}

/// Nodes may lag, so the newest that any of them knows is shown.
void note_last_backup(ClusterPage& page) {
  const json::object* newest = nullptr;
  const auto age = [](const json::object& status) {
    return signed_number(status, "backup_age_ms");
  };
  for (const AskedNode& node : page.nodes)
    if (node.status.contains("backup") && (newest == nullptr || age(node.status) < age(*newest)))
      newest = &node.status;
  if (newest == nullptr) return;
  const json::object backup = json_part(*newest, "backup");
  page.notes.push_back("last good backup: " + age_text(age(*newest)) + " ago, " +
                       size_text(json_number(backup, "bytes")) + ", on " +
                       node_name(json_number(backup, "node")) + " in " +
                       json_bytes(backup, "file").value_or(""));
}

void compare_versions(ClusterPage& page) {
  std::map<std::string, std::string> nodes;
  for (const AskedNode& node : page.nodes) {
    const std::string version = json_text(node.status, "version");
    if (version.empty()) continue;
    std::string& list = nodes[version];
    list += (list.empty() ? "" : ", ") + std::to_string(node.id);
  }
  if (nodes.size() < 2) return;
  std::string text = "versions differ:";
  for (const auto& [version, list] : nodes) text += " " + version + " on " + list + ";";
  text.pop_back();
  page.notes.push_back(std::move(text));
}

/// A version that does not tell its feature level has the first.
std::uint64_t feature_level(const AskedNode& node, const char* member) {
  return std::max<std::uint64_t>(1, json_number(node.status, member));
}

void compare_feature_levels(ClusterPage& page) {
  std::uint64_t highest = 0;
  for (const AskedNode& node : page.nodes)
    highest = std::max(highest, feature_level(node, "feature_level_offered"));
  for (const AskedNode& node : page.nodes) {
    const std::uint64_t offered = feature_level(node, "feature_level_offered");
    if (node.error.empty() && offered < highest)
      page.notes.push_back(node_name(node.id) + " offers feature level " + std::to_string(offered) +
                           ", others offer " + std::to_string(highest));
  }
}

// --- what is shown -----------------------------------------------------------------------------

std::string state_of(const AskedNode& node) {
  if (!node.error.empty())
    return node.link == "up" || node.link == "self" ? "no status" : node.link;
  if (is_true(node.status, "draining")) return "drained";
  return is_true(node.status, "ready") ? "ready" : "not ready";
}

/// The longest that the node has been behind in any partition; of those that lead there.
std::string lag_of(std::uint64_t id, const std::vector<AskedNode>& nodes) {
  std::int64_t longest = 0;
  for (const AskedNode& node : nodes)
    for (const auto& led : json_array(node.status, "leads")) {
      if (!led.is_object()) continue;
      for (const auto& replica : json_array(led.get_object(), "replicas"))
        if (replica.is_object() && json_number(replica.get_object(), "node") == id)
          longest = std::max(longest, signed_number(replica.get_object(), "behind_ms"));
    }
  return longest < 1000 ? "0 s" : age_text(longest);
}

std::vector<std::string> row_of(const AskedNode& node, const std::vector<AskedNode>& nodes) {
  std::vector<std::string> row{std::to_string(node.id), state_of(node)};
  if (!node.error.empty()) {
    row.insert(row.end(), {"-", lag_of(node.id, nodes), "-", "-", "-", "-", "-", "-"});
    return row;
  }
  std::size_t leads = 0;
  for (const auto& led : json_array(node.status, "leads"))
    leads += led.is_object() && json_text(led.get_object(), "id") != "metadata" ? 1 : 0;
  const json::object disk = json_part(node.status, "disk");
  row.insert(row.end(),
             {std::to_string(leads), lag_of(node.id, nodes),
              is_true(disk, "full") ? "full" : size_text(json_number(disk, "free_bytes")),
              size_text(json_number(disk, "database_bytes")),
              clock_text(signed_number(node.status, "clock_offset_ms")),
              age_text(signed_number(node.status, "running_ms")),
              printable(json_text(node.status, "version")),
              std::to_string(feature_level(node, "feature_level"))});
  return row;
}

/// Lists what users hold, each by the node that holds most of it. It is empty without users.
std::string holdings_text(const std::vector<AskedNode>& nodes) {
  constexpr std::string_view kOfUser = " of user ";
  std::map<std::pair<std::string, std::string>, std::uint64_t> most;
  for (const AskedNode& node : nodes) {
    const json::object counts = json_part(node.status, "counts");
    for (const auto& count : counts) {
      const std::string name(count.key());
      const std::size_t at = name.find(kOfUser);
      if (at == std::string::npos) continue;
      std::uint64_t& held = most[{name.substr(at + kOfUser.size()), name.substr(0, at)}];
      held = std::max(held, json_number(counts, name));
    }
  }
  TextTable table({"USER", "HOLDS", "MOST ON A NODE"});
  for (const auto& [who, held] : most)
    table.add({printable(who.first), printable(who.second),
               who.second.starts_with("bytes") ? size_text(held) : std::to_string(held)});
  return most.empty() ? std::string() : "\n" + table.text();
}

}  // namespace

std::string age_text(std::int64_t ms) {
  const std::int64_t seconds = ms / 1000;
  if (seconds < 120) return std::to_string(seconds) + " s";
  if (seconds < 7'200) return std::to_string(seconds / 60) + " min";
  if (seconds < 172'800) return std::to_string(seconds / 3'600) + " h";
  return std::to_string(seconds / 86'400) + " d";
}

std::string size_text(std::uint64_t bytes) {
  const char* const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
  double size = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; size >= 1024 && unit + 1 < std::size(units); ++unit) size /= 1024;
  char text[32];
  std::snprintf(text, sizeof text, unit == 0 || size >= 100 ? "%.0f %s" : "%.1f %s", size,
                units[unit]);
  return text;
}

ClusterPage make_cluster_page(const json::object& cluster, std::vector<AskedNode> nodes) {
  ClusterPage page;
  page.cluster_id = json_text(cluster, "cluster_id");
  page.nodes = std::move(nodes);
  for (const AskedNode& node : page.nodes) judge_node(node, page);
  judge_partitions(cluster, page);
  judge_undecided(cluster, page);
  judge_placement(cluster, page);
  judge_warnings(page);
  note_last_backup(page);
  compare_versions(page);
  compare_feature_levels(page);
  const auto has_mark = [](const AskedNode& node) { return is_true(node.status, "serves_etcd"); };
  if (std::ranges::any_of(page.nodes, has_mark))
    page.notes.emplace_back("the cluster serves etcd clients, so history stays on: kvctl etcd");
  if (is_true(cluster, "change_under_way"))
    page.notes.emplace_back("nodes join or leave: kvctl member list");
  return page;
}

std::string page_text(const ClusterPage& page) {
  const bool founded = page.cluster_id.find_first_not_of('0') != std::string::npos;
  std::string out = founded ? "cluster " + printable(page.cluster_id) + ": " : "no cluster: ";
  out += page.healthy() ? "healthy" : std::to_string(page.problems.size()) + " to look at";
  out += "; " + std::to_string(page.partitions) +
         (page.partitions == 1 ? " partition, " : " partitions, ");
  if (page.failures_tolerated < 0)
    out += "not all of them have a majority";
  else
    out += std::to_string(page.failures_tolerated) + " more " +
           (page.failures_tolerated == 1 ? "node" : "nodes") + " may fail";
  if (const auto zones = page.zone_failures_tolerated)
    out += "; " + std::to_string(*zones) + (*zones == 1 ? " zone" : " zones") + " may fail";
  out += "\n";
  for (const std::string& problem : page.problems) out += "  ! " + printable(problem) + "\n";
  for (const std::string& note : page.notes) out += "  - " + printable(note) + "\n";
  TextTable table({"NODE", "STATE", "LEADS", "BEHIND", "DISK FREE", "DATABASE", "CLOCK", "RUNS FOR",
                   "VERSION", "LEVEL"});
  for (const AskedNode& node : page.nodes) table.add(row_of(node, page.nodes));
  return out + "\n" + table.text() + holdings_text(page.nodes);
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
