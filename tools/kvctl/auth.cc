// kvctl auth: turns access control on, and manages users, roles and tokens.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command/util/count_text.h"
#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/near_name.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

using AuthWords = std::vector<std::string>;  // the arguments behind the action
using AuthAnswer = boost::json::object;
using AuthView = std::function<int(const Context&, const AuthAnswer&)>;

// --- showing -----------------------------------------------------------------------------------

std::vector<AuthAnswer> auth_objects(const AuthAnswer& answer, const char* name) {
  std::vector<AuthAnswer> objects;
  for (const auto& value : json_array(answer, name))
    if (value.is_object()) objects.push_back(value.get_object());
  return objects;
}

std::string auth_names(const AuthAnswer& object, const char* name) {
  std::string text;
  for (const auto& value : json_array(object, name))
    if (value.is_string()) text += (text.empty() ? "" : ",") + printable(value.get_string());
  return text.empty() ? "-" : text;
}

/// With --output raw a list is one member of each entry, a line each.
int show_auth_list(const Context& context, const AuthAnswer& answer, const char* list,
                   const char* member, const TextTable& table) {
  if (context.arguments.size() > 2 && json_array(answer, list).empty())
    return fail(kRefused, std::string("there are no ") + list + " for that name");
  if (context.output != Output::kRaw) return show(table.text());
  std::string lines;
  for (const AuthAnswer& entry : auth_objects(answer, list))
    lines += json_text(entry, member) + "\n";
  return show(lines);
}

TextTable grants_table(const AuthAnswer& answer) {
  TextTable table({"ROLE", "PREFIX", "RIGHTS"});
  for (const AuthAnswer& role : auth_objects(answer, "roles")) {
    const std::string name = printable(json_text(role, "name"));
    if (json_array(role, "grants").empty()) table.add({name, "-", "-"});
    for (const AuthAnswer& grant : auth_objects(role, "grants")) {
      const std::string prefix = json_bytes(grant, "prefix").value_or("");
      table.add(
          {name, prefix.empty() ? "(all keys)" : printable(prefix), auth_names(grant, "rights")});
    }
  }
  return table;
}

int show_roles(const Context& context, const AuthAnswer& answer) {
  return show_auth_list(context, answer, "roles", "name", grants_table(answer));
}

int show_users(const Context& context, const AuthAnswer& answer) {
  TextTable table({"USER", "ROLES"});
  for (const AuthAnswer& user : auth_objects(answer, "users"))
    table.add({printable(json_text(user, "name")), auth_names(user, "roles")});
  return show_auth_list(context, answer, "users", "name", table);
}

/// Returns "2027-03-25 21:58 UTC" for a member that holds a time.
std::string minute_of(const AuthAnswer& token, const char* name) {
  std::string time = printable(json_text(token, name).substr(0, 16));
  std::ranges::replace(time, 'T', ' ');
  return time + " UTC";
}

std::string end_of_token(const AuthAnswer& token) {
  if (json_text(token, "revoked") == "true") return "revoked";
  std::array<char, 32> now{};
  const std::time_t seconds = std::time(nullptr);
  std::tm parts{};
  std::strftime(now.data(), now.size(), "%FT%T", ::gmtime_r(&seconds, &parts));
  return json_text(token, "expires") < now.data() ? "expired" : minute_of(token, "expires");
}

int show_tokens(const Context& context, const AuthAnswer& answer) {
  TextTable table({"ID", "USER", "CREATED", "ENDS", "NOTE"});
  for (const AuthAnswer& token : auth_objects(answer, "tokens")) {
    table.add({printable(json_text(token, "id")), printable(json_text(token, "user")),
               minute_of(token, "created"), end_of_token(token),
               printable(json_text(token, "note"))});
  }
  return show_auth_list(context, answer, "tokens", "id", table);
}

