// What the public C++ interface of 7eaad2bf adds to that of 3cf798d. This file must go on compiling
// as it is: each struct keeps its fields in their order, each enumerator its number, and each
// function its arguments.
#include <cairn/http/server.h>
#include <cairn/kv/audit.h>
#include <cairn/kv/auth.h>
#include <cairn/kv/backup_stream.h>
#include <cairn/kv/client.h>
#include <cairn/kv/config.h>
#include <cairn/kv/driver.h>
#include <cairn/kv/error.h>
#include <cairn/kv/events.h>
#include <cairn/kv/history.h>
#include <cairn/kv/item.h>
#include <cairn/kv/key_value.h>
#include <cairn/kv/lease.h>
#include <cairn/kv/limits.h>
#include <cairn/kv/lock.h>
#include <cairn/kv/members.h>
#include <cairn/kv/node_change.h>
#include <cairn/kv/options.h>
#include <cairn/kv/quota.h>
#include <cairn/kv/ranges.h>
#include <cairn/kv/request.h>
#include <cairn/kv/saga.h>
#include <cairn/kv/secret.h>
#include <cairn/kv/sim/cluster.h>
#include <cairn/kv/status.h>
#include <cairn/kv/store.h>
#include <cairn/kv/test_cluster.h>
#include <cairn/kv/testing/cluster.h>
#include <cairn/kv/timing.h>
#include <cairn/kv/tls.h>
#include <cairn/kv/tracing.h>
#include <cairn/kv/transaction.h>
#include <cairn/kv/txn.h>
#include <cairn/kv/usage.h>
#include <cairn/kv/watch.h>

#include "tests/released/record.h"

