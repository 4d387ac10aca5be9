// Writes the cluster's backups when they are due. A node claims the turn in the replicated
// BackupStatus and renews that claim while it works, so another takes over if it dies or fails.
// A claim only saves work: two backups at once would both be sound.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "tools/kvd/backup_files.h"
#include "wal/port/threads.h"

namespace cairn::tools {

class BackupSchedule {
 public:
  BackupSchedule(kv::Store& store, BackupPlan plan)
      : store_(store),
        plan_(std::move(plan)),
        thread_("cairn-backups", [this] { run(stop_.get_token()); }) {}
  ~BackupSchedule() { request_stop(); }

  /// Any thread may call it. A backup that is under way keeps its plan.
  void set_plan(const BackupPlan& plan);
  /// Gives up what is under way. The destructor waits for that.
  void request_stop() { stop_.request_stop(); }

 private:
  using Clock = std::chrono::steady_clock;

  void run(const std::stop_token& stop);
  [[nodiscard]] bool is_own_turn(const kv::BackupStatus& status, const BackupPlan& plan);
  void take_turn(kv::BackupStatus status, const BackupPlan& plan, const std::stop_token& stop);
  [[nodiscard]] kv::Result<kv::BackupStatus> produce(const BackupPlan& plan,
                                                     const std::stop_token& stop);
  void prune(const BackupPlan& plan, std::uint64_t newest_ms) const;
  void end_turn(const kv::Result<kv::BackupStatus>& made, const std::stop_token& stop);
  void pause(std::chrono::milliseconds time, const std::stop_token& stop);
  void tell(kv::LogLine::Level level, std::string text, const char* event) const;

  kv::Store& store_;
  std::uint64_t seen_version_ = 0;
  Clock::time_point seen_since_ = Clock::now();
  Clock::time_point rests_until_{};
  std::uint64_t failures_ = 0;
  std::string failure_;
  Clock::time_point failed_at_{};
  std::uint64_t seen_taken_ms_ = 0;
  bool must_prune_ = false;  // The plan or the last good backup has changed.
  bool told_of_level_ = false;

  std::mutex mutex_;  // guards plan_
  std::condition_variable_any changed_;
  BackupPlan plan_;
  std::stop_source stop_;
  port::Thread thread_;  // last, so that it ends first
};

}  // namespace cairn::tools
