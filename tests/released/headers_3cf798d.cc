// The public C++ interface of 3cf798d. This file must go on compiling as it is: each struct keeps
// its fields in their order, each enumerator its number, and each function its arguments.
#include <cairn/http/server.h>
#include <cairn/kv/audit.h>
#include <cairn/kv/auth.h>
#include <cairn/kv/backup_stream.h>
#include <cairn/kv/client.h>
#include <cairn/kv/error.h>
#include <cairn/kv/events.h>
#include <cairn/kv/history.h>
#include <cairn/kv/item.h>
#include <cairn/kv/key_value.h>
#include <cairn/kv/lease.h>
#include <cairn/kv/limits.h>
#include <cairn/kv/lock.h>
#include <cairn/kv/members.h>
#include <cairn/kv/options.h>
#include <cairn/kv/quota.h>
#include <cairn/kv/request.h>
#include <cairn/kv/saga.h>
#include <cairn/kv/secret.h>
#include <cairn/kv/status.h>
#include <cairn/kv/store.h>
#include <cairn/kv/test_cluster.h>
#include <cairn/kv/testing/cluster.h>
#include <cairn/kv/timing.h>
#include <cairn/kv/tls.h>
#include <cairn/kv/transaction.h>
#include <cairn/kv/txn.h>
#include <cairn/kv/usage.h>
#include <cairn/kv/watch.h>

#include <utility>

#include "tests/released/record.h"

