// kvctl cert: an authority, and certificates for nodes and users. It needs no running node.
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <optional>
#include <random>
#include <string>
#include <system_error>
#include <vector>

#include "http/text/encodings.h"
#include "net/address.h"
#include "net/tls/tls_context.h"
#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/certificates.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/read_file.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

constexpr std::size_t kAuthorityBytesMax = 1u << 20;

struct WantedCertificate {
  std::string stem;  // of its two files
  CertificateRequest request;
};

/// Replaces the file in one step, so that a node which follows it never reads half of it.
bool replace_file(const std::string& path, const std::string& text, mode_t mode) {
  std::string draft = path + ".XXXXXX";
  const int file = ::mkstemp(draft.data());
  if (file < 0) return false;
  const bool written = ::fchmod(file, mode) == 0 &&
                       ::write(file, text.data(), text.size()) == std::ssize(text) &&
                       ::fsync(file) == 0;
  if (::close(file) == 0 && written && std::rename(draft.c_str(), path.c_str()) == 0) return true;
  const int error = errno;
  ::unlink(draft.c_str());
  errno = error;
  return false;
}

void add_host(CertificateRequest& request, const std::string& address) {
  const auto with_port = net::parse_host_port(address);
  std::string host = with_port ? with_port->host : address;
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (host.ends_with('.')) host.pop_back();  // Clients compare names without it.
  request.hosts.push_back(host);
  if (host == "127.0.0.1") request.hosts.emplace_back("localhost");
  if (host == "localhost") request.hosts.emplace_back("127.0.0.1");
}

/// Reads "1=db1:9001,10.0.0.1 2=db2": a host without an id is another name of the node before it.
std::optional<std::vector<WantedCertificate>> wanted_for_nodes(const Context& context) {
  std::vector<WantedCertificate> nodes;
  for (std::size_t i = 1; i < context.arguments.size(); ++i) {
    for (const std::string& part : split_list(context.arguments[i])) {
      const std::size_t equals = part.find('=');
      if (const auto id = parse_number(part.substr(0, equals))) {
        const std::string name = "node" + std::to_string(*id);
        nodes.push_back({name, {CertificateRequest::Use::kNode, name, {}, {net::node_uri(*id)}}});
        if (equals != std::string::npos) add_host(nodes.back().request, part.substr(equals + 1));
      } else if (nodes.empty() || equals != std::string::npos) {
        return std::nullopt;
      } else {
        add_host(nodes.back().request, part);
      }
    }
  }
  const auto lacks_host = [](const WantedCertificate& node) { return node.request.hosts.empty(); };
  if (nodes.empty() || std::any_of(nodes.begin(), nodes.end(), lacks_host)) return std::nullopt;
  return nodes;
}

/// Programs find an authority's revocation list by its name, so no two may have the same.
std::string new_authority_name() {
  std::random_device random;
  std::string name = "Cairn CA ";
  for (int digit = 0; digit < 12; ++digit) name += http::kHexDigits[random() % 16];
  return name;
}

std::optional<std::vector<WantedCertificate>> wanted_certificates(const Context& context) {
  const std::vector<std::string>& words = context.arguments;
  if (words[0] == "node") return wanted_for_nodes(context);
  std::vector<WantedCertificate> wanted;
  if (words[0] == "ca" && words.size() == 1)
    wanted.push_back({"ca",
                      {CertificateRequest::Use::kAuthority,
                       new_authority_name(),
                       {},
                       {},
                       std::chrono::days{3650}}});
  for (std::size_t i = 1; i < words.size() && words[0] == "user"; ++i) {
    if (words[i] == "ca" || words[i].find('/') != std::string::npos) return std::nullopt;
    wanted.push_back({words[i], {.name = words[i]}});
  }
  if (wanted.empty()) return std::nullopt;
  return wanted;
}

std::optional<CertifiedKey> read_authority(const std::string& folder, std::string& why) {
  const auto certificate = read_file(folder + "ca.pem", kAuthorityBytesMax, why);
  const auto key =
      certificate ? read_file(folder + "ca.key", kAuthorityBytesMax, why) : std::nullopt;
  if (key) return CertifiedKey{*certificate, *key};
  why += "; kvctl cert ca creates a CA";
  return std::nullopt;
}

int make_certificates(const Context& context) {
  auto wanted = wanted_certificates(context);
  if (!wanted)
    return fail(kUsage, "usage: kvctl cert ca | node ID=HOST[,HOST...]... | user NAME...");
  const std::string folder = context.settings.text("dir") + "/";
  const bool is_authority = context.arguments[0] == "ca";
  std::string why;
  const auto authority = is_authority ? std::nullopt : read_authority(folder, why);
  if (!is_authority && !authority) return fail(kRefused, why);
  std::error_code ignored;  // Writing the files says what is wrong with the directory.
  std::filesystem::create_directories(folder, ignored);
  for (const auto& [stem, request] : *wanted)
    if (!context.settings.on("replace") && std::filesystem::exists(folder + stem + ".key", ignored))
      return fail(kRefused, folder + stem + ".key exists; --replace makes a new one in its place");
  TextTable table({"CERTIFICATE", "KEY", "DAYS", "FOR"});
  boost::json::array made_files;
  for (auto& [stem, request] : *wanted) {
    if (context.settings.given("days"))
      request.valid_for = std::chrono::days(context.settings.number("days"));
    const auto made = make_certificate(request, authority ? &*authority : nullptr, why);
    if (!made) return fail(kRefused, stem + ": " + why);
    const std::string cert = folder + stem + ".pem", key = folder + stem + ".key";
    if (!replace_file(key, made->key, 0600) || !replace_file(cert, made->certificate, 0644))
      return fail(kRefused,
                  "the files cannot be written to " + folder + ": " + std::strerror(errno));
    std::string hosts;
    for (const std::string& host : request.hosts) hosts += " " + host;
    table.add({printable(cert), printable(key),
               std::to_string(request.valid_for / std::chrono::days{1}),
               printable(request.name + hosts)});
    made_files.emplace_back(boost::json::object{{"cert", cert}, {"key", key}});
  }
  return show(context.output == Output::kJson ? serialize(made_files) + "\n" : table.text());
}

}  // namespace

Verb cert_verb() {
  return {"cert",
          "ca | node ID=HOST... | user NAME",
          "make certificates for TLS",
          "kvctl cert ca\n  kvctl cert node 1=db1 2=db2 3=db3,10.0.0.3\n  kvctl cert user ada",
          1,
          SIZE_MAX,
          {{.name = "dir",
            .kind = Setting::Kind::kPath,
            .argument = "DIR",
            .fallback = "certs",
            .help = "the folder of the CA and of the new files",
            .flag_only = true},
           {.name = "days",
            .kind = Setting::Kind::kNumber,
            .argument = "N",
            .help = "how long they are valid",
            .min = 1,
            .max = 36'500,
            .flag_only = true,
            .fallback_comment = "365; 3650 for a CA"},
           switch_flag("replace", "replace files that exist")},
          make_certificates};
}

}  // namespace cairn::tools::ctl
