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
    kWorking,  // The job runs, and the claim is renewed.
    kEnding,   // records the outcome, and releases the claim
  };

  explicit FullBackups(ScheduleContext& context) : context_(context) {}
  ~FullBackups() { stop_.request_stop(); }

  /// Returns the age at which the last good backup makes another due on this node.
  [[nodiscard]] std::chrono::milliseconds due_age(const BackupStatus& last,
                                                  std::uint64_t self) const;
  /// `has_due_age` says that the last backup is older than due_age(). If `may_begin` is false, a
  /// backup starts only to free space.
  void step(bool has_due_age, bool may_begin);
  void follow_new_plan();
  /// Lets a due backup begin without the pause that follows a failure.
  void hurry() { retries_at_ = bases_after_ = {}; }
  /// Ends the work for good, and prunes nothing more.
  void abandon();

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool is_due() const { return reasons().any(); }
  [[nodiscard]] bool is_pruning() const { return pruning_.is_running(); }
  [[nodiscard]] bool is_claimed_by_another() const;
  /// Attempts that failed, and claims that were refused, are both setbacks.
  [[nodiscard]] std::uint64_t setbacks() const { return setbacks_; }
  [[nodiscard]] const Error& last_setback() const { return last_setback_; }
  [[nodiscard]] std::uint64_t failures() const { return failures_; }
  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  /// Why a backup is due.
  struct Reasons {
    bool schedule = false;  // The interval has passed.
    bool rights = false;    // Users or rights have changed.
    bool room = false;   // The disk is short of space, and a backup lets change files be deleted.
    bool early = false;  // The same, but ahead of the shortage (measure_change_files()).
    bool base = false;   // `request` is for a backup that later change files need.
    std::uint64_t request = 0;  // the change writer's open request, or 0
    std::uint64_t order = 0;    // the newest caller of `kvctl backup --now` who waits, or 0

    [[nodiscard]] bool any() const {
      return schedule || rights || room || early || request != 0 || order != 0;
    }
  };

  /// The status of the continuous backup and the store's revision, both read after the held backup
  /// was recorded in the replicated status.
  struct Present {
    ChangeBackupStatus changes;
    Revision revision = 0;
  };
  /// The answer to `kvctl backup --now`, which is held back until a restore of the folder would use
  /// that backup. See answer_once_restorable().
  struct HeldAnswer {
    std::uint64_t order = 0;
    BackupStatus made;
    Revision chain_began = 0;  // as known when the backup began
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
  /// These are about the last full backup that this node has written.
  [[nodiscard]] std::uint64_t own_backup_ms() const;
  [[nodiscard]] std::string own_backup_path() const;
  [[nodiscard]] bool would_free_room(Revision after, std::uint64_t bytes_min) const;

  ScheduleContext& context_;
  const BackupView& view_ = context_.view;
  State state_ = State::kIdle;
  std::stop_source stop_;

  // The claim.
  BackupStatus status_;
  Awaited<BackupStatus> record_;
  Micros renewal_seen_{0}, recorded_{0}, begun_{0}, ends_by_{0};
  Reasons reasons_;                   // for the present claim
  std::uint64_t begun_at_bytes_ = 0;  // in terms of ScheduleContext::saved_bytes
  Revision chain_began_ = 0;          // ChangeBackupStatus::began when the job began
  std::optional<FullBackupJob> job_;
  std::optional<Result<BackupStatus>> made_;
  std::optional<HeldAnswer> held_;

  // When a backup is due.
  bool has_due_age_ = false, frees_room_ = false, wants_early_backup_ = false;
  Micros not_due_at_{0}, rights_saved_at_{0}, rests_until_{0}, retries_at_{0}, claims_after_{0};
  Micros bases_after_{0}, base_backoff_{0};
  std::string last_regular_;  // its name, if this directory is to get the next regular one
  /// What the newest file of this schedule was written for.
  std::uint64_t written_for_request_ = 0, written_auth_revision_ = 0, claimed_auth_revision_ = 0;

  // The directory.
  bool must_prune_ = true;
  std::uint64_t settled_ms_ = 0, surveyed_ms_ = 0;
  Micros surveys_after_{0};
  /// The saved bytes less the spare ones, when the change files were last measured.
  std::optional<std::int64_t> measured_excess_;
  Awaited<std::size_t> pruning_;
  Awaited<std::deque<std::string>> survey_;

  // Reports.
  std::uint64_t setbacks_ = 0, failures_ = 0;
  Error last_setback_{Errc::kCancelled};
  std::string failure_;
  Micros failed_at_{0};
  bool told_of_level_ = false;
};

}  // namespace cairn::kv
