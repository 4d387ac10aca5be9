// What a node knows and reports of the cluster's scheduled backups, which the program writes
// (kv/schedule). A node claims the next backup by replacing the one replicated
// BackupStatus.
//
// Below feature level 5, and while a disk is full, that record cannot be written. Only the leader
// of partition 0 can then claim a backup, and it keeps the status in memory.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/status.h"
#include "kv/access/policy_copy.h"
#include "kv/cluster/membership.h"
#include "kv/node/disk/stall_monitor.h"
#include "kv/node/runtime/samples.h"
#include "kv/service/settings/change_backup.h"
#include "kv/service/settings/config_service.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class BackupLedger {
 public:
  BackupLedger(const Lifecycle& life, NodeRuntime& runtime, const StallMonitor& stalls,
               const Membership& membership, PolicyCopy& policy, ConfigService& config)
      : life_(life),
        runtime_(runtime),
        stalls_(stalls),
        membership_(membership),
        policy_(policy),
        config_(config) {}

  /// Records the backup interval (0 without a schedule) and this node's failed attempts. `failure`
  /// is empty unless the last attempt failed.
  void set_schedule(std::chrono::milliseconds every, std::uint64_t failures, std::string failure);
  [[nodiscard]] BackupStatus status() const;
  /// Says whether the last backup is at least `time` old, or there is none. While the cluster's
  /// date is in doubt, this counts only the time that this node has itself seen pass.
  [[nodiscard]] bool is_older_than(std::chrono::milliseconds time) const;
  /// Replaces the status by compare-and-swap: `next.version` must be the current version, or the
  /// call fails with kRevisionMismatch. It also fails on a stalled node, so that the node's claim
  /// on the next backup expires.
  void replace(const BackupStatus& next, Callback<void> done);

  [[nodiscard]] ChangeBackupView change_view();
  /// Like replace(), for the state of the continuous backup.
  void replace_changes(ChangeBackupStatus next, Callback<void> done);
  void report_changes(ChangeBackupReport report);
  void report_hole(std::string text);
  void log(LogLine line) { runtime_.write(std::move(line)); }

  void add_status(NodeStatus& out) const;
  void add_metrics(Samples& out) const;

 private:
  void add_change_status(NodeStatus& out) const;
  /// Returns the age of the oldest write that is not shipped.
  [[nodiscard]] std::chrono::milliseconds change_lag() const;
  /// Says whether this node would know of a backup that any node has written.
  [[nodiscard]] bool is_informed() const;
  /// Returns the date at which the first backup was due. The first node to claim a backup records
  /// when it got its schedule, so that a restart cannot hide that every attempt fails.
  [[nodiscard]] std::uint64_t first_due_ms() const;
  /// Returns the age of the last backup, or before the first backup the time since first_due_ms().
  [[nodiscard]] std::chrono::milliseconds age() const;
  /// Returns the time since the date, which is negative for a date in the future.
  [[nodiscard]] std::chrono::milliseconds time_since(std::uint64_t date_ms) const;

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const StallMonitor& stalls_;
  const Membership& membership_;
  PolicyCopy& policy_;
  ConfigService& config_;
  std::optional<BackupStatus> unshared_;
  std::chrono::milliseconds every_{0};
  Micros scheduled_at_{0};
  /// Caches the last date given to time_since() with its time on the monotonic clock, so that each
  /// date is compared with the cluster's wall clock only once.
  mutable std::optional<std::pair<std::uint64_t, Micros>> dated_;
  /// The date of the last backup, and since when this node has known of it.
  mutable std::optional<std::pair<std::uint64_t, Micros>> known_;
  std::uint64_t failures_ = 0;
  std::string failure_;
  ChangeBackupReport changes_;
  Micros changes_since_{0}, hole_at_{0};
  std::uint64_t holes_ = 0;
  std::string hole_;
};

}  // namespace cairn::kv
