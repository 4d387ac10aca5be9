#include "kv/node/access/edits.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command/codec/auth_stamp.h"
#include "kv/command/codec/limits.h"
#include "kv/node/access/tokens.h"
#include "kv/node/replica/time/revision_clock.h"

namespace cairn::kv {
namespace {

using AuthAction = AuthRequest::Action;

constexpr std::size_t kRolesOfUserMax = 64;
constexpr std::size_t kGrantsOfRoleMax = 1024;
/// This many expired or revoked tokens are remembered, so that their refusal can say why.
constexpr std::size_t kEndedTokensKept = 1000;

Error bad_auth_request(std::string detail) {
  return {Errc::kBadRequest, std::move(detail)};
}

Error access_is_off() {
  return bad_auth_request("access control is off: turn it on with `kvctl auth init`");
}

std::vector<Grant> administrator_grants() {
  return {{.read = true, .write = true, .lease = true, .admin = true}};
}

/// Validates a user or role name. The error does not quote it, since it may be a misplaced token.
std::optional<Error> check_auth_name(std::string_view name) {
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("._@:-").find(c) != std::string_view::npos;
  };
  if (!name.empty() && name.size() <= kAuthNameBytesMax &&
      std::all_of(name.begin(), name.end(), allowed))
    return std::nullopt;
  return bad_auth_request("a name must be 1 to 64 letters, digits and characters of \"._@:-\"");
}

Error no_such(const char* what, const std::string& name) {
  return check_auth_name(name).value_or(
      bad_auth_request("there is no " + std::string(what) + " " + name + ": add it first"));
}

TokenInfo token_info(const Policy& policy, const StoredToken& token) {
  const auto user = policy.users.find(token.user);
  return {.id = token.id,
          .user = user != policy.users.end() ? user->second.name : std::string(),
          .note = token.note,
          .created_ms = token.created_ms,
          .expires_ms = token.expires_ms,
          .revoked = token.revoked};
}

constexpr std::array kRights{&Grant::read, &Grant::write, &Grant::lease, &Grant::admin,
                             &Grant::backup};

/// Adds rights, and leaves one grant for each prefix.
void add_rights(std::vector<Grant>& grants, const std::vector<Grant>& asked) {
  std::map<std::string, Grant> by_prefix;
  for (const Grant& grant : grants) by_prefix.emplace(grant.prefix, grant);
  for (const Grant& change : asked) {
    Grant& grant = by_prefix.try_emplace(change.prefix, Grant{change.prefix}).first->second;
    for (bool Grant::*right : kRights) grant.*right |= change.*right;
  }
  grants.clear();
  for (auto& [prefix, grant] : by_prefix) grants.push_back(std::move(grant));
}

/// Takes rights from the grants at or below their prefixes. A role has no exceptions, so a right on
/// a shorter prefix would stay in force, and is an error.
std::optional<Error> take_rights(std::vector<Grant>& grants, const std::vector<Grant>& asked) {
  for (const Grant& taken : asked)
    for (Grant& grant : grants)
      for (bool Grant::*right : kRights)
        if (taken.*right && grant.prefix.starts_with(taken.prefix)) grant.*right = false;
  std::erase_if(grants, [](const Grant& grant) { return grant == Grant{grant.prefix}; });
  for (const Grant& taken : asked)
    for (const Grant& grant : grants)
      for (bool Grant::*right : kRights)
        if (taken.*right && grant.*right && taken.prefix.starts_with(grant.prefix))
          return bad_auth_request("the role would keep the right by its grant on '" + grant.prefix +
                                  "', so nothing was revoked: revoke the right on that prefix, "
                                  "and grant it on those that the role still needs");
  return std::nullopt;
}

std::size_t policy_bytes(const PolicyRecords& records) {
  std::size_t bytes = 0;
  for (const auto& [key, value] : records) bytes += key.size() + value.size();
  return bytes;
}

class PolicyEdit {
 public:
  PolicyEdit(const Policy& before, const AuthRequest& asked, const Editor& editor)
      : before_(before), asked_(asked), editor_(editor), policy_(before) {}

