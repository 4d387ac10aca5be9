// The rows of Options: field's name, field, range, kvd's flag, its help, and details.
#include <algorithm>

#include "kv/command/codec/holdings.h"
#include "kv/command/types/option_table.h"

namespace cairn::kv {
namespace {

using OptionRows = std::vector<OptionRow>;

constexpr OptionDetails kLive{.live = true};

// clang-format off
OptionRows identity_rows(Options& o) {
  using namespace option_ranges;
  return {
    {"node_id", &o.node_id, {}, "id", "this member's id, which no other present member has",
     {.flag_range = kNodeId, .default_text = ""}},
    {"data_dir", PathField{&o.data_dir}, {}, "data-dir", "the directory of this node's data",
     {.argument = "DIR"}},
    {"create_if_missing", &o.create_if_missing, {}, "create-if-missing",
     "begin an empty node if --data-dir holds none; =false refuses to start instead"},
    {"http", &o.http, {}, "http", "the address of the HTTP API", {.argument = "HOST:PORT"}},
    {"client", &o.client, {}, "client",
     "the native port, for <cairn/kv/client.h>; none unless given", {.argument = "HOST:PORT"}},
    {"etcd", &o.etcd, {}, "etcd", "the address of the etcd v3 API; none unless given",
     {.argument = "HOST:PORT"}},
    {"etcd_advertise", &o.etcd_advertise, {}, "etcd-advertise",
     "the address at which etcd's clients reach this node, if it is not that of --etcd",
     {.argument = "HOST:PORT"}},
    {"peer", &o.peer, {}, "peer", "where this member listens for its peers",
     {.argument = "HOST:PORT"}},
    {"cluster", &o.cluster, {}, "cluster",
     "all initial members, to bootstrap a cluster, or current members, to join one",
     {.argument = "ID=HOST:PORT,..."}},
    {"zone", &o.zone, {}, "zone",
     "this node's rack or data centre; replicas are spread over the zones", {.argument = "NAME"}},
    {"partitions", &o.partitions, kPartitions, "partitions",
     "partitions of a new cluster. Later: kvctl partitions",
     {.zero_means = "the number that the cluster has", .default_text = "",
      .default_note = "1, or what the cluster has"}},
    {"replicas", &o.replicas, kReplicas, "replicas",
     "replicas of each partition of a new cluster; all nodes if there are fewer. Later: "
     "kvctl replicas"},
    {"insecure", &o.insecure, {}, "insecure",
     "trust the network: serve other machines without access control, and allow a peer or client "
     "port beyond loopback without TLS"},
  };
}

OptionRows consensus_rows(Options& o) {
  using namespace option_ranges;
  return {
    {"heartbeat", &o.heartbeat, kHeartbeat, "heartbeat", "the leader's heartbeat"},
    {"election_timeout", &o.election_timeout, kElectionTimeout, "election-timeout",
     "shortest election timeout, at least 4 heartbeats; the longest is twice that"},
    {"leader_node", &o.leader_node, {}, "leader-node",
     "the node that leads whenever it can; 0: none",
     {.argument = "ID", .flag_range = OptionRange{kCount, 0, kNodeId.max}, .live = true}},
    {"leader_zone", &o.leader_zone, {}, "leader-zone", "the zone whose nodes lead otherwise",
     {.argument = "NAME", .live = true}},
    {"replace_after", &o.replace_after, kReplaceAfter, "replace-after",
     "rebuild a node's replicas on other nodes when it has been down for this long",
     {.argument = "TIME|off", .zero_means = "off", .live = true}},
    {"feature_level", &o.feature_level, {}, "feature-level",
     "offer at most this feature level, so that an upgrade can be undone; 0: the newest",
     {.flag_range = OptionRange{kCount, 0, 65'535}}},
    {"lease_drift_ppm", &o.lease_drift_ppm, kLeaseDriftPpm, "lease-drift-ppm",
     "leases: how far clocks and timers may be off, in parts per million; 0: none. "
     "Lease reads may be stale after a virtual machine is paused or migrated",
     {.argument = "PPM", .zero_means = "no leases",
      .flag_range = OptionRange{kCount, 0, kLeaseDriftPpm.max}}},
  };
}

OptionRows storage_rows(Options& o) {
  using namespace option_ranges;
  return {
    {"log_entries_kept", &o.log_entries_kept, kLogEntriesKept, "log-entries-kept",
     "log kept for followers that are behind, per partition; the default grows with it", kLive},
    {"log_bytes_kept", &o.log_bytes_kept, kLogBytesKept, "log-bytes-kept",
     "the same in bytes; whichever is less", kLive},
    {"unflushed_entries_max", &o.unflushed_entries_max, kUnflushedEntriesMax, "unflushed-entries",
     "entries that a restart may have to apply again; fewer cost writing"},
    {"segment_bytes", &o.segment_bytes, kSegmentBytes, "segment-bytes",
     "size of a file of the write-ahead log"},
    {"compress", NegatedField{&o.compress}, {}, "no-compress",
     "write tables and the event log without Snappy; both kinds are always read"},
    {"value_file_threshold", &o.value_file_threshold, kValueFileThreshold, "value-file-threshold",
     "values of at least this size are kept in value files, which compactions do not rewrite",
     {.argument = "SIZE|off", .zero_means = "off"}},
    {"scrub_bytes_per_second", &o.scrub_bytes_per_second, kScrubBytesPerSecond, "scrub-rate",
     "bytes a second that are read again to find corruption; 0: none"},
    {"snapshot_bytes_per_second", &o.snapshot_bytes_per_second, kSnapshotBytesPerSecond,
     "snapshot-rate",
     "bytes a second sent to followers that lack more than the log has; 0: no limit; "
     "the default holds only beside writes", kLive},
    {"memory_bytes", &o.memory_bytes, kMemoryBytes, "memory",
     "memory for queues, caches and memtables",
     {.default_note = "a quarter of what this process may have"}},
  };
}

OptionRows request_rows(Options& o) {
  using namespace option_ranges;
  return {
    {"timeout", &o.timeout, kTimeout, "timeout", "how long a request waits for its outcome",
     kLive},
    {"key_bytes_max", &o.key_bytes_max, kKeyBytesMax},
    {"value_bytes_max", &o.value_bytes_max, kValueBytesMax, "value-bytes-max",
     "largest value; --etcd makes the default 1536KiB",
     {.flag_range = OptionRange{kBytes, 1, kValueBytesMax.max}, .live = true}},
    {"batch_bytes_max", &o.batch_bytes_max, kBatchBytesMax, "batch-bytes-max",
     "largest batch", kLive},
    {"batch_operations_max", &o.batch_operations_max, kBatchOperationsMax, "batch-operations-max",
     "operations of a batch"},
    {"idempotency_window", &o.idempotency_window, kIdempotencyWindow, "idempotency-window",
     "how long the answer to an Idempotency-Key is kept", kLive},
    {"idempotency_keys_max", &o.idempotency_keys_max, kIdempotencyKeysMax, "idempotency-keys-max",
     "such answers kept in a partition", kLive},
    {"busy_poll", &o.busy_poll, {}, "busy-poll",
     "poll briefly after a message while that pays, given two cores; =false always sleeps at once"},
  };
}

OptionRows retention_rows(Options& o) {
  using namespace option_ranges;
  return {
    {"history", &o.history, kHistory, "history",
     "how far back the past can be read, until kvctl history changes it; 0: off; --etcd raises "
     "less than 10m to 15m", kLive},
    {"history_bytes_max", &o.history_bytes_max, kHistoryBytesMax, "history-bytes-max",
     "old items kept in a partition", kLive},
    {"watch_window", &o.watch_window, kWatchWindow, "watch-window",
     "how long events are kept for watches that resume; --etcd makes the default 15m", kLive},
    {"watch_bytes_max", &o.watch_bytes_max, kWatchBytesMax, "watch-bytes-max",
     "events that this node keeps for watches", kLive},
    {"slow_request", &o.slow_request, kSlowRequest, "slow-request",
     "requests that take longer are kept at /v1/debug/slow; 0: none", kLive},
    {"watchers_max", &o.watchers_max, kWatchersMax, "watchers-max", "watchers at one time"},
  };
}

OptionRows native_protocol_rows(ClientDoorLimits& c) {
  using namespace option_ranges;
  return {
    {"client_limits.connections_max", &c.connections_max, kClientConnectionsMax,
     "client-connections-max", "connections of the native port"},
    {"client_limits.in_flight_max", &c.in_flight_max, kClientInFlightMax, "client-in-flight-max",
     "requests in flight on one connection of the native port"},
    {"client_limits.bytes_in_flight_max", &c.bytes_in_flight_max, kClientBytesInFlightMax,
     "client-in-flight-bytes-max", "bytes of those requests"},
    {"client_limits.bytes_unsent_max", &c.bytes_unsent_max, kClientBytesUnsentMax,
     "client-unsent-bytes-max",
     "answers that such a connection has not taken; then its requests are refused"},
    {"client_limits.frame_bytes_max", &c.frame_bytes_max, kClientFrameBytesMax,
     "client-frame-bytes-max", "largest request of the native port"},
    {"client_limits.bytes_max", &c.bytes_max, kClientBytesMax, "client-bytes-max",
     "requests in flight and unsent answers on the native port, in all"},
    {"client_limits.hello_timeout", &c.hello_timeout, kClientHelloTimeout, "client-hello-timeout",
     "for the hello of a connection of the native port"},
    {"client_limits.write_timeout", &c.write_timeout, kClientWriteTimeout, "client-write-timeout",
     "how long such a connection may take nothing of what is sent to it"},
    {"client_limits.idle_timeout", &c.idle_timeout, kClientIdleTimeout, "client-idle-timeout",
     "how long such a connection may be idle"},
  };
}

/// kvd also uses the --tls-* values for peers, unless --peer-tls-* is given.
OptionRows tls_rows(Options& o) {
  const auto file = [](const char* name, std::string* path, const char* flag, const char* help) {
    return OptionRow{name, PathField{path}, {}, flag, help, {.argument = "FILE"}};
  };
  const auto mode = [](TlsMode* to) { return enum_field(to, {"require", "prefer", "allow"}); };
  return {
    file("client_tls.cert", &o.client_tls.cert, "tls-cert",
         "this node's certificate: all ports then speak TLS"),
    file("client_tls.key", &o.client_tls.key, "tls-key", "its private key"),
    file("client_tls.ca", &o.client_tls.ca, "tls-ca",
         "the CA of peers' and clients' certificates"),
    file("peer_tls.cert", &o.peer_tls.cert, "peer-tls-cert",
         "another certificate for the peer port"),
    file("peer_tls.key", &o.peer_tls.key, "peer-tls-key", "its private key"),
    file("peer_tls.ca", &o.peer_tls.ca, "peer-tls-ca",
         "another CA for peers' certificates"),
    {"client_tls_mode", mode(&o.client_tls_mode), {}, "tls-mode",
     "to turn TLS on node by node: first allow, then prefer, then require",
     {.argument = "MODE", .default_text = "", .default_note = "require"}},
    {"peer_tls_mode", mode(&o.peer_tls_mode), {}, "peer-tls-mode",
     "another mode for the peer port", {.argument = "MODE", .default_text = ""}},
    {"require_client_certificate", &o.require_client_certificate, {}, "require-client-cert",
     "refuse clients without a certificate of --tls-ca"},
  };
}

/// Returns the options that limit one kind of caller. `caller` is "user" or "address".
OptionRows allowance_rows(const std::string& caller, Allowance& a) {
  using namespace option_ranges;
  OptionRows rows{
    {"requests_per_second", &a.requests_per_second, kAllowedCount, "requests-per-second",
     "requests a second"},
    {"bytes_per_second", &a.bytes_per_second, kAllowedBytes, "bytes-per-second",
     "keys and values a second"},
    {"requests_under_way", &a.requests_under_way, kAllowedCount, "requests-under-way",
     "unanswered requests"},
    {"bytes_under_way", &a.bytes_under_way, kAllowedBytes, "bytes-under-way",
     "unanswered keys and values"},
    {"waits_under_way", &a.waits_under_way, kAllowedCount, "waits-under-way", "watches and waits"},
  };
  for (OptionRow& row : rows) {
    row.name = "limits.per_" + caller + "." + row.name;
    row.flag = caller + "-" + row.flag;
    row.help += " of one " + caller + "; 0: no limit";
    row.details = kLive;
  }
  return rows;
}

OptionRows holding_rows(LimitOptions& l) {
  using namespace option_ranges;
  OptionRows rows{
    {"limits.answer_bytes_max", &l.answer_bytes_max, kSharedBytesMax, "answer-bytes-max",
     "answers kept for idempotency keys in a partition", kLive},
    {"limits.lock_bytes_max", &l.lock_bytes_max, kSharedBytesMax, "lock-bytes-max",
     "names and values of locks in a partition", kLive},
  };
  for (const HoldingInfo& kind : kHoldingKinds) {
    const std::string name = kind.name, words = kind.words;
    std::string flag = "user-" + name + "-max";
    std::replace(flag.begin(), flag.end(), '_', '-');
    rows.push_back({"limits.held_per_user." + name, &(l.held_per_user.*kind.field),
                    kind.counts_bytes ? kAllowedBytes : kAllowedCount, flag,
                    words + " of one user in a partition; 0: a fair share", kLive});
  }
  return rows;
}

OptionRows limit_rows(LimitOptions& l) {
  using namespace option_ranges;
  return {
    {"limits.failed_logins_per_second", &l.failed_logins_per_second, kAllowedCount,
     "failed-logins-per-second", "wrong credentials a second from one address; 0: no limit",
     kLive},
    {"limits.exempt_addresses", &l.exempt_addresses, {}, "exempt-addresses",
     "proxies and others that the --address-* limits leave out",
     {.argument = "NETWORK,...", .live = true}},
    {"limits.ipv6_prefix_bits", &l.ipv6_prefix_bits, kIpv6PrefixBits, "ipv6-prefix-bits",
     "IPv6 addresses with this prefix in common count as one"},
    {"limits.callers_max", &l.callers_max, kCallersMax, "callers-max",
     "users, and addresses, that are counted at one time"},
  };
}

OptionRows audit_rows(AuditOptions& a) {
  using namespace option_ranges;
  return {
    {"audit.log", PathField{&a.log}, {}, "audit-log",
     "record who does what to which key, as lines of JSON; - is stdout, and syslog:PATH "
     "names syslog's socket", {.argument = "FILE|-|syslog"}},
    {"audit.on_failure", enum_field(&a.on_failure, {"refuse", "continue"}), {}, "audit-on-failure",
     "while it cannot be written: refuse requests, or continue and count what is lost",
     {.argument = "WHAT"}},
    {"audit.reads", NegatedField{&a.reads}, {}, "audit-skip-reads", "leave out reads that succeed"},
    {"audit.file_bytes_max", &a.file_bytes_max, {kBytes}, "audit-file-bytes-max",
     "rotate the file at this size; 0 leaves that to logrotate"},
    {"audit.files_kept", &a.files_kept, kAuditFilesKept, "audit-files-kept",
     "rotated files that are kept"},
    {"audit.queue_bytes_max", &a.queue_bytes_max, kAuditQueueBytesMax, "audit-queue-bytes-max",
     "lines that may wait to be written"},
  };
}
// clang-format on

}  // namespace

OptionTable option_table(Options& options) {
  OptionTable table;
  table.add(OptionTopic::kIdentity, identity_rows(options));
  table.add(OptionTopic::kConsensus, consensus_rows(options));
  table.add(OptionTopic::kStorage, storage_rows(options));
  table.add(OptionTopic::kRequests, request_rows(options));
  table.add(OptionTopic::kRetention, retention_rows(options));
  table.add(OptionTopic::kNativeProtocol, native_protocol_rows(options.client_limits));
  table.add(OptionTopic::kTls, tls_rows(options));
  table.add(OptionTopic::kLimits, allowance_rows("user", options.limits.per_user));
  table.add(OptionTopic::kLimits, allowance_rows("address", options.limits.per_address));
  table.add(OptionTopic::kLimits, limit_rows(options.limits));
  table.add(OptionTopic::kLimits, holding_rows(options.limits));
  table.add(OptionTopic::kAudit, audit_rows(options.audit));
  return table;
}

}  // namespace cairn::kv
