// kvctl lease: grants, renews, shows, revokes and lists leases. kvctl locks: lists locks.
#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

int show_lease(const Context& context, const HttpRequest& request, HttpResponse& response) {
  if (int status = exchange(context, request, response)) return status;
  const auto lease = json_object(response.body);
  const std::string id = json_text(lease, "id");
  if (request.method == "DELETE" && context.output != Output::kJson) {
    say("the lease and its keys are gone");
    return kDone;
  }
  if (json_text(lease, "filtered") == "true") say("your rights hide some keys of this lease");
  TextTable table({"ID", "TTL", "REMAINING", "KEYS"});
  std::string keys;
  for (const auto& key : json_array(lease, "keys"))
    keys += (keys.empty() ? "" : " ") +
            printable(key.is_string() ? std::string(key.get_string()) : serialize(key));
  table.add({id, seconds_text(lease, "ttl"),
             rough_seconds_text(lease, lease.contains("remaining") ? "remaining" : "ttl"), keys});
  return show(context, response, id, table);
}

int grant_lease(const Context& context) {
  const std::string& word = context.arguments[1];
  const auto ttl = parse_duration(parse_number(word) ? word + "s" : word);
  if (!ttl) return fail(kUsage, "lease grant takes a time such as 10s or 5m");
  boost::json::object body{{"ttl", time_parameter(*ttl)}};
  if (context.settings.given("near")) set_json_bytes(body, "near", context.settings.text("near"));
  HttpRequest request = write_request("POST", "/v1/leases", boost::json::serialize(body));
  request.fields.emplace_back("Content-Type", "application/json");
  HttpResponse response;
  return show_lease(context, request, response);
}

/// Returns the ttl in the answer to a renewal.
std::chrono::milliseconds ttl_of_lease(const HttpResponse& response) {
  const auto lease = json_object(response.body);
  const auto* const ttl = lease.if_contains("ttl");
  const double seconds = ttl != nullptr && ttl->is_number() ? ttl->to_number<double>() : 1;
  return std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>(seconds));
}

/// Renews after each third of the ttl. A cluster that cannot be reached ends no lease, so this ends
/// only at a refusal that another try would not change.
int renew_forever(const Context& context, const std::string& path, std::chrono::milliseconds ttl) {
  constexpr std::chrono::milliseconds kPauseAfterFailure{100};
  constexpr std::chrono::milliseconds kTryMax = std::chrono::seconds{10};
  for (bool failing = false;;) {
    std::this_thread::sleep_for(failing ? kPauseAfterFailure : ttl / 3);
    Answer answer =
        context.client.send_within(write_request("PUT", path, ""), std::min(ttl / 3, kTryMax));
    const bool answered = answer.kind == Answer::Kind::kResponse;
    const bool renewed = answered && answer.response.status < 400;
    if (answered && !renewed && !parse_problem(answer.response).retryable) {
      HttpResponse refusal;
      return accept_answer(std::move(answer), refusal);
    }
    if (!renewed && !failing)
      say("the lease was not renewed, trying again: " +
          (answered ? parse_problem(answer.response).code : answer.error));
    if (renewed && failing) say("the lease is being renewed again");
    failing = !renewed;
  }
}

int renew_lease(const Context& context, const std::string& path) {
  HttpResponse response;
  if (int status = show_lease(context, write_request("PUT", path, ""), response)) return status;
  if (context.settings.on("forever")) return renew_forever(context, path, ttl_of_lease(response));
  if (context.arguments[0] == "keep-alive")
    say("renewed once, and this command ends now: the lease expires in " +
        format_duration(ttl_of_lease(response)) + "; --forever goes on renewing it");
  return kDone;
}