/// Only the token goes to stdout, so that it can be put into a file or a variable.
int show_new_token(const Context&, const AuthAnswer& answer) {
  const std::vector<AuthAnswer> tokens = auth_objects(answer, "tokens");
  if (!tokens.empty()) {
    say("token " + printable(json_text(tokens.front(), "id")) + " of the user " +
        printable(json_text(tokens.front(), "user")) + " lasts until " +
        minute_of(tokens.front(), "expires") + "; it is shown only this once");
  }
  const std::size_t users = json_array(answer, "users").size();
  if (!tokens.empty() && (users > 1 || tokens.size() > 1))
    say("also in force from now on: " +
        kv::count_text(std::max<std::size_t>(users, 1) - 1, "user") + " and " +
        kv::count_text(tokens.size() - 1, "token") +
        " made earlier; check them with kvctl auth user list and kvctl auth token list");
  return show(json_text(answer, "token") + "\n");
}

int show_auth_status(const Context& context, const AuthAnswer& answer) {
  const std::string state = json_text(answer, "enabled") == "true" ? "on\n" : "off\n";
  return show(context.output == Output::kRaw ? state : "access control is " + state);
}

int show_identity(const Context& context, const AuthAnswer& answer) {
  const std::vector<AuthAnswer> users = auth_objects(answer, "users");
  if (context.output == Output::kRaw) return show_users(context, answer);
  if (users.empty()) return show("access control is off, so everybody may do everything\n");
  std::string text = printable(json_text(users.front(), "name")) + ", by a certificate\n";
  for (const AuthAnswer& token : auth_objects(answer, "tokens")) {
    text = printable(json_text(users.front(), "name")) + ", by token " +
           printable(json_text(token, "id")) + ", which lasts until " +
           minute_of(token, "expires") + "\n";
  }
  return show(text + (answer.contains("roles") ? grants_table(answer).text() : "no roles\n"));
}

// --- asking ------------------------------------------------------------------------------------

HttpRequest auth_request(const char* method, const std::string& path, const AuthAnswer& body) {
  HttpRequest request{method, "/v1/auth/" + path, {}, ""};
  if (!body.empty()) {
    request.body = boost::json::serialize(body);
    request.fields.emplace_back("Content-Type", "application/json");
  }
  return request;
}

/// `with_all` is the same body, in which the grants of every key say so, if it has any.
int ask_auth(const Context& context, const char* method, const std::string& path,
             const AuthAnswer& body, const AuthView& view, const AuthAnswer& with_all = {}) {
  const HttpRequest request = auth_request(method, path, body);
  Answer fetched = with_all.empty() || with_all == body
                       ? fetch_answer(context, request)
                       : fetch_with_all(context, auth_request(method, path, with_all), request);
  HttpResponse response;
  if (int status = accept_answer(std::move(fetched), response)) return status;
  const AuthAnswer answer = json_object(response.body);
  if (json_text(answer, "enabled") == "false" && json_text(answer, "changed") == "true" &&
      path != "disable")
    say("access control is off: this takes effect with kvctl auth init");
  if (context.output == Output::kJson)
    return show(std::string(without_blanks(response.body)) + "\n");
  return view(context, answer);
}

/// Returns a view that says `done`, or fails with `absent` if nothing has changed.
AuthView removal(const char* done, const char* absent) {
  return [done, absent](const Context&, const AuthAnswer& answer) -> int {
    if (json_text(answer, "changed") != "true") return fail(kRefused, absent);
    say(done);
    return kDone;
  };
}

std::string auth_path(const char* kind, const std::string& name) {
  return kind + ("/" + percent_encode(name));
}

AuthAnswer with_ttl(const Context& context, AuthAnswer body) {
  if (context.settings.given("ttl")) body["ttl"] = context.settings.text("ttl");
  return body;
}

int turn_off_access_control(const Context& context, const AuthWords& /*words*/) {
  say("without access control, nodes refuse other machines, unless those show a certificate or the "
      "nodes have --insecure; to let them in again, run kvctl auth init on a node");
  return ask_auth(context, "POST", "disable", {}, show_auth_status);
}

/// Roles may be separate words, or have commas between them.
int change_user(const Context& context, const AuthWords& words, const char* method,
                const char* member) {
  boost::json::array roles;
  for (std::size_t i = 1; i < words.size(); ++i)
    for (const std::string& role : split_list(words[i])) roles.emplace_back(role);
  return ask_auth(context, method, auth_path("users", words[0]), {{member, roles}}, show_users);
}

