#include "cairn/kv/options.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "cairn/kv/option_ranges.h"
#include "net/address.h"
#include "net/ip_network.h"

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t kFoundersMax = 256;

Error wrong(std::string_view field, std::string_view what) {
  return Error(Errc::kConfiguration, std::string(field).append(": ").append(what));
}

/// Writes an amount in the largest unit that divides it.
std::string amount_text(std::uint64_t amount, OptionRange::Unit unit) {
  namespace r = option_ranges;
  using Units = std::initializer_list<std::pair<std::uint64_t, const char*>>;
  const auto in = [amount](Units units) {
    for (const auto& [size, name] : units)
      if (amount % size == 0) return std::to_string(amount / size).append(name);
    return std::to_string(amount);
  };
  if (unit == r::kBytes)
    return in(
        {{r::kTiB, " TiB"}, {r::kGiB, " GiB"}, {r::kMiB, " MiB"}, {r::kKiB, " KiB"}, {1, " B"}});
  if (unit == r::kMilliseconds)
    return in({{r::kHour, " h"}, {r::kMinute, " min"}, {r::kSecond, " s"}, {1, " ms"}});
  return in({});
}

/// A name that only looks like 127.0.0.0/8 ("127.evil.example") is not loopback.
bool is_loopback(std::string_view host) {
  if (host == "localhost" || host == "::1") return true;
  if (host.substr(0, 4) != "127.") return false;
  int parts = 0;
  while (true) {
    const std::size_t dot = host.find('.');
    const std::string_view part = host.substr(0, dot);
    if (part.empty() || part.size() > 3) return false;
    int value = 0;
    for (const char c : part) {
      if (c < '0' || c > '9') return false;
      value = value * 10 + (c - '0');
    }
    if (value > 255) return false;
    ++parts;
    if (dot == std::string_view::npos) return parts == 4;
    host.remove_prefix(dot + 1);
  }
}

constexpr std::string_view kAddressForm = "must be host:port with a port from 1 to 65535";

std::optional<Error> wrong_members(const Options& o) {
  if (o.cluster.size() > kFoundersMax) return wrong("cluster", "at most 256 members");
  std::set<std::uint64_t> ids;
  std::set<std::string_view> addresses;
  for (const Member& member : o.cluster) {
    if (!option_ranges::kNodeId.contains(member.id)) {
      return wrong("cluster", "an id must be " + option_ranges::kNodeId.text());
    }
    const std::string who = "member " + std::to_string(member.id);
    if (!ids.insert(member.id).second) return wrong("cluster", who + " is listed twice");
    if (!net::parse_dialable(member.peer)) {
      return wrong("cluster", (who + ": its address ").append(kAddressForm));
    }
    if (!addresses.insert(member.peer).second) {
      return wrong("cluster", who + " has the address of another member");
    }
  }
  return std::nullopt;
}

std::optional<Error> wrong_identity(const Options& o) {
  if (o.data_dir.empty()) return wrong("data_dir", "must not be empty");
  if (o.data_dir.find('\0') != std::string::npos) return wrong("data_dir", "has a zero byte");
  if (o.node_id > option_ranges::kNodeId.max)
    return wrong("node_id", "must be " + option_ranges::kNodeId.text());
  if (!o.cluster.empty()) {
    if (o.node_id == 0) return wrong("node_id", "is needed with cluster");
    if (o.peer.empty()) return wrong("peer", "is needed with cluster");
    if (auto error = wrong_members(o)) return error;
  }
  if (!o.peer.empty()) {
    if (o.node_id == 0) return wrong("node_id", "is needed with peer");
    const auto address = net::parse_dialable(o.peer);
    if (!address) return wrong("peer", kAddressForm);
    if (!o.insecure && !o.peer_tls.given() && !is_loopback(address->host)) {
      return wrong("insecure",
                   "peer listens beyond loopback without TLS: set insecure to allow it");
    }
  }
  if (o.require_client_certificate && o.client_tls.ca.empty())
    return wrong("require_client_certificate", "needs TLS, and the authority of the certificates");
  if (!o.http.empty() && !net::parse_dialable(o.http)) return wrong("http", kAddressForm);
  if (!o.client.empty()) {
    const auto address = net::parse_dialable(o.client);
    if (!address) return wrong("client", kAddressForm);
    if (!o.insecure && !o.client_tls.given() && !is_loopback(address->host)) {
      return wrong("insecure",
                   "client listens beyond loopback without TLS: set insecure to allow it");
    }
  }
  return std::nullopt;
}

