#include "kv/store/host/certificates.h"

#include <algorithm>
#include <string>
#include <utility>

#include "kv/command/util/count_text.h"
#include "kv/node/hosting/runtime/expiry_text.h"
#include "kv/node/hosting/runtime/samples.h"
#include "net/address.h"
#include "net/tls/tls_failures.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::seconds kCertificateLook{1};
/// How long before a revocation list expires the warnings begin. For certificates they begin 30
/// days before (kExpiryNotice). But a list is often valid for no longer than that, so with that
/// period the warning would never end.
constexpr std::chrono::days kListExpiryNotice{7};
constexpr std::chrono::hours kExpiryWarningEvery{24};
/// Failed handshakes are logged at most this often. Anybody who can reach the port can cause them,
/// and could otherwise flood the log.
constexpr std::chrono::seconds kFailureLineEvery{10};

std::string answer_to_plain_http() {
  const std::string body =
      R"({"type":"about:blank","title":"The request is not understood","status":400,)"
      R"("detail":"this port speaks TLS: use https://","code":"bad_request","retryable":false})";
  return "HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\n"
         "Connection: close\r\nContent-Length: " +
         std::to_string(body.size()) + "\r\n\r\n" + body;
}

Result<std::shared_ptr<net::TlsContext>> load_context(const char* option, const TlsOptions& tls,
                                                      net::TlsContext::Settings settings) {
  if (!tls.given()) return nullptr;
  settings.files = {tls.cert, tls.key, tls.ca};
  auto loaded = net::TlsContext::load(std::move(settings));
  if (!loaded) return Error(Errc::kConfiguration, option + (": " + loaded.error().message));
  return std::move(*loaded);
}

/// Returns the host by which peers dial this node, or nothing if the options do not tell.
std::string own_peer_host(const Options& options) {
  auto address = net::parse_dialable(options.peer);
  for (const Member& member : options.cluster)
    if (member.id == options.node_id) address = net::parse_dialable(member.peer);
  return !address || address->host == "0.0.0.0" || address->host == "::" ? "" : address->host;
}

std::chrono::milliseconds time_until(std::chrono::system_clock::time_point end) {
  return std::chrono::floor<std::chrono::milliseconds>(end - std::chrono::system_clock::now());
}

/// Says which of the certificates and revocation lists in force run out soon.
std::vector<NodeWarning> expiry_warnings(const net::TlsFiles& files, const net::TlsStatus& status) {
  std::vector<NodeWarning> all;
  if (status.expires && time_until(*status.expires) < kExpiryNotice) {
    const auto days = std::chrono::ceil<std::chrono::days>(time_until(*status.expires)).count();
    all.push_back({(days > 0 ? "a certificate ends within " + count_text(days, "day")
                             : "a certificate has ended") +
                   ": replace " + status.first_to_expire});
  }
  if (const auto end = status.revocation_list_expires; end && time_until(*end) < kListExpiryNotice)
    all.push_back({"a revocation list in " + files.ca + " " + expiry_text(time_until(*end)) +
                       ": put a new one there, or its CA's certificates are refused",
                   time_until(*end).count() <= 0});
  return all;
}

/// Returns a warning for each certificate authority (CA) that has no revocation list although the
/// CA file has lists for others. Once the file has any list, such a CA's certificates are all
/// refused.
std::vector<NodeWarning> missing_list_warnings(const net::TlsFiles& files,
                                               const net::TlsStatus& status) {
  std::vector<NodeWarning> all;
  all.reserve(status.authorities_without_list.size());
  for (const std::string& name : status.authorities_without_list)
    all.push_back({files.ca + " has revocation lists, but none from the CA " + name +
                       ", so its certificates are refused: add its list, even an empty one",
                   true});
  return all;
}

