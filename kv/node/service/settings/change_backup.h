// The messages between a node and its backup schedule (kv/store/scheduled_backups). The schedule
// runs on another thread and may not touch the node's state, so they exchange these copies.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "cairn/kv/config.h"

namespace cairn::kv {

/// What the schedule needs to know of the node and the cluster. It gets a new copy at each step.
struct BackupView {
  BackupStatus full{};
  ChangeBackupStatus changes{};
  std::uint64_t cluster = 0;  // 0 while the node does not run
  std::uint64_t node = 0;
  std::uint64_t date_ms = 0;
  std::uint64_t auth_revision = 0;
  /// The number of the newest caller of `kvctl backup --now` who waits for a backup, or 0.
  std::uint64_t order = 0;
  std::uint64_t disk_full_below = 0, database_bytes = 0;
  bool works = false;  // The node has neither failed nor stopped.
  bool has_peers = false;
  bool has_access_control = false;
};

/// The state of the continuous backup on this node, for its status and its metrics.
struct ChangeBackupReport {
  std::chrono::milliseconds every{0};  // 0: continuous backup is off
  std::uint64_t oldest_ms = 0;         // the date of the oldest unshipped write, or 0
  std::string problem{};
};

}  // namespace cairn::kv