std::optional<Error> wrong_tls_modes(const Options& o) {
  const bool plain_peers = o.peer_tls_mode != TlsMode::kRequire;
  const bool plain_clients = o.client_tls_mode != TlsMode::kRequire;
  if (plain_peers && !o.peer_tls.given()) return wrong("peer_tls_mode", "needs peer_tls");
  if (plain_clients && !o.client_tls.given()) return wrong("client_tls_mode", "needs client_tls");
  if (plain_clients && o.require_client_certificate)
    return wrong("require_client_certificate", "cannot hold while clients may come without TLS");
  const auto is_exposed = [](const std::string& listen) {
    const auto address = net::parse_dialable(listen);
    return address && !is_loopback(address->host);
  };
  if (!o.insecure &&
      ((plain_peers && is_exposed(o.peer)) || (plain_clients && is_exposed(o.client))))
    return wrong("insecure",
                 "a port beyond loopback takes connections without TLS: set insecure to allow it");
  return std::nullopt;
}

std::optional<Error> wrong_numbers(const Options& o) {
  struct Field {
    std::string_view name;
    std::uint64_t value;
    OptionRange range;
    std::string_view or_zero{};  // It is empty unless 0 is allowed besides the range.
  };
  // A negative time becomes larger than any range allows.
  const auto in_ms = [](milliseconds time) { return static_cast<std::uint64_t>(time.count()); };
  const ClientDoorLimits& c = o.client_limits;
  const Field fields[] = {
      {"partitions", o.partitions, option_ranges::kPartitions, ", or 0 for what was founded"},
      {"lease_drift_ppm", o.lease_drift_ppm, option_ranges::kLeaseDriftPpm, ", or 0 for no leases"},
      {"replicas", o.replicas, option_ranges::kReplicas},
      {"heartbeat", in_ms(o.heartbeat), option_ranges::kHeartbeat},
      {"election_timeout", in_ms(o.election_timeout), option_ranges::kElectionTimeout},
      {"log_entries_kept", o.log_entries_kept, option_ranges::kLogEntriesKept},
      {"log_bytes_kept", o.log_bytes_kept, option_ranges::kLogBytesKept},
      {"unflushed_entries_max", o.unflushed_entries_max, option_ranges::kUnflushedEntriesMax},
      {"segment_bytes", o.segment_bytes, option_ranges::kSegmentBytes},
      {"memory_bytes", o.memory_bytes, option_ranges::kMemoryBytes},
      {"scrub_bytes_per_second", o.scrub_bytes_per_second, option_ranges::kScrubBytesPerSecond},
      {"snapshot_bytes_per_second", o.snapshot_bytes_per_second,
       option_ranges::kSnapshotBytesPerSecond},
      {"key_bytes_max", o.key_bytes_max, option_ranges::kKeyBytesMax},
      {"value_bytes_max", o.value_bytes_max, option_ranges::kValueBytesMax},
      {"batch_bytes_max", o.batch_bytes_max, option_ranges::kBatchBytesMax},
      {"batch_operations_max", o.batch_operations_max, option_ranges::kBatchOperationsMax},
      {"timeout", in_ms(o.timeout), option_ranges::kTimeout},
      {"idempotency_window", in_ms(o.idempotency_window), option_ranges::kIdempotencyWindow},
      {"idempotency_keys_max", o.idempotency_keys_max, option_ranges::kIdempotencyKeysMax},
      {"history", in_ms(o.history), option_ranges::kHistory},
      {"history_bytes_max", o.history_bytes_max, option_ranges::kHistoryBytesMax},
      {"watch_window", in_ms(o.watch_window), option_ranges::kWatchWindow},
      {"watch_bytes_max", o.watch_bytes_max, option_ranges::kWatchBytesMax},
      {"watchers_max", o.watchers_max, option_ranges::kWatchersMax},
      {"slow_request", in_ms(o.slow_request), option_ranges::kSlowRequest},
      {"audit.files_kept", o.audit.files_kept, option_ranges::kAuditFilesKept},
      {"audit.queue_bytes_max", o.audit.queue_bytes_max, option_ranges::kAuditQueueBytesMax},
      {"client_limits.connections_max", c.connections_max, option_ranges::kClientConnectionsMax},
      {"client_limits.frame_bytes_max", c.frame_bytes_max, option_ranges::kClientFrameBytesMax},
      {"client_limits.in_flight_max", c.in_flight_max, option_ranges::kClientInFlightMax},
      {"client_limits.bytes_in_flight_max", c.bytes_in_flight_max,
       option_ranges::kClientBytesInFlightMax},
      {"client_limits.bytes_unsent_max", c.bytes_unsent_max, option_ranges::kClientBytesUnsentMax},
      {"client_limits.bytes_max", c.bytes_max, option_ranges::kClientBytesMax},
      {"client_limits.hello_timeout", in_ms(c.hello_timeout), option_ranges::kClientHelloTimeout},
      {"client_limits.idle_timeout", in_ms(c.idle_timeout), option_ranges::kClientIdleTimeout},
      {"client_limits.write_timeout", in_ms(c.write_timeout), option_ranges::kClientWriteTimeout},
  };
  for (const Field& field : fields) {
    if (field.range.contains(field.value) || (field.value == 0 && !field.or_zero.empty())) continue;
    return wrong(field.name, "must be " + field.range.text().append(field.or_zero));
  }
  if (o.election_timeout < 4 * o.heartbeat)
    return wrong("election_timeout", "must be at least 4 heartbeats");
  return std::nullopt;
}

