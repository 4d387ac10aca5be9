// The verb that changes the number of partitions.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>

#include "kv/cluster/placement/hash.h"
#include "kv/command/util/count_text.h"
#include "tools/kvctl/kvctl.h"
#include "tools/kvctl/nodes.h"
#include "tools/lib/settings/flag_makers.h"
#include "tools/lib/status/cluster_page.h"
#include "tools/lib/status/placement_notes.h"
#include "tools/lib/status/status_json.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

namespace json = boost::json;

constexpr std::size_t kMovesShown = 40;
constexpr std::chrono::milliseconds kReshardPoll{200};
constexpr std::chrono::seconds kReshardToldEvery{1};
/// So long it waits for a cluster that does not answer, as during a restart.
constexpr std::chrono::seconds kReshardSilenceMax{60};

std::string partitions_text(std::uint64_t count) {
  return kv::count_text(count, "partition");
}

std::string percent_text(double share) {
  char text[32];
  std::snprintf(text, sizeof text, "%.3g %%", 100 * share);
  return text;
}

/// Shows the upper half of the first interval's ends.
std::string hashes_text(const json::object& move) {
  const auto intervals = json_objects(move, "intervals");
  if (intervals.empty()) return "-";
  const auto upper = [&](const char* end) {
    return static_cast<unsigned>(json_number(intervals.front(), end) >> 32);
  };
  char text[32];
  std::snprintf(text, sizeof text, "%08x-%08x", upper("first"), upper("last"));
  return text +
         (intervals.size() > 1 ? " and " + std::to_string(intervals.size() - 1) + " more" : "");
}

/// Names the node that needs most. A warning names each one that lacks room.
std::string disks_text(const json::object& plan) {
  const auto disks = json_objects(plan, "disks");
  const auto needed = [](const json::object& disk) { return json_number(disk, "needed_bytes"); };
  const auto most = std::ranges::max_element(disks, {}, needed);
  if (most == disks.end()) return "";
  return "with log, history and compactions, a node needs up to " + size_text(needed(*most)) +
         " of its disk\n";
}

std::string reshard_plan_text(const json::object& plan) {
  TextTable table({"FROM", "TO", "HASH RANGES", "KEYS", "BYTES"});
  std::size_t moves = 0;
  double moved = 0;
  for (const json::object& move : json_objects(plan, "moves")) {
    double share = 0;
    for (const json::object& interval : json_objects(move, "intervals"))
      share += static_cast<double>(json_number(interval, "last") - json_number(interval, "first")) /
               0x1p64;
    moved += share;
    if (++moves <= kMovesShown)
      table.add({json_text(move, "from"), json_text(move, "to"), hashes_text(move),
                 percent_text(share), size_text(json_number(move, "bytes"))});
  }
  if (moves == 0) return "no keys have to move\n";
  std::string text = table.text();
  if (moves > kMovesShown)
    text += "and " + std::to_string(moves - kMovesShown) + " more moves, which --json shows\n";
  return text + "\nfrom " + json_text(plan, "from") + " to " +
         partitions_text(json_number(plan, "to")) + ": moves " + percent_text(moved) +
         " of the keys, about " + size_text(json_number(plan, "bytes")) + ", in roughly " +
         age_text(static_cast<std::int64_t>(1000 * json_number(plan, "seconds"))) + "\n" +
         disks_text(plan) + warnings_text(plan);
}

/// Returns the number that a change under way leads to, or 0 if none is known.
std::uint64_t count_under_way(const Context& context) {
  const Answer answer =
      newest_view(context, context.client.send_within({"GET", "/v1/cluster", {}, ""},
                                                      context.settings.duration("timeout") / 4));
  return json_number(json_part(json_object(answer.response.body), "resharding"), "to");
}

/// Recording the same request twice is harmless, so it is retried if its outcome is unknown.
int send_request(const Context& context, const json::object& body,
                 std::chrono::steady_clock::time_point deadline, HttpResponse& response) {
  const HttpRequest request{"POST",
                            "/v1/cluster/partitions",
                            {{"Content-Type", "application/json"}},
                            json::serialize(body)};
  for (int repeats = 3;; --repeats) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
    Answer answer = context.client.send_within(request, std::max(left, kReshardPoll));
    const bool unknown =
        answer.kind == Answer::Kind::kUnknown ||
        (answer.response.status >= 500 && parse_problem(answer.response).committed == "unknown");
    if (!unknown) return accept_answer(std::move(answer), response);
    if (repeats == 0 || std::chrono::steady_clock::now() + kReshardPoll >= deadline) {
      const std::string hint = "the cluster may lack a majority: see kvctl status";
      if (body.at("dry_run").as_bool()) return fail(kUnreachable, "no plan came in time; " + hint);
      say(hint);
      return accept_answer(std::move(answer), response);
    }
    std::this_thread::sleep_for(kReshardPoll);
  }
}

