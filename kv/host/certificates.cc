#include "kv/host/certificates.h"

#include <string>
#include <utility>

#include "net/tls_failures.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::seconds kCertificateLook{1};
constexpr std::chrono::days kExpiryNotice{30};
constexpr std::chrono::hours kExpiryWarningEvery{24};
/// Anybody can make a handshake fail, so these lines must not fill the log.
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

}  // namespace

Result<void> Certificates::open(const Options& options, net::AsioLoop& loop) {
  options_ = &options;
  loop_ = &loop;
  auto for_peers = load_context("peer_tls", options.peer.empty() ? TlsOptions() : options.peer_tls,
                                {.role = net::TlsRole::kPeer});
  if (!for_peers) return for_peers.error();
  auto for_clients = load_context("client_tls", options.client_tls,
                                  {.role = net::TlsRole::kServer,
                                   .answer_to_plain_http = answer_to_plain_http(),
                                   .requires_certificate = options.require_client_certificate});
  if (!for_clients) return for_clients.error();
  doors_[0].context = std::move(*for_peers);
  doors_[1].context = std::move(*for_clients);
  if (peers() || clients()) schedule_look({});
  return {};
}

void Certificates::schedule_look(std::chrono::microseconds delay) {
  loop_->call_after(delay, [this] {
    loop_->run_aside(net::AsioLoop::Lane::kClients, [this] {
      for (Door& door : doors_)
        if (door.context) look(door);
      loop_->post([this] { schedule_look(kCertificateLook); });
    });
  });
}

void Certificates::look(Door& door) const {
  using Level = LogLine::Level;
  const bool changed = door.context->reload();
  const net::TlsStatus status = door.context->status();
  const std::chrono::microseconds now = loop_->monotonic();
  if (changed && !status.reload_error.empty()) {
    say(Level::kWarning, door, status.reload_error + "; the earlier files stay in force",
        "tls_reload_failed");
  } else if (changed) {
    say(Level::kInfo, door, "the certificates were read again", "tls_reloaded");
    door.next_warning = now;
  }
  const auto left = status.expires.value_or(std::chrono::system_clock::time_point::max()) -
                    std::chrono::system_clock::now();
  if (left < kExpiryNotice && now >= door.next_warning) {
    const auto days = std::chrono::ceil<std::chrono::days>(left).count();
    say(Level::kWarning, door,
        (days > 0 ? "a certificate ends within " + std::to_string(days) + " days"
                  : "a certificate has ended") +
            ": replace " + door.context->settings().files.cert + ", or the CA's if that ends first",
        "tls_expiring");
    door.next_warning = now + kExpiryWarningEvery;
  }
  for (const auto& [reason, count] : status.failures) {
    const bool is_new = !door.told.failures.contains(reason);
    if (!is_new && (count == door.told.failures[reason] || now < door.next_failures)) continue;
    const auto more = count - std::exchange(door.told.failures[reason], count);
    say(Level::kWarning, door,
        std::to_string(more) + (more == 1 ? " connection" : " connections") +
            " failed: " + std::string(net::tls_explanation(reason).value_or(reason)),
        "tls_failed");
    door.next_failures = now + kFailureLineEvery;
  }
}

void Certificates::say(LogLine::Level level, const Door& door, const std::string& text,
                       const char* event) const {
  if (options_->log)
    options_->log({level, door.name + (" TLS: " + text), event, options_->node_id});
}

void Certificates::add_metrics(std::vector<Sample>& out) const {
  using Type = Sample::Type;
  for (const Door& door : doors_) {
    if (!door.context) continue;
    const net::TlsStatus status = door.context->status();
    const auto add = [&](const char* name, const std::string& label, auto value, Type type,
                         const char* help) {
      out.push_back(
          {name, "door=\"" + (door.name + ('"' + label)), static_cast<double>(value), type, help});
    };
    if (status.expires)
      add("cairn_tls_certificate_seconds_left", "",
          std::chrono::floor<std::chrono::seconds>(*status.expires -
                                                   std::chrono::system_clock::now())
              .count(),
          Type::kGauge, "time until this node's certificate or its authority's ends");
    add("cairn_tls_reloads_total", "", status.reloads, Type::kCounter,
        "times that changed certificates were taken over");
    add("cairn_tls_reload_failing", "", !status.reload_error.empty(), Type::kGauge,
        "1 while the certificate files cannot be used");
    const char* const handshakes = "TLS handshakes that succeeded";
    add("cairn_tls_handshakes_total", ",kind=\"full\"", status.full_handshakes, Type::kCounter,
        handshakes);
    add("cairn_tls_handshakes_total", ",kind=\"resumed\"", status.resumed_handshakes,
        Type::kCounter, handshakes);
    for (const auto& [reason, count] : status.failures)
      add("cairn_tls_failures_total", ",reason=\"" + reason + '"', count, Type::kCounter,
          "TLS connections that failed");
  }
}

}  // namespace cairn::kv
