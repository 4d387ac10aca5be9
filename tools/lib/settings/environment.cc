#include "tools/lib/settings/environment.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <string_view>

#include "tools/lib/text/near_name.h"
#include "wal/port/system.h"

namespace cairn::tools {
namespace {

constexpr std::string_view kVariablePrefix = "CAIRN_";

}  // namespace

bool made_by_kubernetes(std::string_view name, std::string_view value) {
  const auto has = [name](std::string_view part) { return name.find(part) != name.npos; };
  return value.starts_with("tcp://") || value.starts_with("udp://") || has("_SERVICE_HOST") ||
         has("_SERVICE_PORT") || has("_TCP_") || has("_UDP_");
}

bool is_deployment_variable(std::string_view name) {
  constexpr std::string_view kNames =
      " CONFIG ID DATA_DIR FALLBACK_DATA_DIR CREATE_IF_MISSING HTTP CLIENT ETCD ETCD_ADVERTISE "
      "PEER CLUSTER ZONE INSECURE REQUIRE_CLIENT_CERT EXEMPT_ADDRESSES ADMIN_TOKEN_TO DRAIN_TIME "
      "TRACE_SAMPLE ENDPOINTS TOKEN TOKEN_FILE CA CERT CERT_KEY ";
  constexpr std::array kFamilies{"LEADER_", "TLS_",   "PEER_TLS_", "ALLOW_",
                                 "OTLP_",   "AUDIT_", "BACKUP_"};
  if (!name.starts_with(kVariablePrefix)) return name == "NOTIFY_SOCKET";
  name.remove_prefix(kVariablePrefix.size());
  return kNames.find(std::string(" ").append(name).append(" ")) != kNames.npos ||
         std::ranges::any_of(kFamilies, [name](const char* one) { return name.starts_with(one); });
}

std::vector<std::string> process_variables() {
  std::vector<std::string> all;
  for (char** entry = port::environment(); entry != nullptr && *entry != nullptr; ++entry)
    all.emplace_back(*entry);
  return all;
}

std::vector<std::string> unread_variables(const std::vector<std::string>& environment,
                                          const std::vector<std::string>& known, bool only_near) {
  std::vector<std::string> names;  // without the prefix, which would make all of them alike
  for (const std::string& name : known) names.push_back(name.substr(kVariablePrefix.size()));
  std::vector<std::string> told;
  for (const std::string_view entry : environment) {
    const std::string_view name = entry.substr(0, entry.find('='));
    std::string upper(name);
    for (char& c : upper) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    if (!upper.starts_with(kVariablePrefix) ||
        std::find(known.begin(), known.end(), name) != known.end())
      continue;
    if (made_by_kubernetes(name, entry.substr(std::min(entry.size(), name.size() + 1)))) continue;
    const std::string near =
        did_you_mean(upper.substr(kVariablePrefix.size()), names, kVariablePrefix);
    if (only_near && near.empty()) continue;
    told.push_back("the variable " + std::string(name) + " sets nothing" + near);
  }
  std::sort(told.begin(), told.end());
  return told;
}

}  // namespace cairn::tools
