// What the public C++ interface of 63f4cf4a adds to that of 7eaad2bf. This file must go on
// compiling as it is: each struct keeps its fields in their order, each enumerator its number, and
// each function its arguments.
#include <cairn/http/option_ranges.h>
#include <cairn/http/server.h>
#include <cairn/kv/auth.h>
#include <cairn/kv/config.h>
#include <cairn/kv/driver.h>
#include <cairn/kv/error.h>
#include <cairn/kv/follower.h>
#include <cairn/kv/item.h>
#include <cairn/kv/iterator.h>
#include <cairn/kv/key_value.h>
#include <cairn/kv/members.h>
#include <cairn/kv/option_ranges.h>
#include <cairn/kv/options.h>
#include <cairn/kv/ordered_key.h>
#include <cairn/kv/ranges.h>
#include <cairn/kv/restore.h>
#include <cairn/kv/status.h>
#include <cairn/kv/store.h>
#include <cairn/kv/txn.h>

#include <ranges>

#include "tests/released/record.h"

namespace cairn::kv::released::fourth {

// clang-format off
Credentials fields_of(Credentials& v) { return {v.token, v.certificate_name, v.address, v.user}; }
ReadOptions fields_of(ReadOptions& v) { return {v.consistency, v.min_revision, v.timeout, v.max_age,
    v.revision, v.fence, v.explain, v.by_time}; }
WriteOptions fields_of(WriteOptions& v) { return {v.if_absent, v.if_revision, v.return_previous,
    v.idempotency_key, v.timeout, v.require_revision, v.require_revision_in, v.lease, v.ttl,
    v.fence, v.explain, v.min_revision}; }
ScanOptions fields_of(ScanOptions& v) { return {v.prefix, v.start, v.end, v.limit, v.reverse,
    v.keys_only, v.count_only, v.cursor, v.read, v.allow_changes}; }
RemovePrefixOptions fields_of(RemovePrefixOptions& v) { return {v.limit, v.cursor, v.timeout,
    v.idempotency_key, v.explain, v.fence, v.min_revision}; }
Txn fields_of(Txn& v) { return {v.conditions, v.then, v.otherwise, v.idempotency_key, v.timeout,
    v.fence, v.attempt, v.explain, v.min_revision}; }
RangeTxn fields_of(RangeTxn& v) { return {v.conditions, v.then, v.otherwise, v.timeout, v.explain,
    v.eventual}; }
NodeView fields_of(NodeView& v) { return {v.id, v.http, v.peer, v.state, v.membership, v.learner,
    v.client, v.etcd, v.zone, v.vacated}; }
MemberPlan fields_of(MemberPlan& v) { return {v.change, v.groups, v.bytes_to_ship,
    v.failures_tolerated, v.revision, v.timing, v.warnings}; }
ReshardPlan fields_of(ReshardPlan& v) { return {v.change, v.from, v.to, v.moves, v.bytes,
    v.duration, v.revision, v.timing, v.disks, v.warnings}; }
PeerStatus fields_of(PeerStatus& v) { return {v.node, v.address, v.up, v.trouble, v.round_trip}; }
NodeStatus fields_of(NodeStatus& v) { return {v.node, v.version, v.not_ready, v.draining,
    v.running_for, v.clock_offset, v.disk, v.peers, v.leads, v.leaderless, v.under_way, v.counts,
    v.feature_level, v.feature_level_offered, v.warnings, v.revision, v.timing, v.backup,
    v.backup_age, v.serves_etcd, v.healing}; }
Options fields_of(Options& v) { return {v.data_dir, v.node_id, v.peer, v.cluster, v.partitions,
    v.replicas, v.http, v.client, v.heartbeat, v.election_timeout, v.lease_drift_ppm,
    v.log_entries_kept, v.log_bytes_kept, v.unflushed_entries_max, v.segment_bytes, v.memory_bytes,
    v.scrub_bytes_per_second, v.snapshot_bytes_per_second, v.key_bytes_max, v.value_bytes_max,
    v.batch_bytes_max, v.batch_operations_max, v.timeout, v.idempotency_window,
    v.idempotency_keys_max, v.client_limits, v.insecure, v.log, v.on_failure, v.feature_level,
    v.history, v.history_bytes_max, v.watch_window, v.watch_bytes_max, v.watchers_max,
    v.slow_request, v.peer_tls, v.client_tls, v.require_client_certificate, v.limits, v.audit,
    v.peer_tls_mode, v.client_tls_mode, v.awaits_access_control, v.compress, v.callback_executor,
    v.on_change, v.tracing, v.config_handler, v.etcd, v.zone, v.storage_bytes_max, v.storage,
    v.leader_node, v.leader_zone, v.replace_after}; }
cairn::http::ServerOptions fields_of(cairn::http::ServerOptions& v) { return {v.listen,
    v.allowed_hosts, v.allowed_origins, v.body_bytes_max, v.head_bytes_max, v.fields_max,
    v.target_bytes_max, v.connections_max, v.pipeline_max, v.buffer_bytes_max, v.list_limit_default,
    v.list_limit_max, v.remove_limit_default, v.head_timeout, v.request_timeout, v.idle_timeout,
    v.write_timeout, v.write_bytes_per_second_min, v.linger_timeout, v.stop_timeout, v.more_metrics,
    v.txn_body_bytes_max, v.watchers_max, v.watch_heartbeat, v.ui, v.io_threads}; }
DiskPlan fields_of(DiskPlan& v) { return {v.node, v.needed_bytes, v.room_bytes}; }
HealingStatus fields_of(HealingStatus& v) { return {v.node, v.state, v.due_in, v.text}; }
FollowOptions fields_of(FollowOptions& v) { return {v.key, v.prefix, v.start, v.end, v.bytes_max}; }
FollowCallbacks fields_of(FollowCallbacks& v) { return {v.reset, v.apply}; }
FollowerStatus fields_of(FollowerStatus& v) { return {v.loaded, v.revision, v.loads}; }
IteratorOptions fields_of(IteratorOptions& v) { return {v.prefix, v.start, v.end, v.keys_only}; }
Iterator::Entry fields_of(Iterator::Entry& v) { return {v.key, v.value}; }
RestoreOptions fields_of(RestoreOptions& v) { return {v.backup, v.data_dir, v.node_id, v.cluster,
    v.replicas, v.token, v.revisions_past, v.end_locks, v.at, v.without_users, v.partitions,
    v.by_time}; }
RewindLosses fields_of(RewindLosses& v) { return {v.of_ended_leases, v.of_unknown_ttl}; }
Restored fields_of(Restored& v) { return {v.cluster_id, v.partitions, v.partitions_here, v.items,
    v.revision, v.locks_held, v.lock_names, v.losses}; }
BackupReport fields_of(BackupReport& v) { return {v.cluster_id, v.backup_id, v.partitions, v.items,
    v.bytes, v.revision, v.has_copies}; }
Finding fields_of(Finding& v) { return {v.file, v.offset, v.what, v.advice}; }
VerifiedGroup fields_of(VerifiedGroup& v) { return {v.group, v.applied, v.last, v.entries,
    v.digest}; }
DirectoryReport fields_of(DirectoryReport& v) { return {v.node, v.cluster, v.tables, v.bytes,
    v.groups, v.notes, v.findings}; }

constexpr bool numbers_of(ErrorReason) { using enum ErrorReason;
  return counts_from(0, {kNone, kKeysMoved, kPinGone, kUndecided, kCompressedFile}); }
static_assert(numbers_of(ErrorReason{}));
constexpr bool numbers_of(Storage) { using enum Storage;
  return counts_from(0, {kDurable, kMemory, kBackgroundSync}); }
static_assert(numbers_of(Storage{}));

static_assert(requires(Error& v) {
  v.reason; a<Error>().because(a<ErrorReason>()); a<std::ostream&>() << a<Errc>(); });
static_assert(requires(ConfigHandler& v) {
  v.add_warnings(a<std::vector<NodeWarning>&>()); });
static_assert(requires(Driver& v) {
  v.retry_turns(); });
static_assert(requires(KeyValue& v) {
  v.follow(a<FollowOptions>(), a<FollowCallbacks>());
  v.async_follow(a<FollowOptions>(), a<FollowCallbacks>(), a<Callback<Follower>>()); });
static_assert(requires(Follower& v) {
  Follower(); v = a<Follower>(); v.sync(); v.sync(a<Timeout>()); v.wait_for(a<Revision>());
  v.wait_for(a<Revision>(), a<Timeout>()); v.async_sync(a<Timeout>(), a<Callback<Revision>>());
  v.async_wait_for(a<Revision>(), a<Timeout>(), a<Callback<Revision>>());
  a<const Follower&>().status(); v.cancel(); });
static_assert(requires(Store& v) {
  v.flush(); });
static_assert(requires(const Snapshot& v) {
  v.iterator(); v.iterator(a<IteratorOptions>()); });
static_assert(requires(Iterator& v, const Iterator& c) {
  v = a<Iterator>(); v.seek(a<std::string_view>()); v.seek_first(); v.seek_last(); v.next();
  v.prev(); c.valid(); c.status(); c.key(); c.value(); c.item(); });
static_assert(std::ranges::input_range<Iterator>);
static_assert(requires(OrderedKey& v) {
  OrderedKey(); OrderedKey(a<std::string_view>());
  v.add(a<std::string_view>()).add(a<std::int64_t>()).add(a<std::uint64_t>()).add(a<int>()).str();
  a<std::function<void (std::string)>>()(v); a<std::function<void (std::string_view)>>()(v);
  read_ordered_key<std::string, std::int64_t>(a<std::string_view>());
  read_ordered_key<std::uint64_t>(a<std::string_view>(), a<std::string_view>()); });
static_assert(requires(const RestoreOptions& options, const std::string& path, const Progress& p) {
  restore(options); restore(options, p); verify_backup(path); verify_backup(path, p);
  verify_directory(path); p(a<std::uint64_t>(), a<std::uint64_t>()); });
static_assert(requires {
  option_ranges::kReplaceAfter; cairn::http::option_ranges::kIoThreads; });
// clang-format on

}  // namespace cairn::kv::released::fourth
