// These verbs maintain a single node: drain, log-level and compact.
#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

#include "tools/kvctl/nodes.h"
#include "tools/lib/settings/flag_makers.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools::ctl {
namespace {

using std::chrono::steady_clock;

constexpr std::chrono::milliseconds kLookAgain{100};
/// Others take over within an election or two, if they can at all.
constexpr std::chrono::seconds kHandOverMax{10};
/// A new leader knows for a moment of no follower that it keeps up.
constexpr std::chrono::seconds kFollowersKnownWithin{1};
const HttpRequest kStatusRequest{"GET", "/v1/node", {}, ""};

std::string leads_text(const boost::json::object& status) {
  std::string out;
  for (const auto& led : json_array(status, "leads"))
    if (led.is_object())
      out += (out.empty() ? "" : ", ") + printable(json_text(led.get_object(), "id"));
  return out;
}

/// Names a group that would have no majority without the node, or returns an empty text. Nodes that
/// are drained already do not count, since they may be stopped at any time.
std::string group_that_needs(std::uint64_t id, const ClusterPage& page) {
  std::set<std::uint64_t> staying, absent_newcomers;
  for (const kv::NodeView& node : page.view.nodes) {
    const bool is_up = node.state == "up" || node.state == "self";
    if (is_up && !node.stalled && node.id != id) staying.insert(node.id);
    if (!is_up && node.membership == "joining") absent_newcomers.insert(node.id);
  }
  for (const AskedNode& node : page.nodes)
    if (json_text(node.status, "draining") == "true") staying.erase(node.id);
  const auto needs_it = [&](std::vector<kv::ReplicaView> voters) {
    std::erase_if(voters, [](const kv::ReplicaView& one) { return one.role == "learner"; });
    const auto left = std::ranges::count_if(voters, [&](const kv::ReplicaView& one) {
      return staying.contains(one.node) && one.state != "stalled" && one.state != "snapshot";
    });
    return std::ranges::contains(voters, id, &kv::ReplicaView::node) &&
           2 * left <= std::ssize(voters);
  };
  for (const kv::PartitionView& partition : page.view.partitions)
    if (needs_it(partition.replicas)) return "partition " + std::to_string(partition.id);
  std::vector<kv::ReplicaView> metadata;
  for (const std::uint64_t node : page.view.metadata_nodes)
    if (!absent_newcomers.contains(node)) metadata.push_back({.node = node});
  return needs_it(metadata) ? "the metadata group" : "";
}

int refuse_if_needed(const Context& context, std::uint64_t id) {
  for (const auto until = steady_clock::now() + kFollowersKnownWithin;;) {
    ClusterPage page;
    if (int status = look_at_cluster(context, page)) return status;
    const std::string group = group_that_needs(id, page);
    if (group.empty()) return kDone;
    if (steady_clock::now() >= until)
      return fail(kRefused, "writes would stop: without node " + std::to_string(id) + ", " + group +
                                " has no majority, so the node is left as it is. First bring back "
                                "any node that is down or drained (kvctl status), or stop this one "
                                "without a drain and accept the pause");
    std::this_thread::sleep_for(kLookAgain);
  }
}

/// Until others lead everything, and its connections are closed.
int await_drained(const Context& context, const NodeEndpoint& target) {
  const auto begun = steady_clock::now();
  const auto closed = begun + context.settings.duration("time");
  for (;;) {
    HttpResponse response;
    if (int status = ask_node(context, target, kStatusRequest, response)) return status;
    const std::string leads = leads_text(json_object(response.body));
    if (leads.empty() && steady_clock::now() >= closed) return kDone;
    if (!leads.empty() && steady_clock::now() > begun + kHandOverMax)
      return fail(kRefused, "it still leads " + leads +
                                ": no other node that holds everything is up (kvctl status)");
    std::this_thread::sleep_for(kLookAgain);
  }
}

int drain(const Context& context) {
  const auto ids = node_ids(context.arguments[0]);
  if (!ids || ids->size() != 1)
    return fail(kUsage, "\"" + context.arguments[0] + "\" is not a node's id");
  std::vector<NodeEndpoint> targets;
  if (int status = find_endpoints(context, *ids, targets)) return status;
  const bool undo = context.settings.on("undo");
  HttpRequest request{undo ? "DELETE" : "POST", "/v1/node/drain", {}, ""};
  if (!undo) {
    if (int status = refuse_if_needed(context, targets[0].id)) return status;
    const auto time = std::chrono::ceil<std::chrono::seconds>(context.settings.duration("time"));
    request.fields = {{"Content-Type", "application/json"}};
    request.body = boost::json::serialize(boost::json::object{{"seconds", time.count()}});
  }
  HttpResponse response;
  if (int status = ask_node(context, targets[0], request, response)) return status;
  const std::string id = std::to_string(targets[0].id), who = "node " + id;
  if (const int status = undo ? kDone : await_drained(context, targets[0]))
    return fail(status, who + " stays drained until a restart or kvctl drain " + id + " --undo");
  return print(undo ? who + " takes part again; it gets its partitions back within some seconds\n"
                    : who + " is drained: it leads nothing, and may be stopped\n")
             ? kDone
             : kRefused;
}

int log_level(const Context& context) {
  const auto ids = node_ids(context.settings.text("node"));
  if (!ids) return fail(kUsage, "--node: ids with commas between them");
  HttpRequest request{"GET", "/v1/node/log-level", {}, ""};
  if (!context.arguments.empty()) {
    request.method = "PUT";
    request.fields = {{"Content-Type", "application/json"}};
    request.body = boost::json::serialize(boost::json::object{{"level", context.arguments[0]}});
  }
  std::vector<NodeEndpoint> targets;
  if (int status = find_endpoints(context, *ids, targets)) return status;
  int worst = kDone;
  for (const NodeEndpoint& target : targets) {
    HttpResponse response;
    const int status = ask_node(context, target, request, response);
    worst = std::max(worst, status);
    if (status == kDone &&
        !print("node " + std::to_string(target.id) + " logs from " +
               printable(json_text(json_object(response.body), "level")) + " on\n"))
      return kRefused;
  }
  return worst;
}

/// Compacts one node after another, so that a majority always works at full speed.
int compact(const Context& context) {
  const auto ids = node_ids(context.settings.text("node"));
  if (!ids) return fail(kUsage, "--node: ids with commas between them");
  std::vector<NodeEndpoint> targets;
  if (int status = find_endpoints(context, *ids, targets)) return status;
  int worst = kDone;
  boost::json::array nodes;
  for (const NodeEndpoint& target : targets) {
    HttpResponse response;
    const int status =
        ask_node(context, target, {"POST", "/v1/node/compact", {}, ""}, response, "wait-timeout");
    worst = std::max(worst, status);
    if (status != kDone) continue;
    boost::json::object result = json_object(response.body);
    std::string line = "node " + std::to_string(target.id) + ": compacted from " +
                       size_text(json_number(result, "bytes_before")) + " to " +
                       size_text(json_number(result, "bytes_after")) + "\n";
    if (const auto left = json_number(result, "bytes_left"); left != 0)
      line += "  " + size_text(left) +
              " are left: compact again when snapshots, backups and writes have ended and the disk "
              "has room\n";
    if (context.output == Output::kTable && !print(line)) return kRefused;
    result["node"] = target.id;
    nodes.emplace_back(std::move(result));
  }
  if (context.output == Output::kTable) return worst;
  return print(boost::json::serialize(boost::json::object{{"nodes", nodes}}) + "\n") ? worst
                                                                                     : kRefused;
}

}  // namespace

