// The state machine behind BackupSchedule: it drives one node's full backups and continuous backup.
// The caller runs step() repeatedly. The class owns no thread and reads no clock, and a step never
// waits for another node or for a file to be shipped, so the simulator can run this same code.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "kv/store/scheduled_backups/change_writer.h"
#include "kv/store/scheduled_backups/full_backups.h"

namespace cairn::kv {

/// One thread must make all calls. The calls other than step() only note what is wanted, and the
/// next step() does the work.
class Schedule {
 public:
  enum class State {
    kRunning,
    kFlushingChanges,  // A flush waits until all writes from before it are shipped.
    kFlushingBackup,   // A flush then waits until no full backup is due.
    kHandingOver,      // The schedule stops its work, and releases its claims for other nodes.
    kStopped,
  };

  explicit Schedule(ScheduleSeams& seams) : context_{seams} {}

  /// Does the work that is due. `now` is the time since the schedule began. Returns how long the
  /// caller may sleep before the next step, unless it is woken through ScheduleSeams::waker().
  [[nodiscard]] Micros step(Micros now);
  [[nodiscard]] State state() const { return state_; }

  /// Replaces the settings of the backups. The caller must have validated the plan.
  void set_plan(BackupPlan plan) { next_plan_ = std::move(plan); }
  /// Ships all changes that were acknowledged before the call, and then a full backup if one is
  /// due. `done` gets the outcome, as BackupSchedule::flush() describes it. The state must be
  /// kRunning.
  void flush(std::chrono::milliseconds timeout, Callback<void> done);
  /// Begins a clean stop. The schedule flushes for up to BackupPlan::stop_timeout, logs what it
  /// could not ship, and then releases its claims, so that another node can take over.
  void stop();
  /// Stops without a flush: ends the running work, and releases the claims for other nodes.
  void abandon();

 private:
  struct Flush {
    Micros timeout{0};
    Callback<void> done{};  // empty if stop() began this flush, since no caller waits then
    std::optional<Micros> began{};
    Awaited<EventBatch> present{};
    Micros asks_after{0};
    std::optional<Revision> target{};
    bool is_past_half = false;
    /// FullBackups::setbacks() when this flush began to wait for a full backup. A higher count
    /// later means that the backup has failed or was refused.
    std::uint64_t setbacks = 0;
  };

  /// Refreshes `context_.view`, the schedule's copy of the node's state. Returns whether the last
  /// successful full backup is so old that another is due.
  [[nodiscard]] bool look();
  void follow_plan();
  void await_directory();
  void spare_files_of_original(const BackupView& before);
  void report();
  /// These two advance a flush by one step. They return its outcome if it has ended, and nullopt if
  /// it goes on.
  [[nodiscard]] std::optional<Result<void>> advance_flush(Flush& flush);
  [[nodiscard]] std::optional<Result<void>> flush_changes(Flush& flush, ChangeWriter& writer,
                                                          Micros waited);
  [[nodiscard]] bool has_shipped_changes(const Flush& flush) const;
  [[nodiscard]] Error what_is_left(const Flush& flush) const;
  [[nodiscard]] std::string unshipped_changes_text() const;
  void end_flush(const Result<void>& outcome);
  /// Warns that the schedule stops with work unshipped. A stop can find that out twice: when its
  /// flush fails, and when no other node takes over. Only the first call logs, to avoid a
  /// duplicate.
  void log_work_left(const std::string& text);

  ScheduleContext context_;
  State state_ = State::kRunning;
  std::optional<BackupPlan> next_plan_;
  bool has_plan_ = false, has_logged_work_left_ = false;
  /// For BackupPlan::awaits_dir: when to try to make the directory, and why that has failed last.
  std::optional<Micros> makes_directory_at_;
  std::string directory_failure_;
  /// Exists while the plan saves changes, once the node knows its cluster's id.
  std::optional<ChangeWriter> writer_;
  FullBackups backups_{context_};
  std::optional<Flush> flush_;
};

}  // namespace cairn::kv
