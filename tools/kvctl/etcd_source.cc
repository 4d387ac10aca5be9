#include "tools/kvctl/etcd_source.h"

#include <algorithm>
#include <atomic>
#include <csignal>

#include "net/tls/tls_context.h"
#include "tools/kvctl/flags.h"
#include "tools/lib/text/read_file.h"

namespace cairn::tools::ctl {
namespace {

std::atomic<bool> stop_signal_came{false};

void on_first_stop_signal(int /*signal*/) {
  stop_signal_came = true;
  std::signal(SIGINT, SIG_DFL);
  std::signal(SIGTERM, SIG_DFL);
}

std::optional<std::string> read_source_endpoints(const Settings& settings, std::string_view source,
                                                 std::vector<Endpoint>& endpoints) {
  const std::string_view list = source.substr(source.find("://") + 3);
  if (list.contains('@'))
    return "the source takes no user: give --source-user and --source-password-file";
  if (list.contains("//") || parse_endpoints(list, endpoints) || endpoints.empty())
    return "the source is etcd://HOST:PORT, with commas between several HOST:PORT";
  if (settings.given("source-cert") != settings.given("source-key"))
    return "--source-cert and --source-key go together";
  const net::TlsFiles files{settings.text("source-cert"), settings.text("source-key"),
                            settings.text("source-ca")};
  if (!source.starts_with("etcds:") && files.cert.empty() && files.ca.empty()) return std::nullopt;
  const auto context = net::TlsContext::load({net::TlsRole::kClient, files});
  if (!context) return context.error().message;
  for (Endpoint& endpoint : endpoints) {
    endpoint.https = true;
    endpoint.tls = *context;
  }
  return std::nullopt;
}

std::optional<std::string> read_source_user(const Settings& settings,
                                            transfer::EtcdAccess& access) {
  constexpr std::size_t kPasswordBytesMax = 4096;
  if (settings.given("source-user") != settings.given("source-password-file"))
    return "--source-user and --source-password-file go together";
  if (!settings.given("source-user")) return std::nullopt;
  access.user = settings.text("source-user");
  std::string why;
  const auto text = read_file(settings.text("source-password-file"), kPasswordBytesMax, why);
  if (!text) return "--source-password-file: " + why;
  access.password = text->substr(0, text->find_last_not_of("\r\n") + 1);
  return std::nullopt;
}

}  // namespace

std::vector<Setting> with_etcd_source_flags(std::vector<Setting> own) {
  own.insert(
      own.end(),
      {switch_flag("follow", "go on applying etcd's changes, until Ctrl-C at the switch"),
       text_flag("source-prefix", "PREFIX", "read only the keys of etcd that begin with this"),
       text_flag("source-ca", "FILE", "speak TLS to etcd, and trust this CA"),
       text_flag("source-cert", "FILE", "a certificate to show to etcd"),
       text_flag("source-key", "FILE", "its private key"),
       text_flag("source-user", "NAME", "sign in to etcd as this user"),
       text_flag("source-password-file", "FILE", "holds that user's password; - is stdin")});
  return own;
}

std::optional<std::string> read_etcd_source(const Settings& settings, const std::string& source,
                                            std::optional<transfer::EtcdAccess>& access) {
  if (!source.starts_with("etcd://") && !source.starts_with("etcds://")) {
    for (const Setting& flag : with_etcd_source_flags({}))
      if (settings.given(flag.name)) return "--" + flag.name + " needs --from etcd://HOST:PORT";
    return std::nullopt;
  }
  if (settings.given("format") || settings.given("symlinks"))
    return "--format and --symlinks are for files and folders, not for a running etcd";
  for (const std::string flag : {"dry-run", "atomic", "leased"})
    if (settings.on("follow") && settings.given(flag))
      return "--follow and --" + flag + " contradict each other";
  transfer::EtcdAccess& made = access.emplace();
  made.prefix = settings.text("source-prefix");
  made.timeout = settings.duration("timeout");
  if (auto error = read_source_endpoints(settings, source, made.endpoints)) return error;
  return read_source_user(settings, made);
}

void catch_first_stop_signal() {
  std::signal(SIGINT, on_first_stop_signal);
  std::signal(SIGTERM, on_first_stop_signal);
}

bool stop_was_asked() {
  return stop_signal_came;
}

}  // namespace cairn::tools::ctl