namespace cairn::kv::released {

// clang-format off
AuditOptions fields_of(AuditOptions& v) { return {v.log, v.on_failure, v.reads, v.file_bytes_max,
    v.files_kept, v.queue_bytes_max}; }
Phase fields_of(Phase& v) { return {v.name, v.duration, v.detail}; }
Timing fields_of(Timing& v) { return {v.phases, v.total}; }
SlowRequest fields_of(SlowRequest& v) { return {v.ended, v.kind, v.partition, v.outcome,
    v.timing}; }
Item fields_of(Item& v) { return {v.key, v.value, v.create_revision, v.mod_revision, v.version,
    v.lease}; }
Served fields_of(Served& v) { return {v.path, v.age}; }
Fence fields_of(Fence& v) { return {v.name, v.token}; }
ReadOptions fields_of(ReadOptions& v) { return {v.consistency, v.min_revision, v.timeout, v.max_age,
    v.revision, v.fence, v.explain}; }
RevisionSet fields_of(RevisionSet& v) { return {v.revisions, v.all_but}; }
WriteOptions fields_of(WriteOptions& v) { return {v.if_absent, v.if_revision, v.return_previous,
    v.idempotency_key, v.timeout, v.require_revision, v.require_revision_in, v.lease, v.ttl,
    v.fence, v.explain}; }
PutResult fields_of(PutResult& v) { return {v.revision, v.version, v.created, v.previous,
    v.replayed, v.timing}; }
RemoveResult fields_of(RemoveResult& v) { return {v.deleted, v.revision, v.previous, v.replayed,
    v.timing}; }
WriteBatch::Requirement fields_of(WriteBatch::Requirement& v) { return {v.key, v.revision}; }
WriteBatch::Operation fields_of(WriteBatch::Operation& v) { return {v.remove, v.key, v.value}; }
BatchResult fields_of(BatchResult& v) { return {v.revision, v.deleted, v.replayed, v.timing}; }
ReadResult fields_of(ReadResult& v) { return {v.item, v.revision, v.served, v.timing}; }
ScanOptions fields_of(ScanOptions& v) { return {v.prefix, v.start, v.end, v.limit, v.reverse,
    v.keys_only, v.count_only, v.cursor, v.read}; }
ScanResult fields_of(ScanResult& v) { return {v.items, v.next, v.count, v.revision, v.served,
    v.timing}; }
RemovePrefixOptions fields_of(RemovePrefixOptions& v) { return {v.limit, v.cursor, v.timeout,
    v.idempotency_key, v.explain, v.fence}; }
RemovePrefixResult fields_of(RemovePrefixResult& v) { return {v.deleted, v.revision, v.next,
    v.replayed, v.timing}; }
Credentials fields_of(Credentials& v) { return {v.token, v.certificate_name, v.address}; }
Grant fields_of(Grant& v) { return {v.prefix, v.read, v.write, v.lease, v.admin}; }
Role fields_of(Role& v) { return {v.name, v.grants}; }
User fields_of(User& v) { return {v.name, v.id, v.roles}; }
TokenInfo fields_of(TokenInfo& v) { return {v.id, v.user, v.note, v.created_ms, v.expires_ms,
    v.revoked}; }
AuthState fields_of(AuthState& v) { return {v.enabled, v.auth_revision, v.changed, v.users, v.roles,
    v.tokens, v.secret, v.revision, v.timing}; }
AuthRequest fields_of(AuthRequest& v) { return {v.action, v.name, v.roles, v.grants, v.ttl, v.note,
    v.token_id, v.timeout, v.explain}; }
LockOptions fields_of(LockOptions& v) { return {v.ttl, v.wait, v.value, v.on_lost, v.stop}; }
Event fields_of(Event& v) { return {v.kind, v.item, v.previous, v.expired, v.cursor}; }
WatchOptions fields_of(WatchOptions& v) { return {v.key, v.prefix, v.start, v.end, v.after,
    v.cursor, v.previous, v.only, v.latest, v.bytes_max}; }
EventBatch fields_of(EventBatch& v) { return {v.events, v.revision, v.cursor, v.more, v.timing}; }
EventsRequest fields_of(EventsRequest& v) { return {v.watch, v.wait, v.timeout, v.stop, v.explain,
    v.take}; }
HistorySettings fields_of(HistorySettings& v) { return {v.window, v.bytes_max}; }
HistoryState fields_of(HistoryState& v) { return {v.settings, v.oldest, v.bytes, v.revision,
    v.timing}; }
HistoryRequest fields_of(HistoryRequest& v) { return {v.change, v.timeout, v.explain}; }
Lease fields_of(Lease& v) { return {v.id, v.ttl, v.remaining, v.keys, v.more, v.revision,
    v.replayed, v.timing}; }
LeaseRequest fields_of(LeaseRequest& v) { return {v.action, v.id, v.ttl, v.near, v.idempotency_key,
    v.timeout, v.explain}; }
LockState fields_of(LockState& v) { return {v.name, v.held, v.granted, v.token, v.value, v.ttl,
    v.remaining, v.waiting, v.revision, v.timing, v.replayed}; }
LockRequest fields_of(LockRequest& v) { return {v.action, v.name, v.value, v.ttl, v.wait, v.token,
    v.idempotency_key, v.timeout, v.stop, v.explain}; }
Quota fields_of(Quota& v) { return {v.prefix, v.keys_max, v.bytes_max, v.keys, v.bytes,
    v.settled}; }
Quotas fields_of(Quotas& v) { return {v.quotas, v.revision, v.timing}; }
QuotaRequest fields_of(QuotaRequest& v) { return {v.action, v.prefix, v.keys_max, v.bytes_max,
    v.timeout, v.explain}; }
Compare fields_of(Compare& v) { return {v.key, v.field, v.relation, v.number, v.value, v.scope,
    v.end}; }
TxnOp fields_of(TxnOp& v) { return {v.kind, v.key, v.value, v.by, v.limit, v.return_previous,
    v.lease, v.ttl}; }
TxnOpResult fields_of(TxnOpResult& v) { return {v.kind, v.version, v.created, v.deleted, v.number,
    v.item, v.items, v.more}; }
TxnResult fields_of(TxnResult& v) { return {v.succeeded, v.revision, v.results, v.replayed,
    v.timing}; }
Txn fields_of(Txn& v) { return {v.conditions, v.then, v.otherwise, v.idempotency_key, v.timeout,
    v.fence, v.attempt, v.explain}; }
PrefixUsage fields_of(PrefixUsage& v) { return {v.prefix, v.keys, v.bytes}; }
Usage fields_of(Usage& v) { return {v.total, v.children, v.more, v.revision, v.timing}; }
UsageRequest fields_of(UsageRequest& v) { return {v.prefix, v.limit, v.timeout, v.explain}; }
Lifetime fields_of(Lifetime& v) { return {v.lease, v.ttl}; }
TransactOptions fields_of(TransactOptions& v) { return {v.idempotency_key, v.timeout,
    v.attempts_max, v.fence, v.stop}; }
TransactResult fields_of(TransactResult& v) { return {v.committed, v.revision, v.attempts,
    v.replayed}; }
UpdateResult fields_of(UpdateResult& v) { return {v.value, v.revision, v.attempts, v.replayed}; }
NextOptions fields_of(NextOptions& v) { return {v.wait, v.stop}; }
Allowance fields_of(Allowance& v) { return {v.requests_per_second, v.bytes_per_second,
    v.requests_under_way, v.bytes_under_way, v.waits_under_way}; }
LimitOptions fields_of(LimitOptions& v) { return {v.per_user, v.per_address,
    v.failed_logins_per_second, v.callers_max, v.ipv6_prefix_bits, v.exempt_addresses}; }
TlsOptions fields_of(TlsOptions& v) { return {v.cert, v.key, v.ca}; }
Member fields_of(Member& v) { return {v.id, v.peer}; }
LogLine fields_of(LogLine& v) { return {v.level, v.text, v.event, v.node}; }
ClientDoorLimits fields_of(ClientDoorLimits& v) { return {v.connections_max, v.frame_bytes_max,
    v.in_flight_max, v.bytes_in_flight_max, v.bytes_unsent_max, v.bytes_max, v.hello_timeout,
    v.idle_timeout, v.write_timeout}; }
Options fields_of(Options& v) { return {v.data_dir, v.node_id, v.peer, v.cluster, v.partitions,
    v.replicas, v.http, v.client, v.heartbeat, v.election_timeout, v.lease_drift_ppm,
    v.log_entries_kept, v.log_bytes_kept, v.unflushed_entries_max, v.segment_bytes, v.memory_bytes,
    v.scrub_bytes_per_second, v.snapshot_bytes_per_second, v.key_bytes_max, v.value_bytes_max,
    v.batch_bytes_max, v.batch_operations_max, v.timeout, v.idempotency_window,
    v.idempotency_keys_max, v.client_limits, v.insecure, v.log, v.on_failure, v.feature_level,
    v.history, v.history_bytes_max, v.watch_window, v.watch_bytes_max, v.watchers_max,
    v.slow_request, v.peer_tls, v.client_tls, v.require_client_certificate, v.limits, v.audit}; }
ReplicaView fields_of(ReplicaView& v) { return {v.node, v.match, v.state, v.role, v.diverged}; }
PartitionView fields_of(PartitionView& v) { return {v.id, v.leader, v.term, v.commit, v.applied,
    v.replicas, v.joint, v.wanted}; }
NodeView fields_of(NodeView& v) { return {v.id, v.http, v.peer, v.state, v.membership, v.learner,
    v.client}; }
ClusterView fields_of(ClusterView& v) { return {v.cluster_id, v.node, v.nodes, v.partitions,
    v.epoch, v.change_under_way, v.replicas}; }
NewMember fields_of(NewMember& v) { return {v.id, v.peer, v.learner}; }
MemberChange fields_of(MemberChange& v) { return {v.add, v.remove, v.promote, v.dry_run, v.timeout,
    v.update, v.replicas}; }
PlanPhase fields_of(PlanPhase& v) { return {v.name, v.voters, v.also, v.failures_tolerated}; }
GroupPlan fields_of(GroupPlan& v) { return {v.metadata, v.partition, v.voters_before,
    v.voters_after, v.learners_after, v.phases, v.bytes_to_ship}; }
MemberPlan fields_of(MemberPlan& v) { return {v.change, v.groups, v.bytes_to_ship,
    v.failures_tolerated}; }
StateComparison fields_of(StateComparison& v) { return {v.partition, v.metadata, v.node, v.deep,
    v.heal, v.timeout}; }
StateDifference fields_of(StateDifference& v) { return {v.key, v.revision, v.revision_against}; }
StateReport fields_of(StateReport& v) { return {v.partition, v.metadata, v.node, v.against, v.index,
    v.buckets, v.differing, v.keys, v.healed, v.quarantined, v.sessions}; }
RingView fields_of(RingView& v) { return {v.partition, v.leader, v.nodes}; }
Sample fields_of(Sample& v) { return {v.name, v.labels, v.value, v.type, v.help, v.family}; }
PeerStatus fields_of(PeerStatus& v) { return {v.node, v.address, v.up, v.trouble}; }
ReplicaStatus fields_of(ReplicaStatus& v) { return {v.node, v.votes, v.up, v.behind,
    v.behind_for}; }
LedPartition fields_of(LedPartition& v) { return {v.partition, v.metadata, v.term,
    v.failures_tolerated, v.replicas}; }
DiskStatus fields_of(DiskStatus& v) { return {v.free_bytes, v.total_bytes, v.full, v.database_bytes,
    v.log_bytes}; }
CompactResult fields_of(CompactResult& v) { return {v.bytes_before, v.bytes_after}; }
NodeStatus fields_of(NodeStatus& v) { return {v.node, v.version, v.not_ready, v.draining,
    v.running_for, v.clock_offset, v.disk, v.peers, v.leads, v.leaderless, v.under_way, v.counts,
    v.feature_level, v.feature_level_offered}; }
RetryOptions fields_of(RetryOptions& v) { return {v.burst, v.per_answer, v.per_second}; }
BreakerOptions fields_of(BreakerOptions& v) { return {v.failures, v.after, v.pause_min, v.pause_max,
    v.fail_fast}; }
ClientOptions fields_of(ClientOptions& v) { return {v.read_from, v.sessions, v.timeout,
    v.connect_timeout, v.dial_timeout, v.stall_timeout, v.connections_per_node, v.calls_max,
    v.bytes_max, v.tls, v.token, v.retries, v.breaker}; }
ClientStats fields_of(ClientStats& v) { return {v.calls, v.attempts, v.retries, v.redirects,
    v.unknown, v.dials, v.connections, v.under_way, v.retries_put_off, v.breaks, v.held,
    v.breakers_open}; }
SagaCall fields_of(SagaCall& v) { return {v.id, v.step, v.input, v.results, v.idempotency_key}; }
SagaAnswer fields_of(SagaAnswer& v) { return {v.kind, v.text}; }
SagaStep fields_of(SagaStep& v) { return {v.name, v.run, v.undo}; }
SagaReport fields_of(SagaReport& v) { return {v.id, v.state, v.step, v.reason, v.attempts,
    v.results}; }
SagaEvent fields_of(SagaEvent& v) { return {v.id, v.number, v.step, v.undo, v.answer}; }
SagaOptions fields_of(SagaOptions& v) { return {v.attempts_max, v.pause_min, v.pause_max,
    v.abandoned_after, v.on_step, v.pause}; }
SagaDatabase fields_of(SagaDatabase& v) { return {v.get, v.put, v.remove, v.scan}; }
cairn::http::ServerOptions fields_of(cairn::http::ServerOptions& v) { return {v.listen,
    v.allowed_hosts, v.allowed_origins, v.body_bytes_max, v.head_bytes_max, v.fields_max,
    v.target_bytes_max, v.connections_max, v.pipeline_max, v.buffer_bytes_max, v.list_limit_default,
    v.list_limit_max, v.remove_limit_default, v.head_timeout, v.request_timeout, v.idle_timeout,
    v.write_timeout, v.write_bytes_per_second_min, v.linger_timeout, v.stop_timeout, v.more_metrics,
    v.txn_body_bytes_max, v.watchers_max, v.watch_heartbeat}; }

constexpr bool numbers_of(AuditFailure) { using enum AuditFailure;
  return counts_from(0, {kRefuse, kContinue}); }
static_assert(numbers_of(AuditFailure{}));
constexpr bool numbers_of(Errc) { using enum Errc;
  return counts_from(1, {kBadRequest, kKeyEmpty, kKeyTooLarge, kTooLarge, kCrossPartition,
      kRevisionMismatch, kIdempotencyMismatch, kOverloaded, kNoLeader, kTimeout, kShuttingDown,
      kFenced, kDiskFull, kOutcomeUnknown, kLocked, kAddressInUse, kConfiguration, kCorrupt,
      kNewerFormat, kForeign, kWiped, kIo, kInternal, kChangeUnderWay, kQuorumLost, kUnknownNode,
      kMemberExists, kNotCaughtUp, kUnchanged, kUpgradePending, kTxnConflict, kDuplicateKey,
      kNotANumber, kOutOfRange, kCompacted, kLeaseNotFound, kLockHeld, kLockLost, kStaleToken,
      kCancelled, kUnauthenticated, kForbidden, kQuotaExceeded}); }
static_assert(numbers_of(Errc{}));
constexpr bool numbers_of(Committed) { using enum Committed;
  return counts_from(0, {kNo, kYes, kUnknown, kPartial}); }
static_assert(numbers_of(Committed{}));
constexpr bool numbers_of(Consistency) { using enum Consistency;
  return counts_from(0, {kLinearizable, kLease, kEventual, kCausal, kBounded}); }
static_assert(numbers_of(Consistency{}));
constexpr bool numbers_of(ReadPath) { using enum ReadPath;
  return counts_from(0, {kReadIndex, kLease, kLocal, kPinned, kHistory}); }
static_assert(numbers_of(ReadPath{}));
constexpr bool numbers_of(AuthRequest::Action) { using enum AuthRequest::Action;
  return counts_from(0, {kStatus, kWhoAmI, kInit, kDisable, kRestoreAdmin, kListUsers, kPutUser,
      kAssignRoles, kUnassignRoles, kRemoveUser, kListRoles, kPutRole, kGrant, kRevoke, kRemoveRole,
      kListTokens, kCreateToken, kRevokeToken}); }
static_assert(numbers_of(AuthRequest::Action{}));
constexpr bool numbers_of(Permission) { using enum Permission;
  return counts_from(0, {kInspect, kAdminister}); }
static_assert(numbers_of(Permission{}));
constexpr bool numbers_of(Event::Kind) { using enum Event::Kind;
  return counts_from(0, {kPut, kRemove}); }
static_assert(numbers_of(Event::Kind{}));
constexpr bool numbers_of(LeaseRequest::Action) { using enum LeaseRequest::Action;
  return counts_from(0, {kGrant, kKeepAlive, kInspect, kRevoke}); }
static_assert(numbers_of(LeaseRequest::Action{}));
constexpr bool numbers_of(LockRequest::Action) { using enum LockRequest::Action;
  return counts_from(0, {kAcquire, kRenew, kRelease, kInspect}); }
static_assert(numbers_of(LockRequest::Action{}));
constexpr bool numbers_of(QuotaRequest::Action) { using enum QuotaRequest::Action;
  return counts_from(0, {kList, kSet, kRemove}); }
static_assert(numbers_of(QuotaRequest::Action{}));
constexpr bool numbers_of(Compare::Scope) { using enum Compare::Scope;
  return counts_from(0, {kKey, kPrefix, kRange}); }
static_assert(numbers_of(Compare::Scope{}));
constexpr bool numbers_of(Compare::Field) { using enum Compare::Field;
  return counts_from(0, {kCount, kValue, kVersion, kModRevision, kCreateRevision}); }
static_assert(numbers_of(Compare::Field{}));
constexpr bool numbers_of(Compare::Relation) { using enum Compare::Relation;
  return counts_from(0, {kEqual, kNotEqual, kLess, kLessOrEqual, kGreater, kGreaterOrEqual}); }
static_assert(numbers_of(Compare::Relation{}));
constexpr bool numbers_of(TxnOp::Kind) { using enum TxnOp::Kind;
  return counts_from(0, {kPut, kRemove, kGet, kList, kAdd, kRemovePrefix}); }
static_assert(numbers_of(TxnOp::Kind{}));
constexpr bool numbers_of(LogLine::Level) { using enum LogLine::Level;
  return counts_from(0, {kInfo, kWarning, kError}); }
static_assert(numbers_of(LogLine::Level{}));
constexpr bool numbers_of(Sample::Type) { using enum Sample::Type;
  return counts_from(0, {kCounter, kGauge, kHistogramPart}); }
static_assert(numbers_of(Sample::Type{}));
constexpr bool numbers_of(ReadFrom) { using enum ReadFrom;
  return counts_from(0, {kLeader, kNearest, kRoundRobin}); }
static_assert(numbers_of(ReadFrom{}));
constexpr bool numbers_of(SagaAnswer::Kind) { using enum SagaAnswer::Kind;
  return counts_from(0, {kDone, kFailed, kAgain}); }
static_assert(numbers_of(SagaAnswer::Kind{}));
constexpr bool numbers_of(SagaState) { using enum SagaState;
  return counts_from(0, {kRunning, kUndoing, kDone, kUndone, kStuck}); }
static_assert(numbers_of(SagaState{}));

static_assert(requires(Error& v) {
  v.message(); });
static_assert(requires(Exception& v) {
  v.error(); });
static_assert(requires(Timeout& v) {
  v.over(); v.or_else(a<std::chrono::milliseconds>()); });
static_assert(requires(RevisionSet& v) {
  v.contains(a<Revision>()); });
static_assert(requires(WriteBatch& v) {
  v.put(a<std::string_view>(), a<std::string_view>()); v.remove(a<std::string_view>());
  v.require(a<std::string_view>(), a<Revision>()); v.require_absent(a<std::string_view>());
  v.requirements(); v.operations(); });
static_assert(requires(Secret& v) {
  v.empty(); v.reveal(); });
static_assert(requires(BackupStream& v) {
  v.async_next(a<Callback<std::optional<std::string>>>()); });
static_assert(requires(Lock& v) {
  v.token(); v.fence(); v.held(); v.release(); v.async_release(a<Callback<void>>()); });
static_assert(requires(Compare& v) {
  v.exists(a<std::string>()); v.absent(a<std::string>());
  v.value_is(a<std::string>(), a<std::string>()); v.revision_is(a<std::string>(), a<Revision>());
});
static_assert(requires(TxnOp& v) {
  v.put(a<std::string>(), a<std::string>()); v.remove(a<std::string>()); v.get(a<std::string>());
  v.list(a<std::string>(), a<std::uint32_t>()); v.add(a<std::string>(), a<std::int64_t>());
  v.remove_prefix(a<std::string>()); });
static_assert(requires(Transaction& v) {
  v.get(a<std::string_view>()); v.number(a<std::string_view>());
  v.list(a<std::string_view>(), a<std::optional<std::uint32_t>>());
  v.put(a<std::string_view>(), a<std::string_view>(), a<Lifetime>());
  v.put(a<std::string_view>(), a<std::int64_t>(), a<Lifetime>()); v.remove(a<std::string_view>());
  v.add(a<std::string_view>(), a<std::int64_t>()); v.abort(); });
static_assert(requires(Watch& v) {
  v.next(a<NextOptions>()); v.async_next(a<NextOptions>(), a<Callback<EventBatch>>()); v.cursor();
  v.cancel(); });
static_assert(requires(KeyValue& v) {
  v.put(a<std::string_view>(), a<std::string_view>(), a<WriteOptions>());
  v.remove(a<std::string_view>(), a<WriteOptions>());
  v.write(a<const WriteBatch&>(), a<WriteOptions>());
  v.remove_prefix(a<std::string_view>(), a<RemovePrefixOptions>());
  v.get(a<std::string_view>(), a<ReadOptions>()); v.read(a<std::string_view>(), a<ReadOptions>());
  v.scan(a<ScanOptions>());
  v.for_each(a<ScanOptions>(), a<const std::function<bool (const Item&)>&>()); v.txn(a<Txn>());
  v.transact(a<const TransactFunction&>(), a<TransactOptions>());
  v.update(a<std::string_view>(), a<const UpdateFunction&>(), a<TransactOptions>());
  v.watch(a<WatchOptions>()); v.watch(a<WatchOptions>(), a<Callback<EventBatch>>());
  v.grant_lease(a<std::chrono::milliseconds>(), a<std::string_view>()); v.keep_alive(a<LeaseId>());
  v.inspect_lease(a<LeaseId>()); v.revoke_lease(a<LeaseId>());
  v.lock(a<std::string_view>(), a<LockOptions>()); v.inspect_lock(a<std::string_view>());
  v.history(a<HistoryRequest>()); v.usage(a<UsageRequest>()); v.auth(a<AuthRequest>());
  v.quotas(a<QuotaRequest>()); v.request(a<Request>());
  v.async_put(a<std::string>(), a<std::string>(), a<WriteOptions>(), a<Callback<PutResult>>());
  v.async_remove(a<std::string>(), a<WriteOptions>(), a<Callback<RemoveResult>>());
  v.async_write(a<WriteBatch>(), a<WriteOptions>(), a<Callback<BatchResult>>());
  v.async_remove_prefix(a<std::string>(), a<RemovePrefixOptions>(),
      a<Callback<RemovePrefixResult>>());
  v.async_get(a<std::string>(), a<ReadOptions>(), a<Callback<ReadResult>>());
  v.async_scan(a<ScanOptions>(), a<Callback<ScanResult>>());
  v.async_for_each(a<ScanOptions>(), a<std::function<bool (const Item&)>>(),
      a<Callback<std::uint64_t>>());
  v.async_txn(a<Txn>(), a<Callback<TxnResult>>());
  v.async_transact(a<TransactFunction>(), a<TransactOptions>(), a<Callback<TransactResult>>());
  v.async_update(a<std::string>(), a<UpdateFunction>(), a<TransactOptions>(),
      a<Callback<UpdateResult>>());
  v.async_watch(a<WatchOptions>(), a<Callback<EventBatch>>(), a<Callback<Watch>>());
  v.async_grant_lease(a<std::chrono::milliseconds>(), a<std::string>(), a<Callback<Lease>>());
  v.async_keep_alive(a<LeaseId>(), a<Callback<Lease>>());
  v.async_inspect_lease(a<LeaseId>(), a<Callback<Lease>>());
  v.async_revoke_lease(a<LeaseId>(), a<Callback<Lease>>());
  v.async_lock(a<std::string>(), a<LockOptions>(), a<Callback<Lock>>());
  v.async_inspect_lock(a<std::string>(), a<Callback<LockState>>());
  v.async_history(a<HistoryRequest>(), a<Callback<HistoryState>>());
  v.async_usage(a<UsageRequest>(), a<Callback<Usage>>());
  v.async_auth(a<AuthRequest>(), a<Callback<AuthState>>());
  v.async_quotas(a<QuotaRequest>(), a<Callback<Quotas>>());
  v.async_request(a<Request>(), a<Callback<Reply>>()); v.now();
  v.sleep(a<std::chrono::microseconds>());
  v.async_sleep(a<std::chrono::microseconds>(), a<Callback<void>>()); });
static_assert(requires(TlsOptions& v) {
  v.given(); });
static_assert(requires(TestCluster& v) {
  v.start(a<std::size_t>(), a<const std::function<void (Options&)>&>()); v.size();
  v.node(a<std::uint64_t>()); v.client_endpoints(); v.running(a<std::uint64_t>());
  v.stop(a<std::uint64_t>()); v.restart(a<std::uint64_t>());
  v.wait_ready(a<std::chrono::milliseconds>()); });
static_assert(requires(Snapshot& v) {
  v.get(a<std::string_view>()); v.scan(a<const ScanOptions&>()); });
static_assert(requires(Store& v) {
  v.open(a<Options>()); v.as(a<Credentials>()); v.permits(a<Permission>());
  v.snapshot(a<ReadOptions>()); v.backup(a<const std::function<bool (std::string_view)>&>());
  v.async_backup(a<Callback<std::shared_ptr<BackupStream>>>()); v.change_members(a<MemberChange>());
  v.promote(a<std::uint64_t>(), a<Timeout>());
  v.move_leader(a<std::uint32_t>(), a<std::uint64_t>(), a<Timeout>());
  v.compare_states(a<const StateComparison&>());
  v.async_compare_states(a<const StateComparison&>(), a<Callback<StateReport>>());
  v.async_change_members(a<MemberChange>(), a<Callback<MemberPlan>>());
  v.async_move_leader(a<std::uint32_t>(), a<std::uint64_t>(), a<Timeout>(),
      a<Callback<std::uint64_t>>());
  v.wait_ready(a<std::chrono::milliseconds>()); v.not_ready_reasons(); v.cluster();
  v.async_cluster(a<std::chrono::milliseconds>(), a<Callback<ClusterView>>());
  v.ring(a<std::string_view>()); v.metrics(); v.status(); v.slow_requests(); v.options();
  v.node_id(); v.drain(a<bool>()); v.compact(); v.async_compact(a<Callback<CompactResult>>());
  v.set_log_level(a<LogLine::Level>()); v.log_level(); v.stop(); });
static_assert(requires(Client& v) {
  v.connect(a<std::vector<std::string>>(), a<ClientOptions>()); v.stats(); v.stop(); });
static_assert(requires(SagaAnswer& v) {
  v.done(a<std::string>()); v.failed(a<std::string>()); v.again(a<std::string>()); });
static_assert(requires(Saga& v) {
  v.run(a<std::string_view>(), a<std::string_view>()); v.take_over(); v.unfinished();
  v.retry(a<std::string_view>()); v.settle(a<std::string_view>()); v.forget(a<std::string_view>());
});
static_assert(requires(cairn::http::Server& v) {
  v.start(a<kv::Store&>(), a<cairn::http::ServerOptions>()); v.port(); v.address(); v.stop(); });
// clang-format on

}  // namespace cairn::kv::released