Verb drain_verb() {
  return {"drain",
          "ID",
          "move leaders and clients away from a node before you stop it",
          "kvctl drain 2              # then stop or restart it, which ends the drain\n"
          "  kvctl drain 2 --time 30s   # a load balancer needs so long to leave it\n"
          "  kvctl drain 2 --undo",
          1,
          1,
          {time_flag("time", "0s",
                     "how long /readyz says so before the node closes its HTTP connections", 0,
                     kFlagDayMs),
           switch_flag("undo", "the node takes part again")},
          drain};
}

Verb compact_verb() {
  return {"compact",
          "",
          "free the disk space of deleted and overwritten values now",
          "kvctl compact            # all nodes, one after another\n"
          "  kvctl compact --node 2",
          0,
          0,
          {text_flag("node", "ID,...", "only these nodes"),
           time_flag("wait-timeout", "1h",
                     "how long to wait for each node; its compaction goes on afterwards", 1,
                     kFlagDayMs)},
          compact};
}

Verb log_level_verb() {
  return {"log-level",
          "[debug|info|warning|error]",
          "show or set the nodes' log level, until they restart",
          "kvctl log-level                  # of all nodes\n"
          "  kvctl log-level debug --node 2",
          0,
          1,
          {text_flag("node", "ID,...", "only these nodes")},
          log_level};
}

}  // namespace cairn::tools::ctl
