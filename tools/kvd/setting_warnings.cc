#include "tools/kvd/setting_warnings.h"

#include <chrono>
#include <cstdint>
#include <string_view>

#include "kv/command/util/count_text.h"
#include "kv/store/host/audit_sinks.h"
#include "tools/kvd/etcd.h"

namespace cairn::tools {
namespace {

/// Defaults are left out, because a file that --print-config has written gives them all.
std::vector<std::string> changed_flags(const Settings& settings, std::string_view prefix) {
  const Settings defaults(settings.table());
  std::vector<std::string> flags;
  for (const Setting& one : settings.table())
    if (one.name.starts_with(prefix) && !settings.equals(one.name, defaults.text(one.name)))
      flags.push_back(one.name);
  return flags;
}

struct UnusedFlags {
  std::string_view prefix;
  bool applies;
  const char* why;
};

std::vector<UnusedFlags> unused_flags(const Settings& settings) {
  const auto lacks = [&settings](const char* flag) { return settings.text(flag).empty(); };
  const std::string& audit = settings.text("audit-log");
  return {
      {"client-", lacks("client"), "without --client"},
      {"peer-tls-", lacks("peer"), "without --peer"},
      {"tls-ca", lacks("tls-cert") && !lacks("peer-tls-ca"), "without --tls-cert"},
      {"tls-mode", lacks("tls-cert") && !lacks("peer-tls-mode"), "without --tls-cert"},
      {"otlp-", lacks("otlp-endpoint"), "without --otlp-endpoint"},
      {"trace-sample", lacks("otlp-endpoint"), "without --otlp-endpoint"},
      {"audit-", audit.empty(), "without --audit-log"},
      {"audit-file", audit == "-" || kv::syslog_socket_of(audit), "unless --audit-log is a file"},
      {"audit-files-kept", settings.number("audit-file-bytes-max") == 0,
       "with --audit-file-bytes-max 0"},
      {"history-bytes-max", lacks("etcd") && settings.duration("history").count() == 0,
       "unless --history or --etcd has turned history on"},
  };
}

}  // namespace

std::vector<std::string> setting_warnings(const Settings& settings) {
  std::vector<std::string> warnings = settings.overridden_by_variables();
  warnings.insert(warnings.end(), settings.warnings().begin(), settings.warnings().end());
  for (const UnusedFlags& unused : unused_flags(settings)) {
    if (!unused.applies) continue;
    for (const std::string& flag : changed_flags(settings, unused.prefix))
      warnings.push_back(settings.where(flag) + " has no effect " + unused.why);
  }
  if (settings.given("history") &&
      !with_etcd_history(settings).equals("history", settings.text("history")))
    warnings.push_back(settings.where("history") +
                       " is raised, because --etcd needs a history of at least 10m");
  for (const char* flag : {"value-bytes-max", "batch-bytes-max"})
    if (!settings.text("client").empty() && settings.given(flag) &&
        settings.number(flag) >= settings.number("client-frame-bytes-max"))
      warnings.push_back(settings.where(flag) +
                         " cannot be reached on the native port: raise --client-frame-bytes-max");
  return warnings;
}

std::vector<std::string> warnings_in_cluster(const Settings& settings, kv::Store& store) {
  std::vector<std::string> warnings;
  if (const std::uint32_t kept = store.cluster().replicas;
      settings.given("replicas") && kept != 0 && kept != settings.number("replicas")) {
    const std::string& number = settings.text("replicas");
    warnings.push_back("--replicas " + number + " changes nothing: this cluster keeps " +
                       kv::count_text(kept, "replica") + " of each partition; kvctl replicas " +
                       number + " changes that");
  }
  const std::vector<std::string> of_users = changed_flags(settings, "user-");
  if (of_users.empty()) return warnings;
  if (const auto access = store.auth({.timeout = std::chrono::seconds{1}});
      access && !access->enabled)
    for (const std::string& flag : of_users)
      warnings.push_back(settings.where(flag) +
                         " has no effect until access control is on: kvctl auth init");
  return warnings;
}

}  // namespace cairn::tools
