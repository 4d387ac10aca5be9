#include "kv/node/access/principal.h"

#include <utility>

#include "kv/node/access/tokens.h"

namespace cairn::kv {
namespace {

template <class Visit>
void for_each_grant(const Policy& policy, const User& user, Visit visit) {
  for (const std::string& name : user.roles)
    if (const auto role = policy.roles.find(name); role != policy.roles.end())
      for (const Grant& grant : role->second) visit(grant);
}

void become_user(const Policy& policy, const User& user, Principal& principal) {
  principal.status = AuthStatus::kUser;
  principal.id = user.id;
  principal.name = user.name;
  std::vector<KeyRange> read, write, lease;
  for_each_grant(policy, user, [&](const Grant& grant) {
    const KeyRange range = range_of_prefix(grant.prefix);
    if (grant.read) read.push_back(range);
    if (grant.write) write.push_back(range);
    if (grant.lease) lease.push_back(range);
    if (grant.admin) principal.administered.push_back(grant.prefix);
    if (grant.backup && grant.prefix.empty()) principal.backs_up = true;
  });
  principal.readable = KeySet(std::move(read));
  principal.writable = KeySet(std::move(write));
  principal.leasable = KeySet(std::move(lease));
  principal.administrator = is_administrator(policy, user);
}

/// Resolves a token's user by id, so that a later user of that name cannot use it (hazard A12).
void show_token(const Policy& policy, const StoredToken& token, Principal& principal) {
  principal.token_id = token.id;
  principal.expires_ms = token.expires_ms;
  const auto user = policy.users.find(token.user);
  if (user != policy.users.end() && !token.revoked)
    return become_user(policy, user->second, principal);
  principal.status = AuthStatus::kRevoked;
  if (user != policy.users.end()) principal.name = user->second.name;
}

}  // namespace

Principal resolve_principal(const Policy& policy, const Credentials& shown) {
  Principal principal{.auth_revision = policy.revision};
  if (!policy.enabled) return principal;
  if (!shown.token.empty()) {
    principal.status = AuthStatus::kUnknownToken;
    if (const StoredToken* const token = find_token(policy, shown.token.reveal()))
      show_token(policy, *token, principal);
  } else if (!shown.certificate_name.empty()) {
    principal.status = AuthStatus::kUnknownCertificate;
    if (const User* const user = policy.user_named(shown.certificate_name))
      become_user(policy, *user, principal);
  } else {
    principal.status = AuthStatus::kMissing;
  }
  if (shown.user && *shown.user != principal.name) {
    principal = {.auth_revision = policy.revision};
    principal.status = AuthStatus::kUnknownToken;
  }
  return principal;
}

bool is_administrator(const Policy& policy, const User& user) {
  bool found = false;
  for_each_grant(policy, user, [&found](const Grant& grant) {
    found = found || (grant.admin && grant.prefix.empty());
  });
  return found;
}

std::optional<Error> refuse_auth_status(AuthStatus status) {
  const auto because = [](const char* detail) { return Error(Errc::kUnauthenticated, detail); };
  switch (status) {
    case AuthStatus::kUnrestricted:
    case AuthStatus::kUser:
      return std::nullopt;
    case AuthStatus::kMissing:
      break;
    case AuthStatus::kUnknownToken:
      return because("the token is unknown to this cluster: check that it is whole");
    case AuthStatus::kUnknownCertificate:
      return because("the certificate's name is unknown as a user: add the user, or show a token");
    case AuthStatus::kExpired:
      return because("the token has expired: ask an administrator for a new one");
    case AuthStatus::kRevoked:
      return because("the token was revoked: ask an administrator for a new one");
  }
  return because("no credentials were shown: a token or a client certificate is missing");
}

std::optional<Error> refuse_stranger(const Caller& who) {
  if (!who.is_stranger()) return std::nullopt;
  return Error(Errc::kForbidden,
               "access control is off, so this node serves only its own machine, and in a "
               "container only loopback: run kvctl auth init there and show a token, or show a "
               "client certificate, or start the node with --insecure if you trust the network");
}

}  // namespace cairn::kv
