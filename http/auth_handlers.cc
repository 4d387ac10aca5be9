// The routes below /v1/auth/: users, roles and tokens.
#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/auth.h"
#include "http/handlers.h"
#include "http/json_reader.h"
#include "http/json_text.h"
#include "http/params.h"
#include "http/serve.h"
#include "http/times.h"

namespace cairn::http {
namespace {

using AuthAction = kv::AuthRequest::Action;

struct NamedRight {
  std::string_view name;
  bool kv::Grant::*flag;
};
constexpr std::array<NamedRight, 4> kNamedRights{{{"read", &kv::Grant::read},
                                                  {"write", &kv::Grant::write},
                                                  {"lease", &kv::Grant::lease},
                                                  {"admin", &kv::Grant::admin}}};

// --- answers -----------------------------------------------------------------------------------

void append_grant(std::string& out, const kv::Grant& grant) {
  std::vector<std::string_view> rights;
  for (const NamedRight& right : kNamedRights)
    if (grant.*right.flag) rights.push_back(right.name);
  out += '{';
  append_json_bytes(out, "prefix", grant.prefix);
  out += ",\"rights\":";
  append_array(out, rights, append_json_string);
  out += '}';
}

void append_role(std::string& out, const kv::Role& role) {
  out += "{\"name\":";
  append_json_string(out, role.name);
  out += ",\"grants\":";
  append_array(out, role.grants, append_grant);
  out += '}';
}

void append_user(std::string& out, const kv::User& user) {
  out += "{\"name\":";
  append_json_string(out, user.name);
  out += ",\"roles\":";
  append_array(out, user.roles, append_json_string);
  out += '}';
}

void append_token(std::string& out, const kv::TokenInfo& token) {
  const auto append_moment = [&out](std::uint64_t ms) {
    append_time(out,
                std::chrono::sys_time<std::chrono::milliseconds>(std::chrono::milliseconds(ms)));
  };
  out += "{\"id\":";
  append_number_string(out, token.id);
  out += ",\"user\":";
  append_json_string(out, token.user);
  out += ",\"note\":";
  append_json_string(out, token.note);
  out += ",\"created\":\"";
  append_moment(token.created_ms);
  out += "\",\"expires\":\"";
  append_moment(token.expires_ms);
  out += token.revoked ? "\",\"revoked\":true}" : "\",\"revoked\":false}";
}

/// All routes answer in this one form. The list that a route is about is there even if it is empty.
std::string render_auth(const kv::AuthState& state, Endpoint endpoint, bool is_change) {
  std::string out = "{";
  if (!state.secret.empty()) {
    out += "\"token\":";
    append_json_string(out, state.secret.reveal());
    out += ',';
  }
  out += state.enabled ? "\"enabled\":true" : "\"enabled\":false";
  if (is_change) out += state.changed ? ",\"changed\":true" : ",\"changed\":false";
  if (!state.users.empty() || endpoint == Endpoint::kUsers || endpoint == Endpoint::kUser)
    append_array(out += ",\"users\":", state.users, append_user);
  if (!state.roles.empty() || endpoint == Endpoint::kRoles || endpoint == Endpoint::kRole)
    append_array(out += ",\"roles\":", state.roles, append_role);
  if (!state.tokens.empty() || endpoint == Endpoint::kTokens || endpoint == Endpoint::kToken)
    append_array(out += ",\"tokens\":", state.tokens, append_token);
  if (endpoint != Endpoint::kAuthStatus)
    append_number(out += ",\"auth_revision\":", state.auth_revision);
  return out + "}\n";
}

// --- requests ----------------------------------------------------------------------------------

void read_right(JsonReader& json, kv::Grant& grant) {
  const auto* const right = std::ranges::find(kNamedRights, json.string(), &NamedRight::name);
  if (right == kNamedRights.end())
    json.complain("expected read, write, lease or admin");
  else
    grant.*right->flag = true;
}

/// The prefix must be there: a forgotten one would mean all keys.
kv::Grant read_grant(JsonReader& json) {
  kv::Grant grant;
  int prefixes = 0;
  json.object([&](std::string_view name) {
    if (name == "rights") return json.array([&] { read_right(json, grant); });
    if (name != "prefix" && name != "prefix_base64")
      return json.unknown(name, "known are prefix and rights");
    grant.prefix = name == "prefix" ? json.string() : json.base64();
    ++prefixes;
  });
  if (prefixes != 1) json.complain("a grant has one prefix, which is \"\" for all keys");
  if (grant == kv::Grant{.prefix = grant.prefix}) json.complain("a grant needs a list of rights");
  return grant;
}

/// The actions on a user and those on a role, which have the same shape.
struct AuthActions {
  const char* list_name;
  AuthAction show, put, add, take, remove;
};
constexpr AuthActions kUserActions{"roles",
                                   AuthAction::kListUsers,
                                   AuthAction::kPutUser,
                                   AuthAction::kAssignRoles,
                                   AuthAction::kUnassignRoles,
                                   AuthAction::kRemoveUser};
constexpr AuthActions kRoleActions{
    "grants",           AuthAction::kListRoles, AuthAction::kPutRole,
    AuthAction::kGrant, AuthAction::kRevoke,    AuthAction::kRemoveRole};

/// PUT sets a user's roles or a role's grants, and POST adds or removes some.
void read_user_or_role(const Call& call, JsonReader& json, kv::AuthRequest& request) {
  const bool is_user = call.endpoint == Endpoint::kUser;
  const AuthActions& actions = is_user ? kUserActions : kRoleActions;
  const bool is_put = call.method == Method::kPut;
  const bool is_post = call.method == Method::kPost;
  request.action = is_put ? actions.put : call.is_write() ? actions.remove : actions.show;
  int lists = 0;
  json.object([&](std::string_view name) {
    if (is_post && (name == "add" || name == "remove"))
      request.action = name == "add" ? actions.add : actions.take;
    else if (is_post)
      return json.unknown(name, "known are add and remove");
    else if (!is_put || name != actions.list_name)
      return json.unknown(name, std::string("a PUT takes ") + actions.list_name);
    ++lists;
    json.array([&] {
      if (is_user)
        request.roles.push_back(json.string());
      else
        request.grants.push_back(read_grant(json));
    });
  });
  if (is_post && lists != 1) json.complain("the body needs either \"add\" or \"remove\"");
}

void read_new_token(JsonReader& json, kv::AuthRequest& request) {
  const bool is_first = request.action == AuthAction::kInit;
  json.object([&](std::string_view name) {
    if (name == "ttl") {
      request.ttl = json.duration();
      if (request.ttl.count() <= 0) json.complain("a token must last for some time");
    } else if (name == "user" && !is_first) {
      request.name = json.string();
    } else if (name == "note" && !is_first) {
      request.note = json.string();
    } else {
      json.unknown(name, is_first ? "known is ttl" : "known are user, ttl and note");
    }
  });
  if (!is_first && request.name.empty()) json.complain("the field \"user\" is missing");
}

AuthAction plain_action(const Call& call) {
  switch (call.endpoint) {
    case Endpoint::kAuthInit:
      return AuthAction::kInit;
    case Endpoint::kAuthDisable:
      return AuthAction::kDisable;
    case Endpoint::kWhoAmI:
      return AuthAction::kWhoAmI;
    case Endpoint::kUsers:
      return AuthAction::kListUsers;
    case Endpoint::kRoles:
      return AuthAction::kListRoles;
    case Endpoint::kTokens:
      return call.is_write() ? AuthAction::kCreateToken : AuthAction::kListTokens;
    case Endpoint::kToken:
      return AuthAction::kRevokeToken;
    default:
      return AuthAction::kStatus;
  }
}

/// Returns what is wrong with the call, if anything.
std::optional<std::string> read_auth_request(const Call& call, kv::AuthRequest& request) {
  Params params(call.query, call.fields);
  JsonReader json(call.body.empty() ? std::string_view("{}") : std::string_view(call.body));
  request.action = plain_action(call);
  if (!call.is_write()) params.no_tags();
  if (request.action == AuthAction::kListTokens) request.name = params.text("user").value_or("");
  if (request.action == AuthAction::kRevokeToken) {
    const char* const end = call.key.data() + call.key.size();
    const auto [stop, error] = std::from_chars(call.key.data(), end, request.token_id);
    if (error != std::errc() || stop != end)
      params.complain("the path needs the id of a token, which is a number, and not the token");
  }
  if (call.endpoint == Endpoint::kUser || call.endpoint == Endpoint::kRole) {
    request.name = call.key;
    read_user_or_role(call, json, request);
  } else if (request.action == AuthAction::kInit || request.action == AuthAction::kCreateToken) {
    read_new_token(json, request);
  } else {
    json.object([&](std::string_view name) { json.unknown(name, "this route takes none"); });
  }
  if (auto complaint = params.complaint()) return complaint;
  return json.finish();
}

}  // namespace

void handle_auth(HandlerContext& context, Call&& call, Responder respond) {
  kv::AuthRequest request;
  if (auto complaint = read_auth_request(call, request))
    return answer_bad_request(call, std::move(*complaint), respond);
  serve(context.backend, call, std::move(request), std::move(respond),
        [endpoint = call.endpoint, is_change = call.is_write()](const kv::AuthState& state) {
          return render_auth(state, endpoint, is_change);
        });
}

}  // namespace cairn::http
