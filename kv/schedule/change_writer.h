// Continuous backup. The node that has the turn in the replicated ChangeBackupStatus watches all
// keys, and saves their changes. It renews the turn while that works, or else another takes over.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <unordered_map>

#include "kv/host/store_backup_ledger.h"
#include "kv/schedule/change_queue.h"
#include "wal/port/threads.h"

namespace cairn::kv {

/// It works on a thread of its own. Any thread may call its public functions.
class ChangeWriter {
 public:
  ChangeWriter(Store& store, BackupPlan plan);
  ~ChangeWriter() { stop_.request_stop(); }

  [[nodiscard]] bool has_turn() const { return has_turn_; }
  /// Returns a number other than 0 if the changes need a new full backup. Pass it to
  /// full_backup_done() once a backup that began after this call has been shipped.
  [[nodiscard]] std::uint64_t full_backup_wanted() const;
  void full_backup_done(std::uint64_t wanted) { full_done_ = wanted; }
  /// Returns the revision above which this node's change files may still wait to be shipped.
  [[nodiscard]] Revision unshipped_after() const { return unshipped_after_; }

 private:
  using Clock = std::chrono::steady_clock;

  void run();
  /// Returns how long to pause before the next step.
  [[nodiscard]] std::chrono::milliseconds step();
  void look();
  [[nodiscard]] bool has_lost_full_backup() const;
  [[nodiscard]] bool may_claim() const;
  [[nodiscard]] Result<void> claim();
  void renew();
  /// Saves the next batch of events, and says whether more are waiting.
  [[nodiscard]] Result<bool> save_changes();
  [[nodiscard]] Result<EventBatch> poll(std::optional<Revision> after);
  [[nodiscard]] Result<void> begin_chain();
  [[nodiscard]] Result<std::chrono::milliseconds> ttl_of(LeaseId lease);
  /// Returns a date before which all writes can be restored.
  [[nodiscard]] std::uint64_t complete_ms() const;
  void report(const Result<void>& outcome);

  Store& store_;
  const BackupPlan plan_;
  const std::chrono::milliseconds renewal_;
  /// Names where the files end up. Files in a new place need a full backup beside them.
  const std::uint64_t destination_;
  ChangeBackupView view_;
  std::optional<ChangeQueue> queue_;  // once the node knows its cluster
  Clock::time_point seen_since_ = Clock::now(), renewed_{}, worked_{};
  std::uint64_t caught_up_ms_ = 0;  // The watch has delivered all writes before this date.
  /// It stays set after access control is turned off, until the watch has caught up.
  bool has_access_control_ = false;
  bool is_behind_ = false;
  std::string problem_;
  std::unordered_map<LeaseId, std::chrono::milliseconds> lease_ttls_;

  std::atomic<bool> has_turn_ = false;
  std::atomic<std::uint64_t> full_wanted_ = 0, full_done_ = 0;
  std::atomic<Revision> unshipped_after_;
  std::stop_source stop_;
  port::Thread thread_;  // last, so that it ends first
};

}  // namespace cairn::kv
