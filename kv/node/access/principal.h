// Who a caller is and what it may do, by one revision of the policy.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cairn/kv/auth.h"
#include "cairn/kv/error.h"
#include "kv/command/codec/policy.h"
#include "kv/command/util/key_set.h"
#include "kv/node/access/caller.h"

namespace cairn::kv {

enum class AuthStatus : std::uint8_t {
  kUnrestricted,  // access control is off
  kUser,
  kMissing,  // this and the following are the reasons for kUnauthenticated
  kUnknownToken,
  kUnknownCertificate,
  kExpired,
  kRevoked,
};

struct Principal {
  std::uint64_t auth_revision = 0;
  AuthStatus status = AuthStatus::kUnrestricted;  // never kExpired, which depends on the time
  std::uint64_t id = 0;
  std::string name{};
  std::uint64_t token_id = 0;  // 0 for a certificate
  std::uint64_t expires_ms = std::numeric_limits<std::uint64_t>::max();

  KeySet readable{}, writable{}, leasable{};
  std::vector<std::string> administered{};  // the prefixes on which the user has `admin`
  bool administrator = false;               // `administered` has the empty prefix
  bool backs_up = false;
  /// Caches the leases on all of whose keys the user has the `lease` right. Event loop only.
  mutable std::set<LeaseId> renewable{};

  [[nodiscard]] bool unrestricted() const { return status == AuthStatus::kUnrestricted; }
  [[nodiscard]] AuthStatus status_at(std::uint64_t now_ms) const {
    return status == AuthStatus::kUser && now_ms >= expires_ms ? AuthStatus::kExpired : status;
  }
};

[[nodiscard]] Principal resolve_principal(const Policy& policy, const Credentials& shown);
/// Says whether the user has `admin` on the empty prefix.
[[nodiscard]] bool is_administrator(const Policy& policy, const User& user);
/// Returns kUnauthenticated with the reason, unless the status is kUnrestricted or kUser.
[[nodiscard]] std::optional<Error> refuse_auth_status(AuthStatus status);
/// Returns kForbidden for a stranger, to be given while access control is off. No token would help.
[[nodiscard]] std::optional<Error> refuse_stranger(const Caller& who);

}  // namespace cairn::kv
