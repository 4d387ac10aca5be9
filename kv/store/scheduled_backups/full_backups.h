// Decides when a full backup is due, runs it on one node of the cluster, and deletes old backups
// from this node's directory.
//
// A node claims a backup by writing its id into the replicated BackupStatus, and renews that claim
// while it works, so that another takes over if it dies. The claim only avoids duplicate work: two
// backups at once would both be valid.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <stop_token>
#include <string>

#include "kv/store/scheduled_backups/backup_files.h"
#include "kv/store/scheduled_backups/full_backup_job.h"

namespace cairn::kv {

class FullBackups {
 public:
  enum class State {
    kIdle,
    kClaiming,
    kWorking,  // writes and ships the backup, and renews the claim meanwhile
    kEnding,   // records the outcome, and releases the claim
  };

  explicit FullBackups(ScheduleContext& context) : context_(context) {}
  ~FullBackups() { stop_.request_stop(); }

  /// Returns how old the `last` successful backup must be before another is due on the node `self`.
  /// The other nodes wait a little longer than the one that wrote it.
  [[nodiscard]] std::chrono::milliseconds due_age(const BackupStatus& last,
                                                  std::uint64_t self) const;
  /// Does the work that is due. `has_due_age` says that the last backup is older than due_age(). If
  /// `may_begin` is false, a new backup starts only if it is needed to free disk space.
  void step(bool has_due_age, bool may_begin);
  void follow_new_plan();
  /// Lets a due backup begin without the pause that follows a failure.
  void hurry() { retries_at_ = bases_after_ = {}; }
  /// Stops for good: cancels a running backup, releases its claim, and deletes no more old files.
  void abandon();

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool is_due() const { return reasons().any(); }
  [[nodiscard]] bool is_pruning() const { return pruning_.is_running(); }
  [[nodiscard]] bool is_claimed_by_another() const;
  /// Counts this node's setbacks: the backups that failed, and the claims that were refused with an
  /// error. A flush watches this count to learn that the backup for which it waits is not coming.
  [[nodiscard]] std::uint64_t setbacks() const { return setbacks_; }
  [[nodiscard]] const Error& last_setback() const { return last_setback_; }
  [[nodiscard]] std::uint64_t failures() const { return failures_; }
  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  /// The reasons for which a full backup is due. Several may hold at once.
  struct Reasons {
    bool schedule = false;  // The plan's interval has passed since the last backup.
    bool rights = false;    // Users or rights have changed, which change files do not record.
    /// The disk is short of space, and after a new backup the older change files can be deleted.
    bool room = false;
    /// Like `room`, but before the disk is short of space, while a backup still fits on it.
    bool early = false;
    /// Later change files cannot be restored without the backup that `request` asks for.
    bool base = false;
    /// The number of the change writer's unserved request (FullBackupRequests), or 0.
    std::uint64_t request = 0;
    /// The number of the newest caller of `kvctl backup --now` who still waits, or 0.
    std::uint64_t order = 0;

    [[nodiscard]] bool any() const {
      return schedule || rights || room || early || request != 0 || order != 0;
    }
  };

  /// The status of the continuous backup and the store's revision, both read after the backup of a
  /// HeldAnswer was recorded. A change file that ends above this revision was closed later, so its
  /// header has the backup's date, which a restore takes as proof that both are of one timeline.
  struct Present {
    ChangeBackupStatus changes;
    Revision revision = 0;
  };
  /// The answer to `kvctl backup --now` for a backup that is already shipped. Just after a hole, a
  /// restore of the folder may not trust that backup until the writer ships another file, so the
  /// answer is held back until then. See answer_once_restorable().
  struct HeldAnswer {
    std::uint64_t order = 0;
    BackupStatus made;
    Revision chain_began = 0;  // ChangeBackupStatus::began at the backup's start; a hole changes it
    Micros since{0};
    Awaited<Present> asking{};
    Micros asks_after{0};
    std::optional<Present> present{};
  };

  static void ask_for_present(Node& node, const Callback<Present>& done);

  void follow_status();
  void record(const BackupStatus& next);
  [[nodiscard]] Reasons reasons() const;
  [[nodiscard]] bool may_claim(const Reasons& why) const;
  void refuse(const Error& error);
  void answer_orders(std::uint64_t upto, const Result<BackupStatus>& made);
  void answer_once_restorable(HeldAnswer& held);
  void begin_job();
  void work(FullBackupJob& job);
  void conclude(const Result<BackupStatus>& made);
  void space_bases();
  void release_claim();
  [[nodiscard]] BackupStatus ended_status() const;
  [[nodiscard]] Pruning pruning() const;
  void tidy();
  void free_room();
  void measure_change_files();
  /// These two return the date and the path of the last full backup that this node has written.
  [[nodiscard]] std::uint64_t own_backup_ms() const;
  [[nodiscard]] std::string own_backup_path() const;
  [[nodiscard]] bool would_free_room(Revision after, std::uint64_t bytes_min) const;

  ScheduleContext& context_;
  const BackupView& view_ = context_.view;
  State state_ = State::kIdle;
  std::stop_source stop_;

  // The state of the claim, and of the backup that runs under it.
  BackupStatus status_;
  Awaited<BackupStatus> record_;
  Micros renewal_seen_{0}, recorded_{0}, begun_{0}, ends_by_{0};
  Reasons reasons_;                   // why the present backup was claimed
  std::uint64_t begun_at_bytes_ = 0;  // ScheduleContext::saved_bytes when the present backup began
  /// Where the chain of change files began (ChangeBackupStatus::began) when the present backup
  /// began. A later hole changes that revision.
  Revision chain_began_ = 0;
  std::optional<FullBackupJob> job_;
  std::optional<Result<BackupStatus>> made_;
  std::optional<HeldAnswer> held_;

  // The state that decides when a backup is due, and how long to pause after one.
  bool has_due_age_ = false, frees_room_ = false, wants_early_backup_ = false;
  Micros not_due_at_{0}, rights_saved_at_{0}, rests_until_{0}, retries_at_{0}, claims_after_{0};
  Micros bases_after_{0}, base_backoff_{0};
  /// The name of the newest regular (not extra) backup in this node's directory, whose age makes
  /// the next one due. It is empty unless this node is to write that next one.
  std::string last_regular_;
  /// The first two say what this node's newest backup file covers: the number of the change
  /// writer's request for a backup (FullBackupRequests), and the revision of the users and rights.
  /// The third is the revision of the users and rights when the present backup was claimed.
  std::uint64_t written_for_request_ = 0, written_auth_revision_ = 0, claimed_auth_revision_ = 0;

  // The state of deleting old backups and change files from this node's directory.
  bool must_prune_ = true;
  std::uint64_t settled_ms_ = 0, surveyed_ms_ = 0;
  Micros surveys_after_{0};
  /// The bytes of all change files written, less the disk's spare bytes, when
  /// measure_change_files() last listed the directory. It lists it again only once this difference
  /// has grown enough.
  std::optional<std::int64_t> measured_excess_;
  Awaited<std::size_t> pruning_;
  Awaited<std::deque<std::string>> survey_;

  // The failures that the node's log and status report.
  std::uint64_t setbacks_ = 0, failures_ = 0;
  Error last_setback_{Errc::kCancelled};
  std::string failure_;
  Micros failed_at_{0};
};

}  // namespace cairn::kv