namespace cairn::kv::released::third {

// clang-format off
SlowRequest fields_of(SlowRequest& v) { return {v.ended, v.kind, v.partition, v.outcome, v.timing,
    v.trace_id}; }
Item fields_of(Item& v) { return {v.key, v.value, v.create_revision, v.mod_revision, v.version,
    v.lease, v.ttl}; }
ScanResult fields_of(ScanResult& v) { return {v.items, v.next, v.count, v.revision, v.served,
    v.timing, v.filtered}; }
Grant fields_of(Grant& v) { return {v.prefix, v.read, v.write, v.lease, v.admin, v.backup}; }
BackupOptions fields_of(BackupOptions& v) { return {v.compress}; }
BackupHandle fields_of(BackupHandle& v) { return {v.node, v.handle, v.revision, v.timing}; }
BeginBackupRequest fields_of(BeginBackupRequest& v) { return {v.node, v.timeout, v.explain}; }
BackupPiece fields_of(BackupPiece& v) { return {v.bytes, v.revision, v.timing}; }
BackupPieceRequest fields_of(BackupPieceRequest& v) { return {v.node, v.handle, v.abandon,
    v.timeout, v.explain}; }
LockOptions fields_of(LockOptions& v) { return {v.ttl, v.wait, v.value, v.on_lost, v.stop,
    v.timeout}; }
HistoryState fields_of(HistoryState& v) { return {v.settings, v.oldest, v.bytes, v.revision,
    v.timing, v.ttls_unknown_until, v.compacted, v.serves_etcd}; }
HistoryRequest fields_of(HistoryRequest& v) { return {v.change, v.timeout, v.explain, v.compact,
    v.serves_etcd}; }
CompactResult fields_of(CompactResult& v) { return {v.bytes_before, v.bytes_after, v.revision,
    v.timing}; }
CompactRequest fields_of(CompactRequest& v) { return {v.node, v.timeout, v.explain}; }
DrainResult fields_of(DrainResult& v) { return {v.node, v.revision, v.timing}; }
DrainRequest fields_of(DrainRequest& v) { return {v.node, v.on, v.timeout, v.explain}; }
NodeWarning fields_of(NodeWarning& v) { return {v.text, v.urgent}; }
BackupStatus fields_of(BackupStatus& v) { return {v.taken_ms, v.node, v.file, v.bytes, v.writer,
    v.version, v.first_due_ms}; }
NodeStatus fields_of(NodeStatus& v) { return {v.node, v.version, v.not_ready, v.draining,
    v.running_for, v.clock_offset, v.disk, v.peers, v.leads, v.leaderless, v.under_way, v.counts,
    v.feature_level, v.feature_level_offered, v.warnings, v.revision, v.timing, v.backup,
    v.backup_age, v.serves_etcd}; }
StatusRequest fields_of(StatusRequest& v) { return {v.node, v.timeout, v.explain}; }
LogLevelResult fields_of(LogLevelResult& v) { return {v.node, v.level, v.revision, v.timing}; }
LogLevelRequest fields_of(LogLevelRequest& v) { return {v.node, v.level, v.timeout, v.explain}; }
ConfigValue fields_of(ConfigValue& v) { return {v.name, v.value}; }
ConfigVersion fields_of(ConfigVersion& v) { return {v.version, v.time_ms, v.author, v.values}; }
EffectiveSetting fields_of(EffectiveSetting& v) { return {v.name, v.value, v.source}; }
ConfigState fields_of(ConfigState& v) { return {v.versions, v.settings, v.changed, v.backup,
    v.revision, v.timing, v.history}; }
ConfigRequest fields_of(ConfigRequest& v) { return {v.action, v.set, v.unset, v.version, v.eventual,
    v.timeout, v.explain}; }
WatchOptions fields_of(WatchOptions& v) { return {v.key, v.prefix, v.start, v.end, v.after,
    v.cursor, v.previous, v.only, v.latest, v.bytes_max, v.initial, v.cursor_per_event}; }
EventBatch fields_of(EventBatch& v) { return {v.events, v.revision, v.cursor, v.more, v.timing,
    v.initial, v.filtered}; }
EventsRequest fields_of(EventsRequest& v) { return {v.watch, v.wait, v.timeout, v.stop, v.explain,
    v.take, v.hurry}; }
Lease fields_of(Lease& v) { return {v.id, v.ttl, v.remaining, v.keys, v.more, v.revision,
    v.replayed, v.timing, v.filtered}; }
ListedWaiter fields_of(ListedWaiter& v) { return {v.value, v.truncated}; }
LockState fields_of(LockState& v) { return {v.name, v.held, v.granted, v.token, v.value, v.ttl,
    v.remaining, v.waiting, v.revision, v.timing, v.replayed, v.waiters}; }
ListedLease fields_of(ListedLease& v) { return {v.id, v.ttl, v.remaining, v.granted_by}; }
LeaseList fields_of(LeaseList& v) { return {v.leases, v.next, v.filtered, v.revision, v.timing}; }
LeaseListRequest fields_of(LeaseListRequest& v) { return {v.limit, v.cursor, v.granted_by,
    v.timeout, v.explain}; }
LockList fields_of(LockList& v) { return {v.locks, v.next, v.revision, v.timing, v.filtered}; }
LockListRequest fields_of(LockListRequest& v) { return {v.prefix, v.limit, v.cursor, v.timeout,
    v.explain}; }
Holdings fields_of(Holdings& v) { return {v.idempotency_keys, v.answer_bytes, v.sessions,
    v.session_bytes, v.leases, v.locks, v.lock_bytes}; }
LimitOptions fields_of(LimitOptions& v) { return {v.per_user, v.per_address,
    v.failed_logins_per_second, v.callers_max, v.ipv6_prefix_bits, v.exempt_addresses,
    v.held_per_user, v.answer_bytes_max, v.lock_bytes_max}; }
MemberState fields_of(MemberState& v) { return {v.id, v.peer, v.membership, v.learner}; }
NodeChange fields_of(NodeChange& v) { return {v.readiness_changed, v.leaders_changed,
    v.members_changed, v.ready, v.not_ready, v.leaders, v.members}; }
TraceId fields_of(TraceId& v) { return {v.high, v.low}; }
TraceParent fields_of(TraceParent& v) { return {v.trace_id, v.span_id, v.sampled}; }
TraceSpan fields_of(TraceSpan& v) { return {v.trace_id, v.id, v.parent_id, v.name, v.kind, v.begun,
    v.duration, v.node, v.peer, v.partition, v.error, v.read_path, v.unfinished, v.steps_omitted}; }
TracingOptions fields_of(TracingOptions& v) { return {v.on_spans, v.sample}; }
Options fields_of(Options& v) { return {v.data_dir, v.node_id, v.peer, v.cluster, v.partitions,
    v.replicas, v.http, v.client, v.heartbeat, v.election_timeout, v.lease_drift_ppm,
    v.log_entries_kept, v.log_bytes_kept, v.unflushed_entries_max, v.segment_bytes, v.memory_bytes,
    v.scrub_bytes_per_second, v.snapshot_bytes_per_second, v.key_bytes_max, v.value_bytes_max,
    v.batch_bytes_max, v.batch_operations_max, v.timeout, v.idempotency_window,
    v.idempotency_keys_max, v.client_limits, v.insecure, v.log, v.on_failure, v.feature_level,
    v.history, v.history_bytes_max, v.watch_window, v.watch_bytes_max, v.watchers_max,
    v.slow_request, v.peer_tls, v.client_tls, v.require_client_certificate, v.limits, v.audit,
    v.peer_tls_mode, v.client_tls_mode, v.awaits_access_control, v.compress, v.callback_executor,
    v.on_change, v.tracing, v.config_handler, v.etcd, v.zone}; }
IntervalView fields_of(IntervalView& v) { return {v.first, v.last}; }
PartitionView fields_of(PartitionView& v) { return {v.id, v.leader, v.term, v.commit, v.applied,
    v.replicas, v.joint, v.wanted, v.undecided, v.oldest_undecided_ms, v.intervals}; }
NodeView fields_of(NodeView& v) { return {v.id, v.http, v.peer, v.state, v.membership, v.learner,
    v.client, v.etcd, v.zone}; }
KeyMove fields_of(KeyMove& v) { return {v.from, v.to, v.intervals, v.bytes}; }
ReshardingView fields_of(ReshardingView& v) { return {v.to, v.percent, v.moves_done, v.move,
    v.obstacle}; }
ClusterView fields_of(ClusterView& v) { return {v.cluster_id, v.node, v.nodes, v.partitions,
    v.epoch, v.change_under_way, v.replicas, v.revision, v.timing, v.resharding, v.emptied,
    v.metadata_nodes}; }
ClusterRequest fields_of(ClusterRequest& v) { return {v.timeout, v.explain}; }
MemberZone fields_of(MemberZone& v) { return {v.id, v.zone}; }
MemberChange fields_of(MemberChange& v) { return {v.add, v.remove, v.promote, v.dry_run, v.timeout,
    v.update, v.replicas, v.explain, v.zones}; }
MemberPlan fields_of(MemberPlan& v) { return {v.change, v.groups, v.bytes_to_ship,
    v.failures_tolerated, v.revision, v.timing}; }
ReshardPlan fields_of(ReshardPlan& v) { return {v.change, v.from, v.to, v.moves, v.bytes,
    v.duration, v.revision, v.timing}; }
ReshardRequest fields_of(ReshardRequest& v) { return {v.count, v.dry_run, v.timeout, v.explain}; }
PartitionLeader fields_of(PartitionLeader& v) { return {v.partition, v.leader, v.revision,
    v.timing}; }
MoveLeaderRequest fields_of(MoveLeaderRequest& v) { return {v.partition, v.to, v.timeout,
    v.explain}; }
StateComparison fields_of(StateComparison& v) { return {v.partition, v.metadata, v.node, v.deep,
    v.heal, v.timeout, v.explain}; }
StateReport fields_of(StateReport& v) { return {v.partition, v.metadata, v.node, v.against, v.index,
    v.buckets, v.differing, v.keys, v.healed, v.quarantined, v.sessions, v.revision, v.timing}; }
MetricLabel fields_of(MetricLabel& v) { return {v.name, v.value}; }
Sample fields_of(Sample& v) { return {v.name, v.labels, v.value, v.type, v.help, v.family,
    v.label_list}; }
Quotas fields_of(Quotas& v) { return {v.quotas, v.revision, v.timing, v.filtered}; }
KeySpan fields_of(KeySpan& v) { return {v.key, v.end}; }
RangeQuery fields_of(RangeQuery& v) { return {v.limit, v.revision, v.order, v.descending,
    v.keys_only, v.count_only, v.min_mod_revision, v.max_mod_revision, v.min_create_revision,
    v.max_create_revision}; }
RangePage fields_of(RangePage& v) { return {v.items, v.count, v.more, v.revision, v.timing}; }
RangeRead fields_of(RangeRead& v) { return {v.keys, v.query, v.eventual, v.timeout, v.explain}; }
RangeCondition fields_of(RangeCondition& v) { return {v.keys, v.field, v.relation, v.number,
    v.value}; }
RangeOp fields_of(RangeOp& v) { return {v.kind, v.keys, v.query, v.value, v.lease, v.keep_value,
    v.keep_lease, v.return_previous, v.partial, v.conditions, v.then, v.otherwise}; }
RangeOpResult fields_of(RangeOpResult& v) { return {v.kind, v.items, v.count, v.more, v.succeeded,
    v.results}; }
RangeTxnResult fields_of(RangeTxnResult& v) { return {v.succeeded, v.results, v.revision, v.timing};
    }
RangeTxn fields_of(RangeTxn& v) { return {v.conditions, v.then, v.otherwise, v.timeout, v.explain};
    }
NextOptions fields_of(NextOptions& v) { return {v.wait, v.stop, v.timeout}; }
cairn::http::ServerOptions fields_of(cairn::http::ServerOptions& v) { return {v.listen,
    v.allowed_hosts, v.allowed_origins, v.body_bytes_max, v.head_bytes_max, v.fields_max,
    v.target_bytes_max, v.connections_max, v.pipeline_max, v.buffer_bytes_max, v.list_limit_default,
    v.list_limit_max, v.remove_limit_default, v.head_timeout, v.request_timeout, v.idle_timeout,
    v.write_timeout, v.write_bytes_per_second_min, v.linger_timeout, v.stop_timeout, v.more_metrics,
    v.txn_body_bytes_max, v.watchers_max, v.watch_heartbeat, v.ui}; }
SagaDatabase fields_of(SagaDatabase& v) { return {v.get, v.put, v.remove, v.scan, v.sleep}; }
cairn::sim::Trouble fields_of(cairn::sim::Trouble& v) { return {v.strength, v.spell, v.calm,
    v.wait_max}; }
cairn::sim::Cluster::Settings fields_of(cairn::sim::Cluster::Settings& v) { return {v.nodes,
    v.adjust, v.time_max}; }

constexpr bool numbers_of(Errc) { using enum Errc;
  return counts_from(1, {kBadRequest, kKeyEmpty, kKeyTooLarge, kTooLarge, kCrossPartition,
      kRevisionMismatch, kIdempotencyMismatch, kOverloaded, kNoLeader, kTimeout, kShuttingDown,
      kFenced, kDiskFull, kOutcomeUnknown, kLocked, kAddressInUse, kConfiguration, kCorrupt,
      kNewerFormat, kForeign, kWiped, kIo, kInternal, kChangeUnderWay, kQuorumLost, kUnknownNode,
      kMemberExists, kNotCaughtUp, kUnchanged, kUpgradePending, kTxnConflict, kDuplicateKey,
      kNotANumber, kOutOfRange, kCompacted, kLeaseNotFound, kLockHeld, kLockLost, kStaleToken,
      kCancelled, kUnauthenticated, kForbidden, kQuotaExceeded, kFutureRevision, kKeyNotFound,
      kLeaseExists}); }
static_assert(numbers_of(Errc{}));
constexpr bool numbers_of(ConfigRequest::Action) { using enum ConfigRequest::Action;
  return counts_from(0, {kGet, kHistory, kChange, kRollback}); }
static_assert(numbers_of(ConfigRequest::Action{}));
constexpr bool numbers_of(TlsMode) { using enum TlsMode;
  return counts_from(0, {kRequire, kPrefer, kAllow}); }
static_assert(numbers_of(TlsMode{}));
constexpr bool numbers_of(TraceSpan::Kind) { using enum TraceSpan::Kind;
  return counts_from(1, {kInternal, kServer, kClient}); }
static_assert(numbers_of(TraceSpan::Kind{}));
constexpr bool numbers_of(Compare::Field) { using enum Compare::Field;
  return counts_from(0, {kCount, kValue, kVersion, kModRevision, kCreateRevision, kValueAsNumber});
      }
static_assert(numbers_of(Compare::Field{}));
constexpr bool numbers_of(ItemField) { using enum ItemField;
  return counts_from(0, {kKey, kVersion, kCreateRevision, kModRevision, kValue, kLease}); }
static_assert(numbers_of(ItemField{}));
constexpr bool numbers_of(RangeOp::Kind) { using enum RangeOp::Kind;
  return counts_from(0, {kRead, kPut, kRemove, kTxn}); }
static_assert(numbers_of(RangeOp::Kind{}));

static_assert(requires(Error& v) {
  v.code; v.detail; v.committed; v.revision; v.retry_after_ms; v.applied; v.replayed; v.timing; });
static_assert(requires(WriteBatch& v) {
  v.take_operations(); });
static_assert(requires(ConfigHandler& v) {
  v.check(a<const std::vector<ConfigValue>&>()); v.apply(a<const ConfigVersion&>());
  v.effective(a<const HistorySettings&>()); });
static_assert(requires(TraceId& v) {
  v.text(); });
static_assert(requires(TraceParent& v) {
  v.parse(a<std::string_view>()); v.text(); });
static_assert(requires(Compare& v) {
  v.value_as_number(a<std::string>(), a<Compare::Relation>(), a<std::int64_t>()); });
static_assert(requires(TxnOp& v) {
  v.add(a<std::string>(), a<std::int64_t>(), a<std::chrono::milliseconds>()); });
static_assert(requires(Transaction& v) {
  v.add(a<std::string_view>(), a<std::int64_t>(), a<Lifetime>()); });
static_assert(requires(Watch& v) {
  v.async_offer(a<const NextOptions&>(), a<Callback<Watch::Offer>>()); });
static_assert(requires(KeyValue& v) {
  v.for_each_page(a<ScanOptions>(), a<const std::function<bool (const ScanResult&)>&>());
  v.list_leases(a<LeaseListRequest>()); v.list_locks(a<LockListRequest>()); v.reshard(a<const
  ReshardRequest&>()); v.async_for_each_page(a<ScanOptions>(), a<std::function<bool (const
  ScanResult&)>>(), a<Callback<std::uint64_t>>()); v.async_list_leases(a<LeaseListRequest>(),
  a<Callback<LeaseList>>()); v.async_list_locks(a<LockListRequest>(), a<Callback<LockList>>());
  v.async_reshard(a<const ReshardRequest&>(), a<Callback<ReshardPlan>>()); v.traced(a<const
  TraceParent&>()); v.driver(); });
static_assert(requires(Store& v) {
  v.traced(a<const TraceParent&>()); v.backup(a<const std::function<bool (std::string_view)>&>(),
  a<const BackupOptions&>()); v.reload_files(); v.reconfigure(a<const Options&>()); });
static_assert(requires(cairn::http::Server& v) {
  v.raise_body_limits(a<const cairn::http::ServerOptions&>()); });
static_assert(requires(Client& v) {
  v.set_token(a<Secret>()); });
static_assert(requires(Driver& v) {
  v.put(a<std::string&&>(), a<std::string&&>(), a<WriteOptions&&>(), a<Callback<PutResult>&&>());
  v.remove(a<std::string&&>(), a<WriteOptions&&>(), a<Callback<RemoveResult>&&>());
  v.write(a<WriteBatch&&>(), a<WriteOptions&&>(), a<Callback<BatchResult>&&>());
  v.remove_prefix(a<std::string&&>(), a<RemovePrefixOptions&&>(),
  a<Callback<RemovePrefixResult>&&>()); v.get(a<std::string&&>(), a<ReadOptions&&>(),
  a<Callback<ReadResult>&&>()); v.scan(a<ScanOptions&&>(), a<Callback<ScanResult>&&>());
  v.request(a<Request&&>(), a<Callback<Reply>&&>()); v.after(a<std::chrono::microseconds>(),
  a<Callback<void>&&>()); v.random(); v.timeout();
  v.wait(a<const std::function<void (Driver::Wake)>&>());
  v.before_stop(a<const std::function<void ()>&>()); v.try_get(a<std::string_view>(), a<const
  ReadOptions&>()); v.try_scan(a<const ScanOptions&>()); v.try_for_each(a<ScanOptions&>(), a<const
  std::function<bool (const Item&)>&>(), a<std::uint64_t&>()); v.inner();
  v.hand_over(a<std::function<void ()>&&>()); v.traced(a<const TraceParent&>()); });
static_assert(requires(cairn::sim::Cluster& v) {
  v.out_of_time(); v.run_for(a<cairn::sim::Duration>()); v.run_until(a<const std::function<bool
  ()>&>(), a<cairn::sim::Duration>()); v.at(a<cairn::sim::Duration>(), a<std::function<void ()>>());
  v.random(); v.start(a<cairn::sim::Duration>()); v.kill(a<std::uint64_t>());
  v.cut_power(a<std::uint64_t>()); v.pause(a<std::uint64_t>(), a<cairn::sim::Duration>());
  v.cut(a<std::uint64_t>(), a<std::uint64_t>()); v.heal(a<std::uint64_t>(), a<std::uint64_t>());
  v.isolate(a<std::uint64_t>()); v.heal_all(); v.begin_trouble(); v.begin_trouble(a<const
  cairn::sim::Trouble&>()); v.end_trouble(); v.node_as(a<std::uint64_t>(), a<kv::Credentials>());
  v.async_put(a<std::uint64_t>(), a<std::string>(), a<std::string>(), a<kv::WriteOptions>(),
  a<kv::Callback<kv::PutResult>>()); v.async_remove(a<std::uint64_t>(), a<std::string>(),
  a<kv::WriteOptions>(), a<kv::Callback<kv::RemoveResult>>()); v.async_write(a<std::uint64_t>(),
  a<kv::WriteBatch>(), a<kv::WriteOptions>(), a<kv::Callback<kv::BatchResult>>());
  v.async_get(a<std::uint64_t>(), a<std::string>(), a<kv::ReadOptions>(),
  a<kv::Callback<kv::ReadResult>>()); v.async_scan(a<std::uint64_t>(), a<kv::ScanOptions>(),
  a<kv::Callback<kv::ScanResult>>()); v.put(a<std::uint64_t>(), a<std::string>(), a<std::string>(),
  a<kv::WriteOptions>()); v.remove(a<std::uint64_t>(), a<std::string>(), a<kv::WriteOptions>());
  v.write(a<std::uint64_t>(), a<kv::WriteBatch>(), a<kv::WriteOptions>()); v.get(a<std::uint64_t>(),
  a<std::string>(), a<kv::ReadOptions>()); v.scan(a<std::uint64_t>(), a<kv::ScanOptions>());
  v.converged(); v.failures(); v.trace_hash(); v.recent_log(); });
// clang-format on

}  // namespace cairn::kv::released::third
