// One node's part in the continuous backup. Every node has a ChangeWriter, and they elect one, the
// writer, which watches all keys and saves their changes in files.
//
// The election works like a lease. A node claims the work by writing its id into a replicated
// record, ChangeBackupStatus or "the status", with a compare-and-swap. It renews that claim while
// it makes progress, and records in the status how far it has shipped. If three renewals are
// missed, another node takes over from that revision. The claim only avoids duplicate work: two
// writers at once make overlapping files, which a restore accepts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "kv/store/scheduled_backups/change_feed.h"
#include "kv/store/scheduled_backups/change_queue.h"

namespace cairn::kv {

/// The date that a node reports for its oldest unshipped write (ChangeBackupReport::oldest_ms)
/// while it does not know yet what is shipped. The lag is the age of that date, and this one lies
/// in the future, so it gives the smallest lag that is not 0.
inline constexpr std::uint64_t kUnknownDateMs = UINT64_MAX;

class ChangeWriter {
 public:
  enum class State {
    kStandby,    // does not hold the claim, but still ships the files that it has closed
    kLocating,   // asks for the store's revision, to begin a chain there, as after a hole
    kClaiming,   // writes this node's id into the status, to get the claim
    kSaving,     // holds the claim, and saves changes
    kLeaving,    // has stopped saving, and waits until its last write of the status has ended
    kReleasing,  // releases the claim
    kLeft,
  };

  explicit ChangeWriter(ScheduleContext& context);
  ~ChangeWriter();

  /// Does the work that is due. Returns how long the caller may sleep before the next step, unless
  /// the result of an asynchronous call wakes it earlier.
  [[nodiscard]] Micros step();
  /// For a flush: closes the open change file as soon as it has the changes up to the revision
  /// `target`, without waiting for the usual interval.
  void hurry(Revision target);
  /// Has the next steps close the open change file, with the changes that it has so far.
  void close_early() {
    if (queue_.has_open_file() && !closing_since_) closing_since_ = context_.now;
  }
  /// Stops the work, and releases the claim within a second.
  void leave();
  /// Like leave(), for a node that stops while another node is the writer. If all nodes are
  /// stopping, that writer needs a majority to ship its last changes. So this node delays its stop
  /// by up to a second, to stay part of that majority.
  void leave_after_writer();
  /// Like leave(), for a node that stops. The stop warns of unshipped changes unless another node
  /// will ship them, and only that node's claim shows that it will. So if changes are unshipped,
  /// this waits up to a second for another node to take the claim.
  void leave_to_successor();
  /// Says whether this node knows of unshipped changes, and of no working node that will ship them.
  [[nodiscard]] bool leaves_changes_behind() const;

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] std::uint64_t cluster() const { return queue_.cluster(); }
  [[nodiscard]] bool is_claimed_by_another() const;
  /// Says whether this node has just become the writer, and has yet to open its first change file,
  /// which it writes even if nothing has changed, to show a restore which timeline the store is on.
  /// Meanwhile the schedule begins no full backup, so that this file comes first.
  [[nodiscard]] bool is_beginning() const {
    return state_ == State::kSaving && must_show_history_ && saving_ && !queue_.has_open_file();
  }
  [[nodiscard]] Revision shipped_upto() const { return progress().quiet_upto; }
  [[nodiscard]] bool has_shipped(Revision target) const;
  [[nodiscard]] bool has_unshipped_files() const { return queue_.oldest_ms() != 0; }
  /// Says whether a write of the replicated status by this node is still in progress.
  [[nodiscard]] bool is_recording() const { return record_.is_running(); }
  /// Returns the error that keeps changes from being saved or shipped at present, if there is one.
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
  /// Returns a date such that all writes before it can be restored from the backup.
  [[nodiscard]] std::uint64_t complete_ms() const;
  void name_problem();

  ScheduleContext& context_;
  const BackupView& view_ = context_.view;
  /// A hash of the place where this node's files end up: the destination to which they are shipped,
  /// or without shipping this node's own directory. The replicated status keeps the last writer's
  /// hash. If ours differs, a full backup is due, because change files can be restored only
  /// together with a full backup in the same place.
  const std::uint64_t destination_;
  State state_ = State::kStandby;
  ChangeQueue queue_{context_};
  ChangeFeed feed_{context_.seams};
  Micros rests_until_{0}, leaves_by_{0};
  bool awaits_writer_ = false, awaits_successor_ = false;

  // The state of the claim, and of this node's writes to the replicated status.
  ChangeBackupStatus status_;  // the newest version of the status that this node has seen
  ChangeBackupStatus claimed_;
  Awaited<void> record_;
  Awaited<EventBatch> present_;
  Micros renewal_seen_ = context_.now, recorded_{0};
  bool has_failed_to_record_ = false;

  /// Set until a new writer has read the changes up to the present. It then closes a change file,
  /// even an empty one, which shows a restore what the store's timeline is now. Without that file,
  /// a store that was rolled back to an older copy and stayed idle would ship nothing. A restore of
  /// the folder would then silently bring back the writes that the rollback has undone.
  bool must_show_history_ = true;
  /// A new writer may have to request a full backup. This says whether its change files cannot be
  /// restored without that backup (FullBackupRequests::Kind::kBase). It is false only if the writer
  /// continues the existing chain, the replicated status asks for no backup, and the plan has no
  /// `ship` function.
  bool needs_base_ = true;
  Awaited<Revision> advancing_;
  Revision claimed_at_ = 0, closes_at_ = 0, hole_after_ = 0;
  std::optional<Micros> closing_since_;
  /// `polled_ms_` is the date at which the last poll of the watch began. The watch has delivered
  /// all writes from before `caught_up_ms_`.
  std::uint64_t polled_ms_ = 0, caught_up_ms_ = 0;
  /// Whether change files are marked as written under access control. They hold no users or rights.
  /// So if they were restored onto a full backup from before access control was turned on, their
  /// keys would be open to all. The mark lets a restore notice that. The watch lags behind the
  /// store, so after access control is turned off it may still deliver protected changes. The mark
  /// therefore stays until a poll that began after that has caught up.
  bool has_access_control_ = false, polled_with_access_control_ = false;
  bool is_behind_ = false;

  // What goes wrong at present, for the node's log and status.
  Result<void> saving_, outcome_;  // the error of saving, and that of saving or shipping
  Micros worked_ = context_.now;
  std::string problem_;
};

}  // namespace cairn::kv
