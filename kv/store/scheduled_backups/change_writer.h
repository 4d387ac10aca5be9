// One node's part in the continuous backup. Every node has a ChangeWriter, and they elect one, the
// writer, which watches all keys and saves their changes in files.
//
// The election works like a lease. A node claims the work by writing its id into the replicated
// ChangeBackupStatus with a compare-and-swap, and renews that claim while it makes progress. If
// three renewals are missed, another node takes over where the status says. The claim only avoids
// duplicate work: two writers at once make overlapping files, which a restore accepts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "kv/store/scheduled_backups/change_feed.h"
#include "kv/store/scheduled_backups/change_queue.h"

namespace cairn::kv {

/// A ChangeBackupReport::oldest_ms for a node that does not know yet what is shipped. It lies in
/// the future, so it gives the smallest lag.
inline constexpr std::uint64_t kUnknownDateMs = UINT64_MAX;

class ChangeWriter {
 public:
  enum class State {
    kStandby,    // does not hold the claim, but still ships the files that it has closed
    kLocating,   // asks for the present revision, at which the chain begins or goes on after a hole
    kClaiming,   // writes itself into the status
    kSaving,     // holds the claim
    kLeaving,    // waits for its last write of the status
    kReleasing,  // releases the claim
    kLeft,
  };

  explicit ChangeWriter(ScheduleContext& context);
  ~ChangeWriter();

  /// Returns how long the next step may wait, unless an outcome arrives.
  [[nodiscard]] Micros step();
  /// Closes a file as soon as it has the changes up to `target`.
  void hurry(Revision target);
  /// Closes the open file with what it has.
  void close_early() {
    if (queue_.has_open_file() && !closing_since_) closing_since_ = context_.now;
  }
  /// Stops the work, and releases the claim within a second.
  void leave();
  /// Leaves while another node is the writer. If all nodes are stopping, the writer needs a
  /// majority to ship its last changes. So this node stays for up to a second.
  void leave_after_writer();
  /// Leaves because the node stops. Unshipped changes are no cause for a warning if another node
  /// goes on, but only its claim shows that it does. So this waits up to a second for such a claim.
  void leave_to_successor();
  /// Says whether this node knows of unshipped changes, and of no working node that will ship them.
  [[nodiscard]] bool leaves_changes_behind() const;

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] std::uint64_t cluster() const { return queue_.cluster(); }
  [[nodiscard]] bool is_claimed_by_another() const;
  /// A new writer begins with a change file, even an empty one. This says that it has yet to make
  /// that file. The schedule then begins no full backup, so that the file comes first.
  [[nodiscard]] bool is_beginning() const {
    return state_ == State::kSaving && must_show_history_ && saving_ && !queue_.has_open_file();
  }
  [[nodiscard]] Revision shipped_upto() const { return progress().quiet_upto; }
  [[nodiscard]] bool has_shipped(Revision target) const;
  [[nodiscard]] bool has_unshipped_files() const { return queue_.oldest_ms() != 0; }
  /// Says whether the status is yet to learn something from this writer.
  [[nodiscard]] bool is_recording() const { return record_.is_running(); }
  /// Returns what keeps changes from being shipped at present.
  [[nodiscard]] const Result<void>& outcome() const { return outcome_; }
  [[nodiscard]] ChangeBackupReport report() const;

 private:
  [[nodiscard]] Revision position() const { return queue_.position().revision; }
  void follow_status();
  void record(const ChangeBackupStatus& next);
  void stand_by(Result<void> why);
  void locate();
  void claim(std::optional<Revision> begins_at);
  void begin_saving();
  [[nodiscard]] ChangeBackupStatus progress() const;
  void renew(bool at_once);
  void hand_over();
  [[nodiscard]] bool knows_unshipped_changes() const;

  void save(const Result<void>& room);
  void add(const ChangeFeed::Batch& batch);
  void pass_hole();
  void close_when_due();
  [[nodiscard]] bool has_lost_full_backup() const;
  [[nodiscard]] bool has_lost_chain() const;
  /// Returns a date before which all writes can be restored.
  [[nodiscard]] std::uint64_t complete_ms() const;
  void name_problem();

  ScheduleContext& context_;
  const BackupView& view_ = context_.view;
  /// A hash of the place where the files end up: the destination of `ship`, or without that this
  /// node's own directory. The shared status keeps the last writer's hash. If the two differ, a
  /// full backup is due, because change files restore only together with one in the same place.
  const std::uint64_t destination_;
  State state_ = State::kStandby;
  ChangeQueue queue_{context_};
  ChangeFeed feed_{context_.seams};
  Micros rests_until_{0}, leaves_by_{0};
  bool awaits_writer_ = false, awaits_successor_ = false;

  // The claim.
  ChangeBackupStatus status_;  // the newest that this writer has seen
  ChangeBackupStatus claimed_;
  Awaited<void> record_;
  Awaited<EventBatch> present_;
  Micros renewal_seen_ = context_.now, recorded_{0};
  bool has_failed_to_record_ = false;

  /// Set until a new writer has read up to the present. It then closes a file, even an empty one.
  /// Otherwise a store that was put back from a copy and stayed idle would ship nothing, and a
  /// restore of the folder would silently bring back the abandoned timeline.
  bool must_show_history_ = true;
  /// Whether the full backup that a new writer requests is a base (FullBackupRequests::Kind). It is
  /// not if the chain is unbroken, and merely continues in this node's directory.
  bool needs_base_ = true;
  Awaited<Revision> advancing_;
  Revision claimed_at_ = 0, closes_at_ = 0, hole_after_ = 0;
  std::optional<Micros> closing_since_;
  std::uint64_t polled_ms_ = 0, caught_up_ms_ = 0;  // The watch has all writes before the latter.
  /// Whether change files are marked as written under access control. They hold no users or rights,
  /// so on a full backup from before access control was turned on, their keys would be open to all.
  /// The mark lets a restore notice that. The watch lags behind the store, so the mark stays after
  /// access control is turned off, until a poll that began later has caught up.
  bool has_access_control_ = false, polled_with_access_control_ = false;
  bool is_behind_ = false;

  // Reports.
  Result<void> saving_, outcome_;  // The latter also covers shipping.
  Micros worked_ = context_.now;
  std::string problem_;
};

}  // namespace cairn::kv