/// Says whether a handshake has failed since the last reload because a certificate's authority had
/// no revocation list. Once the CA file has any list, each authority needs one. Reading that file
/// does not show all that lack one: the other side may send an intermediate CA in its handshake.
bool has_refused_for_want_of_list(const net::TlsStatus& status) {
  const auto count_in = [](const auto& failures) -> std::uint64_t {
    const auto found = failures.find("tls_revocations_unknown");
    return found == failures.end() ? 0 : found->second;
  };
  return count_in(status.failures) > count_in(status.failures_before_reload);
}

}  // namespace

Result<void> Certificates::open(const Options& options, net::AsioLoop& loop) {
  options_ = &options;
  loop_ = &loop;
  const TlsOptions peer_files = options.peer.empty() ? TlsOptions() : options.peer_tls;
  auto for_peers = load_context("peer_tls", peer_files,
                                {.role = net::TlsRole::kPeer,
                                 .node = options.node_id,
                                 .host = own_peer_host(options),
                                 .signed_by_ca = true,
                                 .accepts_plain = options.peer_tls_mode != TlsMode::kRequire,
                                 .dials_plain = options.peer_tls_mode == TlsMode::kAllow});
  if (!for_peers) return for_peers.error();
  // The peer port checks a certificate more strictly: it must fit this node's id and host. If the
  // client port uses the same file, it applies those checks too, so that a renewed certificate that
  // is unfit for peers is refused for both ports.
  const bool shared = peer_files.given() && peer_files.cert == options.client_tls.cert;
  auto for_clients = load_context("client_tls", options.client_tls,
                                  {.role = net::TlsRole::kServer,
                                   .answer_to_plain_http = answer_to_plain_http(),
                                   .requires_certificate = options.require_client_certificate,
                                   .node = shared ? options.node_id : 0,
                                   .host = shared ? own_peer_host(options) : "",
                                   .signed_by_ca = shared && peer_files.ca == options.client_tls.ca,
                                   .accepts_plain = options.client_tls_mode != TlsMode::kRequire});
  if (!for_clients) return for_clients.error();
  sides_[0].context = std::move(*for_peers);
  sides_[1].context = std::move(*for_clients);
  if (peers() || clients()) schedule_look({});
  return {};
}

void Certificates::schedule_look(std::chrono::microseconds delay) {
  loop_->call_after(delay, [this] {
    loop_->run_aside(net::AsioLoop::Lane::kClients, [this] {
      for (Side& side : sides_)
        if (side.context) look(side, false);
      loop_->post([this] { schedule_look(kCertificateLook); });
    });
  });
}

void Certificates::reload() {
  if (!peers() && !clients()) return;
  loop_->run_aside(net::AsioLoop::Lane::kClients, [this] {
    for (Side& side : sides_)
      if (side.context) look(side, true);
  });
}

void Certificates::look(Side& side, bool asked) const {
  using Level = LogLine::Level;
  const bool has_news = side.context->reload() || asked;
  const net::TlsStatus status = side.context->status();
  const std::chrono::microseconds now = loop_->monotonic();
  if (has_news && !status.reload_error.empty()) {
    say(Level::kWarning, side, status.reload_error + "; the earlier files stay in force",
        "tls_reload_failed");
  } else if (has_news) {
    say(Level::kInfo, side, "the certificates were read again", "tls_reloaded");
    side.next_warning = now;
  }
  if (std::exchange(side.told.flaw, status.flaw) != status.flaw && !status.flaw.empty())
    say(Level::kWarning, side, status.flaw, "tls_unfit");
  if (now >= side.next_warning) {
    for (const NodeWarning& warning :
         missing_list_warnings(side.context->settings().files, status)) {
      say(Level::kWarning, side, warning.text, "tls_unfit");
      side.next_warning = now + kExpiryWarningEvery;
    }
    for (const NodeWarning& warning : expiry_warnings(side.context->settings().files, status)) {
      say(Level::kWarning, side, warning.text, "tls_expiring");
      side.next_warning = now + kExpiryWarningEvery;
    }
  }
  tell_failures(side, status);
}

