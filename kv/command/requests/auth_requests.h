// Describes the request about users, roles and tokens.
#pragma once

#include "kv/command/requests/description.h"

namespace cairn::kv {

template <>
inline constexpr auto kLastEnumerator<AuthRequest::Action> = AuthRequest::Action::kRevokeToken;

/// Returns the names of the rights that a grant gives.
[[nodiscard]] std::vector<std::string_view> rights_in(const Grant& grant);
[[nodiscard]] bool list_auth_needs(AuthRequest::Action action, NeedList& list);
void audit_auth(const AuthRequest& request, AuditRecord& record);

template <>
struct FieldList<Grant> : FieldListOf<Grant> {
  static constexpr std::string_view kName = "Grant";
  static void list(auto& f, auto& x) {
    f(1, "prefix", x.prefix, style::kBytes);
    f(2, x.read);
    f(3, x.write);
    f(4, x.lease);
    f(5, x.admin);
    f(6, x.backup);
    f.json("rights", rights_in(x));
  }
};

template <>
struct FieldList<AuthRequest> : FieldListOf<AuthRequest> {
  static constexpr std::size_t kLocalMembers = 1;  // all_keys
  static void list(auto& f, auto& x) {
    f(1, x.action);
    f(2, x.name);
    f(3, x.roles);
    f(4, x.grants);
    f(5, x.ttl);
    f(6, x.note);
    f(7, x.token_id);
    f(8, x.timeout);
    f(9, x.explain);
  }
};

template <>
struct FieldList<Role> : FieldListOf<Role> {
  static constexpr std::string_view kName = "Role";
  static void list(auto& f, auto& x) {
    f(1, "name", x.name);
    f(2, "grants", x.grants);
  }
};

template <>
struct FieldList<User> : FieldListOf<User> {
  static constexpr std::string_view kName = "User";
  static void list(auto& f, auto& x) {
    f(1, "name", x.name);
    f(2, x.id);
    f(3, "roles", x.roles);
  }
};

template <>
struct FieldList<TokenInfo> : FieldListOf<TokenInfo> {
  static constexpr std::string_view kName = "Token";
  static void list(auto& f, auto& x) {
    f(1, "id", x.id, style::kQuoted);
    f(2, "user", x.user);
    f(3, "note", x.note);
    f(4, "created", x.created_ms, style::kUnixTime);
    f(5, "expires", x.expires_ms, style::kUnixTime);
    f(6, "revoked", x.revoked);
  }
};

template <>
struct FieldList<AuthState> : FieldListOf<AuthState> {
  static void list(auto& f, auto& x) {
    f(1, x.enabled);
    f(2, x.auth_revision);
    f(3, x.changed);
    f(4, x.users);
    f(5, x.roles);
    f(6, x.tokens);
    f(7, x.secret);
    f(8, x.revision);
    f(9, x.timing);
  }
};

template <>
struct RequestTraits<AuthRequest> {
  using Asked = AuthRequest;
  static constexpr const char* kName = "auth";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& x) {
    return is_change(x.action) ? Effect::kEachTime : Effect::kNone;
  }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static Lane lane(const Asked& /*x*/) { return Lane::kControl; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kNone; }
  static bool needs(const Asked& x, NeedList& list) { return list_auth_needs(x.action, list); }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const Asked::Reply& /*reply*/) { return 0; }
  static void audit(const Asked& x, AuditRecord& record) { audit_auth(x, record); }
};

}  // namespace cairn::kv
