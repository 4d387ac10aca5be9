// Describes the requests of <cairn/kv/ranges.h>. The log holds conditions, operations and their
// results in the tagged form, so a new field of those, or of an Item, needs a feature level.
#pragma once

#include "kv/command/requests/description.h"
#include "kv/command/requests/range_rules.h"
#include "kv/command/requests/txn_requests.h"

namespace cairn::kv {

template <>
inline constexpr auto kLastEnumerator<ItemField> = ItemField::kLease;
template <>
inline constexpr auto kLastEnumerator<RangeOp::Kind> = RangeOp::Kind::kTxn;

template <>
struct FieldList<KeySpan> : FieldListOf<KeySpan> {
  static void list(auto& f, auto& x) {
    f(1, x.key);
    f(2, x.end);
  }
};

template <>
struct FieldList<RangeQuery> : FieldListOf<RangeQuery> {
  static void list(auto& f, auto& x) {
    f(1, x.limit);
    f(2, x.revision);
    f(3, x.order);
    f(4, x.descending);
    f(5, x.keys_only);
    f(6, x.count_only);
    f(7, x.min_mod_revision);
    f(8, x.max_mod_revision);
    f(9, x.min_create_revision);
    f(10, x.max_create_revision);
  }
};

template <>
struct FieldList<RangeRead> : FieldListOf<RangeRead> {
  static void list(auto& f, auto& x) {
    f(1, x.keys);
    f(2, x.query);
    f(3, x.eventual);
    f(4, x.timeout);
    f(5, x.explain);
  }
};

template <>
struct FieldList<RangePage> : FieldListOf<RangePage> {
  static void list(auto& f, auto& x) {
    f(1, x.items);
    f(2, x.count);
    f(3, x.more);
    f(4, x.revision);
    f(5, x.timing);
  }
};

template <>
struct RequestTraits<RangeRead> {
  using Asked = RangeRead;
  static constexpr const char* kName = "range";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static RoutingKey routing_key(const Asked& /*x*/) {
    return {.kind = RoutingKey::Kind::kPartition};
  }
  static Lane lane(const Asked& /*x*/) { return Lane::kData; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static Effect effect(const Asked& /*x*/) { return Effect::kNone; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kRead; }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const Asked::Reply& reply) { return carried_by(reply.items); }
  static bool needs(const Asked& x, NeedList& list);
  static void audit(const Asked& x, AuditRecord& record);
};

template <>
struct FieldList<RangeCondition> : FieldListOf<RangeCondition> {
  static void list(auto& f, auto& x) {
    f(1, x.keys);
    f(2, x.field);
    f(3, x.relation);
    f(4, x.number);
    f(5, x.value);
  }
};

template <>
struct FieldList<RangeOp> : FieldListOf<RangeOp> {
  static void list(auto& f, auto& x) {
    f(1, x.kind);
    f(2, x.keys);
    f(3, x.query);
    f(4, x.value);
    f(5, x.lease);
    f(6, x.keep_value);
    f(7, x.keep_lease);
    f(8, x.return_previous);
    f(9, x.partial);
    f(10, x.conditions);
    f(11, x.then);
    f(12, x.otherwise);
  }
};

template <>
struct FieldList<RangeTxn> : FieldListOf<RangeTxn> {
  static void list(auto& f, auto& x) {
    f(1, x.conditions);
    f(2, x.then);
    f(3, x.otherwise);
    f(4, x.timeout);
    f(5, x.explain);
    f(6, "eventual", x.eventual, style::kHint);
  }
};

template <>
struct FieldList<RangeOpResult> : FieldListOf<RangeOpResult> {
  static void list(auto& f, auto& x) {
    f(1, x.kind);
    f(2, x.items);
    f(3, x.count);
    f(4, x.more);
    f(5, x.succeeded);
    f(6, x.results);
  }
};

template <>
struct FieldList<RangeTxnResult> : FieldListOf<RangeTxnResult> {
  static void list(auto& f, auto& x) {
    f(1, x.succeeded);
    f(2, x.results);
    f(3, x.revision);
    f(4, x.timing);
  }
};

template <>
struct RequestTraits<RangeTxn> {
  using Asked = RangeTxn;
  static constexpr const char* kName = "range_txn";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static RoutingKey routing_key(const Asked& /*x*/) {
    return {.kind = RoutingKey::Kind::kPartition};
  }
  static Lane lane(const Asked& /*x*/) { return Lane::kData; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static Effect effect(const Asked& x) {
    return measure(x).writes != 0 ? Effect::kEachTime : Effect::kNone;
  }
  static PolicyCheck policy_check(const Asked& x) {
    return measure(x).writes != 0 ? PolicyCheck::kEntry : PolicyCheck::kRead;
  }
  static std::uint64_t bytes(const Asked& x) { return measure(x).bytes; }
  static std::uint64_t reply_bytes(const Asked::Reply& reply);
  static bool needs(const Asked& x, NeedList& list);
  static void audit(const Asked& x, AuditRecord& record);
};

}  // namespace cairn::kv