/// Shows all pages of the list `name`. `row` makes the cells of an entry, of which the first is its
/// raw output. `if_filtered` is said if rights have left entries out.
int show_list(const Context& context, const Target& target, const char* name,
              const char* if_filtered, TextTable table,
              std::vector<std::string> (*row)(const boost::json::object&)) {
  boost::json::array all;
  std::string raw, cursor;
  bool filtered = false;
  do {
    Target next = target;
    next.with("limit", "1000");
    if (!cursor.empty()) next.with("cursor", cursor);
    HttpResponse response;
    if (int status = exchange(context, {"GET", next.text(), {}, ""}, response)) return status;
    const auto page = json_object(response.body);
    for (const auto& entry : json_array(page, name)) {
      if (!entry.is_object()) continue;
      std::vector<std::string> cells = row(entry.get_object());
      raw += cells.front() + "\n";
      cells.front() = printable(cells.front());
      table.add(std::move(cells));
      all.push_back(entry);
    }
    filtered = filtered || json_text(page, "filtered") == "true";
    cursor = json_text(page, "next");
  } while (!cursor.empty());
  if (filtered) say(if_filtered);
  if (context.output != Output::kJson)
    return show(context.output == Output::kRaw ? raw : table.text());
  boost::json::object answer;
  answer[name] = std::move(all);
  if (filtered) answer["filtered"] = true;
  return show(boost::json::serialize(answer) + "\n");
}

std::vector<std::string> lease_row(const boost::json::object& lease) {
  return {json_text(lease, "id"), seconds_text(lease, "ttl"),
          rough_seconds_text(lease, "remaining")};
}

std::vector<std::string> lock_row(const boost::json::object& lock) {
  return {json_bytes(lock, "name").value_or(""), json_text(lock, "token"),
          rough_seconds_text(lock, "remaining"), json_text(lock, "waiting"),
          printable(json_bytes(lock, "value").value_or(""))};
}

int list_locks(const Context& context) {
  Target target("/v1/locks");
  if (!context.arguments.empty()) target.with("prefix", context.arguments[0]);
  return show_list(
      context, target, "locks",
      "warning: rights have filtered this answer: locks that you may not read are left out",
      TextTable({"NAME", "TOKEN", "REMAINING", "WAITING", "HOLDER"}), lock_row);
}

int act_on_lease(const Context& context) {
  const std::string& action = context.arguments[0];
  const bool renews = action == "renew" || action == "keep-alive";
  if (!renews && action != "grant" && action != "show" && action != "revoke" && action != "list")
    return fail(kUsage, "lease takes grant, renew, show, revoke or list; see kvctl lease --help");
  if (context.settings.given("near") && action != "grant")
    return fail(kUsage, "--near belongs to lease grant");
  if (context.settings.on("forever") && !renews)
    return fail(kUsage, "--forever belongs to lease renew and lease keep-alive");
  if (action == "list") {
    if (context.arguments.size() > 1) return fail(kUsage, "lease list takes no further argument");
    return show_list(context, Target("/v1/leases"), "leases",
                     "your rights show only the leases that you granted",
                     TextTable({"ID", "TTL", "REMAINING"}), lease_row);
  }
  if (context.arguments.size() < 2)
    return fail(kUsage, "lease " + action + (action == "grant" ? " needs a time" : " needs an id"));
  if (action == "grant") return grant_lease(context);
  const std::string path = "/v1/leases/" + percent_encode(context.arguments[1]);
  if (renews) return renew_lease(context, path);
  HttpResponse response;
  if (action == "show") return show_lease(context, {"GET", path, {}, ""}, response);
  return show_lease(context, write_request("DELETE", path, ""), response);
}

}  // namespace

Verb lease_verb() {
  return {"lease",
          "ACTION [TIME|ID]",
          "grant a lease for TIME; renew, show or revoke one; list all",
          "id=$(kvctl lease grant 10s --output raw)\n  kvctl put service/a up --lease $id\n"
          "  kvctl lease renew $id --forever",
          1,
          2,
          {text_flag("near", "KEY", "grant: keep the lease in this key's partition, for speed"),
           switch_flag("forever", "renew: go on renewing until this command is ended")},
          act_on_lease};
}

Verb locks_verb() {
  return {"locks", "[PREFIX]", "list the locks that are held", "kvctl locks jobs/", 0, 1,
          {},      list_locks};
}

}  // namespace cairn::tools::ctl