  Result<Edited> run() && {
    // Use a revision above 0, or records_of() would return no records to compare.
    policy_.revision = std::max(before_.revision, kNoPolicyYet);
    policy_.roles[std::string(kAdminName)] = administrator_grants();
    const PolicyRecords old_records = records_of(policy_);
    if (auto refused = carry_out()) return std::move(*refused);
    if (auto refused = refuse_lockout()) return std::move(*refused);
    const PolicyRecords records = records_of(policy_);
    if (policy_bytes(records) > std::max(kPolicyBytesMax, policy_bytes(old_records)))
      return Error(Errc::kTooLarge, "users, roles and tokens would be over 2 MiB: remove some");
    reply_.changed = records != old_records;
    if (!reply_.changed) policy_ = before_;
    // Base the revision on the clock, so it differs from any that a recovered cluster has lost.
    if (reply_.changed)
      policy_.revision =
          std::max({before_.revision + 1, kNoPolicyYet + 1, revision_at(editor_.now_ms)});
    reply_.enabled = policy_.enabled;
    reply_.auth_revision = policy_.revision;
    return Edited{std::move(policy_), std::move(reply_)};
  }

 private:
  std::optional<Error> carry_out() {
    if (asked_.action == AuthAction::kInit && policy_.enabled)
      return Error(Errc::kUnchanged, "access control is on already");
    if (asked_.action == AuthAction::kInit || asked_.action == AuthAction::kRestoreAdmin)
      return make_administrator();
    switch (asked_.action) {
      case AuthAction::kDisable:
        if (!policy_.enabled) return access_is_off();
        policy_.enabled = false;
        for (auto& [selector, token] : policy_.tokens) token.revoked = true;
        return std::nullopt;
      case AuthAction::kPutUser:
      case AuthAction::kAssignRoles:
      case AuthAction::kUnassignRoles:
        return change_user();
      case AuthAction::kRemoveUser:
        return remove_user();
      case AuthAction::kPutRole:
      case AuthAction::kGrant:
      case AuthAction::kRevoke:
      case AuthAction::kRemoveRole:
        return change_role();
      case AuthAction::kCreateToken:
        if (const User* const user = policy_.user_named(asked_.name))
          return create_token(*user, kTokenTtlUsual);
        return no_such("user", asked_.name);
      case AuthAction::kRevokeToken:
        return revoke_token();
      default:
        return bad_auth_request("there is no such action on users, roles and tokens");
    }
  }

  User& find_or_add_user(std::string_view name) {
    if (const User* const known = policy_.user_named(name)) return policy_.users.at(known->id);
    const std::uint64_t id = policy_.next_id++;
    return policy_.users[id] = {.name = std::string(name), .id = id};
  }

  std::optional<Error> make_administrator() {
    const std::string admin(kAdminName);
    policy_.enabled = true;
    User& user = find_or_add_user(admin);
    std::set<std::string> roles(user.roles.begin(), user.roles.end());
    roles.insert(admin);
    user.roles.assign(roles.begin(), roles.end());
    reply_.users = {user};
    if (auto refused = create_token(user, kTokenTtlMax)) return refused;
    if (!before_.enabled) name_what_comes_into_force();
    return std::nullopt;
  }

  /// Lists the existing users and tokens in the reply. Anybody could create them while access
  /// control was off, so whoever turns it on must see them.
  void name_what_comes_into_force() {
    for (const auto& [id, user] : before_.users)
      if (user.name != kAdminName) reply_.users.push_back(user);
    for (const auto& [selector, token] : before_.tokens)
      if (token.is_live(editor_.now_ms)) reply_.tokens.push_back(token_info(before_, token));
  }

  std::optional<Error> change_user() {
    if (auto bad = check_auth_name(asked_.name)) return bad;
    const bool replaces = asked_.action == AuthAction::kPutUser;
    if (!replaces && policy_.user_named(asked_.name) == nullptr)
      return no_such("user", asked_.name);
    User& user = find_or_add_user(asked_.name);
    std::set<std::string> roles;
    if (!replaces) roles.insert(user.roles.begin(), user.roles.end());
    for (const std::string& role : asked_.roles) {
      if (!policy_.roles.contains(role)) return no_such("role", role);
      if (asked_.action == AuthAction::kUnassignRoles)
        roles.erase(role);
      else
        roles.insert(role);
    }
    if (roles.size() > kRolesOfUserMax)
      return Error(Errc::kTooLarge, "a user has at most 64 roles");
    user.roles.assign(roles.begin(), roles.end());
    reply_.users = {user};
    return std::nullopt;
  }

