// Describes the requests about ranges of keys: their events, history, usage and quotas.
#pragma once

#include "kv/command/requests/description.h"
#include "kv/command/util/range.h"

namespace cairn::kv {

template <>
inline constexpr auto kLastEnumerator<Event::Kind> = Event::Kind::kRemove;
template <>
inline constexpr auto kLastEnumerator<QuotaRequest::Action> = QuotaRequest::Action::kRemove;

template <>
struct FieldList<WatchOptions> : FieldListOf<WatchOptions> {
  static void list(auto& f, auto& x) {
    f(1, x.key);
    f(2, x.prefix);
    f(3, x.start);
    f(4, x.end);
    f(5, x.after);
    f(6, x.cursor);
    f(7, x.previous);
    f(8, x.only);
    f(9, x.latest);
    f(10, x.bytes_max);
    f(11, x.initial);
    f(12, x.cursor_per_event);
  }
};

template <>
struct FieldList<EventsRequest> : FieldListOf<EventsRequest> {
  static constexpr std::size_t kLocalMembers = 3;
  static void list(auto& f, auto& x) {
    f(1, x.watch);
    f(2, x.wait);
    f(3, x.timeout);
    f(4, x.explain);
  }
};

template <>
struct FieldList<Event> : FieldListOf<Event> {
  static void list(auto& f, auto& x) {
    f(1, x.kind);
    f(2, x.item);
    f(3, x.previous);
    f(4, x.expired);
    f(5, x.cursor);
  }
};

template <>
struct FieldList<EventBatch> : FieldListOf<EventBatch> {
  static void list(auto& f, auto& x) {
    f(1, x.events);
    f(2, x.revision);
    f(3, x.cursor);
    f(4, x.more);
    f(5, x.timing);
    f(6, x.initial);
    f(7, x.filtered);
  }
};

/// Returns the keys of a watch. A key overrides a range, and a range a prefix.
[[nodiscard]] inline KeyRange range_of_watch(const WatchOptions& watch) {
  if (!watch.key.empty()) return range_of_key(watch.key);
  if (watch.start.empty() && watch.end.empty()) return range_of_prefix(watch.prefix);
  return {watch.start, watch.end};
}

template <>
struct RequestTraits<EventsRequest> {
  using Asked = EventsRequest;
  static constexpr const char* kName = "events";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& /*x*/) { return Effect::kNone; }
  static RoutingKey routing_key(const Asked& x) {
    if (!x.watch.key.empty()) return RoutingKey::of_key(x.watch.key);
    return RoutingKey::of_key(x.watch.prefix.empty() ? x.watch.start : x.watch.prefix);
  }
  static Lane lane(const Asked& /*x*/) { return Lane::kWait; }
  static std::chrono::milliseconds wait(const Asked& x) { return x.wait; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kRead; }
  static bool needs(const Asked& x, NeedList& list) {
    const KeyRange range = range_of_watch(x.watch);
    return list.add(NeedList::kRead, NeedList::kPartOfRange, range.start, range.end);
  }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const Asked::Reply& reply) {
    std::uint64_t sum = 0;
    for (const Event& event : reply.events)
      sum += carried_by(event.item) + carried_by(event.previous);
    return sum;
  }
  static void audit(const Asked& x, AuditRecord& record) {
    if (x.watch.key.empty())
      record.read("watch").range(x.watch.prefix, x.watch.start, x.watch.end);
    else
      record.read("watch").text("key", x.watch.key);
  }
};

template <>
struct FieldList<HistorySettings> : FieldListOf<HistorySettings> {
  static constexpr std::string_view kName = "HistorySettings";
  static void list(auto& f, auto& x) {
    f(1, "window", x.window);
    f(2, "bytes_max", x.bytes_max, style::kQuoted);
  }
};

template <>
struct FieldList<HistoryRequest> : FieldListOf<HistoryRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.change);
    f(2, x.timeout);
    f(3, x.explain);
    f(4, x.compact);
    f(5, x.serves_etcd);
  }
};

template <>
struct FieldList<HistoryState> : FieldListOf<HistoryState> {
  static constexpr std::string_view kName = "History";
  static void list(auto& f, auto& x) {
    f(1, "settings", x.settings, style::kInline);
    f(2, "oldest_revision", x.oldest, style::kOrNull);
    f(3, "bytes", x.bytes, style::kQuoted);
    f(4, "revision", x.revision);
    f(5, x.timing);
    f(6, "ttls_unknown_until", x.ttls_unknown_until, style::kIfSet);
    f(7, "compacted_revision", x.compacted, style::kIfSet);
    f(8, "serves_etcd", x.serves_etcd, style::kIfSet);
  }
};

template <>
struct RequestTraits<HistoryRequest> {
  using Asked = HistoryRequest;
  static bool changes(const Asked& x) {
    return x.change || x.compact != 0 || x.serves_etcd.has_value();
  }

