#include "cairn/kv/options.h"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "cairn/kv/option_ranges.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/command/codec/feature_level.h"
#include "kv/command/requests/open_ports.h"
#include "kv/command/types/option_table.h"
#include "net/address.h"
#include "net/ip_network.h"
#include "net/wire/wire.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kFoundersMax = 256;

/// Returns the error for a bad option. `what` backquotes other options, which kvd shows as flags.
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

std::optional<Error> wrong_storage(const Options& o) {
  if (o.feature_level != 0 && o.feature_level < kOldestPeerLevel)
    return wrong("feature_level",
                 "must be 0, or at least 10: remove it under the old version first, so that the "
                 "level rises, or stop all nodes for the upgrade");
  if (o.storage != Storage::kDurable && (!o.peer.empty() || !o.cluster.empty()))
    return wrong("storage", "must be kDurable with peers, who rely on what a member has stored");
  if (o.stop_flush_wait.count() < 0 || o.stop_flush_wait > std::chrono::minutes{1})
    return wrong("stop_flush_wait", "must be between 0 and a minute");
  if (o.caller_syncs && (o.storage != Storage::kDurable || !o.peer.empty() || !o.client.empty()))
    return wrong("caller_syncs", "needs Storage::kDurable, and neither a peer nor a client port");
  if (o.storage == Storage::kMemory) {
    if (!o.data_dir.empty()) return wrong("data_dir", "must be empty with Storage::kMemory");
    if (!o.create_if_missing)
      return wrong("create_if_missing", "must be true with Storage::kMemory, which starts empty");
    if (o.storage_bytes_max < (16u << 20))
      return wrong("storage_bytes_max", "must be at least 16 MiB");
    return std::nullopt;
  }
  if (o.storage > Storage::kBackgroundSync)
    return wrong("storage", "must be kDurable, kMemory or kBackgroundSync");
  if (o.storage_bytes_max != Options().storage_bytes_max)
    return wrong("storage_bytes_max", "needs Storage::kMemory");
  if (o.data_dir.empty()) return wrong("data_dir", "must not be empty");
  if (o.data_dir.find('\0') != std::string::npos) return wrong("data_dir", "has a zero byte");
  return std::nullopt;
}

std::optional<Error> wrong_etcd_addresses(const Options& o) {
  if (!o.etcd.empty() && !net::parse_dialable(o.etcd)) return wrong("etcd", kAddressForm);
  if (o.etcd_advertise.empty()) return std::nullopt;
  if (o.etcd.empty()) return wrong("etcd_advertise", "needs `etcd`");
  const auto address = net::parse_dialable(o.etcd_advertise);
  if (!address || address->host.find(',') != std::string::npos)
    return wrong("etcd_advertise", "must be one host:port without a scheme, such as db1:2379");
  if (o.etcd_advertise.size() > net::kAddressBytesMax)
    return wrong("etcd_advertise", "must have at most 255 bytes");
  if (address->host == "0.0.0.0" || address->host == "::")
    return wrong("etcd_advertise", "must name a host that clients can connect to");
  return std::nullopt;
}

std::optional<Error> wrong_identity(const Options& o) {
  if (o.node_id > option_ranges::kNodeId.max)
    return wrong("node_id", "must be " + option_ranges::kNodeId.text());
  if (!o.cluster.empty()) {
    if (o.node_id == 0) return wrong("node_id", "is needed with `cluster`");
    if (o.peer.empty()) return wrong("peer", "is needed with `cluster`");
    if (auto error = wrong_members(o)) return error;
  }
  if (!o.peer.empty()) {
    if (o.node_id == 0) return wrong("node_id", "is needed with `peer`");
    const auto address = net::parse_dialable(o.peer);
    if (!address) return wrong("peer", kAddressForm);
    if (!o.insecure && !o.peer_tls.given() && !is_loopback(address->host)) {
      return wrong("insecure",
                   "`peer` listens beyond loopback without TLS: set `insecure` to allow it");
    }
  }
  if (o.require_client_certificate && o.client_tls.ca.empty())
    return wrong("require_client_certificate", "needs TLS, and the CA of the certificates");
  if (!o.http.empty() && !net::parse_dialable(o.http)) return wrong("http", kAddressForm);
  if (!valid_zone(o.zone)) return wrong("zone", kZoneForm);
  if (!valid_zone(o.leader_zone)) return wrong("leader_zone", kZoneForm);
  if (auto error = wrong_etcd_addresses(o)) return error;
  if (!o.client.empty()) {
    const auto address = net::parse_dialable(o.client);
    if (!address) return wrong("client", kAddressForm);
    if (!o.insecure && !o.client_tls.given() && !is_loopback(address->host)) {
      return wrong("insecure",
                   "`client` listens beyond loopback without TLS: set `insecure` to allow it");
    }
  }
  return std::nullopt;
}

std::optional<Error> wrong_tls_modes(const Options& o) {
  const bool plain_peers = o.peer_tls_mode != TlsMode::kRequire;
  const bool plain_clients = o.client_tls_mode != TlsMode::kRequire;
  if (plain_peers && !o.peer_tls.given()) return wrong("peer_tls_mode", "needs `peer_tls`");
  if (plain_clients && !o.client_tls.given()) return wrong("client_tls_mode", "needs `client_tls`");
  if (plain_clients && o.require_client_certificate)
    return wrong("require_client_certificate", "cannot hold while clients may come without TLS");
  const auto is_exposed = [](const std::string& listen) {
    const auto address = net::parse_dialable(listen);
    return address && !is_loopback(address->host);
  };
  if (!o.insecure &&
      ((plain_peers && is_exposed(o.peer)) || (plain_clients && is_exposed(o.client))))
    return wrong(
        "insecure",
        "a port beyond loopback takes connections without TLS: set `insecure` to allow it");
  return std::nullopt;
}

}  // namespace

/// Defined here because the library of the cluster record depends on this library.
bool valid_zone(std::string_view zone) {
  return zone.size() <= 63 && std::ranges::all_of(zone, [](char c) {
           return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                  c == '-' || c == '_' || c == '.';
         });
}

std::vector<std::string> open_port_warnings(const Options& options) {
  std::vector<std::string> warnings;
  if (options.insecure || options.require_client_certificate) return warnings;
  for (const auto& [flag, listen] : {std::pair{"--http ", &options.http},
                                     {"--etcd ", &options.etcd},
                                     {"--client ", &options.client}})
    if (const auto address = net::parse_dialable(*listen); address && !is_loopback(address->host))
      warnings.push_back(flag + *listen +
                         " refuses other machines while access control is off, unless they show a "
                         "certificate: run kvctl auth init on a node, or say with --insecure that "
                         "you trust the network");
  return warnings;
}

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

std::optional<LogLine::Level> log_level_named(StringViewArg name) {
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
  if (auto error = wrong_storage(options)) return *error;
  if (auto error = wrong_identity(options)) return *error;
  if (auto error = wrong_tls_modes(options)) return *error;
  Options copy = options;  // option_table() needs a mutable object.
  if (auto checked = option_table(copy).check(); !checked) return checked;
  if (options.election_timeout < 4 * options.heartbeat)
    return wrong("election_timeout", "must be at least 4 heartbeats");
  if (const double share = options.tracing.sample; std::isnan(share) || share < 0 || share > 1)
    return wrong("tracing.sample", "must be from 0 to 1");
  for (const std::string& network : options.limits.exempt_addresses)
    if (!net::parse_ip_network(network))
      return wrong("limits.exempt_addresses",
                   "must be IP addresses, or networks such as 10.0.0.0/8");
  return {};
}

}  // namespace cairn::kv
