// The state machine behind BackupSchedule: it drives one node's full backups and continuous backup.
// The caller runs step() repeatedly. The class owns no thread and reads no clock, and a step never
// waits for another node or for `ship`, so the simulator can run this same code.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "kv/store/scheduled_backups/change_writer.h"
#include "kv/store/scheduled_backups/full_backups.h"

namespace cairn::kv {

/// One thread makes all calls. Each takes effect in the next step.
class Schedule {
 public:
  enum class State {
    kRunning,
    kFlushingChanges,  // until all that was acknowledged before the flush is shipped
    kFlushingBackup,   // until no full backup is due
    kHandingOver,      // The work is abandoned, and the claims are released.
    kStopped,
  };

  explicit Schedule(ScheduleSeams& seams) : context_{seams} {}

  /// `now` counts from the schedule's beginning. Returns how long the next step may wait, unless
  /// ScheduleSeams::waker() asks for it.
  [[nodiscard]] Micros step(Micros now);
  [[nodiscard]] State state() const { return state_; }

  /// The plan must be valid.
  void set_plan(BackupPlan plan) { next_plan_ = std::move(plan); }
  /// Does what BackupSchedule::flush() says. The state must be kRunning.
  void flush(std::chrono::milliseconds timeout, Callback<void> done);
  /// Flushes for BackupPlan::stop_timeout, logs what is left, and hands over.
  void stop();
  /// Hands over at once.
  void abandon();

 private:
  struct Flush {
    Micros timeout{0};
    Callback<void> done{};  // empty for the flush of a stop
    std::optional<Micros> began{};
    Awaited<EventBatch> present{};
    Micros asks_after{0};
    std::optional<Revision> target{};
    bool is_past_half = false;
    std::uint64_t setbacks = 0;  // of the full backups, when it was last looked at
  };

  /// Says whether the last good backup has reached the age at which another is due.
  [[nodiscard]] bool look();
  void follow_plan();
  void report();
  /// These return the outcome, once there is one.
  [[nodiscard]] std::optional<Result<void>> advance_flush(Flush& flush);
  [[nodiscard]] std::optional<Result<void>> flush_changes(Flush& flush, ChangeWriter& writer,
                                                          Micros waited);
  [[nodiscard]] bool has_shipped_changes(const Flush& flush) const;
  [[nodiscard]] Error what_is_left(const Flush& flush) const;
  [[nodiscard]] std::string unshipped_changes_text() const;
  void end_flush(const Result<void>& outcome);
  /// Warns that a stop leaves work unshipped. Both the last flush and the handover to another
  /// writer can find that, so only the first call logs.
  void log_work_left(const std::string& text);

  ScheduleContext context_;
  State state_ = State::kRunning;
  std::optional<BackupPlan> next_plan_;
  bool has_plan_ = false, has_logged_work_left_ = false;
  std::optional<ChangeWriter> writer_;  // once the node knows its cluster
  FullBackups backups_{context_};
  std::optional<Flush> flush_;
};

}  // namespace cairn::kv
