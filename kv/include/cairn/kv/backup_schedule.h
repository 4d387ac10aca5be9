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
  /// How long the destructor tries to flush, up to an hour. With 0 it abandons the work.
  std::chrono::milliseconds stop_timeout = std::chrono::seconds{5};
  /// For a server that must start while the volume of `dir` is away. The plan is then taken
  /// although `dir` cannot be made, and the store's log and status warn until it can.
  bool awaits_dir = false;
};

/// A BackupSchedule is thread-safe. Its store must outlive it, and must not be moved meanwhile.
class BackupSchedule {
 public:
  /// Creates BackupPlan::dir. Throws Exception with the errors of set_plan().
  BackupSchedule(Store& store, BackupPlan plan);
  /// Does the same, but returns the error.
  [[nodiscard]] static Result<std::unique_ptr<BackupSchedule>> start(Store& store, BackupPlan plan);
  /// Flushes for BackupPlan::stop_timeout, logs what is left, and takes up to a second more to hand
  /// its work over. It does not flush after request_stop(), if the store has failed or stopped, or
  /// while another node does the work.
  ~BackupSchedule();
  BackupSchedule(const BackupSchedule&) = delete;
  BackupSchedule& operator=(const BackupSchedule&) = delete;

  /// Replaces the plan, except for a full backup that is running. An invalid plan is refused with
  /// kConfiguration, and one whose directory cannot be made or written to with kIo.
  [[nodiscard]] Result<void> set_plan(BackupPlan plan);
  /// Ships all changes that were acknowledged before the call, and then a full backup if one is
  /// due. If another node does the work, it waits for that node. Without `changes_every` only a due
  /// backup is shipped. Errors: kTimeout, which says what is left and lets the work go on,
  /// kShuttingDown, kConfiguration without a directory, and those of a failed backup. Do not call
  /// it from `ship` or from a callback of the store.
  [[nodiscard]] Result<void> flush(std::chrono::milliseconds timeout);
  /// Abandons the running work for good, without waiting.
  void request_stop();

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace cairn::kv
