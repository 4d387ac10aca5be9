// The node's side of the scheduled backups, which kv/store/scheduled_backups writes on another
// thread. It gives the schedule the two replicated records, BackupStatus and ChangeBackupStatus,
// queues the callers of `kvctl backup --now`, and reports the age and the lag of the backups.
//
// A node claims the next backup by a compare-and-swap of BackupStatus. While a disk is full, that
// record cannot be written, and there would be no backups at all. So the leader of partition 0 may
// then claim one alone, and keeps the status in memory.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/backup_stream.h"
#include "cairn/kv/status.h"
#include "kv/cluster/membership.h"
#include "kv/node/access/policy_copy.h"
#include "kv/node/hosting/disk/disk_monitor.h"
#include "kv/node/hosting/disk/stall_monitor.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/service/settings/change_backup.h"
#include "kv/node/service/settings/config_service.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class BackupLedger {
 public:
  struct Needs {
    const Lifecycle& life;
    NodeRuntime& runtime;
    const StallMonitor& stalls;
    const Membership& membership;
    PolicyCopy& policy;
    ConfigService& config;
    NodeStorage& storage;
    const ReplicaSet& replicas;
    const Routes& routes;
    const DiskGuard& disk;
    const DiskMonitor& disk_monitor;
  };

  explicit BackupLedger(const Needs& needs) : needs_(needs) {}

  /// Records the backup interval (0 without a schedule) and this node's failed attempts. `failure`
  /// is empty unless the last attempt failed.
  void set_schedule(std::chrono::milliseconds every, std::uint64_t failures, std::string failure);
  [[nodiscard]] BackupStatus status() const;
  /// Says whether the last backup is at least `time` old, or there is none. While the cluster's
  /// date is in doubt, this counts only the time that this node has itself seen pass.
  [[nodiscard]] bool is_older_than(std::chrono::milliseconds time) const;
  /// Replaces the replicated BackupStatus by compare-and-swap: `next.version` must be the current
  /// version, or the call fails with kRevisionMismatch. The schedule renews its claim by this call.
  /// So it also fails on a stalled node, whose claim then expires and passes to another node.
  void replace(const BackupStatus& next, Callback<void> done);

  /// Has this node's schedule take a full backup, and calls `done` once that is shipped.
  void order_backup(Timeout timeout, Callback<BackupHandle> done);
  /// Answers the callers of order_backup() whose numbers are at most `upto`, with the backup that
  /// was made or its error. Callers are numbered in the order of their arrival. `upto` is the
  /// number of the newest one who was waiting when the backup began (BackupView::order), since the
  /// backup may lack the writes of later ones.
  void answer_orders(std::uint64_t upto, const Result<BackupStatus>& made);

  [[nodiscard]] BackupView view();
  /// Replaces the replicated status of the continuous backup, by compare-and-swap like replace().
  void replace_changes(ChangeBackupStatus next, Callback<void> done);
  void report_changes(ChangeBackupReport report);
  void report_hole(std::string text);
  /// Says whether a replica here has a change above the revision, or may lack an acknowledged one.
  [[nodiscard]] bool has_changes_after(Revision revision) const;
  void log(LogLine line) { runtime_.write(std::move(line)); }

  void add_status(NodeStatus& out) const;
  void add_metrics(Samples& out) const;

 private:
  struct Order {
    std::uint64_t number = 0;
    Micros deadline{0};
    Callback<BackupHandle> done;
  };

  [[nodiscard]] std::optional<Error> refuse_work() const;
  [[nodiscard]] std::optional<Error> refuse_orders() const;
  /// Fails the calls of order_backup() that have timed out, or that this node can no longer serve.
  /// It runs on a timer of the node, so callers get an answer even if the schedule's thread hangs.
  void watch_orders();
  /// Says whether a replica on this node has a change above the revision up to which the replicated
  /// status says that changes are shipped, or whether that cannot be ruled out.
  [[nodiscard]] bool has_unshipped_changes() const;
  /// Returns a warning if the settings keep watch events too briefly. The continuous backup reads
  /// those events, and gets a hole if they expire during a restart or a takeover.
  [[nodiscard]] std::string setting_warning() const;
  void add_change_status(NodeStatus& out) const;
  /// Returns the age of the oldest write that is not shipped.
  [[nodiscard]] std::chrono::milliseconds change_lag() const;
  /// Says whether this node has the replicated status of the backups, or leads the partition that
  /// stores it. Until then, knowing of no backup does not mean that there is none.
  [[nodiscard]] bool is_informed() const;
  /// Returns the date at which the first backup was due, from which it counts as overdue. If that
  /// were this process's start, restarts could hide that every attempt fails. So the first node to
  /// claim a backup records in the replicated status when its schedule started.
  [[nodiscard]] std::uint64_t first_due_ms() const;
  /// Returns the age of the last backup, or before the first backup the time since first_due_ms().
  [[nodiscard]] std::chrono::milliseconds age() const;
  /// Returns the time since the date, which is negative for a date in the future.
  [[nodiscard]] std::chrono::milliseconds time_since(std::uint64_t date_ms) const;

  const Needs needs_;
  const Lifecycle& life_ = needs_.life;
  NodeRuntime& runtime_ = needs_.runtime;
  ConfigService& config_ = needs_.config;
  std::vector<Order> orders_;  // oldest first
  bool watches_orders_ = false;
  std::optional<BackupStatus> unshared_;
  std::chrono::milliseconds every_{0};
  Micros scheduled_at_{0};
  /// Caches the last date given to time_since() with its time on the monotonic clock, so that each
  /// date is compared with the cluster's wall clock only once.
  mutable std::optional<std::pair<std::uint64_t, Micros>> dated_;
  /// The date of the last backup, and the time on the monotonic clock at which this node learnt it.
  mutable std::optional<std::pair<std::uint64_t, Micros>> known_;
  std::uint64_t failures_ = 0;
  std::string failure_;
  ChangeBackupReport changes_;
  Micros changes_since_{0}, hole_at_{0};
  std::uint64_t holes_ = 0;
  std::string hole_, setting_warning_;
  std::uint64_t all_shipped_ms_ = 0;  // when has_unshipped_changes() was last seen to be false
};

}  // namespace cairn::kv
