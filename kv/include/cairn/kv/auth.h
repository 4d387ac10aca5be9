// Users, roles and tokens (docs/access.md). Access control is off until AuthRequest::Action::kInit.
//
//   using Action = cairn::kv::AuthRequest::Action;
//   store.auth({.action = Action::kInit}).value();
//   store.auth({.action = Action::kPutRole, .name = "shop",
//               .grants = {{.prefix = "shop/", .read = true, .write = true}}}).value();
//   store.auth({.action = Action::kPutUser, .name = "ann", .roles = {"shop"}}).value();
//   Secret token = store.auth({.action = Action::kCreateToken, .name = "ann"}).value().secret;
//   store.as({.token = token}).put("shop/open", "yes").value();
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/secret.h"

namespace cairn::kv {

/// Every token begins with this text.
inline constexpr std::string_view kTokenPrefix = "cairn_";
/// The name of the first user, and of the built-in role that has every right on all keys.
inline constexpr std::string_view kAdminName = "admin";
/// The default and the longest lifetime of a token.
inline constexpr std::chrono::milliseconds kTokenTtlUsual = std::chrono::days{90};
inline constexpr std::chrono::milliseconds kTokenTtlMax = std::chrono::days{3650};

/// A caller's credentials. A token takes precedence over a certificate, even if it is refused.
struct Credentials {
  Secret token{};
  /// The common name of a client certificate that has been verified. It names a user.
  std::string certificate_name{};
  /// The client's IP address without a port, for limits and the audit log.
  std::string address{};
  /// The user that the caller claims to be. Another user's token or certificate is then refused.
  std::optional<std::string> user{};
};

/// Rights on all keys that begin with `prefix`. No right implies another.
struct Grant {
  std::string prefix{};
  bool read = false;   // get, list, watch, compare and count keys; inspect locks
  bool write = false;  // put and delete keys
  bool lease = false;  // grant leases, put keys with a lease or a ttl, and take locks
  /// On the empty prefix, the right to administer the cluster: users, members, backups and history.
  /// On any prefix, the right to manage the quotas of longer prefixes.
  bool admin = false;
  /// The right to take backups. It needs the empty prefix, because a backup holds all keys.
  bool backup = false;
  friend bool operator==(const Grant&, const Grant&) = default;
};

/// Names of roles and users are 1 to 64 letters, digits and characters of "._@:-".
struct Role {
  std::string name{};
  std::vector<Grant> grants{};  // ordered by prefix
  friend bool operator==(const Role&, const Role&) = default;
};

struct User {
  std::string name{};
  /// Ids are never reused, so a user who is removed and added again inherits no token.
  std::uint64_t id = 0;
  std::vector<std::string> roles{};  // ordered
  friend bool operator==(const User&, const User&) = default;
};

/// What is known of a token without its secret. Times are milliseconds since 1970 UTC.
struct TokenInfo {
  std::uint64_t id = 0;
  std::string user{};  // empty once the user has been removed
  std::string note{};
  std::uint64_t created_ms = 0;
  std::uint64_t expires_ms = 0;
  bool revoked = false;
};

/// The reply to an AuthRequest. A query fills the lists that it asks for, and a change fills in
/// what it changed.
struct AuthState {
  bool enabled = false;
  /// The auth revision, which rises with every change of users, roles and tokens.
  std::uint64_t auth_revision = 0;
  /// False if the requested state already held, or if what was to be removed did not exist.
  bool changed = false;
  std::vector<User> users{};
  std::vector<Role> roles{};
  std::vector<TokenInfo> tokens{};
  /// The new token. This is the only time that it is shown.
  Secret secret{};
  Revision revision = 0;
  TimingPtr timing{};
};

/// Once access control is on, an action needs `admin` on the empty prefix unless it says otherwise.
/// While it is off, anybody may prepare users, roles and tokens. An action that names an unknown
/// user or role, or that would leave no administrator, fails with kBadRequest. A change holds on
/// every partition when it is answered.
struct AuthRequest {
  using Reply = AuthState;
  enum class Action : std::uint8_t {
    kStatus,  // says whether access control is on; it needs no credentials
    kWhoAmI,  // the caller's user, roles and token; any user may ask
    /// Turns access control on, and returns a token of the user "admin" that lasts for `ttl`. It
    /// fails with kUnchanged for an administrator if access control is on already. The users and
    /// valid tokens that were made before are listed after the new ones.
    kInit,
    kDisable,  // turns access control off; users and roles stay, and all tokens are revoked
    /// Like kInit, also if access control is on. Only the program that embeds a node may ask.
    kRestoreAdmin,
    kListUsers,      // all users, or the one with `name`
    kPutUser,        // adds the user `name` if needed, and sets its `roles`
    kAssignRoles,    // adds `roles` to the user `name`
    kUnassignRoles,  // takes `roles` from the user `name`
    kRemoveUser,     // removes the user `name` and revokes its tokens
    kListRoles,      // all roles, or the one with `name`
    kPutRole,        // adds the role `name` if needed, and sets its `grants`
    kGrant,          // adds the rights in `grants` to the role `name`
    /// Takes each right in `grants` from all grants of the role `name` at or below its prefix. If
    /// the role would keep the right by a shorter prefix, it fails and changes nothing.
    kRevoke,
    kRemoveRole,   // removes the role `name`, also from its users
    kListTokens,   // all tokens, or those of the user `name`; users may list their own
    kCreateToken,  // makes a token for the user `name`, with `ttl` and `note`
    kRevokeToken,  // revokes the token `token_id`; users may revoke their own
  };

  Action action = Action::kStatus;
  std::string name{};
  std::vector<std::string> roles{};
  std::vector<Grant> grants{};
  /// The token's lifetime: by default kTokenTtlUsual, or kTokenTtlMax for kInit and kRestoreAdmin.
  Ttl ttl{};
  std::string note{};  // what the token is for, in at most 256 bytes
  std::uint64_t token_id = 0;
  Timeout timeout{};
  bool explain = false;
  /// Allows kPutRole and kGrant a grant with an empty prefix, which covers every key. Without it
  /// such a grant is refused (kBadRequest), so that an unset variable cannot widen a right.
  bool all_keys = false;
};

/// The permission that a caller needs for the calls of a Store that cannot return an error.
enum class Permission : std::uint8_t {
  kInspect,     // status, metrics, the cluster and the ring: any user has it
  kAdminister,  // slow requests, draining and the log level: `admin` on the empty prefix
};

}  // namespace cairn::kv