int await_partitions(const Context& context, std::uint64_t count, std::uint64_t epoch) {
  const auto now = [] { return std::chrono::steady_clock::now(); };
  auto heard_at = now(), told_at = now() - kReshardToldEvery;
  std::string told;
  // The view of many partitions is costly, so the pause grows with the time that it took.
  for (auto asked_at = now();; asked_at = now()) {
    Answer answer = newest_view(context, context.client.send({"GET", "/v1/cluster", {}, ""}));
    const bool away = answer.kind != Answer::Kind::kResponse || answer.response.status >= 500;
    if (away && now() < heard_at + kReshardSilenceMax) {
      std::this_thread::sleep_for(kReshardPoll);
      continue;
    }
    HttpResponse response;
    if (const int status = accept_answer(std::move(answer), response))
      return fail(status, "the change goes on by itself: kvctl status shows it");
    heard_at = now();
    const json::object cluster = json_object(response.body);
    const json::object change = json_part(cluster, "resharding");
    if (json_number(cluster, "epoch") >= epoch) {
      const std::uint64_t goal =
          change.empty() ? json_array(cluster, "partitions").size() : json_number(change, "to");
      if (goal != count)
        return fail(kRefused, "somebody has asked for " + partitions_text(goal) + " instead");
      if (change.empty()) return kDone;
      const std::string progress = kv::health::resharding_text(resharding_in(change));
      if (progress != told && now() >= told_at + kReshardToldEvery) {
        told = progress;
        told_at = now();
        say(printable(told));
      }
    }
    std::this_thread::sleep_for(kReshardPoll + 2 * (now() - asked_at));
  }
}

int change_partitions(const Context& context) {
  const auto count = parse_number(context.arguments[0]);
  if (!count || *count == 0 || *count > kv::kPartitionsMax)
    return fail(kUsage, "\"" + context.arguments[0] +
                            "\" is not a number of partitions: from 1 to " +
                            std::to_string(kv::kPartitionsMax));
  if (context.settings.on("wait") && context.settings.on("detach"))
    return fail(kUsage, "--wait and --detach exclude each other");
  const bool dry_run = context.settings.on("dry-run");
  const bool for_people = context.output == Output::kTable && !context.settings.on("json");
  const auto end_with = [for_people](const std::string& line) {
    return !for_people || print(line + "\n") ? kDone : kRefused;
  };
  const auto deadline = std::chrono::steady_clock::now() + context.settings.duration("timeout");
  const std::uint64_t earlier = count_under_way(context);
  HttpResponse response;
  if (int status =
          send_request(context, {{"count", *count}, {"dry_run", dry_run}}, deadline, response))
    return status;
  if (earlier != 0 && earlier != *count)
    say(std::string(dry_run ? "this would replace" : "this replaces") + " the change to " +
        partitions_text(earlier) + " that is in progress");
  const json::object plan = json_object(response.body);
  if (!print(for_people ? reshard_plan_text(plan) : response.body)) return kRefused;
  if (dry_run) return end_with("dry run: nothing is changed");
  if (context.settings.on("detach"))
    return end_with("in progress: kvctl status shows how far it is");
  if (int status = await_partitions(context, *count, json_number(plan, "change"))) return status;
  return end_with("done: the cluster has " + partitions_text(*count));
}

}  // namespace

Verb partitions_verb() {
  return {"partitions",
          "N",
          "split or merge partitions while the cluster serves",
          "kvctl partitions 6 --dry-run   # ranges, bytes and time\n"
          "  kvctl partitions 6             # waits; the change goes on without kvctl too",
          1,
          1,
          {switch_flag("dry-run", "only show what would happen"),
           switch_flag("detach", "return once the cluster has recorded the number"),
           switch_flag("wait", "return once the change is done, as without this flag"),
           switch_flag("json", "the same as --output json")},
          change_partitions};
}

}  // namespace cairn::tools::ctl