/// The words behind the role's name are pairs of rights and a prefix.
int change_role(const Context& context, const AuthWords& words, const char* method,
                const char* member) {
  if (words.size() % 2 == 0)
    return fail(kUsage, "each list of rights needs a prefix, as in read,write shop/");
  const bool revokes = std::string_view(member) == "remove";
  boost::json::array grants, with_all;
  for (std::size_t i = 1; i < words.size(); i += 2) {
    boost::json::array rights;
    for (const std::string& right : split_list(words[i])) {
      if (right != "read" && right != "write" && right != "lease" && right != "admin" &&
          right != "backup")
        return fail(
            kUsage,
            "rights are read, write, lease, admin and backup, and come before their prefix");
      rights.emplace_back(right);
    }
    if (auto complaint = revokes ? std::nullopt : covers_too_much(context.settings, words[i + 1]))
      return fail(kUsage, *complaint);
    AuthAnswer grant{{"rights", rights}};
    set_json_bytes(grant, "prefix", words[i + 1]);
    if (words[i + 1].ends_with('*'))
      say("warning: a * in a prefix is no wildcard; shop/ covers all keys that begin so");
    grants.emplace_back(grant);
    if (words[i + 1].empty() && !revokes) grant["all"] = true;
    with_all.emplace_back(std::move(grant));
  }
  return ask_auth(context, method, auth_path("roles", words[0]), {{member, grants}}, show_roles,
                  {{member, with_all}});
}

int create_token(const Context& context, const AuthWords& words) {
  AuthAnswer body{{"user", words[0]}};
  if (context.settings.given("note")) body["note"] = context.settings.text("note");
  return ask_auth(context, "POST", "tokens", with_ttl(context, body), show_new_token);
}

/// A token in place of its id must not travel in a path, which proxies log.
int revoke_token(const Context& context, const AuthWords& words) {
  if (!parse_number(words[0]))
    return fail(kUsage, "token revoke takes the id that token list or whoami shows");
  return ask_auth(context, "DELETE", auth_path("tokens", words[0]), {},
                  removal("the token is revoked", "the token is unknown or revoked already"));
}

// --- the table of actions ----------------------------------------------------------------------

struct AuthCommand {
  std::string name;
  std::string arguments;
  std::size_t min = 0;
  std::size_t max = 0;
  std::function<int(const Context&, const AuthWords&)> run;
};

/// Makes the commands that users and roles have alike. `add` and `take` name the partial changes.
void add_named_commands(std::vector<AuthCommand>& all, const std::string& kind,
                        const AuthView& view, decltype(change_user)* change) {
  const bool is_user = kind == "user";
  const char* const path = is_user ? "users" : "roles";
  const std::string list = is_user ? "ROLE..." : "RIGHTS PREFIX...";
  const auto changing = [change](const char* method, const char* member) {
    return [=](const Context& c, const AuthWords& w) { return change(c, w, method, member); };
  };
  all.insert(all.end(),
             {{kind + " list", "[NAME]", 0, 1,
               [=](const Context& c, const AuthWords& w) {
                 return ask_auth(c, "GET", w.empty() ? path : auth_path(path, w[0]), {}, view);
               }},
              {kind + " set", "NAME [" + list + "]", 1, SIZE_MAX,
               changing("PUT", is_user ? "roles" : "grants")},
              {kind + " grant", "NAME " + list, 2, SIZE_MAX, changing("POST", "add")},
              {kind + " revoke", "NAME " + list, 2, SIZE_MAX, changing("POST", "remove")},
              {kind + " remove", "NAME", 1, 1, [=](const Context& c, const AuthWords& w) {
                 return ask_auth(c, "DELETE", auth_path(path, w[0]), {},
                                 is_user
                                     ? removal("the user is removed, and its tokens are revoked",
                                               "there is no such user")
                                     : removal("the role is removed", "there is no such role"));
               }}});
}

/// Says false if it cannot be told.
bool has_living_leases(const Context& context) {
  const Answer answer =
      context.client.send_within({"GET", "/v1/leases?limit=1", {}, ""}, std::chrono::seconds{1});
  return answer.kind == Answer::Kind::kResponse &&
         !json_array(json_object(answer.response.body), "leases").empty();
}

