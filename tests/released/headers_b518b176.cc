// What the public C++ interface of b518b176 adds to that of 02a2d591. This file must go on
// compiling as it is: each struct keeps its fields in their order, and each function its type.
#include <cairn/kv/backup_schedule.h>
#include <cairn/kv/driver.h>
#include <cairn/kv/restore.h>
#include <cairn/kv/store.h>

#include "tests/released/record.h"
#include "tests/released/signature.h"

namespace cairn::kv::released::eighth {

using namespace signature;

// clang-format off
BackupPlan fields_of(BackupPlan& v) { return {v.dir, v.every, v.keep, v.changes_every, v.ship,
    v.unshipped_bytes_max, v.destination, v.stop_timeout}; }
BackupHandle fields_of(BackupHandle& v) { return {v.node, v.handle, v.revision, v.timing, v.file,
    v.bytes}; }
BeginBackupRequest fields_of(BeginBackupRequest& v) { return {v.node, v.timeout, v.explain,
    v.by_schedule}; }
BackupStatus fields_of(BackupStatus& v) { return {v.taken_ms, v.node, v.file, v.bytes, v.writer,
    v.version, v.first_due_ms, v.written_ms, v.auth_revision, v.auth_ms}; }
HistoryMark fields_of(HistoryMark& v) { return {v.revision, v.digest}; }
ChangeBackupStatus fields_of(ChangeBackupStatus& v) { return {v.version, v.cluster, v.writer,
    v.destination, v.shipped_upto, v.quiet_upto, v.complete_ms, v.needs_full_backup,
    v.has_access_control, v.began, v.broke, v.saved, v.seen, v.shipped_digest, v.is_stuck}; }
LockState fields_of(LockState& v) { return {v.name, v.held, v.granted, v.token, v.value, v.ttl,
    v.remaining, v.waiting, v.revision, v.timing, v.replayed, v.waiters, v.in_doubt}; }
RestoreOptions fields_of(RestoreOptions& v) { return {v.backup, v.data_dir, v.node_id, v.cluster,
    v.replicas, v.token, v.revisions_past, v.end_locks, v.at, v.without_users, v.partitions,
    v.by_time, v.up_to_hole, v.allow_open, v.leased_ttl, v.skip_leased, v.history}; }
BackupFolderReport fields_of(BackupFolderReport& v) { return {v.cluster_id, v.backups,
    v.change_files, v.spans, v.holes, v.damaged, v.notes, v.history, v.own}; }

constexpr bool numbers_of(ErrorReason) { using enum ErrorReason;
  return counts_from(0, {kNone, kKeysMoved, kPinGone, kUndecided, kCompressedFile, kMergeBacklog,
      kStopped}); }
static_assert(numbers_of(ErrorReason{}));

static_assert(requires(const HistoryMark& v) { v == v; verify_backup_histories("a"); });
// clang-format on

static_assert(has_type<Method<BackupSchedule, Result<void>(std::chrono::milliseconds)>>(
    &BackupSchedule::flush));
static_assert(
    has_type<Method<Driver, std::shared_ptr<Driver>(const std::stop_token&)>>(&Driver::stoppable));
static_assert(
    has_type<Function<Result<std::vector<BackupFolderReport>>(const StringArg&, const Progress&)>>(
        &verify_backup_histories));

}  // namespace cairn::kv::released::eighth
