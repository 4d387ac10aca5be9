// kvctl quota: lists, sets and removes the quotas of prefixes.
#include <cstdint>
#include <string>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/status/cluster_page.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

std::string quota_remark(const boost::json::object& quota) {
  if (json_text(quota, "settled") == "false") return "being counted";
  std::string remark;
  for (const std::string measure : {"keys", "bytes"}) {
    if (json_text(quota, measure + "_max").empty()) continue;
    const std::uint64_t used = json_number(quota, measure);
    const std::uint64_t most = json_number(quota, measure + "_max");
    if (used > most) return "over";
    if (used == most) remark = "full";
  }
  return remark;
}

int show_quotas(const Context& context, const HttpRequest& request) {
  HttpRequest of_all = request;
  of_all.target += "&all=true";
  const bool says_all = request.method != "GET" && context.arguments[1].empty();
  HttpResponse response;
  if (int status = accept_answer(
          says_all ? fetch_with_all(context, of_all, request) : fetch_answer(context, request),
          response))
    return status;
  const auto answer = json_object(response.body);
  const boost::json::array& quotas = json_array(answer, "quotas");
  if (request.method == "DELETE" && context.output != Output::kJson) {
    say(quotas.empty() ? "this prefix had no quota" : "the quota is gone; the keys stay");
    return kDone;
  }
  if (quotas.empty() && context.output != Output::kJson) {
    say("there are no quotas");
    return kDone;
  }
  TextTable table({"PREFIX", "KEYS", "KEYS MAX", "SIZE", "SIZE MAX", "STATE"});
  std::string lines;
  for (const auto& element : quotas) {
    if (!element.is_object()) continue;
    const boost::json::object& quota = element.get_object();
    const std::string prefix = printable(json_bytes(quota, "prefix").value_or(""));
    const bool bounds_bytes = !json_text(quota, "bytes_max").empty();
    table.add({prefix.empty() ? "(all)" : prefix, json_text(quota, "keys"),
               json_text(quota, "keys_max", "-"), size_text(json_number(quota, "bytes")),
               bounds_bytes ? size_text(json_number(quota, "bytes_max")) : "-",
               quota_remark(quota)});
    lines += (lines.empty() ? "" : "\n") + prefix;
    for (const char* name : {"keys", "keys_max", "bytes", "bytes_max"})
      lines += '\t' + json_text(quota, name, "-");
  }
  return show(context, response, lines, table);
}

int act_on_quota(const Context& context) {
  const std::string action = context.arguments.empty() ? "list" : context.arguments[0];
  const bool has_prefix = context.arguments.size() == 2;
  const std::string target =
      Target("/v1/quotas").with("prefix", has_prefix ? context.arguments[1] : "").text();
  boost::json::object bounds;
  for (const std::string measure : {"keys", "bytes"})
    if (context.settings.given(measure))
      bounds[measure + "_max"] = context.settings.number(measure);

  if (action != "list" && action != "set" && action != "remove")
    return fail(kUsage, "quota takes list, set or remove; see kvctl quota --help");
  if (action != "list" && !has_prefix)
    return fail(kUsage, "quota " + action + " needs a prefix, or '' --all for all keys");
  // A removal names one quota, so it cannot reach a neighbour's.
  if (action == "set" || (action == "remove" && context.arguments[1].empty()))
    if (auto complaint = covers_too_much(context.settings, context.arguments[1]))
      return fail(kUsage, *complaint);
  if (action == "set" && bounds.empty())
    return fail(kUsage, "quota set needs --keys, --bytes or both");
  if (action != "set" && !bounds.empty())
    return fail(kUsage, "--keys and --bytes are for quota set");
  if (action != "set")
    return show_quotas(context, {action == "list" ? "GET" : "DELETE", target, {}, ""});
  return show_quotas(
      context,
      {"PUT", target, {{"Content-Type", "application/json"}}, boost::json::serialize(bounds)});
}

}  // namespace

Verb quota_verb() {
  return {
      "quota",
      "[list|set|remove] [PREFIX]",
      "limit the keys and bytes below a prefix",
      "kvctl quota set shop/ --keys 10000 --bytes 64MiB\n  kvctl quota list\n"
      "  kvctl quota remove shop/",
      0,
      2,
      {number_flag("keys", "N", "", "set: the most keys; without it there is no such limit"),
       text_flag("bytes", "SIZE", "set: the most bytes of keys and values", Setting::Kind::kBytes),
       all_flag(), neighbours_flag()},
      act_on_quota};
}

}  // namespace cairn::tools::ctl
