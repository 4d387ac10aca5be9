// kvd's flags for TLS. --tls-* holds for all doors, and --peer-tls-* takes its place for peers.
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/kvd.h"
#include "tools/lib/secrets.h"

namespace cairn::tools {
namespace {

kv::TlsOptions files_behind(const Settings& settings, const std::string& prefix) {
  const auto file = [&](const char* name) { return credential_path(settings.text(prefix + name)); };
  return {file("cert"), file("key"), file("ca")};
}

std::optional<kv::TlsMode> tls_mode_named(const std::string& name) {
  if (name == "require") return kv::TlsMode::kRequire;
  if (name == "prefer") return kv::TlsMode::kPrefer;
  if (name == "allow") return kv::TlsMode::kAllow;
  return std::nullopt;
}

std::optional<std::string> read_tls_modes(const Settings& settings, kv::Options& store) {
  for (const std::string_view flag : {"tls-mode", "peer-tls-mode"}) {
    if (settings.text(flag).empty()) continue;
    const auto mode = tls_mode_named(settings.text(flag));
    if (!mode) return settings.where(flag) + ": must be require, prefer or allow";
    if (!store.peer_tls.given())
      return settings.where(flag) + ": turns no TLS on: give --tls-cert and --tls-key as well";
    store.peer_tls_mode = *mode;
    if (flag == "tls-mode" && store.client_tls.given()) store.client_tls_mode = *mode;
  }
  return std::nullopt;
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
          {.name = "tls-mode",
           .kind = Setting::Kind::kWord,
           .argument = "MODE",
           .help = "to turn TLS on node by node: first allow, then prefer, then require",
           .fallback_comment = "require"},
          {.name = "peer-tls-mode",
           .kind = Setting::Kind::kWord,
           .argument = "MODE",
           .help = "another mode for the peer port"},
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
  return read_tls_modes(settings, store);
}

}  // namespace cairn::tools
