// The fixed table of routes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "http/request.h"

namespace cairn::http {

enum class Endpoint : std::uint8_t {
  kItem,         // /v1/kv/{key}
  kRange,        // /v1/kv
  kTxn,          // /v1/txn
  kWatch,        // /v1/watch
  kLeases,       // /v1/leases
  kLease,        // /v1/leases/{id}
  kLocks,        // /v1/locks
  kLock,         // /v1/locks/{name}
  kHistory,      // /v1/history
  kUsage,        // /v1/usage
  kQuotas,       // /v1/quotas
  kSlow,         // /v1/debug/slow
  kCluster,      // /v1/cluster
  kNodes,        // /v1/cluster/nodes
  kPromote,      // /v1/cluster/nodes/{id}/promote
  kLeader,       // /v1/cluster/partitions/{p}/leader
  kDiff,         // /v1/cluster/partitions/{p}/diff
  kHeal,         // /v1/cluster/partitions/{p}/heal
  kNode,         // /v1/node
  kDrain,        // /v1/node/drain
  kLogLevel,     // /v1/node/log-level
  kCompact,      // /v1/node/compact
  kRing,         // /v1/ring/{key}
  kBackup,       // /v1/backup
  kHealth,       // /health
  kLive,         // /livez
  kReady,        // /readyz
  kMetrics,      // /metrics
  kAuthStatus,   // /v1/auth/status
  kAuthInit,     // /v1/auth/init
  kAuthDisable,  // /v1/auth/disable
  kWhoAmI,       // /v1/auth/whoami
  kUsers,        // /v1/auth/users
  kUser,         // /v1/auth/users/{name}
  kRoles,        // /v1/auth/roles
  kRole,         // /v1/auth/roles/{name}
  kTokens,       // /v1/auth/tokens
  kToken,        // /v1/auth/tokens/{id}
  kServer,       // "*", the server as a whole: OPTIONS alone
  kNone,         // no such route
};
inline constexpr std::size_t kEndpoints = static_cast<std::size_t>(Endpoint::kNone) + 1;

[[nodiscard]] constexpr bool is_auth(Endpoint endpoint) {
  return endpoint >= Endpoint::kAuthStatus && endpoint <= Endpoint::kToken;
}

/// Who decides whether a client may use a route.
enum class Guard : std::uint8_t {
  kUnlisted,    // The route's row does not say, so everybody is refused.
  kNobody,      // It tells nothing but whether the node is alive or ready.
  kStore,       // The handler only makes calls that pass the store's gate and return its refusal.
  kInspect,     // The server asks for this kv::Permission before the handler runs.
  kAdminister,  // The same.
};

struct Route {
  Endpoint endpoint = Endpoint::kNone;
  std::string_view key;  // the key, name or id in the path, still percent-encoded
};

/// `path` is raw: an escaped slash is part of a key, never of a route.
[[nodiscard]] Route route(std::string_view path) noexcept;
/// The value of Allow.
[[nodiscard]] const char* allowed_methods(Endpoint endpoint) noexcept;
[[nodiscard]] bool allows(Endpoint endpoint, Method method) noexcept;
[[nodiscard]] Guard guard_of(Endpoint endpoint) noexcept;
/// For metrics: a fixed text, never a key.
[[nodiscard]] const char* label(Endpoint endpoint) noexcept;
[[nodiscard]] const char* label(Method method) noexcept;

}  // namespace cairn::http
