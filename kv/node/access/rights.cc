#include "kv/node/access/rights.h"

#include <algorithm>

#include "kv/command/codec/auth_stamp.h"
#include "kv/node/access/needs.h"

namespace cairn::kv {

const std::shared_ptr<const Principal>& Rights::principal_of(const Caller& who) {
  const Policy& policy = copy_.policy();
  Login& login = who.login ? *who.login : nobody_;
  if (!login.principal || login.principal->auth_revision != policy.revision)
    login.principal = std::make_shared<Principal>(resolve_principal(policy, login.credentials));
  return login.principal;
}

std::optional<Error> Rights::refuse(const Intent& what, const Caller& who) {
  if (!who.is_outsider()) return std::nullopt;
  const Principal& principal = *principal_of(who);
  if (is_public(what)) return std::nullopt;
  if (principal.unrestricted())
    return principal.auth_revision == 0 && stand_in_ ? stand_in_(what, who) : refuse_stranger(who);
  if (auto refused = refuse_auth_status(status_of(principal))) return refused;
  return refuse_needs(principal, what);
}

void Rights::count(const Error& error, const Caller& who) {
  if (!is_about_rights(error) || !who.is_outsider()) return;
  const bool forbidden = error.code == Errc::kForbidden;
  const AuthStatus status = forbidden ? AuthStatus::kUser : status_of(*principal_of(who));
  ++counters_.by_status[static_cast<std::size_t>(status)];
}

AuthStamp auth_stamp_of(const Principal& principal) {
  return {principal.id, std::max(principal.auth_revision, kNoPolicyYet)};
}

}  // namespace cairn::kv
