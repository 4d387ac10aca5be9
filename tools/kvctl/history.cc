// kvctl history and etcd: how much of the past the cluster keeps, and whether etcd clients need it.
#include <chrono>
#include <optional>
#include <string>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/status/cluster_page.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

int show_or_change_history(const Context& context) {
  std::optional<std::chrono::milliseconds> window;
  if (!context.arguments.empty()) {
    const std::string& word = context.arguments[0];
    window = word == "off" ? std::chrono::milliseconds{0} : parse_duration(word);
    if (!window) return fail(kUsage, "history takes a time such as 10m or 2h, or off");
  }
  HttpResponse response;
  if (int status = exchange(context, {"GET", "/v1/history", {}, ""}, response)) return status;
  if (window || context.settings.given("bytes-max")) {
    // What is not named stays as it is.
    const auto present = json_object(response.body);
    const boost::json::object change{
        {"window", window ? time_parameter(*window) : seconds_text(present, "window")},
        {"bytes_max", context.settings.given("bytes-max") ? context.settings.number("bytes-max")
                                                          : json_number(present, "bytes_max")}};
    const HttpRequest request{"PUT",
                              "/v1/history",
                              {{"Content-Type", "application/json"}},
                              boost::json::serialize(change)};
    if (int status = exchange(context, request, response)) return status;
  }
  const auto state = json_object(response.body);
  const bool on = json_text(state, "window") != "0";
  const std::string kept = on ? seconds_text(state, "window") : "off";
  TextTable table({"WINDOW", "OLDEST REVISION", "SIZE", "LIMIT PER PARTITION"});
  table.add({kept, on ? json_text(state, "oldest_revision") : "-",
             size_text(json_number(state, "bytes")),
             format_bytes(json_number(state, "bytes_max"))});
  return show(context, response, kept, table);
}

int show_or_clear_etcd_mark(const Context& context) {
  HttpRequest request{"GET", "/v1/history", {}, ""};
  if (!context.arguments.empty()) {
    if (context.arguments[0] != "off")
      return fail(kUsage, "etcd takes only off; a node that starts with --etcd sets the mark");
    request = {
        "PUT", "/v1/history", {{"Content-Type", "application/json"}}, R"({"serves_etcd":false})"};
  }
  HttpResponse response;
  if (int status = exchange(context, request, response)) return status;
  const std::string mark = json_object(response.body).contains("serves_etcd") ? "on" : "off";
  TextTable table({"SERVES ETCD CLIENTS"});
  table.add({mark});
  return show(context, response, mark, table);
}

}  // namespace

Verb etcd_verb() {
  return {"etcd",
          "[off]",
          "show or clear the mark that the cluster serves etcd clients",
          "kvctl etcd\n  kvctl etcd off    # once no node runs with --etcd",
          0,
          1,
          {},
          show_or_clear_etcd_mark};
}

Verb history_verb() {
  return {"history",
          "[TIME|off]",
          "show or change how far back the past can be read",
          "kvctl history 10m\n  kvctl get greeting --at -5m",
          0,
          1,
          {text_flag("bytes-max", "SIZE", "old items kept in a partition", Setting::Kind::kBytes)},
          show_or_change_history};
}

}  // namespace cairn::tools::ctl