int turn_on_access_control(const Context& context, const AuthWords& /*words*/) {
  const bool has_leases = has_living_leases(context);
  if (int status = ask_auth(context, "POST", "init", with_ttl(context, {}), show_new_token))
    return status;
  if (has_leases)
    say("warning: the present leases belong to no user, so only who has rights on all keys of one "
        "can renew or revoke it; let their holders grant new ones, and see kvctl lease list");
  return kDone;
}

std::vector<AuthCommand> auth_commands() {
  const auto plain = [](const char* method, const char* path, const AuthView& view) {
    return [=](const Context& c, const AuthWords&) { return ask_auth(c, method, path, {}, view); };
  };
  std::vector<AuthCommand> all{{"init", "[--ttl TIME]", 0, 0, turn_on_access_control},
                               {"status", "", 0, 0, plain("GET", "status", show_auth_status)},
                               {"whoami", "", 0, 0, plain("GET", "whoami", show_identity)},
                               {"disable", "", 0, 0, turn_off_access_control}};
  add_named_commands(all, "role", show_roles, change_role);
  add_named_commands(all, "user", show_users, change_user);
  all.insert(all.end(), {{"token list", "[USER]", 0, 1,
                          [](const Context& c, const AuthWords& w) {
                            Target target("tokens");
                            if (!w.empty()) target.with("user", w[0]);
                            return ask_auth(c, "GET", target.text(), {}, show_tokens);
                          }},
                         {"token create", "USER [--ttl TIME] [--note TEXT]", 1, 1, create_token},
                         {"token revoke", "ID", 1, 1, revoke_token}});
  return all;
}

std::string auth_usage(const AuthCommand& command) {
  return "kvctl auth " + command.name + (command.arguments.empty() ? "" : " " + command.arguments);
}

int act_on_auth(const Context& context) {
  const AuthWords& words = context.arguments;
  const bool has_kind = words[0] == "user" || words[0] == "role" || words[0] == "token";
  const std::string name =
      has_kind ? words[0] + " " + (words.size() > 1 ? words[1] : "list") : words[0];
  const AuthWords rest(words.begin() + (has_kind && words.size() > 1 ? 2 : 1), words.end());
  std::vector<std::string> known;
  for (const AuthCommand& command : auth_commands()) {
    known.push_back(command.name);
    if (command.name != name) continue;
    const auto is_foreign = [&](const std::string& flag) {
      return context.settings.given(flag) && !command.arguments.contains("--" + flag);
    };
    if (rest.size() < command.min || rest.size() > command.max || is_foreign("ttl") ||
        is_foreign("note"))
      return fail(kUsage, "usage: " + auth_usage(command));
    return command.run(context, rest);
  }
  if (has_kind && words[0] != "token" && (words[1] == "add" || words[1] == "create"))
    return fail(kUsage, "kvctl auth " + words[0] + " set adds a " + words[0] + " or replaces it");
  const std::string near = did_you_mean(name, known);
  return fail(kUsage,
              "auth has no such action" + (near.empty() ? "; see kvctl auth --help" : near));
}

}  // namespace

Verb auth_verb() {
  std::string example =
      "export CAIRN_TOKEN=$(kvctl auth init)\n"
      "  kvctl auth role set shop read,write shop/ read prices/\n"
      "  kvctl auth user set ann shop\n"
      "  (umask 077; kvctl auth token create ann --ttl 30d > ann.token)\n\n"
      "actions (RIGHTS are read, write, lease, admin and backup, with commas):";
  for (const AuthCommand& command : auth_commands()) example += "\n  " + auth_usage(command);
  return {"auth",
          "ACTION ...",
          "turn access control on; manage users, roles and tokens",
          example,
          1,
          SIZE_MAX,
          {text_flag("ttl", "TIME", "how long a new token lasts, as in 12h; 90d unless given"),
           text_flag("note", "TEXT", "what a new token is for"), all_flag(), neighbours_flag()},
          act_on_auth};
}

}  // namespace cairn::tools::ctl