  static constexpr const char* kName = "history";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& x) { return changes(x) ? Effect::kEachTime : Effect::kNone; }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static Lane lane(const Asked& /*x*/) { return Lane::kControl; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& x) {
    return changes(x) ? PolicyCheck::kBefore : PolicyCheck::kRead;
  }
  static bool needs(const Asked& x, NeedList& list) { return !changes(x) || list.administrator(); }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const Asked::Reply& /*reply*/) { return 0; }
  static void audit(const Asked& x, AuditRecord& record) {
    AuditFields& fields =
        record.act_or_read(changes(x) ? "history.set" : "history.get", !changes(x));
    if (x.compact != 0) fields.number("compact", x.compact);
    if (x.serves_etcd) fields.flag("serves_etcd", *x.serves_etcd);
    if (!x.change) return;
    fields.number("window_ms", static_cast<std::uint64_t>(x.change->window.count()))
        .number("bytes_max", x.change->bytes_max);
  }
};

template <>
struct FieldList<UsageRequest> : FieldListOf<UsageRequest> {
  static void list(auto& f, auto& x) {
    f(1, x.prefix);
    f(2, x.limit);
    f(3, x.timeout);
    f(4, x.explain);
  }
};

template <>
struct FieldList<PrefixUsage> : FieldListOf<PrefixUsage> {
  static constexpr std::string_view kName = "PrefixUsage";
  static void list(auto& f, auto& x) {
    f(1, "prefix", x.prefix, style::kBytes);
    f(2, "keys", x.keys, style::kQuoted);
    f(3, "bytes", x.bytes, style::kQuoted);
  }
};

template <>
struct FieldList<Usage> : FieldListOf<Usage> {
  static constexpr std::string_view kName = "Usage";
  static void list(auto& f, auto& x) {
    f(1, "total", x.total, style::kInline);
    f(2, "children", x.children);
    f(3, "more", x.more);
    f(4, "revision", x.revision);
    f(5, x.timing);
  }
};

template <>
struct RequestTraits<UsageRequest> {
  using Asked = UsageRequest;
  static constexpr const char* kName = "usage";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& /*x*/) { return Effect::kNone; }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static Lane lane(const Asked& /*x*/) { return Lane::kData; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kRead; }
  static bool needs(const Asked& x, NeedList& list) {
    return list.add(NeedList::kRead, NeedList::kPrefix, x.prefix);
  }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const Asked::Reply& /*reply*/) { return 0; }
  static void audit(const Asked& x, AuditRecord& record) {
    record.read("usage").text("prefix", x.prefix);
  }
};

template <>
struct FieldList<QuotaRequest> : FieldListOf<QuotaRequest> {
  static constexpr std::string_view kName = "QuotaBounds";
  static constexpr std::string_view kHint =
      "known are keys_max and bytes_max; the prefix stands in the query";
  static constexpr std::size_t kLocalMembers = 1;  // all_keys
  static void list(auto& f, auto& x) {
    f(1, x.action);
    f(2, x.prefix);
    f(3, "keys_max", x.keys_max);
    f(4, "bytes_max", x.bytes_max, style::kSize);
    f(5, x.timeout);
    f(6, x.explain);
  }
};

template <>
struct FieldList<Quota> : FieldListOf<Quota> {
  static constexpr std::string_view kName = "Quota";
  static void list(auto& f, auto& x) {
    f(1, "prefix", x.prefix, style::kBytes);
    f(2, "keys_max", x.keys_max, style::kQuoted);
    f(3, "bytes_max", x.bytes_max, style::kQuoted);
    f(4, "keys", x.keys, style::kQuoted);
    f(5, "bytes", x.bytes, style::kQuoted);
    f(6, "settled", x.settled);
  }
};

template <>
struct FieldList<Quotas> : FieldListOf<Quotas> {
  static constexpr std::string_view kName = "Quotas";
  static void list(auto& f, auto& x) {
    f(1, "quotas", x.quotas);
    f(2, x.revision);
    f(3, x.timing);
    f(4, "filtered", x.filtered, style::kIfSet);
  }
};

template <>
struct RequestTraits<QuotaRequest> {
  using Asked = QuotaRequest;
  using Action = Asked::Action;
  static constexpr const char* kName = "quota";
  static constexpr Subject kSubject = Subject::kData;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& x) {
    return x.action == Action::kList ? Effect::kNone : Effect::kEachTime;
  }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static Lane lane(const Asked& /*x*/) { return Lane::kControl; }
  static std::chrono::milliseconds wait(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& x) {
    return x.action == Action::kList ? PolicyCheck::kRead : PolicyCheck::kBefore;
  }
  static bool needs(const Asked& x, NeedList& list) {
    return x.action == Action::kList ||
           list.add(NeedList::kAdmin, NeedList::kAbovePrefix, x.prefix);
  }
  static std::uint64_t bytes(const Asked& /*x*/) { return 0; }
  static std::uint64_t reply_bytes(const Asked::Reply& /*reply*/) { return 0; }
  static void audit(const Asked& x, AuditRecord& record) {
    constexpr std::array kActions{"quota.list", "quota.set", "quota.remove"};
    AuditFields& fields =
        record.act_or_read(action_name(x.action, kActions), x.action == Action::kList);
    fields.text("prefix", x.prefix);
    if (x.keys_max) fields.number("keys_max", *x.keys_max);
    if (x.bytes_max) fields.number("bytes_max", *x.bytes_max);
  }
};

}  // namespace cairn::kv
