// Writes the cluster's full backups when they are due. A node claims the turn in the replicated
// BackupStatus and renews that claim while it works, so another takes over if it dies or fails.
// A claim only saves work: two backups at once would both be sound.
#include "cairn/kv/backup_schedule.h"

#include <algorithm>
#include <condition_variable>
#include <exception>
#include <future>
#include <mutex>
#include <optional>
#include <utility>

#include "kv/host/store_backup_ledger.h"
#include "kv/schedule/backup_files.h"
#include "kv/schedule/change_writer.h"
#include "wal/port/threads.h"

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kClaimRenewal{2000};
/// It is measured on the clock of the node that waits, so clocks need not agree.
constexpr milliseconds kClaimLife{10'000};
/// The node that wrote the last backup is ahead by this, so that the files stay in one place.
constexpr milliseconds kWriterHeadStart{3000};
constexpr milliseconds kRestAfterFailure{60'000};
constexpr milliseconds kScheduleLookMax{1000};
/// A file from further in the future was dated by a wrong clock.
constexpr milliseconds kBackupClockSlack{60'000};
constexpr int kEndTurnAttempts = 10;
/// The wait between backups that the changes need grows by this factor, so that a store whose
/// events keep running out does not spend its time on backups, and push out all older ones.
constexpr int kExtraBackupBackoff = 4;

Result<void> check_backup_plan(const BackupPlan& plan) {
  const bool saves_changes = plan.changes_every.count() != 0;
  const char* wrong = nullptr;
  if (plan.dir.empty() && (saves_changes || plan.ship)) wrong = "dir is needed to write backups";
  if (plan.every < std::chrono::seconds{1} || plan.every > std::chrono::years{1})
    wrong = "every must be from a second to a year";
  if (plan.keep == 0) wrong = "keep must be at least 1";
  if (plan.changes_every.count() < 0 || plan.changes_every > std::chrono::days{1})
    wrong = "changes_every must be from 0 to a day";
  if (wrong == nullptr) return {};
  return Error(Errc::kConfiguration, std::string("BackupPlan::") + wrong);
}

}  // namespace

class BackupSchedule::Impl {
 public:
  explicit Impl(Store& store)
      : store_(store), thread_("cairn-backups", [this] { run(stop_.get_token()); }) {}
  ~Impl() { request_stop(); }

  void set_plan(BackupPlan plan) {
    const std::lock_guard lock(mutex_);
    next_plan_ = std::move(plan);
    changed_.notify_all();
  }
  void request_stop() { stop_.request_stop(); }

 private:
  using Clock = std::chrono::steady_clock;

  void run(const std::stop_token& stop);
  /// Takes a new plan if there is one, and waits for one while the present plan has no directory.
  void follow_plan(BackupPlan& plan, const std::stop_token& stop);
  [[nodiscard]] bool is_own_turn(const BackupStatus& status, const BackupPlan& plan);
  void take_turn(BackupStatus status, const BackupPlan& plan, const std::stop_token& stop);
  [[nodiscard]] Result<BackupStatus> produce(const BackupPlan& plan, std::uint64_t wanted,
                                             const std::stop_token& stop);
  void space_extra_backups(const std::string& extra, const BackupPlan& plan);
  void prune(const BackupPlan& plan, std::uint64_t newest_ms) const;
  void end_turn(const Result<BackupStatus>& made, const std::stop_token& stop);
  void tell(LogLine::Level level, const std::string& text, const char* event) const {
    log_backup_event(store_, level, text, event);
  }

  Store& store_;
  std::optional<ChangeWriter> changes_;
  std::uint64_t seen_version_ = 0;
  Clock::time_point seen_since_ = Clock::now(), not_due_at_ = Clock::now();
  Clock::time_point rests_until_{};
  Clock::time_point extra_after_{};  // when the changes may next make a backup due
  milliseconds extra_backoff_{0};
  std::string last_extra_;
  std::uint64_t written_for_ = 0;  // ChangeWriter::full_backup_wanted() before the newest file
  std::uint64_t failures_ = 0;
  std::string failure_;
  Clock::time_point failed_at_{};
  std::uint64_t seen_taken_ms_ = 0;
  bool must_prune_ = false;  // The plan or the last good backup has changed.
  bool told_of_level_ = false;

  std::mutex mutex_;  // guards next_plan_
  std::condition_variable_any changed_;
  std::optional<BackupPlan> next_plan_;
  std::stop_source stop_;
  port::Thread thread_;  // last, so that it ends first
};

BackupSchedule::BackupSchedule(Store& store, BackupPlan plan)
    : impl_(std::make_unique<Impl>(store)) {
  const Result<void> taken = set_plan(std::move(plan));
  if (taken) return;
  log_backup_event(store, LogLine::Level::kError, taken.error().detail, "backup_failed");
  report_backup_schedule(store, BackupPlan().every, 1, taken.error().detail);
}

BackupSchedule::~BackupSchedule() = default;

Result<void> BackupSchedule::set_plan(BackupPlan plan) {
  Result<void> valid = check_backup_plan(plan);
  if (valid) impl_->set_plan(std::move(plan));
  return valid;
}

void BackupSchedule::request_stop() {
  impl_->request_stop();
}

void BackupSchedule::Impl::follow_plan(BackupPlan& plan, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  if (plan.dir.empty()) changed_.wait(lock, stop, [this] { return next_plan_.has_value(); });
  std::optional<BackupPlan> next = std::exchange(next_plan_, std::nullopt);
  lock.unlock();
  if (next) {
    plan = std::move(*next);
    rests_until_ = extra_after_ = {};
    not_due_at_ = Clock::now();
    written_for_ = 0;
    extra_backoff_ = {};
    must_prune_ = true;
    changes_.reset();
  }
  if (plan.changes_every.count() != 0 && !changes_) changes_.emplace(store_, plan);
}

void BackupSchedule::Impl::run(const std::stop_token& stop) {
  for (BackupPlan plan; !stop.stop_requested();) {
    try {
      follow_plan(plan, stop);
      if (stop.stop_requested()) break;
      const bool on = !plan.dir.empty();
      report_backup_schedule(store_, on ? plan.every : milliseconds{0}, failures_, failure_);
      const BackupStatus status = backup_status_of(store_);
      // It needs no turn, since a full disk would refuse the claim.
      must_prune_ = must_prune_ || seen_taken_ms_ != status.taken_ms;
      if (on && status.taken_ms != 0 && std::exchange(must_prune_, false)) prune(plan, 0);
      // Once others do the work, this node may never get the turn that would clear its failure.
      if (std::exchange(seen_taken_ms_, status.taken_ms) != status.taken_ms &&
          Clock::now() > failed_at_ + plan.every)
        failure_.clear();
      if (on && is_own_turn(status, plan)) take_turn(status, plan, stop);
    } catch (const std::exception& error) {  // A lack of memory or threads must not end the node.
      tell(LogLine::Level::kError, std::string("backup: ") + error.what(), "backup_failed");
    }
    pause_unless_stopped(std::min(plan.every / 10, kScheduleLookMax / (changes_ ? 5 : 1)), stop);
  }
  changes_.reset();
}

bool BackupSchedule::Impl::is_own_turn(const BackupStatus& status, const BackupPlan& plan) {
  const Clock::time_point now = Clock::now();
  if (std::exchange(seen_version_, status.version) != status.version) seen_since_ = now;
  const auto is_other = [this](std::uint64_t node) {
    return node != 0 && node != store_.node_id();
  };
  if (is_other(status.writer) && now < seen_since_ + kClaimLife) return false;
  // A member that has died in its turn may do so each time, so the others go first.
  if (status.writer == store_.node_id() && !store_.options().peer.empty() &&
      now < seen_since_ + kClaimLife + kWriterHeadStart)
    return false;
  if (changes_ && changes_->full_backup_wanted() != 0 && now >= extra_after_) return true;
  const milliseconds head_start = is_other(status.node) ? kWriterHeadStart : milliseconds{0};
  if (now < rests_until_ || !last_backup_is_older(store_, plan.every + head_start)) {
    not_due_at_ = now;
    return false;
  }
  // The writer of the changes goes first, so that its directory can be restored and pruned.
  return !changes_ || changes_->has_turn() || now >= not_due_at_ + kClaimLife;
}

void BackupSchedule::Impl::take_turn(BackupStatus status, const BackupPlan& plan,
                                     const std::stop_token& stop) {
  status.writer = store_.node_id();
  if (const auto claimed = replace_backup_status(store_, status); !claimed) {
    if (claimed.error().code == Errc::kUpgradePending && !std::exchange(told_of_level_, true))
      tell(LogLine::Level::kInfo,
           "below feature level 5, only the leader of partition 0 writes scheduled backups",
           "backup_left_to_leader");
    return;
  }
  const Clock::time_point begun = Clock::now();
  const std::uint64_t wanted = changes_ ? changes_->full_backup_wanted() : 0;
  auto work = std::async(std::launch::async, [&] { return produce(plan, wanted, stop); });
  while (work.wait_for(kClaimRenewal) != std::future_status::ready) {
    status = backup_status_of(store_);
    if (status.writer == store_.node_id()) (void)replace_backup_status(store_, status);
  }
  const Result<BackupStatus> made = work.get();
  if (made) {
    failure_.clear();
    // Whatever the dates say, no node fills its directory faster than by the plan.
    rests_until_ = begun + plan.every;
    if (wanted != 0) changes_->full_backup_done(wanted);
    space_extra_backups(wanted != 0 ? made->file : "", plan);
    tell(LogLine::Level::kInfo,
         "the backup " + made->file + " is written and verified" +
             (plan.ship ? ", and shipped" : ""),
         "backup_done");
  } else if (!stop.stop_requested()) {
    ++failures_;
    failure_ = made.error().detail;
    failed_at_ = Clock::now();
    // The rest gives other nodes the turn.
    rests_until_ = Clock::now() + std::min(plan.every, kRestAfterFailure);
    extra_after_ = std::min(rests_until_, Clock::now() + 6 * plan.changes_every);
    tell(LogLine::Level::kError, "the scheduled backup failed: " + failure_, "backup_failed");
  }
  end_turn(made, stop);
}

/// `extra` is the new backup if the changes have made it due, and otherwise empty. In a long series
/// each replaces the one before, so that the scheduled backups of earlier days stay.
void BackupSchedule::Impl::space_extra_backups(const std::string& extra, const BackupPlan& plan) {
  const std::string previous = std::exchange(last_extra_, extra);
  if (extra.empty()) {
    extra_backoff_ = {};
  } else {
    if (extra_backoff_ > kExtraBackupBackoff * kScheduleLookMax && extra_backoff_ < plan.every &&
        previous != extra)
      (void)wal::PosixFileSystem().remove(previous);
    extra_backoff_ = std::clamp(extra_backoff_ * kExtraBackupBackoff, kScheduleLookMax, plan.every);
  }
  extra_after_ = Clock::now() + extra_backoff_;
}

/// A file that could not be shipped is offered again, also after a restart. A new one for each
/// attempt would push the older backups out of the directory.
Result<BackupStatus> BackupSchedule::Impl::produce(const BackupPlan& plan, std::uint64_t wanted,
                                                   const std::stop_token& stop) {
  BackupStatus made;
  const auto unshipped = find_backup(store_, plan, backup_status_of(store_).taken_ms, stop);
  const milliseconds age = unshipped ? time_since(store_, unshipped->taken_ms) : plan.every;
  // The changes need a newer file, but it is written only once shipping works again.
  const bool is_too_early = wanted != 0 && wanted != written_for_;
  const bool is_recent = age < plan.every && age >= -kBackupClockSlack;
  if (is_recent && is_too_early)
    if (auto shipped = ship_file(plan, unshipped->file, stop); !shipped) return shipped.error();
  if (is_recent && !is_too_early) {
    made = *unshipped;
  } else {
    Result<BackupStatus> written = write_backup(store_, plan, stop);
    if (!written) return written;
    written_for_ = wanted;
    prune(plan, written->taken_ms);
    made = std::move(*written);
  }
  if (auto shipped = ship_file(plan, made.file, stop); !shipped) return shipped.error();
  return made;
}

void BackupSchedule::Impl::prune(const BackupPlan& plan, std::uint64_t newest_ms) const {
  const Result<std::size_t> removed = prune_backups(store_, plan.dir, plan.keep, newest_ms);
  const Revision unshipped = changes_ ? changes_->unshipped_after() : UINT64_MAX;
  if (const auto pruned =
          removed ? prune_change_files(store_, plan.dir, unshipped) : removed.error();
      !pruned)
    tell(LogLine::Level::kWarning, pruned.error().detail, "backup_not_pruned");
}

/// If the outcome cannot be recorded, the claim runs out and the backup is made again.
void BackupSchedule::Impl::end_turn(const Result<BackupStatus>& made, const std::stop_token& stop) {
  for (int attempt = 0; attempt < kEndTurnAttempts; ++attempt) {
    const BackupStatus present = backup_status_of(store_);
    if (present.writer != store_.node_id()) return;
    BackupStatus next = made ? *made : present;
    next.writer = 0;
    next.version = present.version;
    if (replace_backup_status(store_, next) || stop.stop_requested()) return;
    pause_unless_stopped(kScheduleLookMax, stop);
  }
}

}  // namespace cairn::kv
