// kvctl du: keys and bytes by prefix.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/status/cluster_page.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools::ctl {
namespace {

constexpr std::size_t kBarWidth = 20;

int show_usage(const Context& context) {
  Target target("/v1/usage");
  target.with("prefix", context.arguments.empty() ? "" : context.arguments[0]);
  if (context.settings.given("limit")) target.with("limit", context.settings.text("limit"));
  HttpResponse response;
  if (int status = exchange(context, {"GET", target.text(), {}, ""}, response)) return status;
  const auto total = json_object(response.body);
  const auto bytes = [](const boost::json::object* part) { return json_number(*part, "bytes"); };
  std::vector<const boost::json::object*> children;
  for (const auto& child : json_array(total, "children"))
    if (child.is_object()) children.push_back(&child.get_object());
  std::stable_sort(children.begin(), children.end(),
                   [&](const auto* a, const auto* b) { return bytes(a) > bytes(b); });
  TextTable table({"PREFIX", "KEYS", "SIZE", "SHARE"});
  const std::uint64_t all = std::max<std::uint64_t>(bytes(&total), 1);
  for (const boost::json::object* child : children)
    table.add({printable(json_bytes(*child, "prefix").value_or("")), json_text(*child, "keys"),
               size_text(bytes(child)),
               std::string(std::min(bytes(child), all) * kBarWidth / all, '#')});
  table.add({"(all)", json_text(total, "keys"), size_text(bytes(&total)), ""});
  if (context.output == Output::kTable && json_text(total, "more") == "true")
    say("there are more prefixes than are shown; raise --limit or name a longer prefix");
  return show(context, response, json_text(total, "keys") + "\t" + json_text(total, "bytes"),
              table);
}

}  // namespace

Verb du_verb() {
  return {"du",
          "[PREFIX]",
          "show keys and bytes by prefix",
          "kvctl du\n  kvctl du user/",
          0,
          1,
          {text_flag("limit", "N", "the most prefixes to show")},
          show_usage};
}

}  // namespace cairn::tools::ctl
