// The verbs for replicas whose state is not the others': diff, heal.
#include <algorithm>
#include <charconv>
#include <chrono>
#include <thread>
#include <utility>

#include "kv/command/util/count_text.h"
#include "tools/kvctl/kvctl.h"
#include "tools/kvctl/nodes.h"
#include "tools/lib/settings/flag_makers.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools::ctl {
namespace {

namespace json = boost::json;

/// A replica to be compared with its leader's.
struct Candidate {
  std::string partition;  // or "metadata"
  std::uint64_t node = 0;
  bool diverged = false;
};

std::optional<std::uint64_t> number_of(const std::string& text) {
  std::uint64_t value = 0;
  const auto end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, value);
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return value;
}

/// All replicas but the leaders'. Who leads the metadata group is not told: that one says so.
std::vector<Candidate> replicas_of(const json::object& cluster, bool metadata) {
  std::vector<Candidate> all;
  if (metadata)
    for (const auto& value : json_array(cluster, "nodes"))
      if (value.is_object() && json_text(value.get_object(), "membership") == "active")
        all.push_back({"metadata", json_number(value.get_object(), "id"), false});
  for (const auto& value : json_array(cluster, "partitions")) {
    if (!value.is_object()) continue;
    const auto& partition = value.get_object();
    for (const auto& one : json_array(partition, "replicas")) {
      if (!one.is_object()) continue;
      const auto& replica = one.get_object();
      if (json_text(replica, "node") == json_text(partition, "leader")) continue;
      all.push_back({json_text(partition, "id"), json_number(replica, "node"),
                     json_text(replica, "diverged") == "true"});
    }
  }
  return all;
}

/// What the arguments and --node leave of them.
int chosen(const Context& context, std::vector<Candidate>& out) {
  const std::string partition = context.arguments.empty() ? "" : context.arguments[0];
  const std::string node = context.settings.text("node");
  if (!partition.empty() && partition != "metadata" && !number_of(partition))
    return fail(kUsage, "\"" + partition + "\" is no partition: a number, or metadata");
  if (!node.empty() && !number_of(node))
    return fail(kUsage, "--node: \"" + node + "\" is not a node's id");
  HttpResponse response;
  if (int status = read_cluster(context, response)) return status;
  for (Candidate& one : replicas_of(json_object(response.body), true)) {
    if (!partition.empty() && one.partition != partition) continue;
    if (!node.empty() && std::to_string(one.node) != node) continue;
    out.push_back(std::move(one));
  }
  return kDone;
}

struct Compared {
  json::object report;
  std::string refused;        // why there is none
  bool leads = false;         // or has no replica: there is nothing to compare
  bool leader_moved = false;  // since the target was chosen, or it is moving now
  int status = kDone;
  Candidate target;
};

Compared compare(const Context& context, const Candidate& target, bool heal) {
  json::object body{{"node", target.node}};
  if (!heal && context.settings.on("deep")) body["deep"] = true;
  const Answer answer = context.client.send(
      {"POST",
       "/v1/cluster/partitions/" + target.partition + (heal ? "/heal" : "/diff"),
       {{"Content-Type", "application/json"}},
       json::serialize(body)});
  Compared out;
  out.target = target;
  if (answer.kind == Answer::Kind::kUnreachable) {
    out.refused = answer.error;
    out.status = kUnreachable;
  } else if (answer.kind == Answer::Kind::kUnknown) {
    out.refused = answer.error;
    out.status = kRefused;
  } else if (answer.response.status >= 400) {
    const Problem problem = parse_problem(answer.response);
    out.leads = problem.code == "unchanged" || problem.code == "unknown_node";
    out.leader_moved = problem.code == "no_leader" ||
                       (problem.code == "unchanged" && target.partition != "metadata");
    out.refused = problem.code + (problem.detail.empty() ? "" : ": " + problem.detail);
    out.status = kRefused;
  } else {
    out.report = json_object(answer.response.body);
  }
  return out;
}

/// Compares the targets that are replicas of `partition`. If its leader moves meanwhile, others
/// are its followers, so it chooses the targets again and starts over.
std::vector<Compared> compare_partition(const Context& context, const std::string& partition,
                                        std::vector<Candidate>& targets) {
  constexpr int kAttemptsMax = 5;
  constexpr std::chrono::milliseconds kPause{200};
  for (int attempt = 1;; ++attempt) {
    std::vector<Compared> all;
    for (const Candidate& target : targets)
      if (target.partition == partition) all.push_back(compare(context, target, false));
    if (attempt == kAttemptsMax || std::ranges::none_of(all, &Compared::leader_moved)) return all;
    std::this_thread::sleep_for(attempt * kPause);
    std::vector<Candidate> current;
    if (chosen(context, current) != kDone) return all;
    targets = std::move(current);
  }
}

std::vector<Compared> compare_all(const Context& context, const std::vector<Candidate>& targets) {
  std::vector<Compared> all;
  std::vector<Candidate> current = targets;
  std::string last;
  for (const Candidate& target : targets)
    if (std::exchange(last, target.partition) != target.partition)
      for (Compared& one : compare_partition(context, last, current)) all.push_back(std::move(one));
  return all;
}

std::string revision(const json::object& key, std::string_view name) {
  const std::string text = json_text(key, name);
  return text.empty() || text == "null" ? "absent" : text;
}

