// Describes the request about the cluster's settings.
#pragma once

#include "kv/command/requests/data_requests.h"
#include "kv/command/requests/description.h"
#include "kv/command/requests/node_requests.h"

namespace cairn::kv {

template <>
inline constexpr auto kLastEnumerator<ConfigRequest::Action> = ConfigRequest::Action::kRollback;

template <>
struct FieldList<ConfigValue> : FieldListOf<ConfigValue> {
  static constexpr std::string_view kName = "ConfigValue";
  static void list(auto& f, auto& x) {
    f(1, "name", x.name, style::kRequired);
    f(2, "value", x.value, style::kRequired);
  }
};

template <>
struct FieldList<ConfigVersion> : FieldListOf<ConfigVersion> {
  static constexpr std::string_view kName = "ConfigVersion";
  static void list(auto& f, auto& x) {
    f(1, "version", x.version);
    f(2, "time", x.time_ms, style::kUnixTime | style::kIfSet);
    f(3, "author", x.author, style::kIfSet);
    f(4, "values", x.values);
  }
};

template <>
struct FieldList<EffectiveSetting> : FieldListOf<EffectiveSetting> {
  static constexpr std::string_view kName = "EffectiveSetting";
  static void list(auto& f, auto& x) {
    f(1, "name", x.name);
    f(2, "value", x.value);
    f(3, "source", x.source);
  }
};

template <>
struct FieldList<HistoryMark> : FieldListOf<HistoryMark> {
  static constexpr std::string_view kName = "HistoryMark";
  static void list(auto& f, auto& x) {
    f(1, x.revision);
    f(2, x.digest);
  }
};

template <>
struct FieldList<ChangeBackupStatus> : FieldListOf<ChangeBackupStatus> {
  static constexpr std::string_view kName = "ChangeBackupStatus";
  static void list(auto& f, auto& x) {
    f(1, x.version);
    f(2, x.cluster);
    f(3, x.writer);
    f(4, x.destination);
    f(5, x.shipped_upto);
    f(6, x.quiet_upto);
    f(7, x.complete_ms);
    f(8, x.needs_full_backup);
    f(9, x.has_access_control);
    f(10, x.began);
    f(11, x.broke);
    f(12, x.saved);
    f(13, x.seen);
    f(14, x.shipped_digest);
    f(15, x.is_stuck);
  }
};

template <>
struct FieldList<ConfigState> : FieldListOf<ConfigState> {
  static constexpr std::string_view kName = "Config";
  static void list(auto& f, auto& x) {
    f(1, "versions", x.versions);
    f(2, "settings", x.settings, style::kIfSet);
    f(3, "changed", x.changed);
    f(4, x.backup);
    f(5, x.revision);
    f(6, x.timing);
    f(7, x.history);
    f(8, x.changes);
  }
};

template <>
struct FieldList<ConfigRequest> : FieldListOf<ConfigRequest> {
  static constexpr std::string_view kName = "ConfigChange";
  static void list(auto& f, auto& x) {
    f(1, x.action);
    f(2, "set", x.set);
    f(3, "unset", x.unset);
    f(4, x.version);
    f(5, x.eventual);
    f(6, x.timeout);
    f(7, x.explain);
  }
};

template <>
struct RequestTraits<ConfigRequest> : AdminTraits<ConfigRequest> {
  static constexpr const char* kName = "config";
  static constexpr Subject kSubject = Subject::kCluster;
  static constexpr std::chrono::milliseconds kJobTimeout{0};
  static Effect effect(const Asked& x) {
    return x.action >= Asked::Action::kChange ? Effect::kEachTime : Effect::kNone;
  }
  static RoutingKey routing_key(const Asked& /*x*/) { return {}; }
  static PolicyCheck policy_check(const Asked& /*x*/) { return PolicyCheck::kBefore; }
  static bool needs(const Asked& /*x*/, NeedList& list) { return list.administrator(); }
  static void audit(const Asked& x, AuditRecord& record) {
    for (const ConfigValue& one : x.set) record.act("config_set").text("name", one.name);
    for (const std::string& name : x.unset) record.act("config_unset").text("name", name);
    if (x.version) record.act("config_rollback").number("version", *x.version);
    if (record.acts.empty()) record.act_or_read("config", effect(x) == Effect::kNone);
  }
};

}  // namespace cairn::kv
