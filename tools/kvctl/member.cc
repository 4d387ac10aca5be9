// The verbs that change the cluster: member, leader.
#include <algorithm>
#include <chrono>
#include <thread>

#include "kv/command/util/count_text.h"
#include "kv/offline/addresses.h"
#include "tools/kvctl/kvctl.h"
#include "tools/kvctl/nodes.h"
#include "tools/lib/settings/flag_makers.h"
#include "tools/lib/status/cluster_page.h"
#include "tools/lib/status/placement_notes.h"
#include "tools/lib/status/wait_limit.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"
#include "wal/posix_file_system.h"

namespace cairn::tools::ctl {
namespace {

using Kind = Setting::Kind;
namespace json = boost::json;

constexpr std::chrono::milliseconds kPoll{200};

int usage(const std::string& text) {
  return fail(kUsage, text + "; kvctl member --help has examples");
}

std::optional<std::uint64_t> node_id(const std::string& text) {
  const auto id = parse_number(text);
  return id && *id > 0 && *id <= UINT32_MAX ? id : std::nullopt;
}

/// The arguments behind the first, taken as freely as a list: "4=a:1, 5=b:1" too.
std::vector<std::string> words_after_first(const Context& context) {
  std::vector<std::string> words;
  for (std::size_t i = 1; i < context.arguments.size(); ++i) {
    for (std::string& word : plain_words(context.arguments[i])) words.push_back(std::move(word));
  }
  return words;
}

/// "4=127.0.0.1:9004"
std::optional<json::object> new_member(const std::string& text, bool learner) {
  const auto parsed = parse_member(text);
  if (!parsed) return std::nullopt;
  json::object member{{"id", parsed->id}, {"peer", parsed->peer}};
  if (learner) member["learner"] = true;
  return member;
}

std::string joined_or_dash(const json::array& values) {
  std::string out;
  for (const auto& value : values) out += (out.empty() ? "" : ",") + json::serialize(value);
  return out.empty() ? "-" : out;
}

/// "1 now, 0 during, 1 after". Of the phases in between, the worst one counts.
std::string phases_of(const json::object& group) {
  std::vector<std::pair<std::string, std::int64_t>> steps;
  for (const auto& value : json_array(group, "phases")) {
    if (!value.is_object()) continue;
    const auto& phase = value.get_object();
    const std::string name = json_text(phase, "phase");
    const std::string when = name == "now" ? "now" : name == "done" ? "after" : "during";
    const auto tolerated =
        json_text(phase, "failures_tolerated") == "-1"
            ? std::int64_t{-1}
            : static_cast<std::int64_t>(json_number(phase, "failures_tolerated"));
    if (steps.empty() || steps.back().first != when) steps.emplace_back(when, tolerated);
    steps.back().second = std::min(steps.back().second, tolerated);
  }
  std::string out;
  for (const auto& [when, tolerated] : steps)
    out += (out.empty() ? "" : ", ") + (tolerated < 0 ? "no quorum" : std::to_string(tolerated)) +
           " " + when;
  return out;
}

std::string plan_text(const json::object& plan) {
  TextTable table(
      {"PARTITION", "VOTERS BEFORE", "VOTERS AFTER", "LEARNERS", "FAILURES TOLERATED", "BYTES"});
  for (const auto& value : json_array(plan, "partitions")) {
    if (!value.is_object()) continue;
    const auto& group = value.get_object();
    table.add({printable(json_text(group, "id")),
               joined_or_dash(json_array(group, "voters_before")),
               joined_or_dash(json_array(group, "voters_after")),
               joined_or_dash(json_array(group, "learners_after")), phases_of(group),
               json_text(group, "bytes_to_ship")});
  }
  const bool dry = json_text(plan, "dry_run") == "true";
  return table.text() + "\n" +
         (dry ? "dry run: nothing is changed" : "change " + json_text(plan, "change")) +
         "; copies about " + size_text(json_number(plan, "bytes_to_ship")) +
         "; at the worst point " + "the cluster tolerates " +
         kv::count_text(json_number(plan, "failures_tolerated"), "more failure") + "\n" +
         warnings_text(plan);
}

/// What is still to come, for people; empty: done.
std::string progress_of(const json::object& cluster, std::uint64_t change) {
  if (json_number(cluster, "epoch") >= change && json_text(cluster, "change_under_way") == "false")
    return "";
  std::string nodes;
  for (const auto& value : json_array(cluster, "nodes")) {
    if (!value.is_object()) continue;
    const auto& node = value.get_object();
    const std::string membership = json_text(node, "membership");
    if (membership == "joining" || membership == "leaving")
      nodes += (nodes.empty() ? "node " : ", node ") + json_text(node, "id") + " " + membership;
  }
  std::size_t moving = 0;
  const auto& partitions = json_array(cluster, "partitions");
  for (const auto& value : partitions) {
    if (!value.is_object()) continue;
    const auto& partition = value.get_object();
    std::vector<std::string> have, want;
    for (const auto& replica : json_array(partition, "replicas"))
      if (replica.is_object() && json_text(replica.get_object(), "role") == "voter")
        have.push_back(json_text(replica.get_object(), "node"));
    for (const auto& node : json_array(partition, "wanted")) want.push_back(json::serialize(node));
    std::sort(have.begin(), have.end());
    std::sort(want.begin(), want.end());
    moving += have != want || json_text(partition, "joint") == "true" ? 1 : 0;
  }
  return (nodes.empty() ? "waiting for the change to start" : nodes) + "; " +
         std::to_string(partitions.size() - moving) + " of " +
         kv::count_text(partitions.size(), "partition") + " in place";
}

/// Says why the answering node is not connected to the nodes that are joining.
std::string obstacles_of(const Context& context, const json::object& cluster) {
  const auto status = json_object(context.client.send({"GET", "/v1/node", {}, ""}).response.body);
  std::string text;
  for (const json::object& node : json_objects(cluster, "nodes")) {
    if (json_text(node, "membership") != "joining") continue;
    for (const json::object& peer : json_objects(status, "peers"))
      if (const std::string trouble = json_text(peer, "trouble");
          !trouble.empty() && json_number(peer, "node") == json_number(node, "id"))
        text += "; node " + json_text(node, "id") + " is not connected: " + printable(trouble);
  }
  return text;
}

int wait_for(const Context& context, std::uint64_t change) {
  using std::chrono::steady_clock;
  WaitLimit limit(steady_clock::now(), context.settings.duration("wait-timeout"),
                  context.settings.given("wait-timeout"));
  std::string told;
  for (;;) {
    HttpResponse response;
    if (int status = accept_answer(newest_view(context, ask_for_cluster(context)), response))
      return fail(status, "the change goes on by itself: see kvctl member list");
    const json::object cluster = json_object(response.body);
    std::string progress = progress_of(cluster, change);
    if (progress.empty()) return kDone;
    progress += obstacles_of(context, cluster);
    if (progress != told) say(progress);
    told = progress;
    if (limit.wants_look(steady_clock::now())) {
      ClusterPage page;
      if (int status = look_at_cluster(context, page)) return status;
      limit.look(steady_clock::now(), page);
    }
    if (limit.is_over(steady_clock::now()))
      return fail(kRefused, "the change goes on, but is not done yet: see kvctl member list");
    std::this_thread::sleep_for(kPoll);
  }
}

/// Advice is no reason to fail, so a cluster that does not answer gives none.
std::string advice_after(const Context& context, const json::object& change,
                         const json::object& plan) {
  if (change.contains("add") == change.contains("remove") && !change.contains("zones")) return "";
  const auto cluster =
      json_object(context.client.send({"GET", "/v1/cluster", {}, ""}).response.body);
  const std::string advice = change.contains("add") ? advice_on_partitions(cluster, change, plan)
                                                    : warning_on_zones(cluster, change, plan);
  return advice.empty() ? "" : "afterwards " + advice + "\n";
}

int show_plan(const Context& context, const HttpRequest& request) {
  HttpResponse response;
  if (int status = exchange(context, request, response)) return status;
  const auto plan = json_object(response.body);
  const std::string text =
      context.output == Output::kTable
          ? plan_text(plan) + advice_after(context, json_object(request.body), plan)
          : response.body + "\n";
  if (!print(text)) return kRefused;
  if (response.status != 202) return kDone;
  if (context.settings.on("wait")) return wait_for(context, json_number(plan, "change"));
  if (const json::array leaving = json_array(json_object(request.body), "remove"); !leaving.empty())
    say((leaving.size() == 1 ? "node " : "nodes ") + joined_or_dash(leaving) +
        " must run until the change is done, unless down already: --wait waits for that, and "
        "kvctl member list shows it");
  return kDone;
}

int post_change(const Context& context, json::object body) {
  if (context.settings.on("dry-run")) body["dry_run"] = true;
  return show_plan(
      context,
      {"POST", "/v1/cluster/nodes", {{"Content-Type", "application/json"}}, json::serialize(body)});
}

int change(const Context& context, const json::array& add, const json::array& remove) {
  json::object body;
  if (!add.empty()) body["add"] = add;
  if (!remove.empty()) body["remove"] = remove;
  return post_change(context, std::move(body));
}

int add(const Context& context) {
  json::array members;
  for (const std::string& word : words_after_first(context)) {
    const auto member = new_member(word, context.settings.on("learner"));
    if (!member) return usage("\"" + word + "\" is not ID=HOST:PORT");
    members.push_back(*member);
  }
  if (members.empty()) return usage("which node? member add ID=HOST:PORT");
  return change(context, members, {});
}

int remove(const Context& context) {
  json::array ids;
  for (const std::string& word : words_after_first(context)) {
    const auto id = node_id(word);
    if (!id) return usage("\"" + word + "\" is not a node's id");
    ids.push_back(*id);
  }
  if (ids.empty()) return usage("which node? member remove ID");
  return change(context, {}, ids);
}

int replace(const Context& context) {
  if (context.arguments.size() != 3) return usage("member replace OLD-ID NEW-ID=HOST:PORT");
  const auto old = node_id(context.arguments[1]);
  const auto fresh = new_member(context.arguments[2], false);
  if (!old || !fresh) return usage("member replace OLD-ID NEW-ID=HOST:PORT");
  return change(context, {*fresh}, {*old});
}

/// Of stopped nodes, in their directories.
int update_offline(const Context& context, const std::vector<kv::Member>& members) {
  wal::PosixFileSystem files;
  const auto nodes = kv::change_addresses(files, context.settings.list("data-dir"), members);
  if (!nodes) return fail(kRefused, nodes.error().message());
  TextTable table({"NODE", "PEER"});
  json::array rows;
  for (const kv::ClusterNode& node : *nodes) {
    table.add({std::to_string(node.id), node.peer});
    rows.push_back(json::object{{"id", node.id}, {"peer", node.peer}});
  }
  const std::string text = context.output == Output::kTable
                               ? table.text() + "\ndone: start the nodes with these as --peer\n"
                               : json::serialize(rows) + "\n";
  return print(text) ? kDone : kRefused;
}

int update(const Context& context) {
  json::array members;
  std::vector<kv::Member> plain;
  for (const std::string& word : words_after_first(context)) {
    const auto member = new_member(word, false);
    if (!member) return usage("\"" + word + "\" is not ID=HOST:PORT");
    members.push_back(*member);
    plain.push_back({json_number(*member, "id"), std::string(member->at("peer").as_string())});
  }
  if (members.empty()) return usage("which node? member update ID=HOST:PORT");
  if (context.settings.given("data-dir")) return update_offline(context, plain);
  return post_change(context, {{"update", members}});
}

int assign_zones(const Context& context) {
  json::array zones;
  for (const std::string& word : words_after_first(context)) {
    const std::size_t sign = word.find('=');
    const auto id = node_id(word.substr(0, sign));
    if (!id || sign == std::string::npos) return usage("\"" + word + "\" is not ID=ZONE");
    zones.push_back(json::object{{"id", *id}, {"zone", word.substr(sign + 1)}});
  }
  if (zones.empty()) return usage("which node? member zone ID=ZONE");
  return post_change(context, {{"zones", zones}});
}

int promote(const Context& context) {
  const auto id = context.arguments.size() == 2 ? node_id(context.arguments[1]) : std::nullopt;
  if (!id) return usage("member promote ID");
  HttpRequest request{"POST", "/v1/cluster/nodes/" + std::to_string(*id) + "/promote", {}, ""};
  if (context.settings.on("dry-run")) {
    request.fields = {{"Content-Type", "application/json"}};
    request.body = R"({"dry_run":true})";
  }
  return show_plan(context, request);
}

int list(const Context& context) {
  HttpResponse response;
  if (int status = read_cluster(context, response)) return status;
  if (context.output != Output::kTable) return print(response.body + "\n") ? kDone : kRefused;
  const auto answer = json_object(response.body);
  const bool zoned = has_zones(answer);
  const auto with_zone = [zoned](std::vector<std::string> row, const std::string& zone) {
    if (zoned) row.push_back(printable(zone));
    return row;
  };
  TextTable nodes(with_zone(
      {"NODE", "PEER", "STATE", "MEMBERSHIP", "LEADS", "VOTES IN", "LEARNS", "WANTED IN"}, "ZONE"));
  std::string awaited;
  for (const auto& value : json_array(answer, "nodes")) {
    if (!value.is_object()) continue;
    const auto& node = value.get_object();
    const std::string id = json_text(node, "id");
    std::size_t leads = 0, votes = 0, learns = 0, wanted = 0;
    for (const auto& p : json_array(answer, "partitions")) {
      if (!p.is_object()) continue;
      leads += json_text(p.get_object(), "leader") == id ? 1 : 0;
      for (const auto& r : json_array(p.get_object(), "replicas")) {
        if (!r.is_object() || json_text(r.get_object(), "node") != id) continue;
        const std::string role = json_text(r.get_object(), "role");
        if (role != "wanted") (role == "learner" ? learns : votes) += 1;
      }
      for (const auto& node_wanted : json_array(p.get_object(), "wanted"))
        wanted += json::serialize(node_wanted) == id ? 1 : 0;
    }
    if (votes < wanted && json_text(node, "learner") != "true")
      awaited += (awaited.empty() ? "node " : ", node ") + id;
    std::string role = json_text(node, "learner") == "true" ? " (learner)" : "";
    if (json_text(node, "vacated") == "true") role += " (vacated)";
    nodes.add(
        with_zone({id, printable(json_text(node, "peer")), printable(json_text(node, "state")),
                   printable(json_text(node, "membership")) + role, std::to_string(leads),
                   std::to_string(votes), std::to_string(learns), std::to_string(wanted)},
                  json_text(node, "zone", "-")));
  }
  std::string state = "no change in progress";
  if (!awaited.empty()) state = "replicas wait to move to " + awaited + ", which must be up";
  if (json_text(answer, "change_under_way") == "true") state = "a change is in progress";
  const std::string title = "epoch " + json_text(answer, "epoch") + ", " + state + "\n\n";
  return print(title + nodes.text()) ? kDone : kRefused;
}

int member(const Context& context) {
  for (const std::string& word : context.arguments)
    if (const auto found = look_alike_in(word)) return usage('"' + word + "\": " + *found);
  const std::string& what = context.arguments[0];
  if (what == "add") return add(context);
  if (what == "remove") return remove(context);
  if (what == "replace") return replace(context);
  if (what == "promote") return promote(context);
  if (what == "update") return update(context);
  if (what == "zone") return assign_zones(context);
  if (what == "list" && context.arguments.size() == 1) return list(context);
  return usage("member add, remove, replace, promote, update, zone or list");
}

int replicas(const Context& context) {
  const std::string& text = context.arguments[0];
  const auto count = parse_number(text);
  if (!count || *count == 0 || *count > kv::kReplicasMax)
    return fail(kUsage, "\"" + text + "\" is not a number of replicas: from 1 to " +
                            std::to_string(kv::kReplicasMax));
  return post_change(context, {{"replicas", *count}});
}

int leader(const Context& context) {
  const auto to = node_id(context.arguments[2]);
  const bool number = !context.arguments[1].empty() &&
                      context.arguments[1].find_first_not_of("0123456789") == std::string::npos;
  if (context.arguments[0] != "move" || !to || !number)
    return fail(kUsage, "usage: kvctl leader move PARTITION NODE");
  HttpResponse response;
  const HttpRequest request{"POST",
                            "/v1/cluster/partitions/" + context.arguments[1] + "/leader",
                            {{"Content-Type", "application/json"}},
                            json::serialize(json::object{{"to", *to}})};
  if (int status = exchange(context, request, response)) return status;
  if (context.output != Output::kTable) return print(response.body + "\n") ? kDone : kRefused;
  const auto answer = json_object(response.body);
  return print("partition " + json_text(answer, "partition") + " is led by node " +
               json_text(answer, "leader") + "\n")
             ? kDone
             : kRefused;
}

}  // namespace

Verb member_verb() {
  return {
      "member",
      "add|remove|replace|promote|update|zone|list ...",
      "list, add, remove or replace nodes, or change their addresses or zones",
      "kvctl member list\n"
      "  kvctl member add 4=127.0.0.1:9004 --dry-run   # voters, failures tolerated, bytes\n"
      "  kvctl member add 4=127.0.0.1:9004 --wait      # the node runs with --cluster of the "
      "members\n"
      "  kvctl member add 5=127.0.0.1:9005 --learner   # without votes ...\n"
      "  kvctl member promote 5                        # ... until now\n"
      "  kvctl member replace 3 6=127.0.0.1:9006 --wait\n"
      "  kvctl member remove 2\n"
      "  kvctl member zone 1=a 2=b 3=c --dry-run       # which replicas these zones would move\n"
      "  kvctl member update 3=127.0.0.1:9103          # node 3 was restarted with this --peer\n"
      "  kvctl member update --data-dir d1,d2,d3 1=127.0.0.1:9101 2=127.0.0.1:9102 "
      "3=127.0.0.1:9103",
      1,
      64,
      {switch_flag("dry-run", "only show what would happen"),
       switch_flag("wait", "until the change is done; progress on stderr"),
       time_flag("wait-timeout", "600s",
                 "how long --wait waits; by default, since the last progress", 1, kFlagDayMs),
       switch_flag("learner", "add without votes, until member promote"),
       text_flag("data-dir", "DIR,...",
                 "update: change the addresses in these stopped nodes' directories", Kind::kList)},
      member};
}

Verb replicas_verb() {
  std::vector<Setting> settings = member_verb().settings;
  std::erase_if(settings, [](const Setting& setting) {
    return setting.name == "learner" || setting.name == "data-dir";
  });
  return {"replicas",
          "N",
          "change the number of replicas of each partition",
          "kvctl replicas 5 --dry-run   # who votes where before and after, failures tolerated\n"
          "  kvctl replicas 5 --wait",
          1,
          1,
          std::move(settings),
          replicas};
}

Verb leader_verb() {
  return {"leader",
          "move PARTITION NODE",
          "transfer a partition's leadership to a node",
          "kvctl leader move 0 2",
          3,
          3,
          {},
          leader};
}

}  // namespace cairn::tools::ctl