  std::optional<Error> remove_user() {
    const User* const user = policy_.user_named(asked_.name);
    if (user == nullptr) return check_auth_name(asked_.name);
    const std::uint64_t id = user->id;
    for (auto& [selector, token] : policy_.tokens)
      token.revoked = token.revoked || token.user == id;
    policy_.users.erase(id);
    return std::nullopt;
  }

  std::optional<Error> change_role() {
    if (auto bad = check_auth_name(asked_.name)) return bad;
    if (asked_.name == kAdminName)
      return bad_auth_request("the role admin is built in: make a role with another name");
    if (asked_.action == AuthAction::kRemoveRole) {
      policy_.roles.erase(asked_.name);
      for (auto& [id, user] : policy_.users) std::erase(user.roles, asked_.name);
      return std::nullopt;
    }
    for (const Grant& grant : asked_.grants) {
      if (grant.prefix.size() > kCommandKeyBytesMax)
        return Error(Errc::kKeyTooLarge, "a prefix is longer than a key can be");
      if (grant == Grant{grant.prefix})
        return bad_auth_request("a grant must name one of read, write, lease, admin and backup");
      if (grant.backup && !grant.prefix.empty())
        return bad_auth_request("a backup has all keys, so the right backup needs the prefix ''");
    }
    const bool replaces = asked_.action == AuthAction::kPutRole;
    if (!replaces && !policy_.roles.contains(asked_.name)) return no_such("role", asked_.name);
    std::vector<Grant>& grants = policy_.roles[asked_.name];
    if (replaces) grants.clear();
    if (asked_.action != AuthAction::kRevoke)
      add_rights(grants, asked_.grants);
    else if (auto refused = take_rights(grants, asked_.grants))
      return refused;
    if (grants.size() > kGrantsOfRoleMax)
      return Error(Errc::kTooLarge, "a role has rights on at most 1024 prefixes");
    reply_.roles = {{asked_.name, grants}};
    return std::nullopt;
  }

  std::optional<Error> create_token(const User& user, std::chrono::milliseconds usual_ttl) {
    const Ttl ttl = asked_.ttl.count() == 0 ? Ttl(usual_ttl) : asked_.ttl;
    if (ttl < std::chrono::seconds{1} || ttl > kTokenTtlMax)
      return bad_auth_request("a token's ttl must be from 1 second to 3650 days");
    if (asked_.note.size() > kTokenNoteBytesMax)
      return Error(Errc::kTooLarge, "the note is over 256 bytes");
    if (without_tokens(asked_.note) != asked_.note)
      return bad_auth_request("the note must not hold a token");
    forget_ended_tokens();
    const StoredToken token{.digest = digest_of_token(editor_.fresh_token.reveal()),
                            .id = policy_.next_id++,
                            .user = user.id,
                            .created_ms = editor_.now_ms,
                            .expires_ms = editor_.now_ms + static_cast<std::uint64_t>(ttl.count()),
                            .note = asked_.note};
    policy_.tokens[selector_of(token.digest)] = token;
    reply_.tokens = {token_info(policy_, token)};
    reply_.secret = editor_.fresh_token;
    return std::nullopt;
  }

  void forget_ended_tokens() {
    std::map<std::uint64_t, std::uint64_t> ended;  // selectors by id, so the oldest comes first
    for (const auto& [selector, token] : policy_.tokens)
      if (!token.is_live(editor_.now_ms)) ended.emplace(token.id, selector);
    for (; ended.size() > kEndedTokensKept; ended.erase(ended.begin()))
      policy_.tokens.erase(ended.begin()->second);
  }

  /// Revokes a token. A non-administrator does not learn whether another user's token exists.
  std::optional<Error> revoke_token() {
    const Principal* const user = editor_.user;
    const bool only_own = user != nullptr && !user->administrator;
    for (auto& [selector, token] : policy_.tokens) {
      if (token.id != asked_.token_id || (only_own && token.user != user->id)) continue;
      token.revoked = true;
      reply_.tokens = {token_info(policy_, token)};
      return std::nullopt;
    }
    if (!only_own) return std::nullopt;
    return Error(Errc::kForbidden, "only an administrator may revoke the tokens of others");
  }

