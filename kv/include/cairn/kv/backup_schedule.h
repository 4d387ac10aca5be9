// Full backups on a schedule, and continuous backup of the changes between them (docs/backups.md).
//
//   cairn::kv::BackupSchedule backups(store, {.dir = "b", .changes_every = 10s, .ship = upload});
//
// In a cluster, give each node a schedule. One node does the work, and another takes over if it
// fails. Failures show in the store's log, status and metrics.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "cairn/kv/store.h"

namespace cairn::kv {

struct BackupPlan {
  std::string dir{};                                         // empty: this node writes no backups
  std::chrono::milliseconds every = std::chrono::hours{24};  // between full backups; 1 s to a year
  std::uint32_t keep = 7;  // the full backups that stay in `dir`, with the changes since the oldest
  /// The time between files of changes, up to a day. With 0 only full backups are written.
  std::chrono::milliseconds changes_every{0};
  /// Copies or moves a verified file elsewhere. After an error or an exception the file is offered
  /// again. It may run for a full backup and a change file at once, on threads of the schedule, and
  /// must return soon after a stop is requested.
  std::function<Result<void>(const std::string& path, std::stop_token stop)> ship{};
  /// No further changes are saved while this many bytes of them wait for `ship`.
  std::uint64_t unshipped_bytes_max = std::uint64_t{1} << 30;
  /// Names the place that `ship` copies to. When it changes, a full backup is sent there at once.
  std::string destination{};
};

/// A BackupSchedule is thread-safe. Its store must outlive it, and must not be moved meanwhile.
class BackupSchedule {
 public:
  /// With an invalid plan nothing is written, and the store's log and status say why.
  BackupSchedule(Store& store, BackupPlan plan);
  /// Requests a stop and waits for it. The next schedule ships the changes that are left.
  ~BackupSchedule();
  BackupSchedule(const BackupSchedule&) = delete;
  BackupSchedule& operator=(const BackupSchedule&) = delete;

  /// Replaces the plan, except for a full backup that is running. An invalid plan is refused with
  /// kConfiguration.
  [[nodiscard]] Result<void> set_plan(BackupPlan plan);
  /// Abandons the running work for good, without waiting.
  void request_stop();

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace cairn::kv
