#include <unistd.h>

#include <algorithm>

#include "cairn/http/option_ranges.h"
#include "cairn/kv/option_ranges.h"
#include "http/host_policy.h"
#include "tools/kvd.h"
#include "tools/lib/control_group.h"
#include "tools/lib/units.h"

namespace cairn::tools {
namespace {

using Kind = Setting::Kind;

namespace store_range = kv::option_ranges;
namespace http_range = http::option_ranges;

std::vector<Setting> identity_settings() {
  return {
      {.name = "id",
       .kind = Kind::kNumber,
       .argument = "N",
       .help = "this member's id, unique for ever in its cluster",
       .min = store_range::kNodeId.min,
       .max = store_range::kNodeId.max},
      {.name = "data-dir",
       .kind = Kind::kPath,
       .argument = "DIR",
       .fallback = "cairn-data",
       .help = "where everything of this node is kept"},
      {.name = "http",
       .kind = Kind::kWord,
       .argument = "HOST:PORT",
       .fallback = "127.0.0.1:8001",
       .help = "the HTTP door"},
      {.name = "client",
       .kind = Kind::kWord,
       .argument = "HOST:PORT",
       .help = "the native door, for <cairn/kv/client.h>; none unless given"},
      {.name = "peer",
       .kind = Kind::kWord,
       .argument = "HOST:PORT",
       .help = "where this member listens for its peers"},
      {.name = "cluster",
       .kind = Kind::kList,
       .argument = "ID=HOST:PORT,...",
       .help = "to found: all members, the same list on each; to join: present members; without "
               "it: alone"},
      {.name = "partitions",
       .kind = Kind::kNumber,
       .argument = "N",
       .help = "partitions, fixed when the cluster is made",
       .min = store_range::kPartitions.min,
       .max = store_range::kPartitions.max,
       .fallback_comment = "1, or what was founded"},
      {.name = "replicas",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "3",
       .help = "replicas of each partition of a new cluster; all nodes if there are fewer. Later: "
               "kvctl replicas",
       .min = store_range::kReplicas.min,
       .max = store_range::kReplicas.max},
      {.name = "insecure",
       .kind = Kind::kSwitch,
       .help = "allow a peer or client port beyond loopback without TLS"},
  };
}

std::vector<Setting> consensus_settings() {
  return {
      {.name = "heartbeat",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "50ms",
       .help = "the leader's heartbeat",
       .min = store_range::kHeartbeat.min,
       .max = store_range::kHeartbeat.max},
      {.name = "election-timeout",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "300ms",
       .help = "shortest election timeout, at least 4 heartbeats; the longest is twice that",
       .min = store_range::kElectionTimeout.min,
       .max = store_range::kElectionTimeout.max},
      {.name = "feature-level",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "0",
       .help = "offer at most this feature level, so that an upgrade can be undone; 0: the newest",
       .min = 0,
       .max = 65'535},
      {.name = "lease-drift-ppm",
       .kind = Kind::kNumber,
       .argument = "PPM",
       .fallback = "0",
       .help = "leases: how far clocks and timers may be off, in parts per million; 0: none. "
               "Lease reads may be stale after a virtual machine is paused or migrated",
       .min = 0,
       .max = store_range::kLeaseDriftPpm.max},
  };
}

std::vector<Setting> storage_settings() {
  return {
      {.name = "log-entries-kept",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "10000",
       .help = "log kept for followers that are behind, per partition",
       .min = store_range::kLogEntriesKept.min,
       .max = store_range::kLogEntriesKept.max},
      {.name = "log-bytes-kept",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "64MiB",
       .help = "the same in bytes; whichever is less",
       .min = store_range::kLogBytesKept.min,
       .max = store_range::kLogBytesKept.max},
      {.name = "unflushed-entries",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "400000",
       .help = "entries that a restart may have to apply again; fewer cost writing",
       .min = store_range::kUnflushedEntriesMax.min,
       .max = store_range::kUnflushedEntriesMax.max},
      {.name = "segment-bytes",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "64MiB",
       .help = "size of a file of the write-ahead log",
       .min = store_range::kSegmentBytes.min,
       .max = store_range::kSegmentBytes.max},
      {.name = "scrub-rate",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "4MiB",
       .help = "bytes a second that are read again to find rot; 0: none",
       .min = store_range::kScrubBytesPerSecond.min,
       .max = store_range::kScrubBytesPerSecond.max},
      {.name = "snapshot-rate",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "60MiB",
       .help = "bytes a second sent to followers that lack more than the log has; 0: no limit",
       .min = store_range::kSnapshotBytesPerSecond.min,
       .max = store_range::kSnapshotBytesPerSecond.max},
      {.name = "memory",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = format_bytes(default_memory()),
       .help = "memory for queues, caches and memtables",
       .min = store_range::kMemoryBytes.min,
       .max = store_range::kMemoryBytes.max,
       .fallback_comment = "a quarter of what this process may have"},
  };
}

std::vector<Setting> request_settings() {
  return {
      {.name = "timeout",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "5s",
       .help = "how long a request waits for its outcome",
       .min = store_range::kTimeout.min,
       .max = store_range::kTimeout.max},
      {.name = "value-bytes-max",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "1MiB",
       .help = "largest value",
       .min = http_range::kBodyBytesMax.min,
       .max = store_range::kValueBytesMax.max},
      {.name = "batch-bytes-max",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "8MiB",
       .help = "largest batch",
       .min = store_range::kBatchBytesMax.min,
       .max = store_range::kBatchBytesMax.max},
      {.name = "batch-operations-max",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "1024",
       .help = "operations of a batch",
       .min = store_range::kBatchOperationsMax.min,
       .max = store_range::kBatchOperationsMax.max},
      {.name = "idempotency-window",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "10m",
       .help = "how long the answer to an Idempotency-Key is kept",
       .min = store_range::kIdempotencyWindow.min,
       .max = store_range::kIdempotencyWindow.max},
      {.name = "idempotency-keys-max",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "65536",
       .help = "such answers kept in a partition",
       .min = store_range::kIdempotencyKeysMax.min,
       .max = store_range::kIdempotencyKeysMax.max},
  };
}

std::vector<Setting> http_settings() {
  return {
      {.name = "allow-host",
       .kind = Kind::kList,
       .argument = "NAME,...",
       .help = "names a request's Host may have, besides addresses, localhost and the members' "
               "names"},
      {.name = "allow-origin",
       .kind = Kind::kList,
       .argument = "ORIGIN,...",
       .help = "web origins whose pages may send requests"},
      {.name = "head-timeout",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "10s",
       .help = "from a request's first byte to the end of its head",
       .min = http_range::kTimeout.min,
       .max = http_range::kTimeout.max},
      {.name = "request-timeout",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "30s",
       .help = "from a request's first byte to the end of its body",
       .min = http_range::kTimeout.min,
       .max = http_range::kTimeout.max},
      {.name = "idle-timeout",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "1m",
       .help = "between the requests of a connection",
       .min = http_range::kTimeout.min,
       .max = http_range::kTimeout.max},
      {.name = "watch-heartbeat",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "15s",
       .help = "between the comment lines of an idle watch",
       .min = http_range::kTimeout.min,
       .max = http_range::kTimeout.max},
      {.name = "connections-max",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "10000",
       .help = "HTTP connections",
       .min = http_range::kConnectionsMax.min,
       .max = http_range::kConnectionsMax.max},
  };
}

std::vector<Setting> operating_settings() {
  return {
      {.name = "log-format",
       .argument = "FORMAT",
       .fallback = "text",
       .help = "text, or json: an object a line"},
      {.name = "log-level",
       .argument = "LEVEL",
       .fallback = "info",
       .help = "debug, info, warning or error; kvctl log-level changes it while kvd runs"},
      {.name = "drain-time",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "0s",
       .help = "after SIGTERM, how long others lead and /readyz says 503 before it stops",
       .max = 3'600'000},
      {.name = "core-dumps",
       .kind = Kind::kSwitch,
       .help = "allow core dumps, although they hold private keys, tokens and values"},
  };
}

std::vector<Setting> client_settings() {
  return {
      {.name = "client-connections-max",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "1000",
       .help = "connections of the native door",
       .min = store_range::kClientConnectionsMax.min,
       .max = store_range::kClientConnectionsMax.max},
      {.name = "client-in-flight-max",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "4096",
       .help = "requests under way on one of them",
       .min = store_range::kClientInFlightMax.min,
       .max = store_range::kClientInFlightMax.max},
      {.name = "client-in-flight-bytes-max",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "32MiB",
       .help = "their bytes",
       .min = store_range::kClientBytesInFlightMax.min,
       .max = store_range::kClientBytesInFlightMax.max},
      {.name = "client-unsent-bytes-max",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "32MiB",
       .help = "answers that such a connection has not taken; then its requests are refused",
       .min = store_range::kClientBytesUnsentMax.min,
       .max = store_range::kClientBytesUnsentMax.max},
      {.name = "client-frame-bytes-max",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "9MiB",
       .help = "largest request of the native door",
       .min = store_range::kClientFrameBytesMax.min,
       .max = store_range::kClientFrameBytesMax.max},
      {.name = "client-bytes-max",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "128MiB",
       .help = "requests under way and answers not taken on the native door, in all",
       .min = store_range::kClientBytesMax.min,
       .max = store_range::kClientBytesMax.max},
      {.name = "client-hello-timeout",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "5s",
       .help = "for the hello of a connection of the native door",
       .min = store_range::kClientHelloTimeout.min,
       .max = store_range::kClientHelloTimeout.max},
      {.name = "client-write-timeout",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "30s",
       .help = "how long such a connection may take nothing of what is sent to it",
       .min = store_range::kClientWriteTimeout.min,
       .max = store_range::kClientWriteTimeout.max},
      {.name = "client-idle-timeout",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "5m",
       .help = "how long such a connection may have nothing under way",
       .min = store_range::kClientIdleTimeout.min,
       .max = store_range::kClientIdleTimeout.max},
  };
}

void read_client_limits(const Settings& settings, kv::ClientDoorLimits& client) {
  client.connections_max = settings.number("client-connections-max");
  client.in_flight_max = settings.number("client-in-flight-max");
  client.bytes_in_flight_max = settings.number("client-in-flight-bytes-max");
  client.bytes_unsent_max = settings.number("client-unsent-bytes-max");
  client.frame_bytes_max = settings.number("client-frame-bytes-max");
  client.bytes_max = settings.number("client-bytes-max");
  client.hello_timeout = settings.duration("client-hello-timeout");
  client.write_timeout = settings.duration("client-write-timeout");
  client.idle_timeout = settings.duration("client-idle-timeout");
}

std::optional<std::string> read_operating_options(const Settings& settings, KvdOptions& options) {
  const std::string& format = settings.text("log-format");
  if (format != "text" && format != "json")
    return settings.where("log-format") + ": \"" + format + "\" is not text or json";
  options.log_format = format == "json" ? LogFormat::kJson : LogFormat::kText;
  const auto level = kv::log_level_named(settings.text("log-level"));
  if (!level)
    return settings.where("log-level") + ": \"" + settings.text("log-level") +
           "\" is not debug, info, warning or error";
  options.log_level = *level;
  options.drain_time = settings.duration("drain-time");
  return std::nullopt;
}

}  // namespace

std::optional<std::string> fit_connections(std::size_t files_max, KvdOptions& options) {
  constexpr std::size_t kOwnFiles = 600;         // log, tables, peers
  constexpr std::size_t kRefusedFiles = 2 * 64;  // connections that are told there are too many
  std::size_t& http = options.http.connections_max;
  std::size_t& native = options.store.client_limits.connections_max;
  const std::size_t wanted = http + (options.store.client.empty() ? 0 : native);
  const std::size_t room = files_max - std::min(files_max / 2, kOwnFiles);
  const std::size_t files = std::max<std::size_t>(room - std::min(room / 2, kRefusedFiles), 1);
  // Watchers get the files that other connections leave over, but at least a fifth of all.
  std::size_t& watchers = options.http.watchers_max;
  watchers =
      std::min(watchers, std::max({files - std::min(files, wanted), files / 5, std::size_t{1}}));
  const std::size_t allowed = std::max<std::size_t>(files - watchers, 1);
  if (wanted <= allowed) return std::nullopt;
  for (std::size_t* connections : {&http, &native})
    *connections = std::max<std::size_t>(*connections * allowed / wanted, 1);
  return "only " + std::to_string(files_max) + " open files are allowed: at most " +
         std::to_string(allowed) + " connections, not " + std::to_string(wanted) +
         "; see ulimit -n";
}

std::uint64_t default_memory(const std::string& root) {
  const auto pages = static_cast<std::uint64_t>(std::max(0l, sysconf(_SC_PHYS_PAGES)));
  std::uint64_t memory = pages * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
  if (auto limit = control_group_memory(root)) memory = std::min(memory, *limit);
  return std::max(store_range::kMemoryBytes.min, memory / 4);
}

std::vector<Setting> kvd_settings() {
  std::vector<Setting> table = identity_settings();
  for (auto& part :
       {consensus_settings(), storage_settings(), request_settings(), kvd_retention_settings(),
        http_settings(), client_settings(), kvd_tls_settings(), kvd_limit_settings(),
        kvd_audit_settings(), operating_settings()}) {
    table.insert(table.end(), part.begin(), part.end());
  }
  table.push_back({.name = "admin-token-to",
                   .kind = Kind::kPath,
                   .argument = "FILE",
                   .help = "turn access control on and write a token there, unless it is done"});
  table.push_back({.name = "config",
                   .kind = Kind::kPath,
                   .argument = "FILE",
                   .help = "a TOML file with these settings as keys (data_dir = \"d1\")",
                   .flag_only = true});
  for (const char* name : {"print-config", "help", "version"}) {
    table.push_back({.name = name, .kind = Kind::kSwitch, .flag_only = true});
  }
  table[table.size() - 3].help = "show each setting and where it comes from, and end";
  table[table.size() - 2].help = "show this, and end";
  table[table.size() - 1].help = "show the version, and end";
  return table;
}

std::optional<std::string> read_kvd_options(const Settings& settings, KvdOptions& options) {
  kv::Options& store = options.store;
  store.data_dir = settings.text("data-dir");
  store.node_id = settings.number("id");
  store.peer = settings.text("peer");
  for (const std::string& text : settings.list("cluster")) {
    auto member = parse_member(text);
    if (!member) {
      return settings.where("cluster") + ": \"" + text + "\" is not ID=HOST:PORT";
    }
    store.cluster.push_back({member->id, std::move(member->peer)});
  }
  if (store.node_id == 0 && !(store.cluster.empty() && store.peer.empty())) {
    return std::string(store.cluster.empty() ? "--peer" : "--cluster") +
           " needs --id N: a number that no other member has or ever had";
  }
  store.partitions = static_cast<std::uint32_t>(settings.number("partitions"));
  store.replicas = static_cast<std::uint32_t>(settings.number("replicas"));
  if (settings.given("replicas")) options.replicas_asked = store.replicas;
  options.admin_token_to = settings.text("admin-token-to");
  store.insecure = settings.on("insecure");
  store.http = settings.text("http");
  store.client = settings.text("client");
  store.heartbeat = settings.duration("heartbeat");
  store.election_timeout = settings.duration("election-timeout");
  store.feature_level = static_cast<std::uint32_t>(settings.number("feature-level"));
  store.lease_drift_ppm = static_cast<std::uint32_t>(settings.number("lease-drift-ppm"));
  store.log_entries_kept = settings.number("log-entries-kept");
  store.log_bytes_kept = settings.number("log-bytes-kept");
  store.unflushed_entries_max = settings.number("unflushed-entries");
  store.segment_bytes = settings.number("segment-bytes");
  store.memory_bytes = settings.number("memory");
  store.scrub_bytes_per_second = settings.number("scrub-rate");
  store.snapshot_bytes_per_second = settings.number("snapshot-rate");
  store.timeout = settings.duration("timeout");
  store.value_bytes_max = settings.number("value-bytes-max");
  store.batch_bytes_max = settings.number("batch-bytes-max");
  store.batch_operations_max = settings.number("batch-operations-max");
  store.idempotency_window = settings.duration("idempotency-window");
  store.idempotency_keys_max = static_cast<std::uint32_t>(settings.number("idempotency-keys-max"));

  if (auto error = read_operating_options(settings, options)) return error;
  read_client_limits(settings, store.client_limits);
  read_kvd_retention(settings, store);
  if (auto error = read_kvd_tls(settings, store)) return error;
  if (auto error = read_kvd_limits(settings, store.limits)) return error;
  if (auto error = read_kvd_audit(settings, store.audit)) return error;

  http::ServerOptions& door = options.http;
  door.listen = settings.text("http");
  door.allowed_hosts = settings.list("allow-host");
  for (const std::string& name : door.allowed_hosts) {
    if (auto fault = http::host_fault(name)) return settings.where("allow-host") + ": " + *fault;
  }
  door.allowed_origins = settings.list("allow-origin");
  for (const std::string& origin : door.allowed_origins) {
    if (auto fault = http::origin_fault(origin))
      return settings.where("allow-origin") + ": " + *fault;
  }
  door.body_bytes_max = store.value_bytes_max;
  // JSON and base64 make a batch up to half as large again.
  door.txn_body_bytes_max = std::max(store.batch_bytes_max / 2 * 3, door.body_bytes_max);
  door.watchers_max = std::max<std::size_t>(settings.number("watchers-max"), 1);
  door.watch_heartbeat = settings.duration("watch-heartbeat");
  door.head_timeout = settings.duration("head-timeout");
  door.request_timeout = settings.duration("request-timeout");
  door.idle_timeout = settings.duration("idle-timeout");
  door.connections_max = settings.number("connections-max");
  return std::nullopt;
}

}  // namespace cairn::tools
