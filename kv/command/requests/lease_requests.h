// Describes the requests about leases and locks.
#pragma once

#include "kv/command/requests/description.h"
#include "kv/command/util/range.h"

namespace cairn::kv {

template <>
inline constexpr auto kLastEnumerator<LeaseRequest::Action> = LeaseRequest::Action::kRevoke;
template <>
inline constexpr auto kLastEnumerator<LockRequest::Action> = LockRequest::Action::kInspect;

template <>
struct FieldList<LeaseRequest> : FieldListOf<LeaseRequest> {
  static constexpr std::string_view kName = "LeaseTerms";
  static constexpr std::string_view kHint = "a lease has a ttl and may have one near and an id";
  static void list(auto& f, auto& x) {
    f(1, x.action);
    f(2, "id", x.id, style::kQuoted);
    f(3, "ttl", x.ttl, style::kTtl);
    f(4, "near", x.near, style::kBytes);
    f(5, x.idempotency_key);
    f(6, x.timeout);
    f(7, x.explain);
  }
};

template <>
struct FieldList<Lease> : FieldListOf<Lease> {
  static void list(auto& f, auto& x) {
    f(1, x.id);
    f(2, x.ttl);
    f(3, x.remaining);
    f(4, x.keys);
    f(5, x.more);
    f(6, x.revision);
    f(7, x.replayed);
    f(8, x.timing);
    f(9, x.filtered);
  }
};

template <>
struct RequestTraits<LeaseRequest> {
  using Asked = LeaseRequest;
  using Action = Asked::Action;
  /// Says whether the action counts as a read. A keep-alive does, since nobody can see its change.
  static bool only_keeps(const Asked& x) {
    return x.action == Action::kKeepAlive || x.action == Action::kInspect;
  }

  static constexpr const char* kName = "lease";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  /// Safe to repeat: a repeat renews or ends the same lease again, and a second grant just expires.
  static Effect effect(const Asked& x) {
    if (x.action == Action::kGrant && x.id != 0 && x.idempotency_key.empty())
      return Effect::kEachTime;  // Not repeated: a repeat would find its own id taken.
    return x.action == Action::kInspect ? Effect::kNone : Effect::kOnce;
  }
  static RoutingKey routing_key(const Asked& x) {
    if (x.action == Action::kGrant) return RoutingKey::of_key(x.near);
    return {.kind = RoutingKey::Kind::kLease, .id = x.id};
  }
  static Lane lane(const Asked& x) {
    return x.action == Action::kKeepAlive || x.action == Action::kRevoke ? Lane::kControl
                                                                         : Lane::kData;
  }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& x) {
    return only_keeps(x) ? PolicyCheck::kRead : PolicyCheck::kEntry;
  }
  /// Requires only the lease right on any key, because only the lease's partition knows which keys
  /// it has. kv/node/access/README.md says where the rights on those keys are checked.
  static bool needs(const Asked& /*x*/, NeedList& list) {
    return list.add(NeedList::kLease, NeedList::kAnywhere);
  }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const Asked::Reply& reply) {
    std::uint64_t sum = 0;
    for (const std::string& key : reply.keys) sum += key.size();
    return sum;
  }
  static void audit(const Asked& x, AuditRecord& record) {
    constexpr std::array kActions{"lease.grant", "lease.keep_alive", "lease.inspect",
                                  "lease.revoke"};
    AuditFields& fields = record.act_or_read(action_name(x.action, kActions), only_keeps(x));
    record.grants_lease = x.action == Action::kGrant;
    if (!record.grants_lease) fields.id("lease", x.id);
  }
};

template <>
struct FieldList<LockRequest> : FieldListOf<LockRequest> {
  static constexpr std::size_t kLocalMembers = 1;
  static void list(auto& f, auto& x) {
    f(1, x.action);
    f(2, x.name);
    f(3, x.value);
    f(4, x.ttl);
    f(5, x.wait);
    f(6, x.token);
    f(7, x.idempotency_key);
    f(8, x.timeout);
    f(9, x.explain);
  }
};

template <>
struct FieldList<ListedWaiter> : FieldListOf<ListedWaiter> {
  static constexpr std::string_view kName = "ListedWaiter";
  static void list(auto& f, auto& x) {
    f(1, "value", x.value, style::kBytes);
    f(2, "truncated", x.truncated, style::kIfSet);
  }
};

template <>
struct FieldList<LockState> : FieldListOf<LockState> {
  static constexpr std::string_view kName = "Lock";
  static constexpr std::size_t kLocalMembers = 1;  // in_doubt
  static void list(auto& f, auto& x) {
    f(1, "name", x.name, style::kBytes);
    f(2, "held", x.held);
    f(3, x.granted);
    f(4, "token", x.token, style::kOrNull);
    f(5, x.value);
    f.json("value", x.held ? std::optional<std::string_view>(x.value) : std::nullopt,
           style::kBytes);
    f(6, x.ttl);
    f(7, "remaining", x.remaining);
    f(8, "waiting", x.waiting);
    f(9, x.revision);
    f(10, x.timing);
    f(11, x.replayed);
    f(12, "waiters", x.waiters, style::kIfSet);
  }
};

