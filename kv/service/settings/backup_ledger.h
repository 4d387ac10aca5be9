// What a node knows and reports of the cluster's scheduled backups. The program writes them
// (tools/kvd/backup_schedule.h). Nodes take turns by replacing one replicated BackupStatus.
//
// Below feature level 5, and while a disk is full, that record cannot be written. Only the leader
// of partition 0 then gets a turn, and it keeps the status in memory.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/status.h"
#include "kv/node/disk/stall_monitor.h"
#include "kv/node/runtime/samples.h"
#include "kv/service/settings/config_service.h"

namespace cairn::kv {

/// Only the event loop uses it.
class BackupLedger {
 public:
  BackupLedger(const Lifecycle& life, const NodeRuntime& runtime, const StallMonitor& stalls,
               ConfigService& config)
      : life_(life), runtime_(runtime), stalls_(stalls), config_(config) {}

  /// `every` is 0 without a schedule. `failure` is empty unless this node's last attempt failed.
  void set_schedule(std::chrono::milliseconds every, std::uint64_t failures, std::string failure);
  [[nodiscard]] BackupStatus status() const;
  /// Says whether the last backup is at least so old, or there is none. While the date is in doubt,
  /// only the time counts that this node has itself seen pass.
  [[nodiscard]] bool is_older_than(std::chrono::milliseconds time) const;
  /// `next.version` is that of the status which it replaces. Fails with kRevisionMismatch if
  /// another node came first. A stalled node fails too, so that its turn runs out.
  void replace(const BackupStatus& next, Callback<void> done);

  void add_status(NodeStatus& out) const;
  void add_metrics(Samples& out) const;

 private:
  /// Says whether this node would know of a backup that any node has written.
  [[nodiscard]] bool is_informed() const;
  /// The first node that takes a turn records when it got its schedule, so no restart hides that
  /// every attempt fails.
  [[nodiscard]] std::uint64_t first_due_ms() const;
  /// Before the first backup it counts from first_due_ms().
  [[nodiscard]] std::chrono::milliseconds age() const;
  /// It is negative for a date of the future.
  [[nodiscard]] std::chrono::milliseconds time_since(std::uint64_t date_ms) const;

  const Lifecycle& life_;
  const NodeRuntime& runtime_;
  const StallMonitor& stalls_;
  ConfigService& config_;
  std::optional<BackupStatus> unshared_;
  std::chrono::milliseconds every_{0};
  Micros scheduled_at_{0};
  /// A date is compared with the cluster's only once. From then on the monotonic clock counts.
  mutable std::optional<std::pair<std::uint64_t, Micros>> dated_;
  /// The date of the last backup, and since when this node has known of it.
  mutable std::optional<std::pair<std::uint64_t, Micros>> known_;
  std::uint64_t failures_ = 0;
  std::string failure_;
};

}  // namespace cairn::kv
