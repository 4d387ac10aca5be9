#include "tools/kvd/backup_schedule.h"

#include <algorithm>
#include <exception>
#include <future>

#include "kv/host/store_backup_ledger.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools {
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

}  // namespace

void BackupSchedule::set_plan(const BackupPlan& plan) {
  const std::lock_guard lock(mutex_);
  plan_ = plan;
  changed_.notify_all();
}

void BackupSchedule::pause(milliseconds time, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, stop, time, [] { return false; });
}

void BackupSchedule::tell(kv::LogLine::Level level, std::string text, const char* event) const {
  store_.options().log({level, std::move(text), event, store_.node_id()});
}

void BackupSchedule::run(const std::stop_token& stop) {
  for (BackupPlan plan; !stop.stop_requested();) {
    {
      std::unique_lock lock(mutex_);
      if (plan.dir.empty()) changed_.wait(lock, stop, [this] { return !plan_.dir.empty(); });
      if (std::exchange(plan, plan_) != plan_) {
        rests_until_ = {};
        must_prune_ = true;
      }
    }
    if (stop.stop_requested()) return;
    try {
      const bool on = !plan.dir.empty();
      kv::report_backup_schedule(store_, on ? plan.every : milliseconds{0}, failures_, failure_);
      const kv::BackupStatus status = kv::backup_status_of(store_);
      // It needs no turn, since a full disk would refuse the claim.
      must_prune_ = must_prune_ || seen_taken_ms_ != status.taken_ms;
      if (on && status.taken_ms != 0 && std::exchange(must_prune_, false)) prune(plan, 0);
      // Once others do the work, this node may never get the turn that would clear its failure.
      if (std::exchange(seen_taken_ms_, status.taken_ms) != status.taken_ms &&
          Clock::now() > failed_at_ + plan.every)
        failure_.clear();
      if (on && is_own_turn(status, plan)) take_turn(status, plan, stop);
    } catch (const std::exception& error) {  // A lack of memory or threads must not end the node.
      tell(kv::LogLine::Level::kError, std::string("backup: ") + error.what(), "backup_failed");
    }
    pause(std::min(plan.every / 10, kScheduleLookMax), stop);
  }
}

bool BackupSchedule::is_own_turn(const kv::BackupStatus& status, const BackupPlan& plan) {
  const Clock::time_point now = Clock::now();
  if (std::exchange(seen_version_, status.version) != status.version) seen_since_ = now;
  const auto is_other = [this](std::uint64_t node) {
    return node != 0 && node != store_.node_id();
  };
  if (now < rests_until_ || (is_other(status.writer) && now < seen_since_ + kClaimLife))
    return false;
  // A member that has died in its turn may do so each time, so the others go first.
  if (status.writer == store_.node_id() && !store_.options().peer.empty() &&
      now < seen_since_ + kClaimLife + kWriterHeadStart)
    return false;
  return kv::last_backup_is_older(
      store_, plan.every + (is_other(status.node) ? kWriterHeadStart : milliseconds{0}));
}

void BackupSchedule::take_turn(kv::BackupStatus status, const BackupPlan& plan,
                               const std::stop_token& stop) {
  status.writer = store_.node_id();
  if (const auto claimed = kv::replace_backup_status(store_, status); !claimed) {
    if (claimed.error().code == kv::Errc::kUpgradePending && !std::exchange(told_of_level_, true))
      tell(kv::LogLine::Level::kInfo,
           "below feature level 5, only the leader of partition 0 writes scheduled backups",
           "backup_left_to_leader");
    return;
  }
  const Clock::time_point begun = Clock::now();
  auto work = std::async(std::launch::async, [&] { return produce(plan, stop); });
  while (work.wait_for(kClaimRenewal) != std::future_status::ready) {
    status = kv::backup_status_of(store_);
    if (status.writer == store_.node_id()) (void)kv::replace_backup_status(store_, status);
  }
  const kv::Result<kv::BackupStatus> made = work.get();
  if (made) {
    failure_.clear();
    // Whatever the dates say, no node fills its directory faster than by the plan.
    rests_until_ = begun + plan.every;
    tell(kv::LogLine::Level::kInfo,
         "the backup " + made->file + " is written and verified" +
             (plan.ship.empty() ? "" : ", and shipped"),
         "backup_done");
  } else if (!stop.stop_requested()) {
    ++failures_;
    failure_ = made.error().detail;
    failed_at_ = Clock::now();
    // The rest gives other nodes the turn.
    rests_until_ = Clock::now() + std::min(plan.every, kRestAfterFailure);
    tell(kv::LogLine::Level::kError, "the scheduled backup failed: " + failure_, "backup_failed");
  }
  end_turn(made, stop);
}

/// A file that could not be shipped is offered again, also after a restart. A new one for each
/// attempt would push the older backups out of the directory.
kv::Result<kv::BackupStatus> BackupSchedule::produce(const BackupPlan& plan,
                                                     const std::stop_token& stop) {
  kv::BackupStatus made;
  const auto unshipped = find_backup(store_, plan, kv::backup_status_of(store_).taken_ms, stop);
  const milliseconds age = unshipped ? kv::time_since(store_, unshipped->taken_ms) : plan.every;
  if (age < plan.every && age >= -kBackupClockSlack) {
    made = *unshipped;
  } else {
    kv::Result<kv::BackupStatus> written = write_backup(store_, plan, stop);
    if (!written) return written;
    prune(plan, written->taken_ms);
    made = std::move(*written);
  }
  std::string output;
  const auto shipped =
      plan.ship.empty() ? kv::Result<void>() : ship_backup(plan, made.file, stop, output);
  if (!output.empty())
    tell(shipped ? kv::LogLine::kDebug : kv::LogLine::Level::kError,
         "--backup-ship printed: " + printable(output), "backup_ship_output");
  if (!shipped) return shipped.error();
  return made;
}

void BackupSchedule::prune(const BackupPlan& plan, std::uint64_t newest_ms) const {
  if (const auto pruned = prune_backups(store_, plan.dir, plan.keep, newest_ms); !pruned)
    tell(kv::LogLine::Level::kWarning, pruned.error().detail, "backup_not_pruned");
}

/// If the outcome cannot be recorded, the claim runs out and the backup is made again.
void BackupSchedule::end_turn(const kv::Result<kv::BackupStatus>& made,
                              const std::stop_token& stop) {
  for (int attempt = 0; attempt < kEndTurnAttempts; ++attempt) {
    const kv::BackupStatus present = kv::backup_status_of(store_);
    if (present.writer != store_.node_id()) return;
    kv::BackupStatus next = made ? *made : present;
    next.writer = 0;
    next.version = present.version;
    if (kv::replace_backup_status(store_, next) || stop.stop_requested()) return;
    pause(kScheduleLookMax, stop);
  }
}

}  // namespace cairn::tools