template <>
struct RequestTraits<LockRequest> {
  using Asked = LockRequest;
  using Action = Asked::Action;
  static constexpr const char* kName = "lock";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  /// Safe to repeat: a repeat renews or ends the same lock again, and a client gives each
  /// acquisition an idempotency key.
  static Effect effect(const Asked& x) {
    return x.action == Action::kInspect ? Effect::kNone : Effect::kOnce;
  }
  static RoutingKey routing_key(const Asked& x) { return RoutingKey::of_key(x.name); }
  static Lane lane(const Asked& x) {
    if (x.action == Action::kRenew || x.action == Action::kRelease) return Lane::kControl;
    return x.wait.count() > 0 ? Lane::kWait : Lane::kData;
  }
  static std::chrono::milliseconds wait(const Asked& x) { return x.wait; }
  static PolicyCheck policy_check(const Asked& x) {
    return x.action == Action::kInspect ? PolicyCheck::kRead : PolicyCheck::kEntry;
  }
  static bool needs(const Asked& x, NeedList& list) {
    return list.add(x.action == Action::kInspect ? NeedList::kRead : NeedList::kLease,
                    NeedList::kKey, x.name);
  }
  static std::uint64_t bytes(const Asked& x) { return x.name.size() + x.value.size(); }
  static std::uint64_t reply_bytes(const Asked::Reply& reply) { return reply.value.size(); }
  static void audit(const Asked& x, AuditRecord& record) {
    constexpr std::array kActions{"lock.acquire", "lock.renew", "lock.release", "lock.inspect"};
    const bool keeps = x.action == Action::kRenew || x.action == Action::kInspect;
    record.act_or_read(action_name(x.action, kActions), keeps).text("lock", x.name);
  }
};

template <>
struct FieldList<LeaseListRequest> : FieldListOf<LeaseListRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.limit);
    f(2, x.cursor);
    f(3, x.granted_by);
    f(4, x.timeout);
    f(5, x.explain);
  }
};

template <>
struct FieldList<ListedLease> : FieldListOf<ListedLease> {
  static constexpr std::string_view kName = "ListedLease";
  static void list(auto& f, auto& x) {
    f(1, "id", x.id, style::kQuoted);
    f(2, "ttl", x.ttl);
    f(3, "remaining", x.remaining);
    f(4, x.granted_by);
  }
};

template <>
struct FieldList<LeaseList> : FieldListOf<LeaseList> {
  static constexpr std::string_view kName = "LeaseList";
  static void list(auto& f, auto& x) {
    f(1, "leases", x.leases);
    f(2, "next", x.next, style::kCursor);
    f(3, "revision", x.revision);
    f(4, "filtered", x.filtered, style::kIfSet);
    f(5, x.timing);
  }
};

template <>
struct RequestTraits<LeaseListRequest> {
  using Asked = LeaseListRequest;
  static constexpr const char* kName = "leases";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& /*x*/) { return Effect::kNone; }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static Lane lane(const Asked& /*x*/) { return Lane::kControl; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kRead; }
  /// Needs the lease right on any key. The answer is filtered to the leases that the user may see.
  static bool needs(const Asked& /*x*/, NeedList& list) {
    return list.add(NeedList::kLease, NeedList::kAnywhere);
  }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const Asked::Reply& /*reply*/) { return 0; }
  static void audit(const Asked& /*x*/, AuditRecord& record) { record.read("lease.list"); }
};

template <>
struct FieldList<LockListRequest> : FieldListOf<LockListRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.prefix);
    f(2, x.limit);
    f(3, x.cursor);
    f(4, x.timeout);
    f(5, x.explain);
  }
};

template <>
struct FieldList<LockList> : FieldListOf<LockList> {
  static constexpr std::string_view kName = "LockList";
  static void list(auto& f, auto& x) {
    f(1, "locks", x.locks);
    f(2, "next", x.next, style::kCursor);
    f(3, "filtered", x.filtered, style::kIfSet);
    f(4, "revision", x.revision);
    f(5, x.timing);
  }
};

template <>
struct RequestTraits<LockListRequest> {
  using Asked = LockListRequest;
  static constexpr const char* kName = "locks";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& /*x*/) { return Effect::kNone; }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static Lane lane(const Asked& /*x*/) { return Lane::kControl; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kRead; }
  /// The answer is filtered to the locks that the user may read.
  static bool needs(const Asked& x, NeedList& list) {
    const KeyRange range = range_of_prefix(x.prefix);
    return list.add(NeedList::kRead, NeedList::kPartOfRange, range.start, range.end);
  }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const Asked::Reply& reply) {
    std::uint64_t sum = 0;
    for (const LockState& held : reply.locks) {
      sum += held.name.size() + held.value.size();
      for (const ListedWaiter& waiter : held.waiters) sum += waiter.value.size();
    }
    return sum;
  }
  static void audit(const Asked& x, AuditRecord& record) {
    record.read("lock.list").text("prefix", x.prefix);
  }
};

}  // namespace cairn::kv
