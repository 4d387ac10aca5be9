#include "tools/lib/tls_flags.h"

#include <filesystem>
#include <memory>

#include "tools/lib/secrets.h"

namespace cairn::tools {

std::vector<Setting> tls_flags() {
  const auto file = [](const char* name, const char* help) {
    return Setting{.name = name, .kind = Setting::Kind::kPath, .argument = "FILE", .help = help};
  };
  // CAIRN_KEY is what `kvctl watch --exec` gives its command, so that flag has no variable.
  Setting key = file("key", "its private key");
  key.flag_only = true;
  key.fallback_comment = "the certificate's name with .key";
  Setting same = file("cert-key", "the same, also for a verb whose --key means something else");
  return {file("ca", "the authority that signed the nodes' certificates; also CAIRN_CA"),
          file("cert", "a certificate to show to the nodes; also CAIRN_CERT"), key, same};
}

net::TlsFiles tls_files(const Settings& settings) {
  net::TlsFiles files{settings.text("cert"), settings.text("cert-key"), settings.text("ca")};
  // The --key of `kvctl watch` is a switch of its own.
  if (settings.given("key") && settings.words_of_flag("--key") == 2)
    files.key = settings.text("key");
  if (files.key.empty() && !files.cert.empty())
    files.key = std::filesystem::path(files.cert).replace_extension(".key");
  return {credential_path(files.cert), credential_path(files.key), credential_path(files.ca)};
}

std::optional<std::string> secure_endpoints(const Settings& settings,
                                            std::vector<Endpoint>& endpoints) {
  std::shared_ptr<net::TlsContext> context;
  for (Endpoint& endpoint : endpoints) {
    if (!endpoint.https) continue;
    if (!context) {
      const auto loaded = net::TlsContext::load({net::TlsRole::kClient, tls_files(settings)});
      if (!loaded) return loaded.error().message;
      context = *loaded;
    }
    endpoint.tls = context;
  }
  return std::nullopt;
}

}  // namespace cairn::tools
