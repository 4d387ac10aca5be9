#include "http/router.h"

#include <optional>

namespace cairn::http {
namespace {

constexpr unsigned bit(Method m) {
  return 1u << static_cast<unsigned>(m);
}
constexpr unsigned kRead = bit(Method::kGet) | bit(Method::kHead);

struct Row {
  std::string_view path;  // ends with "/": the rest is a key; holds "{}": one segment
  const char* label;
  const char* allow;
  unsigned methods;
  Guard guard = Guard::kUnlisted;
};

// In the order of Endpoint.
constexpr Row kRoutes[kEndpoints] = {
    {"/v1/kv/", "/v1/kv/{key}", "GET, HEAD, PUT, DELETE",
     kRead | bit(Method::kPut) | bit(Method::kDelete), Guard::kStore},
    {"/v1/kv", "/v1/kv", "GET, HEAD, DELETE", kRead | bit(Method::kDelete), Guard::kStore},
    {"/v1/txn", "/v1/txn", "POST", bit(Method::kPost), Guard::kStore},
    {"/v1/watch", "/v1/watch", "GET", bit(Method::kGet), Guard::kStore},
    {"/v1/leases", "/v1/leases", "GET, HEAD, POST", kRead | bit(Method::kPost), Guard::kStore},
    {"/v1/leases/{}", "/v1/leases/{id}", "GET, HEAD, PUT, DELETE",
     kRead | bit(Method::kPut) | bit(Method::kDelete), Guard::kStore},
    {"/v1/locks", "/v1/locks", "GET, HEAD", kRead, Guard::kStore},
    {"/v1/locks/", "/v1/locks/{name}", "GET, HEAD, PUT, DELETE",
     kRead | bit(Method::kPut) | bit(Method::kDelete), Guard::kStore},
    {"/v1/history", "/v1/history", "GET, HEAD, PUT", kRead | bit(Method::kPut), Guard::kStore},
    {"/v1/usage", "/v1/usage", "GET, HEAD", kRead, Guard::kStore},
    {"/v1/quotas", "/v1/quotas", "GET, HEAD, PUT, DELETE",
     kRead | bit(Method::kPut) | bit(Method::kDelete), Guard::kStore},
    {"/v1/debug/slow", "/v1/debug/slow", "GET, HEAD", kRead, Guard::kAdminister},
    {"/v1/cluster", "/v1/cluster", "GET, HEAD", kRead, Guard::kStore},
    {"/v1/cluster/nodes", "/v1/cluster/nodes", "POST", bit(Method::kPost), Guard::kStore},
    {"/v1/cluster/nodes/{}/promote", "/v1/cluster/nodes/{id}/promote", "POST", bit(Method::kPost),
     Guard::kStore},
    {"/v1/cluster/partitions/{}/leader", "/v1/cluster/partitions/{p}/leader", "POST",
     bit(Method::kPost), Guard::kStore},
    {"/v1/cluster/partitions/{}/diff", "/v1/cluster/partitions/{p}/diff", "POST",
     bit(Method::kPost), Guard::kStore},
    {"/v1/cluster/partitions/{}/heal", "/v1/cluster/partitions/{p}/heal", "POST",
     bit(Method::kPost), Guard::kStore},
    {"/v1/node", "/v1/node", "GET, HEAD", kRead, Guard::kInspect},
    {"/v1/node/drain", "/v1/node/drain", "POST, DELETE", bit(Method::kPost) | bit(Method::kDelete),
     Guard::kAdminister},
    {"/v1/node/log-level", "/v1/node/log-level", "GET, HEAD, PUT", kRead | bit(Method::kPut),
     Guard::kAdminister},
    {"/v1/node/compact", "/v1/node/compact", "POST", bit(Method::kPost), Guard::kStore},
    {"/v1/ring/", "/v1/ring/{key}", "GET, HEAD", kRead, Guard::kInspect},
    {"/v1/backup", "/v1/backup", "GET", bit(Method::kGet), Guard::kStore},
    {"/health", "/health", "GET, HEAD", kRead, Guard::kNobody},
    {"/livez", "/livez", "GET, HEAD", kRead, Guard::kNobody},
    {"/readyz", "/readyz", "GET, HEAD", kRead, Guard::kNobody},
    {"/metrics", "/metrics", "GET, HEAD", kRead, Guard::kInspect},
    {"/v1/auth/status", "/v1/auth/status", "GET, HEAD", kRead, Guard::kStore},
    {"/v1/auth/init", "/v1/auth/init", "POST", bit(Method::kPost), Guard::kStore},
    {"/v1/auth/disable", "/v1/auth/disable", "POST", bit(Method::kPost), Guard::kStore},
    {"/v1/auth/whoami", "/v1/auth/whoami", "GET, HEAD", kRead, Guard::kStore},
    {"/v1/auth/users", "/v1/auth/users", "GET, HEAD", kRead, Guard::kStore},
    {"/v1/auth/users/{}", "/v1/auth/users/{name}", "GET, HEAD, PUT, POST, DELETE",
     kRead | bit(Method::kPut) | bit(Method::kPost) | bit(Method::kDelete), Guard::kStore},
    {"/v1/auth/roles", "/v1/auth/roles", "GET, HEAD", kRead, Guard::kStore},
    {"/v1/auth/roles/{}", "/v1/auth/roles/{name}", "GET, HEAD, PUT, POST, DELETE",
     kRead | bit(Method::kPut) | bit(Method::kPost) | bit(Method::kDelete), Guard::kStore},
    {"/v1/auth/tokens", "/v1/auth/tokens", "GET, HEAD, POST", kRead | bit(Method::kPost),
     Guard::kStore},
    {"/v1/auth/tokens/{}", "/v1/auth/tokens/{id}", "DELETE", bit(Method::kDelete), Guard::kStore},
    {"*", "*", "GET, HEAD, PUT, POST, DELETE", 0, Guard::kNobody},
    {"", "none", "", 0},
};

const Row& row(Endpoint e) {
  return kRoutes[static_cast<std::size_t>(e)];
}

/// The segment that stands for "{}"; none if the path is another one.
std::optional<std::string_view> segment(std::string_view path, std::string_view pattern) {
  const std::size_t at = pattern.find("{}");
  const std::string_view tail = pattern.substr(at + 2);
  if (path.size() <= pattern.size() - 2 || path.substr(0, at) != pattern.substr(0, at) ||
      path.substr(path.size() - tail.size()) != tail)
    return std::nullopt;
  const std::string_view middle = path.substr(at, path.size() - at - tail.size());
  if (middle.find('/') != std::string_view::npos) return std::nullopt;
  return middle;
}

}  // namespace

Route route(std::string_view path) noexcept {
  for (std::size_t i = 0; i + 1 < kEndpoints; ++i) {
    const std::string_view known = kRoutes[i].path;
    if (known.find("{}") != std::string_view::npos) {
      if (const auto found = segment(path, known)) return {static_cast<Endpoint>(i), *found};
    } else if (known.back() == '/') {
      if (path.substr(0, known.size()) == known) {
        return {static_cast<Endpoint>(i), path.substr(known.size())};
      }
    } else if (path == known) {
      return {static_cast<Endpoint>(i), {}};
    }
  }
  return {};
}

const char* allowed_methods(Endpoint endpoint) noexcept {
  return row(endpoint).allow;
}

bool allows(Endpoint endpoint, Method method) noexcept {
  return (row(endpoint).methods & bit(method)) != 0;
}

Guard guard_of(Endpoint endpoint) noexcept {
  return row(endpoint).guard;
}

const char* label(Endpoint endpoint) noexcept {
  return row(endpoint).label;
}

const char* label(Method method) noexcept {
  switch (method) {
    case Method::kGet:
      return "GET";
    case Method::kHead:
      return "HEAD";
    case Method::kPut:
      return "PUT";
    case Method::kDelete:
      return "DELETE";
    case Method::kPost:
      return "POST";
    case Method::kOptions:
      return "OPTIONS";
    case Method::kOther:
      break;
  }
  return "other";
}

}  // namespace cairn::http
