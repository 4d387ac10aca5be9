// kvctl lease: grants, renews, shows and revokes leases.
#include <chrono>
#include <string>

#include "tools/kvctl.h"
#include "tools/kvctl_flags.h"
#include "tools/lib/json_view.h"
#include "tools/lib/text_table.h"
#include "tools/lib/units.h"

namespace cairn::tools::ctl {
namespace {

int show_lease(const Context& context, const HttpRequest& request) {
  HttpResponse response;
  if (int status = exchange(context, request, response)) return status;
  const auto lease = json_object(response.body);
  const std::string id = json_text(lease, "id");
  if (request.method == "DELETE" && context.output != Output::kJson) {
    say("the lease and its keys are gone");
    return kDone;
  }
  TextTable table({"ID", "TTL", "REMAINING", "KEYS"});
  std::string keys;
  for (const auto& key : json_array(lease, "keys"))
    keys += (keys.empty() ? "" : " ") +
            printable(key.is_string() ? std::string(key.get_string()) : serialize(key));
  table.add({id, seconds_text(lease, "ttl"),
             seconds_text(lease, lease.contains("remaining") ? "remaining" : "ttl"), keys});
  return show(context, response, id, table);
}

int grant_lease(const Context& context) {
  const std::string& word = context.arguments[1];
  const auto ttl = parse_duration(parse_number(word) ? word + "s" : word);
  if (!ttl) return fail(kUsage, "lease grant takes a time such as 10s or 5m");
  boost::json::object body{{"ttl", time_parameter(*ttl)}};
  if (context.settings.given("near")) body["near"] = context.settings.text("near");
  HttpRequest request = write_request("POST", "/v1/leases", boost::json::serialize(body));
  request.fields.emplace_back("Content-Type", "application/json");
  return show_lease(context, request);
}

int act_on_lease(const Context& context) {
  const std::string& action = context.arguments[0];
  const std::string path = "/v1/leases/" + percent_encode(context.arguments[1]);
  if (action == "grant") return grant_lease(context);
  if (action == "renew" || action == "keep-alive")
    return show_lease(context, write_request("PUT", path, ""));
  if (action == "show") return show_lease(context, {"GET", path, {}, ""});
  if (action == "revoke") return show_lease(context, write_request("DELETE", path, ""));
  return fail(kUsage, "lease takes grant, renew, show or revoke; see kvctl lease --help");
}

}  // namespace

Verb lease_verb() {
  return {"lease",
          "ACTION TIME|ID",
          "grant a lease for TIME; renew, show or revoke one",
          "id=$(kvctl lease grant 10s --output raw)\n  kvctl put service/a up --lease $id\n"
          "  kvctl lease renew $id",
          2,
          2,
          {text_flag("near", "KEY", "grant: the lease is for keys in this key's partition")},
          act_on_lease};
}

}  // namespace cairn::tools::ctl