std::optional<Error> wrong_limits(const LimitOptions& limits) {
  std::optional<Error> error;
  const auto check = [&error](const std::string& name, std::uint64_t value, OptionRange range) {
    if (!error && !range.contains(value))
      error = wrong("limits." + name, "must be " + range.text());
  };
  using option_ranges::kAllowedBytes, option_ranges::kAllowedCount;
  for (const auto& [per, allowed] : {std::pair{std::string("per_user."), limits.per_user},
                                     std::pair{std::string("per_address."), limits.per_address}}) {
    check(per + "requests_per_second", allowed.requests_per_second, kAllowedCount);
    check(per + "bytes_per_second", allowed.bytes_per_second, kAllowedBytes);
    check(per + "requests_under_way", allowed.requests_under_way, kAllowedCount);
    check(per + "bytes_under_way", allowed.bytes_under_way, kAllowedBytes);
    check(per + "waits_under_way", allowed.waits_under_way, kAllowedCount);
  }
  check("failed_logins_per_second", limits.failed_logins_per_second, kAllowedCount);
  check("callers_max", limits.callers_max, option_ranges::kCallersMax);
  check("ipv6_prefix_bits", limits.ipv6_prefix_bits, option_ranges::kIpv6PrefixBits);
  for (const std::string& network : limits.exempt_addresses)
    if (!net::parse_ip_network(network))
      return wrong("limits.exempt_addresses",
                   "must be IP addresses, or networks such as 10.0.0.0/8");
  return error;
}

}  // namespace

std::string OptionRange::text() const {
  if (min == 0) return "at most " + amount_text(max, unit);
  if (max == UINT64_MAX) return "at least " + amount_text(min, unit);
  return "from " + amount_text(min, unit) + " to " + amount_text(max, unit);
}

const char* name_of(LogLine::Level level) {
  if (level == LogLine::Level::kError) return "error";
  if (level == LogLine::Level::kWarning) return "warning";
  return level == LogLine::Level::kInfo ? "info" : "debug";
}

std::optional<LogLine::Level> log_level_named(std::string_view name) {
  std::string lower(name);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  if (lower == "warn") return LogLine::Level::kWarning;
  for (const LogLine::Level level :
       {LogLine::kDebug, LogLine::Level::kInfo, LogLine::Level::kWarning, LogLine::Level::kError})
    if (lower == name_of(level)) return level;
  return std::nullopt;
}

Result<void> validate(const Options& options) {
  if (auto error = wrong_identity(options)) return *error;
  if (auto error = wrong_tls_modes(options)) return *error;
  if (auto error = wrong_numbers(options)) return *error;
  if (auto error = wrong_limits(options.limits)) return *error;
  return {};
}

}  // namespace cairn::kv
