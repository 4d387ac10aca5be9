// A request is described by its RequestTraits and by FieldLists for itself and its reply. No trait
// has a default, because a write mistaken for a read would be resent after an unknown outcome.
#pragma once

#include <array>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/command/requests/audit_record.h"
#include "kv/command/requests/fields.h"
#include "kv/command/requests/need.h"
#include "kv/command/requests/traits.h"

namespace cairn::kv {

template <class Asked>
struct RequestTraits;

/// traits.h says what each trait means.
template <class Traits, class Asked>
concept DescribesRequest = requires(const Asked& asked, const typename Asked::Reply& reply,
                                    NeedList& needs, AuditRecord& record) {
  { Traits::kName } -> std::convertible_to<const char*>;
  { Traits::kSubject } -> std::convertible_to<Subject>;
  { Traits::kJobTimeout } -> std::convertible_to<std::chrono::milliseconds>;
  { Traits::effect(asked) } -> std::same_as<Effect>;
  { Traits::routing_key(asked) } -> std::same_as<RoutingKey>;
  { Traits::lane(asked) } -> std::same_as<Lane>;
  { Traits::wait(asked) } -> std::same_as<std::chrono::milliseconds>;
  { Traits::policy_check(asked) } -> std::same_as<PolicyCheck>;
  { Traits::needs(asked, needs) } -> std::same_as<bool>;
  { Traits::bytes(asked) } -> std::same_as<std::uint64_t>;
  { Traits::reply_bytes(reply) } -> std::same_as<std::uint64_t>;
  Traits::audit(asked, record);
};

template <class Asked>
concept Described = DescribesRequest<RequestTraits<Asked>, Asked> && HasFieldList<Asked> &&
    HasFieldList<typename Asked::Reply>;

/// The traits that all admin calls share: they carry no keys or values, and wait for none. The
/// traits that decide about repeats, rights and the audit log stay with each request.
template <class Call>
struct AdminTraits {
  using Asked = Call;
  static Lane lane(const Asked& /*x*/) { return Lane::kControl; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const typename Asked::Reply& /*reply*/) { return 0; }
};

/// Returns the name of an action. `names` must be in the order of the enumeration.
template <class Action, std::size_t Count>
[[nodiscard]] std::string_view action_name(Action action,
                                           const std::array<const char*, Count>& names) {
  const auto place = static_cast<std::size_t>(action);
  return place < Count ? names[place] : "unknown";
}

[[nodiscard]] inline std::uint64_t carried_by(const Item& item) {
  return item.key.size() + item.value.size();
}
[[nodiscard]] inline std::uint64_t carried_by(const std::optional<Item>& item) {
  return item ? carried_by(*item) : 0;
}
template <class T>
[[nodiscard]] std::uint64_t carried_by(const std::vector<T>& members) {
  std::uint64_t bytes = 0;
  for (const T& member : members) bytes += member.key.size() + member.value.size();
  return bytes;
}

// --- the parts of many requests and replies ----------------------------------------------------

template <>
struct FieldList<Item> : FieldListOf<Item> {
  static constexpr std::string_view kName = "Item";
  static void list(auto& f, auto& x) {
    f(1, "key", x.key, style::kBytes);
    f(2, "value", x.value, style::kBytes | style::kOptional);
    f(3, "create_revision", x.create_revision);
    f(4, "mod_revision", x.mod_revision);
    f(5, "version", x.version, style::kQuoted);
    f(6, "lease", x.lease, style::kQuoted | style::kIfSet);
    f(7, "ttl", x.ttl, style::kIfSet);
  }
};

template <>
struct FieldList<Phase> : FieldListOf<Phase> {
  static constexpr std::string_view kName = "Phase";
  static void list(auto& f, auto& x) {
    f(1, "name", x.name);
    f(2, "ms", x.duration);
    f(3, "detail", x.detail, style::kIfSet);
  }
};

template <>
struct FieldList<Timing> : FieldListOf<Timing> {
  static void list(auto& f, auto& x) {
    f(1, x.phases);
    f(2, x.total);
  }
};

}  // namespace cairn::kv