void Certificates::tell_failures(Side& side, const net::TlsStatus& status) const {
  using Level = LogLine::Level;
  const std::chrono::microseconds now = loop_->monotonic();
  for (const auto& [reason, count] : status.failures) {
    const bool is_new = !side.told.failures.contains(reason);
    if (!is_new && (count == side.told.failures[reason] || now < side.next_failures)) continue;
    const auto more = count - std::exchange(side.told.failures[reason], count);
    say(Level::kWarning, side,
        count_text(more, "connection") +
            " failed: " + std::string(net::tls_explanation(reason).value_or(reason)),
        "tls_failed");
    side.next_failures = now + kFailureLineEvery;
  }
}

void Certificates::say(LogLine::Level level, const Side& side, const std::string& text,
                       const char* event) const {
  if (options_->log)
    options_->log({level, side.name + (" TLS: " + text), event, options_->node_id});
}

void Certificates::add_warnings(std::vector<NodeWarning>& out) const {
  const auto add = [&out](NodeWarning warning) {  // Both ports may give the same warning.
    if (!std::ranges::contains(out, warning.text, &NodeWarning::text))
      out.push_back(std::move(warning));
  };
  for (const Side& side : sides_) {
    if (!side.context) continue;
    const net::TlsStatus status = side.context->status();
    const net::TlsFiles& files = side.context->settings().files;
    for (NodeWarning& warning : expiry_warnings(files, status)) add(std::move(warning));
    for (NodeWarning& warning : missing_list_warnings(files, status)) add(std::move(warning));
    if (status.authorities_without_list.empty() && has_refused_for_want_of_list(status))
      add({"a certificate was refused because " + files.ca +
           " has no current revocation list from its CA: add one"});
    if (!status.reload_error.empty())
      add({status.reload_error + "; the earlier files stay in force until the next start"});
    if (!status.flaw.empty()) add({status.flaw});
    if (side.context->settings().accepts_plain)
      add({side.name + std::string("s may still connect without TLS")});
  }
}

void Certificates::add_metrics(std::vector<Sample>& out) const {
  using Type = Sample::Type;
  for (const Side& side : sides_) {
    if (!side.context) continue;
    const net::TlsStatus status = side.context->status();
    const auto add = [&](const char* name, const Labels& more, auto value, Type type,
                         const char* help) {
      Samples(out).add(name, help, type, static_cast<double>(value),
                       label("door", side.name) + more);
    };
    const auto seconds_until = [](std::chrono::system_clock::time_point end) {
      return std::chrono::floor<std::chrono::seconds>(time_until(end)).count();
    };
    if (status.expires)
      add("cairn_tls_certificate_seconds_left", {}, seconds_until(*status.expires), Type::kGauge,
          "time until the first of this node's certificate, its chain and its CAs expires");
    if (status.revocation_list_expires)
      add("cairn_tls_revocation_list_expiry_seconds", {},
          seconds_until(*status.revocation_list_expires), Type::kGauge,
          "time until the first revocation list runs out");
    if (side.context->settings().accepts_plain) {
      add("cairn_tls_plain_connections", {}, status.open_plain_connections, Type::kGauge,
          "open connections that were accepted without TLS");
      add("cairn_tls_plain_connections_total", {}, status.plain_connections, Type::kCounter,
          "connections that were accepted without TLS");
    }
    add("cairn_tls_reloads_total", {}, status.reloads, Type::kCounter,
        "times that changed certificates were taken over");
    add("cairn_tls_reload_failing", {}, !status.reload_error.empty(), Type::kGauge,
        "1 while the certificate files cannot be used");
    const char* const handshakes = "TLS handshakes that succeeded";
    add("cairn_tls_handshakes_total", label("kind", "full"), status.full_handshakes, Type::kCounter,
        handshakes);
    add("cairn_tls_handshakes_total", label("kind", "resumed"), status.resumed_handshakes,
        Type::kCounter, handshakes);
    for (const auto& [reason, count] : status.failures)
      add("cairn_tls_failures_total", label("reason", reason), count, Type::kCounter,
          "TLS connections that failed");
  }
}

}  // namespace cairn::kv
