// How a store is opened. <cairn/kv/option_ranges.h> has the range of each numeric field.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/audit.h"
#include "cairn/kv/error.h"
#include "cairn/kv/limits.h"
#include "cairn/kv/node_change.h"
#include "cairn/kv/string_arg.h"
#include "cairn/kv/tls.h"
#include "cairn/kv/tracing.h"

namespace cairn::kv {

class ConfigHandler;

/// A member and where its peers find it.
struct Member {
  std::uint64_t id = 0;  // unique among the members; free again once its node is removed
  std::string peer{};    // "host:port" that the others dial
};

/// One line for a program's log. Fields are short; no key or value ever stands in one.
struct LogLine {
  enum class Level { kInfo, kWarning, kError } level = Level::kInfo;
  std::string text{};
  /// A word that names what happened and stays the same between versions ("peer_down"); may be
  /// empty.
  std::string event{};
  std::uint64_t node = 0;  // whose line it is; 0: no node's

  /// Below kInfo: comes only after Store::set_log_level(). It is no enumerator, so that a switch
  /// over the levels above stays complete.
  static constexpr Level kDebug = static_cast<Level>(-1);
};

/// "debug", "info", "warning" or "error".
[[nodiscard]] const char* name_of(LogLine::Level level);
/// nullopt: no level has this name.
[[nodiscard]] std::optional<LogLine::Level> log_level_named(StringViewArg name);

/// Limits of the native protocol's server. What exceeds one is refused with a typed error, and
/// counted (cairn_client_refused_total).
struct ClientDoorLimits {
  /// Connections. Each may carry many callers.
  std::size_t connections_max = 1000;
  /// Bytes of a request's frame.
  std::size_t frame_bytes_max = 9u << 20;
  /// Requests under way on one connection, and their bytes.
  std::size_t in_flight_max = 4096;
  std::size_t bytes_in_flight_max = 32u << 20;
  /// Bytes of answers that a connection's client has not taken yet: from there on
  /// requests are refused; at twice that and 24 MiB the connection is closed.
  std::size_t bytes_unsent_max = 32u << 20;
  /// The same and the requests under way, over all connections.
  std::size_t bytes_max = 128u << 20;
  /// From accepting a connection to its whole hello.
  std::chrono::milliseconds hello_timeout{5000};
  /// How long a connection may have nothing under way, or not take what is sent to it.
  std::chrono::milliseconds idle_timeout{300'000};
  std::chrono::milliseconds write_timeout{30'000};
};

/// Where a store keeps its data.
enum class Storage : std::uint8_t {
  kDurable,  // in Options::data_dir, synced before a write is answered
  kMemory,   // in memory, until the store stops; for a store without peers, and for a TestCluster
  /// Like kDurable for a store without peers, but a write is answered before it is synced, which
  /// follows within about 100 ms. A power cut keeps the writes up to some point, each of them
  /// whole.
  kBackgroundSync,
};

struct Options {
  /// Made if absent, with `create_if_missing`. Everything of one node lives in it; one Store at a
  /// time. Like all paths here, a relative one is resolved once, by open().
  std::string data_dir{};
  /// This member's id. 0 with an empty `cluster`: a store of one node, without network (id 1).
  std::uint64_t node_id = 0;
  /// "host:port" to listen on for peers. Required with `cluster`. Without one: a store of one node
  /// that others may be added to.
  std::string peer{};
  /// To found a cluster: its members, the same list on each, this one included. To join one that
  /// is: some or all of its members (with or without this one); it then waits until it is added
  /// (Store::change_members). Read once; afterwards the directory knows better.
  std::vector<Member> cluster{};
  /// Number of partitions of a new cluster; afterwards a ReshardRequest changes it. 0: 1 for a
  /// new cluster, else whatever it has.
  std::uint32_t partitions = 0;
  /// Replicas of each partition; all nodes if there are fewer. Read when the cluster is
  /// made; afterwards MemberChange::replicas changes it.
  std::uint32_t replicas = 3;

  /// "host:port" of this node's HTTP API, told to the other nodes. If it is empty, they are told
  /// the address of the http::Server that was last started on this store.
  std::string http{};
  /// "host:port" at which the store serves the native protocol (<cairn/kv/client.h>), told to the
  /// other nodes. Empty: none.
  std::string client{};
  /// Leader's heartbeat interval.
  std::chrono::milliseconds heartbeat{50};
  /// Shortest election timeout; the longest is twice that. At least 4 heartbeats.
  std::chrono::milliseconds election_timeout{300};
  /// Leases, which answer Consistency::kLease reads at the leader without asking anybody: the
  /// bound, in parts per million, within which every member's clock and timers run true, also while
  /// its machine sleeps. 0: no leases. Beyond the bound such a read may be stale,
  /// nothing else is lost. A majority of a partition's replicas must have leases on and the same
  /// election_timeout, or there is no lease. Before leases are turned off, or election_timeout
  /// shortened, at a member, it stays stopped for an election timeout.
  /// The clocks of a paused or migrated virtual machine may stand still: drain its node first.
  std::uint32_t lease_drift_ppm = 0;
  /// Log kept for followers that are behind, per partition: entries and bytes, whichever is less.
  std::uint64_t log_entries_kept = 10'000;
  std::uint64_t log_bytes_kept = 64ull << 20;
  /// The database may lag behind the log by this many entries. After a crash they are applied again
  /// before the node serves. With fewer, a key that is put often is written to tables more often.
  std::uint64_t unflushed_entries_max = 400'000;
  /// Largest segment of the log. A new log begins with two files of a 64th of it, or without peers
  /// of a 1024th (64 KiB at least); they grow as it holds more.
  std::uint64_t segment_bytes = 64ull << 20;
  /// Memory for caches and write buffers, which divide it among themselves. It is no limit on the
  /// process: requests in progress, the log's buffers and a flush's copy of its records come on
  /// top. The page cache has the rest.
  std::uint64_t memory_bytes = 256ull << 20;
  /// Bytes a second of the log and of the database's tables that are read again to find rot before
  /// they are needed. 0: none.
  std::uint64_t scrub_bytes_per_second = 4ull << 20;
  /// Bytes a second of snapshots that a node sends to followers which lack more than the log has.
  /// 0: as fast as they are taken.
  std::uint64_t snapshot_bytes_per_second = 120ull << 20;
  /// Limits of a request: the bytes of a key, a value and a batch, and a batch's operations.
  std::size_t key_bytes_max = 4096;
  std::size_t value_bytes_max = 1u << 20;
  std::size_t batch_bytes_max = 8u << 20;
  std::size_t batch_operations_max = 65'536;
  /// How long a call waits for its answer unless it says otherwise.
  std::chrono::milliseconds timeout{5000};
  /// How long an answer is kept for a retry with the same idempotency key, by log time, and how
  /// many such answers a partition holds at most. They are on disk; the defaults take 160,000 a
  /// second.
  std::chrono::milliseconds idempotency_window{600'000};
  std::uint32_t idempotency_keys_max = 128'000'000;
  /// Limits of the native protocol's server.
  ClientDoorLimits client_limits{};
  /// Peer or client port beyond loopback without TLS: refused unless set.
  bool insecure = false;

  /// Receives log lines from LogLine::Level::kInfo on (Store::set_log_level() changes that), on
  /// internal threads; must not call back into the store. Where it throws the line is lost. Empty:
  /// silent.
  std::function<void(const LogLine&)> log{};
  /// Called once, on an internal thread, when this node stops serving for good: its disk failed, or
  /// an invariant broke. The process goes on; the store answers with errors. Must not block.
  std::function<void(const Error&)> on_failure{};

  /// The highest feature level that this node offers; 0 means the newest that this version knows. A
  /// cluster moves to level 10 with a majority, and to a higher one once all members offer it. Then
  /// versions without that level can neither join it nor open its data. Name the present level to
  /// keep the way back open after an upgrade. Levels below 10 are refused.
  std::uint32_t feature_level = 0;

  /// How far back the past can be read, and the most bytes of it in a partition. A window of 0
  /// leaves history off. They apply until a HistoryRequest has changed the cluster's settings.
  std::chrono::milliseconds history{0};
  std::uint64_t history_bytes_max = 1ull << 30;
  /// How long events are kept for watches, and the most bytes of them that this node keeps.
  std::chrono::milliseconds watch_window{600'000};
  std::uint64_t watch_bytes_max = 256ull << 20;
  /// Calls that wait for events at this node at one time; further ones get kOverloaded.
  std::size_t watchers_max = 10'000;
  /// Requests that take longer are kept for Store::slow_requests(). 0 keeps none.
  std::chrono::milliseconds slow_request{100};

  /// TLS between the nodes, which needs all three files. See also `peer_tls_mode`.
  /// A node's certificate must name the host of its `peer` address.
  TlsOptions peer_tls{};
  /// TLS for the native protocol, and for every HTTP server that is started on this store.
  TlsOptions client_tls{};
  /// Refuse clients that show no certificate of `client_tls.ca`.
  bool require_client_certificate = false;

  /// What each user and each address may ask of this node.
  LimitOptions limits{};
  /// Where this node records who did what.
  AuditOptions audit{};

  /// Whether connections without TLS are still taken. For clients kPrefer and kAllow are the same.
  TlsMode peer_tls_mode = TlsMode::kRequire;
  TlsMode client_tls_mode = TlsMode::kRequire;
  /// The program is going to turn access control on. Until the cluster has its first user, this
  /// node refuses all clients instead of letting them do everything.
  bool awaits_access_control = false;

  /// Compress the database's tables and the event log with Snappy. It may differ between nodes and
  /// between starts: what was written either way is always read.
  bool compress = true;
  /// Runs the callbacks of async_ calls, of watches and `on_change`. It is called on any thread,
  /// must only queue the task and run it once later, and must live until Store::stop() returns.
  /// Callbacks may then block and make plain calls. If it is empty they run on the store's loop.
  /// `log`, `on_failure` and a lock's `on_lost` never wait in its queue, and must not block.
  std::function<void(std::function<void()>)> callback_executor{};
  /// Is told the node's readiness, leaders and members: first while or soon after the store opens,
  /// and then within some 50 ms of each change. It runs like a callback, one call at a time. A
  /// state that lasts only briefly may be skipped.
  std::function<void(const NodeChange&)> on_change{};
  /// Which requests are traced, and who gets their spans.
  TracingOptions tracing{};
  /// Checks and applies the cluster's settings (<cairn/kv/config.h>). A node without one keeps its
  /// own options, and refuses requests to change those settings.
  std::shared_ptr<ConfigHandler> config_handler{};
  /// The "host:port" at which this program serves etcd's API. The store only tells it to its peers.
  std::string etcd{};
  /// Nodes that may fail together share a zone: up to 63 letters, digits, '-', '_' and '.'.
  /// Replicas are spread over the zones once every member has one. The cluster keeps a member's
  /// first zone; afterwards MemberChange::zones changes it.
  std::string zone{};
  /// With Storage::kMemory, the bytes of log, tables and events together; at least 16 MiB. While it
  /// compacts tables, the store briefly takes more. Writes get kDiskFull once keys and values take
  /// half of it, with 64 bytes for each key, or once history, idempotency keys and snapshots fill
  /// the rest. A member of a TestCluster has a disk of this size.
  std::uint64_t storage_bytes_max = 1ull << 30;
  /// Storage::kMemory takes no `data_dir`.
  Storage storage = Storage::kDurable;
  /// The node that should lead, and the zone whose nodes should lead otherwise; 0 and "" name none.
  /// Draining, fitness and an operator's move go first. Each node looks only whether it is meant.
  std::uint64_t leader_node = 0;
  std::string leader_zone{};
  /// When a node has been down for so long, its replicas are made anew on other members, until it
  /// returns. 0 leaves that to an operator. The value at the metadata group's leader counts.
  std::chrono::milliseconds replace_after{0};
  /// If it is false and `data_dir` holds no store, open() fails with kConfiguration and creates
  /// nothing. So an unmounted volume or a misspelt path does not open as an empty store.
  bool create_if_missing = true;
  /// Values of at least so many bytes are kept in value files, which compactions do not rewrite.
  /// 0 keeps all values in the tables. It may differ between nodes and between starts, and
  /// compact() applies it to existing values. Similar values below 4 KiB stay in the tables, where
  /// they compress better, unless the threshold is below 1 KiB.
  std::uint64_t value_file_threshold = 1024;
  /// The "host:port" at which clients reach `etcd`, if that is another, as behind a port mapping.
  /// Every member reports it for this node.
  std::string etcd_advertise{};
  /// Errors, warnings and log lines name kvd's flags, such as `--peer`, instead of these options.
  bool name_kvd_flags = false;
  /// Lets a plain write to an idle store sync the log on its caller's thread, which saves two
  /// wake-ups. While that sync lasts, neither this call nor any other can time out. It needs
  /// Storage::kDurable, and neither `peer` nor `client`.
  bool caller_syncs = false;
  /// Lets stop() wait up to this long for its flush while tables are being written, as during a
  /// compaction; at most a minute. Without the flush, the next start replays the log. A disk that
  /// hangs is not waited for.
  std::chrono::milliseconds stop_flush_wait{0};
  /// Lets the event loop poll for up to 50 microseconds after a message before it sleeps, which
  /// speeds up a lone client over very short links. The loop stops polling by itself while that
  /// does not pay. It never polls if the process has fewer than two cores, by its affinity or its
  /// CPU quota when the store is opened; the log then says so.
  bool busy_poll = false;
  /// A store without peers and listeners counts the time for which it was closed towards ttls,
  /// leases and locks, by the wall clock. Set this if clients reach it through a server that the
  /// program starts later, since they cannot renew meanwhile. All other stores always pause.
  bool pause_expiry_while_closed = false;
};

/// Checks ranges and consistency; the error's detail names the field.
[[nodiscard]] Result<void> validate(const Options& options);

}  // namespace cairn::kv
