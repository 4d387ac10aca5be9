// kvd's flags for TLS. --tls-* holds for all doors, and --peer-tls-* takes its place for peers.
#include <optional>
#include <string>
#include <vector>

#include "tools/kvd.h"
#include "tools/lib/secrets.h"

namespace cairn::tools {
namespace {

kv::TlsOptions files_behind(const Settings& settings, const std::string& prefix) {
  const auto file = [&](const char* name) { return credential_path(settings.text(prefix + name)); };
  return {file("cert"), file("key"), file("ca")};
}

}  // namespace

std::vector<Setting> kvd_tls_settings() {
  const auto file = [](const char* name, const char* help) {
    return Setting{.name = name, .kind = Setting::Kind::kPath, .argument = "FILE", .help = help};
  };
  return {file("tls-cert", "this node's certificate: all doors then speak TLS"),
          file("tls-key", "its private key"),
          file("tls-ca", "the authority of peers' and clients' certificates"),
          file("peer-tls-cert", "another certificate for the peer port"),
          file("peer-tls-key", "its private key"),
          file("peer-tls-ca", "another authority for peers' certificates"),
          {.name = "require-client-cert",
           .kind = Setting::Kind::kSwitch,
           .help = "refuse clients without a certificate of --tls-ca"}};
}

std::optional<std::string> read_kvd_tls(const Settings& settings, kv::Options& store) {
  for (const std::string prefix : {"tls-", "peer-tls-"})
    if (settings.given(prefix + "cert") != settings.given(prefix + "key"))
      return "--" + prefix + "cert and --" + prefix + "key go together";
  const kv::TlsOptions all = files_behind(settings, "tls-");
  store.peer_tls = files_behind(settings, "peer-tls-");
  if (store.peer_tls.cert.empty()) store.peer_tls = {all.cert, all.key, store.peer_tls.ca};
  if (store.peer_tls.ca.empty()) store.peer_tls.ca = all.ca;
  if (store.peer_tls.given() && store.peer_tls.cert.empty())
    return "an authority alone turns no TLS on: give --tls-cert and --tls-key as well";
  if (!all.cert.empty()) store.client_tls = all;
  store.require_client_certificate = settings.on("require-client-cert");
  return std::nullopt;
}

}  // namespace cairn::tools