  /// Refuses a change that would lock out all administrators. One must keep a valid token, unless
  /// the caller stays an administrator by certificate, or is the embedding program.
  std::optional<Error> refuse_lockout() const {
    if (!policy_.enabled) return std::nullopt;
    const auto administers = [this](const auto& user) {
      return is_administrator(policy_, user.second);
    };
    if (std::none_of(policy_.users.begin(), policy_.users.end(), administers))
      return bad_auth_request("this would leave no administrator: make another one first");
    const Principal* const user = editor_.user;
    if (user == nullptr || !user->administrator) return std::nullopt;
    const auto self = policy_.users.find(user->id);
    const bool by_certificate = user->token_id == 0;
    if (by_certificate && self != policy_.users.end() && administers(*self)) return std::nullopt;
    if (administrators_end_ms(policy_, editor_.now_ms) != 0) return std::nullopt;
    return bad_auth_request(
        "this would leave no administrator with a valid token: create another token first");
  }

  const Policy& before_;
  const AuthRequest& asked_;
  const Editor& editor_;
  Policy policy_;
  AuthState reply_;
};

void describe_caller(const Policy& policy, const Principal& user, AuthState& reply) {
  reply.users = {policy.users.at(user.id)};
  for (const std::string& name : reply.users.front().roles)
    if (const auto role = policy.roles.find(name); role != policy.roles.end())
      reply.roles.push_back({name, role->second});
  for (const auto& [selector, token] : policy.tokens)
    if (token.id == user.token_id) reply.tokens.push_back(token_info(policy, token));
}

std::optional<Error> list_tokens(const Policy& policy, std::string_view name, const Principal* user,
                                 AuthState& reply) {
  if (user != nullptr && !user->administrator) {
    if (!name.empty() && name != user->name)
      return Error(Errc::kForbidden, "only an administrator may list the tokens of others");
    name = user->name;
  }
  for (const auto& [selector, token] : policy.tokens)
    if (TokenInfo info = token_info(policy, token); name.empty() || info.user == name)
      reply.tokens.push_back(std::move(info));
  std::sort(reply.tokens.begin(), reply.tokens.end(),
            [](const TokenInfo& a, const TokenInfo& b) { return a.id < b.id; });
  return std::nullopt;
}

}  // namespace

bool makes_token(AuthRequest::Action action) {
  return action == AuthAction::kInit || action == AuthAction::kRestoreAdmin ||
         action == AuthAction::kCreateToken;
}

Result<Edited> edit_policy(const Policy& before, const AuthRequest& asked, const Editor& editor) {
  return PolicyEdit(before, asked, editor).run();
}

Result<AuthState> read_policy(const Policy& policy, const AuthRequest& asked,
                              const Principal* user) {
  AuthState reply{.enabled = policy.enabled, .auth_revision = policy.revision};
  if (asked.action == AuthAction::kWhoAmI && user != nullptr) describe_caller(policy, *user, reply);
  if (asked.action == AuthAction::kStatus || asked.action == AuthAction::kWhoAmI) return reply;
  const auto wanted = [&asked](const std::string& name) {
    return asked.name.empty() || name == asked.name;
  };
  if (asked.action == AuthAction::kListUsers) {
    for (const auto& [id, one] : policy.users)
      if (wanted(one.name)) reply.users.push_back(one);
    std::sort(reply.users.begin(), reply.users.end(),
              [](const User& a, const User& b) { return a.name < b.name; });
  } else if (asked.action == AuthAction::kListRoles) {
    for (const auto& [name, grants] : policy.roles)
      if (wanted(name)) reply.roles.push_back({name, grants});
  } else if (auto refused = list_tokens(policy, asked.name, user, reply)) {
    return std::move(*refused);
  }
  return reply;
}

std::uint64_t administrators_end_ms(const Policy& policy, std::uint64_t now_ms) {
  std::uint64_t end_ms = 0;
  for (const auto& [selector, token] : policy.tokens) {
    if (!token.is_live(now_ms) || token.expires_ms <= end_ms) continue;
    const auto user = policy.users.find(token.user);
    if (user != policy.users.end() && is_administrator(policy, user->second))
      end_ms = token.expires_ms;
  }
  return end_ms;
}

}  // namespace cairn::kv
