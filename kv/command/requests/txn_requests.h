// Describes transactions.
#pragma once

#include "kv/command/codec/command.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/requests/description.h"

namespace cairn::kv {

template <>
inline constexpr auto kLastEnumerator<Compare::Scope> = Compare::Scope::kRange;
template <>
inline constexpr auto kLastEnumerator<Compare::Field> = Compare::Field::kValueAsNumber;
template <>
inline constexpr auto kLastEnumerator<Compare::Relation> = Compare::Relation::kGreaterOrEqual;
template <>
inline constexpr auto kLastEnumerator<TxnOp::Kind> = TxnOp::Kind::kClaim;

// A transaction has no JSON names here, because http/json/txn_json.h gives it a form of its own.

template <>
struct FieldList<Fence> : FieldListOf<Fence> {
  static void list(auto& f, auto& x) {
    f(1, x.name);
    f(2, x.token);
  }
};

template <>
struct FieldList<Compare> : FieldListOf<Compare> {
  static void list(auto& f, auto& x) {
    f(1, x.key);
    f(2, x.field);
    f(3, x.relation);
    f(4, x.number);
    f(5, x.value);
    f(6, x.scope);
    f(7, x.end);
  }
};

template <>
struct FieldList<TxnOp> : FieldListOf<TxnOp> {
  static void list(auto& f, auto& x) {
    f(1, x.kind);
    f(2, x.key);
    f(3, x.value);
    f(4, x.by);
    f(5, x.limit);
    f(6, x.return_previous);
    f(7, x.lease);
    f(8, x.ttl);
    f(9, x.start);
    f(10, x.end);
    f(11, x.keep_ttl);
    f(12, x.reverse);
    f(13, x.under);
  }
};

template <>
struct FieldList<Txn> : FieldListOf<Txn> {
  static constexpr std::size_t kLocalMembers = 1;  // min_revision, which is sent separately
  static void list(auto& f, auto& x) {
    f(1, x.conditions);
    f(2, x.then);
    f(3, x.otherwise);
    f(4, x.idempotency_key);
    f(5, x.timeout);
    f(6, x.fence);
    f(7, x.attempt);
    f(8, x.explain);
    f(9, x.result);
  }
};

template <>
struct FieldList<TxnOpResult> : FieldListOf<TxnOpResult> {
  static void list(auto& f, auto& x) {
    f(1, x.kind);
    f(2, x.version);
    f(3, x.created);
    f(4, x.deleted);
    f(5, x.number);
    f(6, x.item);
    f(7, x.items);
    f(8, x.more);
    f(9, x.next);
  }
};

template <>
struct FieldList<TxnResult> : FieldListOf<TxnResult> {
  static void list(auto& f, auto& x) {
    f(1, x.succeeded);
    f(2, x.revision);
    f(3, x.results);
    f(4, x.replayed);
    f(5, x.timing);
    f(6, x.result);
  }
};

[[nodiscard]] bool list_compare_needs(const Compare& compare, NeedList& list);
[[nodiscard]] bool list_op_needs(const TxnOp& op, NeedList& list);
void audit_txn(const std::vector<Compare>& conditions, const std::vector<TxnOp>& then,
               const std::vector<TxnOp>& otherwise, AuditRecord& record);

/// Lists the rights that a Txn or TxnBody needs. Both branches count, so that a refusal does not
/// reveal whether the conditions held.
template <class Body>
[[nodiscard]] bool list_txn_needs(const Body& txn, NeedList& list) {
  return list.each("if", txn.conditions, list_compare_needs) &&
         list.each("then", txn.then, list_op_needs) &&
         list.each("else", txn.otherwise, list_op_needs);
}

template <>
struct RequestTraits<Txn> {
  using Asked = Txn;
  static constexpr const char* kName = "txn";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& x) {
    for (const auto* branch : {&x.then, &x.otherwise})
      for (const TxnOp& op : *branch)
        if (!only_reads(op)) return x.idempotency_key.empty() ? Effect::kEachTime : Effect::kOnce;
    return x.result.empty() || x.idempotency_key.empty() ? Effect::kNone : Effect::kOnce;
  }
  static RoutingKey routing_key(const Asked& x) {
    if (!x.conditions.empty()) return RoutingKey::of_key(x.conditions.front().key);
    const std::vector<TxnOp>& branch = x.then.empty() ? x.otherwise : x.then;
    return RoutingKey::of_key(branch.empty() ? std::string_view() : first_key_of(branch.front()));
  }
  static Lane lane(const Asked& /*x*/) { return Lane::kData; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& x) {
    return needs_log_entry(x) ? PolicyCheck::kEntry : PolicyCheck::kRead;
  }
  static bool needs(const Asked& x, NeedList& list) {
    if (x.fence) list.fence(*x.fence);
    return list_txn_needs(x, list);
  }
  static std::uint64_t bytes(const Asked& x) {
    return carried_by(x.conditions) + carried_by(x.then) + carried_by(x.otherwise) +
           x.result.size();
  }
  static std::uint64_t reply_bytes(const Asked::Reply& reply) {
    std::uint64_t sum = reply.result.size();
    for (const TxnOpResult& one : reply.results)
      sum += carried_by(one.item) + carried_by(one.items);
    return sum;
  }
  static void audit(const Asked& x, AuditRecord& record) {
    audit_txn(x.conditions, x.then, x.otherwise, record);
  }
};

}  // namespace cairn::kv
