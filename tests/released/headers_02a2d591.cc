// What the public C++ interface of 02a2d591 adds to that of fa13db68. This file must go on
// compiling as it is: each struct keeps its fields in their order, and each function its type.
#include <cairn/kv/async.h>
#include <cairn/kv/backup_schedule.h>
#include <cairn/kv/restore.h>
#include <cairn/kv/store.h>

#include <boost/asio/deferred.hpp>

#include "tests/released/record.h"
#include "tests/released/signature.h"

namespace cairn::kv::released::seventh {

using namespace signature;

// clang-format off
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
    v.leader_node, v.leader_zone, v.replace_after, v.create_if_missing, v.value_file_threshold,
    v.etcd_advertise, v.name_kvd_flags, v.caller_syncs, v.stop_flush_wait}; }
ScanOptions fields_of(ScanOptions& v) { return {v.prefix, v.start, v.end, v.limit, v.reverse,
    v.keys_only, v.count_only, v.cursor, v.read, v.allow_changes, v.delimiter}; }
ScanResult fields_of(ScanResult& v) { return {v.items, v.next, v.count, v.revision, v.served,
    v.timing, v.filtered, v.prefixes}; }
ConfigState fields_of(ConfigState& v) { return {v.versions, v.settings, v.changed, v.backup,
    v.revision, v.timing, v.history, v.changes}; }
RestoreOptions fields_of(RestoreOptions& v) { return {v.backup, v.data_dir, v.node_id, v.cluster,
    v.replicas, v.token, v.revisions_past, v.end_locks, v.at, v.without_users, v.partitions,
    v.by_time, v.up_to_hole, v.allow_open, v.leased_ttl, v.skip_leased}; }
Restored fields_of(Restored& v) { return {v.cluster_id, v.partitions, v.partitions_here, v.items,
    v.revision, v.locks_held, v.lock_names, v.losses, v.full_backup, v.reached, v.changes, v.notes};
    }
RewindLosses fields_of(RewindLosses& v) { return {v.of_ended_leases, v.of_unknown_ttl,
    v.of_later_leases}; }
NodeStatus fields_of(NodeStatus& v) { return {v.node, v.version, v.not_ready, v.draining,
    v.running_for, v.clock_offset, v.disk, v.peers, v.leads, v.leaderless, v.under_way, v.counts,
    v.feature_level, v.feature_level_offered, v.warnings, v.revision, v.timing, v.backup,
    v.backup_age, v.serves_etcd, v.healing, v.saves_changes, v.backup_lag}; }
BackupPlan fields_of(BackupPlan& v) { return {v.dir, v.every, v.keep, v.changes_every, v.ship,
    v.unshipped_bytes_max, v.destination}; }
ChangeBackupStatus fields_of(ChangeBackupStatus& v) { return {v.version, v.cluster, v.writer,
    v.destination, v.shipped_upto, v.quiet_upto, v.complete_ms, v.needs_full_backup,
    v.has_access_control}; }
RevisionSpan fields_of(RevisionSpan& v) { return {v.from, v.to}; }
BackupFolderReport fields_of(BackupFolderReport& v) { return {v.cluster_id, v.backups,
    v.change_files, v.spans, v.holes, v.damaged, v.notes}; }

static_assert(requires(Store& v, Follower& follower, const boost::asio::deferred_t& token) {
  async_follow(v, {.prefix = "a"}, a<FollowCallbacks>(), token); async_sync(follower, {}, token);
  async_list_leases(v, token); async_list_leases(v, {.limit = 1}, token);
  async_wait_ready(v, {}, token); async_change_members(v, a<MemberChange>(), token);
  async_wait_for_replicas(v, 3, token); async_wait_for_replicas(v, 3, {}, token);
  async_scan(v, {.delimiter = "/"}, token); BackupSchedule(v, {}); verify_backup_folder("a"); });
// clang-format on

static_assert(
    has_type<Method<BackupSchedule, Result<void>(BackupPlan)>>(&BackupSchedule::set_plan));
static_assert(has_type<Method<BackupSchedule, void()>>(&BackupSchedule::request_stop));
static_assert(has_type<Method<Store, void(std::chrono::milliseconds, Callback<void>)>>(
    &Store::async_wait_ready));
static_assert(has_type<Function<Result<BackupFolderReport>(const StringArg&, const Progress&)>>(
    &verify_backup_folder));

}  // namespace cairn::kv::released::seventh
