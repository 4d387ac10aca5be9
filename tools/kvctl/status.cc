// The verb that shows how a whole cluster is: status.
#include <unistd.h>

#include <chrono>
#include <thread>

#include "tools/kvctl/nodes.h"
#include "tools/lib/settings/flag_makers.h"
#include "tools/lib/status/wait_limit.h"

namespace cairn::tools::ctl {
namespace {

using std::chrono::steady_clock;

constexpr std::chrono::milliseconds kWaitPoll{200};
constexpr std::chrono::seconds kUnreachablePause{1};
constexpr const char* kClearScreen = "\033[H\033[2J";

bool show_page(const Context& context, const ClusterPage& page) {
  const std::string text = page_text(page) + (context.settings.on("users") ? users_text(page) : "");
  return print(context.output == Output::kTable ? text
                                                : boost::json::serialize(page_json(page)) + "\n");
}

/// Until it is ended from outside, or its output goes nowhere any more.
int watch(const Context& context) {
  const bool clears = context.output == Output::kTable && ::isatty(STDOUT_FILENO) == 1;
  for (;;) {
    ClusterPage page;
    const int status = look_at_cluster(context, page);
    if (status == kUsage) return status;
    if (status == kDone && !((!clears || print(kClearScreen)) && show_page(context, page)))
      return kRefused;
    std::this_thread::sleep_for(context.settings.duration("interval"));
  }
}

int wait_until_healthy(const Context& context) {
  WaitLimit limit(steady_clock::now(), context.settings.duration("wait-timeout"),
                  context.settings.given("wait-timeout"));
  std::string told;
  for (;;) {
    Answer cluster = ask_for_cluster(context);
    if (cluster.kind == Answer::Kind::kUnreachable && !limit.is_over(steady_clock::now())) {
      if (cluster.error != told) say("waiting for a node: " + cluster.error);
      told = cluster.error;
      std::this_thread::sleep_for(kUnreachablePause);
      continue;
    }
    ClusterPage page;
    if (int status = look_at_cluster(context, std::move(cluster), page)) return status;
    if (page.healthy()) return show_page(context, page) ? kDone : kRefused;
    if (page.problems.front() != told) say(page.problems.front());
    told = page.problems.front();
    if (limit.wants_look(steady_clock::now())) limit.look(steady_clock::now(), page);
    if (limit.is_over(steady_clock::now()) || kv::health::is_of_removed_node(page.view)) {
      (void)show_page(context, page);
      return fail(kRefused, "the cluster is not healthy yet");
    }
    std::this_thread::sleep_for(kWaitPoll);
  }
}

int status(const Context& context) {
  if (context.settings.on("watch")) return watch(context);
  if (context.settings.on("wait")) return wait_until_healthy(context);
  ClusterPage page;
  if (int unreachable = look_at_cluster(context, page)) return unreachable;
  if (!show_page(context, page)) return kRefused;
  return page.healthy() ? kDone : kRefused;
}

}  // namespace

Verb status_verb() {
  return {
      "status",
      "",
      "show the cluster's health; exit status 1 if it has a problem",
      "kvctl status\n"
      "  kvctl status --watch\n"
      "  kvctl status --wait             # until it is healthy\n"
      "  kvctl status --output json | jq .problems",
      0,
      0,
      {switch_flag("watch", "refresh it until Ctrl-C"),
       time_flag("interval", "2s", "the time between refreshes of --watch", 100, kFlagHourMs),
       switch_flag("users", "also show each user's idempotency keys, sessions, leases and locks"),
       switch_flag("wait", "until the cluster is healthy; what it waits for on stderr"),
       time_flag("wait-timeout", "600s",
                 "how long --wait waits; by default, since the last progress", 1, kFlagDayMs)},
      status};
}

}  // namespace cairn::tools::ctl