void add_rows(const json::object& report, TextTable& table) {
  for (const auto& value : json_array(report, "keys")) {
    if (!value.is_object()) continue;
    const auto& key = value.get_object();
    const std::string plain = json_text(key, "key");
    table.add({json_text(report, "partition"), json_text(report, "node"),
               plain.empty() ? "base64:" + json_text(key, "key_base64") : printable(plain),
               revision(key, "revision"), revision(key, "revision_against"),
               json_text(report, "against")});
  }
}

std::string what_was_compared(std::size_t replicas, bool is_deep) {
  if (replicas == 0)
    return "no replica was compared with a leader; kvctl verify checks a stopped node by itself\n";
  const std::string compared =
      "compared " + kv::count_text(replicas, "replica") + " with the leaders";
  if (is_deep) return compared + ", key by key\n";
  return compared + " by their recorded state hashes, and key by key where those differ; " +
         "--deep reads every key, and also finds what the hashes miss\n";
}

int diff(const Context& context) {
  std::vector<Candidate> targets;
  if (int status = chosen(context, targets)) return status;
  TextTable table({"PARTITION", "NODE", "KEY", "REVISION", "LEADER'S REVISION", "LEADER"});
  json::array reports;
  std::uint64_t differing = 0;  // keys
  std::string text;
  int worst = kDone;
  for (const Compared& one : compare_all(context, targets)) {
    const Candidate& target = one.target;
    if (one.leads && target.partition == "metadata") continue;
    if (!one.refused.empty()) {
      worst = std::max(
          worst, fail(static_cast<Exit>(one.status), "partition " + target.partition + " at node " +
                                                         std::to_string(target.node) +
                                                         " was not compared: " + one.refused));
      continue;
    }
    const std::uint64_t keys = json_number(one.report, "differing");
    const bool quarantined = json_text(one.report, "quarantined") == "true";
    const bool sessions = json_text(one.report, "sessions") == "true";
    differing += keys;
    if (keys > 0 || quarantined || sessions || !json_array(one.report, "buckets").empty())
      text += "partition " + target.partition + ": node " + std::to_string(target.node) +
              " differs from node " + json_text(one.report, "against") + " in " +
              kv::count_text(keys, "key") + (sessions ? " and in sessions" : "") + " at index " +
              json_text(one.report, "index") + (quarantined ? ", and is quarantined" : "") + "\n";
    add_rows(one.report, table);
    reports.push_back(one.report);
  }
  const bool any = !text.empty();
  if (worst == kDone && !any) text = "no replica differs\n";
  const bool is_deep = context.settings.on("deep");
  text += what_was_compared(reports.size(), is_deep);
  if (differing > 0) text += "\n" + table.text();
  const std::string machine =
      json::serialize(json::object{{"replicas", reports}, {"deep", is_deep}}) + "\n";
  if (!print(context.output == Output::kTable ? text : machine)) return kRefused;
  return worst != kDone ? worst : any ? kRefused : kDone;
}

/// Without a node named: those that are known to differ.
int heal(const Context& context) {
  std::vector<Candidate> targets;
  if (int status = chosen(context, targets)) return status;
  const bool named = !context.settings.text("node").empty();
  if (named && context.arguments.empty())
    return fail(kUsage, "which partition? kvctl heal PARTITION --node ID");
  if (!named) std::erase_if(targets, [](const Candidate& one) { return !one.diverged; });
  if (named && targets.empty())
    return fail(kRefused, "the node has no replica there that could be healed from its leader");
  json::array reports;
  std::string text = targets.empty() ? "no replica is known to differ (kvctl diff looks)\n" : "";
  int worst = kDone;
  for (const Candidate& target : targets) {
    const Compared one = compare(context, target, true);
    const std::string who =
        "partition " + target.partition + " at node " + std::to_string(target.node);
    if (!one.refused.empty()) {
      worst = std::max(
          worst, fail(static_cast<Exit>(one.status), who + " was not healed: " + one.refused));
      continue;
    }
    const bool all = json_text(one.report, "sessions") == "true";
    text += who + ": " +
            (all ? "all data" : kv::count_text(json_number(one.report, "healed"), "key")) +
            " fetched from node " + json_text(one.report, "against") + "\n";
    reports.push_back(one.report);
  }
  const std::string machine = json::serialize(json::object{{"replicas", reports}}) + "\n";
  if (!print(context.output == Output::kTable ? text : machine)) return kRefused;
  return worst;
}

Setting node_setting() {
  return text_flag("node", "ID", "only this node's replicas");
}

}  // namespace

Verb diff_verb() {
  return {"diff",
          "[PARTITION|metadata]",
          "compare replicas with their leaders', key by key",
          "kvctl diff              # all replicas; exit status 1 where any differs\n"
          "  kvctl diff 3 --node 2\n"
          "  kvctl diff --deep       # every key, not only where the hashes differ",
          0,
          1,
          {node_setting(), switch_flag("deep", "read all keys, even if the hashes agree")},
          diff};
}

Verb heal_verb() {
  return {"heal",
          "[PARTITION|metadata]",
          "fetch what differs from the leaders, and end the quarantine",
          "kvctl heal              # all replicas that are known to differ\n"
          "  kvctl heal 3 --node 2 --timeout 600s",
          0,
          1,
          {node_setting()},
          heal};
}

}  // namespace cairn::tools::ctl
