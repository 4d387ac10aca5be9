#include "tools/kvd/etcd_hints.h"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <initializer_list>
#include <optional>
#include <sstream>
#include <string_view>
#include <system_error>

#include "tools/lib/settings/environment.h"
#include "tools/lib/text/read_file.h"
#include "wal/port/paths.h"

namespace cairn::tools {
namespace {

constexpr std::string_view kEtcdVariablePrefix = "ETCD_";
constexpr const char* kNoSuchSetting = "Cairn has no such setting";

struct EtcdSetting {
  std::string_view name;  // etcd's flag; a name that ends in * stands for all that begin so
  const char* flag;       // Cairn's, or null
  const char* remark = "";
};

// The first row that matches counts.
constexpr EtcdSetting kEtcdSettings[] = {
    {"name", "id", ", with a number"},
    {"data-dir", "data-dir"},
    {"wal-dir", "data-dir", ", which holds the log too"},
    {"config-file", "config", ", with a TOML file of Cairn's settings"},
    {"listen-client-urls", "etcd", ", with one HOST:PORT"},
    {"listen-client-http-urls", "etcd", ", which serves the gateway too"},
    {"advertise-client-urls", "etcd-advertise", ", with one HOST:PORT"},
    {"listen-peer-urls", "peer", ", with one HOST:PORT"},
    {"initial-advertise-peer-urls", "cluster", ", which names each member's address"},
    {"initial-cluster", "cluster", ", with ID=HOST:PORT,..."},
    {"initial-cluster-state", "cluster", "; a node joins after kvctl member add"},
    {"initial-cluster-token", nullptr, ": each cluster makes an id of its own"},
    {"discovery*", "cluster", ", which lists the members"},
    {"force-new-cluster", nullptr, ": see kvctl recover --help"},
    {"listen-metrics-urls", "etcd", ", whose port serves /metrics"},
    {"metrics", nullptr, ": the port of --etcd serves /metrics"},
    {"cert-file", "tls-cert"},
    {"key-file", "tls-key"},
    {"trusted-ca-file", "tls-ca"},
    {"ca-file", "tls-ca"},
    {"client-cert-auth", "require-client-cert"},
    {"client-crl-file", "tls-ca", ", whose file may hold revocation lists"},
    {"client-transport-security", "tls-cert", ", --tls-key and --tls-ca"},
    {"auto-tls", "tls-cert", ", with a certificate from kvctl cert"},
    {"peer-cert-file", "peer-tls-cert"},
    {"peer-key-file", "peer-tls-key"},
    {"peer-trusted-ca-file", "peer-tls-ca"},
    {"peer-ca-file", "peer-tls-ca"},
    {"peer-client-cert-auth", "peer-tls-ca", "; with TLS, peers always show certificates"},
    {"peer-crl-file", "peer-tls-ca", ", whose file may hold revocation lists"},
    {"peer-transport-security", "peer-tls-cert", ", --peer-tls-key and --peer-tls-ca"},
    {"peer-auto-tls", "peer-tls-cert", ", with a certificate from kvctl cert"},
    {"host-whitelist", "allow-host"},
    {"cors", "allow-origin", ", for the HTTP port"},
    {"auth-token*", nullptr, ": kvctl auth manages users and tokens"},
    {"root-password*", "admin-token-to", ", which turns access control on"},
    {"heartbeat-interval", "heartbeat", ", with a unit as in 100ms"},
    {"election-timeout", "election-timeout", ", with a unit as in 1000ms"},
    {"auto-compaction-*", "history", " and --watch-window"},
    {"quota-backend-bytes", nullptr, ": kvctl quota bounds the keys and values"},
    {"max-request-bytes", "value-bytes-max", " and --batch-bytes-max"},
    {"max-txn-ops", "batch-operations-max"},
    {"log-level", "log-level"},
    {"debug", "log-level"},
    {"log-format", "log-format"},
    {"logger", "log-format"},
    {"log-outputs", nullptr, ": it logs to stderr"},
    {"enable-v2", nullptr, ": it serves only the v3 API"},
    {"enable-grpc-gateway", nullptr, ": the port of --etcd always serves the gateway"},
    {"backend-*", nullptr},
    {"bcrypt-cost", nullptr},
    {"cipher-suites", nullptr},
    {"client-cert-*", nullptr},
    {"client-key-file", nullptr},
    {"enable-log-rotation", nullptr},
    {"enable-pprof", nullptr},
    {"experimental-*", nullptr},
    {"feature-gates", nullptr},
    {"grpc-keepalive-*", nullptr},
    {"initial-election-tick-advance", nullptr},
    {"max-concurrent-streams", nullptr},
    {"max-snapshots", nullptr},
    {"max-wals", nullptr},
    {"peer-cert-allowed-*", nullptr},
    {"pre-vote", nullptr},
    {"proxy*", nullptr},
    {"snapshot-count", nullptr},
    {"strict-reconfig-check", nullptr},
    {"tls-max-version", nullptr},
    {"tls-min-version", nullptr},
    {"unsafe-no-fsync", nullptr},
    {"watch-progress-notify-interval", nullptr},
};

/// Turns ETCD_DATA_DIR and data_dir into data-dir.
std::string etcd_flag_form(std::string_view name) {
  if (name.starts_with(kEtcdVariablePrefix)) name.remove_prefix(kEtcdVariablePrefix.size());
  std::string flag(name);
  for (char& c : flag)
    c = c == '_' ? '-' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return flag;
}

std::string variable_of_flag(std::string_view flag) {
  std::string variable = "CAIRN_";
  for (const char c : flag)
    variable += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return variable;
}

/// Returns what to use in place of a flag, a key or a variable, or nothing if it is not etcd's.
std::optional<std::string> advice_on_etcd_setting(std::string_view name) {
  const std::string flag = etcd_flag_form(name);
  if (flag.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos)
    return std::nullopt;
  const auto* const row = std::ranges::find_if(kEtcdSettings, [&flag](const EtcdSetting& one) {
    return one.name.ends_with('*') ? flag.starts_with(one.name.substr(0, one.name.size() - 1))
                                   : flag == one.name;
  });
  if (row == std::end(kEtcdSettings)) return std::nullopt;
  if (row->flag == nullptr) return kNoSuchSetting + std::string(row->remark);
  std::string advice = std::string("use --") + row->flag;
  if (name.starts_with(kEtcdVariablePrefix)) advice += " or " + variable_of_flag(row->flag);
  return advice + row->remark;
}

void add_etcd_hint(std::string& list, std::string_view name, const std::string& advice) {
  list.append(list.empty() ? "" : ", ").append(name).append(" (" + advice + ')');
}

/// A container's command often begins with the program's name.
std::string hint_on_etcd_command(const std::vector<std::string>& arguments) {
  const std::string word = arguments.empty() ? "" : arguments[0];
  const std::string program = word.substr(word.rfind('/') + 1);
  if (program == "etcd")
    return "kvd takes the place of etcd: leave that word out, and give --etcd HOST:PORT";
  if (program == "etcdctl" || program == "etcdutl")
    return "kvd is only the server: use kvctl, or point etcdctl at the port of --etcd";
  if (program == "grpc-proxy" || program == "gateway")
    return "Cairn has no " + program + " of etcd's: every node with --etcd serves all clients";
  return {};
}

/// etcd takes its flags with one dash or with two.
std::string hints_on_etcd_flags(const Settings& settings,
                                const std::vector<std::string>& arguments) {
  std::string hints;
  for (const std::string_view word : arguments) {
    if (!word.starts_with('-') || settings.words_of_flag(word) != 0) continue;
    const std::string_view flag = word.substr(0, word.find('='));
    if (const auto advice = advice_on_etcd_setting(flag.substr(flag.starts_with("--") ? 2 : 1)))
      add_etcd_hint(hints, flag, *advice);
  }
  return hints;
}

/// etcd's file is YAML, and that of its service has lines such as ETCD_NAME=one.
std::string hints_on_etcd_file(const Settings& settings, const std::string& path) {
  constexpr std::size_t kBytesMax = 1u << 20;
  std::error_code unknown;
  std::string unreadable, hints;
  if (!std::filesystem::is_regular_file(port::native_path(path), unknown)) return hints;
  std::istringstream lines(read_file(path, kBytesMax, unreadable).value_or(""));
  for (std::string line; std::getline(lines, line);) {
    const std::size_t end = line.find_first_of(":=");
    if (end == std::string::npos) continue;
    const std::string key = line.substr(0, std::min(end, line.find(' ')));
    const bool is_cairns = line[end] == '=' && !key.starts_with(kEtcdVariablePrefix) &&
                           settings.words_of_flag("--" + etcd_flag_form(key)) != 0;
    if (const auto advice = advice_on_etcd_setting(key); advice && !is_cairns)
      add_etcd_hint(hints, key, *advice);
  }
  return hints;
}

/// Returns Cairn's flag for the protection that a variable asks for and the node lacks, or null.
const char* missing_protection(const KvdOptions& options, const std::string& setting,
                               const std::string& value) {
  const auto is_one_of = [](std::string_view word, std::initializer_list<std::string_view> words) {
    return std::ranges::count(words, word) > 0;
  };
  const kv::Options& store = options.store;
  if (setting.starts_with("root-password"))
    return !value.empty() && options.admin_token_to.empty() ? "admin-token-to" : nullptr;
  const std::string plain = etcd_flag_form(value);
  if (is_one_of(plain, {"", "false", "f", "0", "no", "off"})) return nullptr;
  const bool names_tls_url = (setting.ends_with("-urls") || setting == "initial-cluster") &&
                             (plain.contains("https://") || plain.contains("unixs://"));
  const bool of_peers = setting.contains("peer-") || setting == "initial-cluster";
  const std::string_view what =
      std::string_view(setting).substr(setting.starts_with("peer-") ? 5 : 0);
  const bool asks_for_tls = names_tls_url || is_one_of(what, {"cert-file", "key-file", "auto-tls"});
  const bool asks_for_ca =
      is_one_of(what, {"trusted-ca-file", "ca-file", "client-crl-file", "crl-file"});
  const bool asks_for_certificates = what == "client-cert-auth";
  if (of_peers) {
    const bool is_plain = !store.peer.empty() && !store.peer_tls.given();
    return is_plain && (asks_for_tls || asks_for_ca || asks_for_certificates) ? "peer-tls-cert"
                                                                              : nullptr;
  }
  if (asks_for_tls && !store.client_tls.given()) return "tls-cert";
  if (asks_for_ca && store.client_tls.ca.empty()) return "tls-ca";
  return asks_for_certificates && !store.require_client_certificate ? "require-client-cert"
                                                                    : nullptr;
}

}  // namespace

std::optional<std::string> unmet_etcd_protection(const KvdOptions& options,
                                                 const std::vector<std::string>& environment) {
  std::string unmet;
  for (const std::string& entry : environment) {
    const std::size_t equals = entry.find('=');
    if (!entry.starts_with(kEtcdVariablePrefix) || equals == std::string::npos) continue;
    const std::string name = entry.substr(0, equals);
    if (const char* flag =
            missing_protection(options, etcd_flag_form(name), entry.substr(equals + 1)))
      add_etcd_hint(unmet, name, "use --" + std::string(flag) + " or " + variable_of_flag(flag));
  }
  if (options.store.etcd.empty() || unmet.empty()) return std::nullopt;
  return "etcd's variables ask for protection, but set nothing here: " + unmet +
         "; give those settings, or unset the variables";
}

std::string with_etcd_hints(std::string error, const Settings& settings,
                            const std::vector<std::string>& arguments) {
  const std::string command = hint_on_etcd_command(arguments);
  if (const std::string flags = hints_on_etcd_flags(settings, arguments); !flags.empty())
    return (command.empty() ? "" : command + "; ") + "unknown flags, which are etcd's: " + flags;
  if (!command.empty()) return "unexpected argument \"" + arguments[0] + "\"; " + command;
  for (const std::string& path : settings.files())
    if (const std::string keys = hints_on_etcd_file(settings, path); !keys.empty())
      error.append("; " + path + " must be TOML with Cairn's settings, and these are etcd's: ")
          .append(keys);
  return error;
}

std::vector<std::string> etcd_warnings(const kv::Options& store,
                                       const std::vector<std::string>& environment) {
  std::vector<std::string> warnings;
  for (const std::string_view entry : environment) {
    const std::string_view name = entry.substr(0, entry.find('='));
    if (store.etcd.empty() || !name.starts_with(kEtcdVariablePrefix) ||
        made_by_kubernetes(name, entry.substr(std::min(entry.size(), name.size() + 1))))
      continue;
    warnings.push_back("the variable " + std::string(name) + " is etcd's, and sets nothing here: " +
                       advice_on_etcd_setting(name).value_or(kNoSuchSetting));
  }
  std::ranges::sort(warnings);
  if (std::error_code unknown;
      std::filesystem::exists(port::native_path(store.data_dir + "/member/snap"), unknown))
    warnings.push_back(store.data_dir +
                       "/member holds etcd's data, which Cairn does not read: start etcd on them, "
                       "and copy the keys with kvctl import --from etcd://HOST:PORT");
  return warnings;
}

}  // namespace cairn::tools
