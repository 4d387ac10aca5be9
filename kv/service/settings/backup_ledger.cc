#include "kv/service/settings/backup_ledger.h"

#include <algorithm>
#include <utility>

namespace cairn::kv {
namespace {

/// A backup is overdue after two intervals and this time, which covers a failover of its writer.
constexpr std::chrono::minutes kBackupOverdueGrace{1};
/// A backup that is dated more than this far in the future was dated by a wrong clock, and must not
/// delay the next backup.
constexpr std::chrono::minutes kBackupDateSlack{1};
constexpr std::chrono::hours kHoleShownFor{1};

}  // namespace

void BackupLedger::set_schedule(std::chrono::milliseconds every, std::uint64_t failures,
                                std::string failure) {
  if (std::exchange(every_, every).count() == 0) scheduled_at_ = runtime_.now();
  config_.follow_backups(every.count() != 0);
  failures_ = failures;
  failure_ = std::move(failure);
}

BackupStatus BackupLedger::status() const {
  const BackupStatus& shared = config_.backup_status();
  const bool own = unshared_ && unshared_->version == shared.version && config_.leads();
  return own ? *unshared_ : shared;
}

void BackupLedger::replace(const BackupStatus& next, Callback<void> done) {
  if (!life_.works() || stalls_.stalled())
    return done(Error(Errc::kNoLeader, "this node does not serve"));
  BackupStatus successor = next;
  ++successor.version;
  successor.first_due_ms = first_due_ms();
  config_.replace_backup_status(
      successor, [this, next, done = std::move(done)](const Result<void>& stored) {
        const bool unwritable = !stored && (stored.error().code == Errc::kUpgradePending ||
                                            stored.error().code == Errc::kDiskFull);
        if (!unwritable || !config_.leads()) return done(stored);
        unshared_ = next;
        done({});
      });
}

ChangeBackupView BackupLedger::change_view() {
  if (!life_.running()) return {};
  return {config_.change_status(), membership_.record().cluster_id, runtime_.date_ms(),
          policy_.policy().enabled};
}

void BackupLedger::replace_changes(ChangeBackupStatus next, Callback<void> done) {
  if (!life_.works() || stalls_.stalled())
    return done(Error(Errc::kNoLeader, "this node does not serve"));
  ++next.version;
  config_.replace_change_status(next, std::move(done));
}

void BackupLedger::report_changes(ChangeBackupReport report) {
  if (changes_.every.count() == 0) changes_since_ = runtime_.now();
  changes_ = std::move(report);
}

void BackupLedger::report_hole(std::string text) {
  ++holes_;
  hole_at_ = runtime_.now();
  hole_ = text;
  log({LogLine::Level::kError, std::move(text), "backup_hole"});
}

/// Only the writer knows of the latest writes. Others, and a node whose writer hangs, go by the
/// replicated status once that is older than a working writer would let it become.
std::chrono::milliseconds BackupLedger::change_lag() const {
  using std::chrono::milliseconds;
  const ChangeBackupStatus& status = config_.change_status();
  if (status.version == 0)
    return std::chrono::floor<milliseconds>(runtime_.now() - changes_since_) + milliseconds{1};
  const auto age_of = [now_ms = runtime_.date_ms()](std::uint64_t date_ms) {
    return milliseconds(now_ms > date_ms ? now_ms - date_ms : 1);
  };
  const milliseconds own = changes_.oldest_ms != 0 ? age_of(changes_.oldest_ms) : milliseconds{0};
  const milliseconds shared = age_of(status.complete_ms);
  const bool is_late = shared > 3 * changes_.every + std::chrono::seconds{3};
  return is_late || status.needs_full_backup ? std::max(own, shared) : own;
}

void BackupLedger::add_change_status(NodeStatus& out) const {
  if (changes_.every.count() == 0) return;
  out.saves_changes = true;
  out.backup_lag = change_lag();
  if (!changes_.problem.empty()) out.warnings.push_back({changes_.problem});
  if (holes_ != 0 && runtime_.now() - hole_at_ < kHoleShownFor) out.warnings.push_back({hole_});
  if (out.backup_lag > 3 * changes_.every + kBackupOverdueGrace)
    out.warnings.push_back({"the continuous backup lags: the nodes' logs say why", true});
}

bool BackupLedger::is_informed() const {
  return config_.backup_status().version != 0 || (life_.running() && config_.leads());
}

std::uint64_t BackupLedger::first_due_ms() const {
  const std::uint64_t recorded = config_.backup_status().first_due_ms;
  const auto waited_ms =
      static_cast<std::uint64_t>((runtime_.now() - scheduled_at_).count() / 1000);
  return recorded != 0 ? recorded : runtime_.date_ms() - waited_ms;
}

std::chrono::milliseconds BackupLedger::time_since(std::uint64_t date_ms) const {
  using std::chrono::milliseconds;
  if (dated_ && dated_->first == date_ms)
    return std::chrono::floor<milliseconds>(runtime_.now() - dated_->second);
  constexpr milliseconds kCentury = std::chrono::years{100};
  const milliseconds since =
      std::clamp(milliseconds(runtime_.date_ms() - date_ms), -kCentury, kCentury);
  if (runtime_.cluster_clock().is_settled()) dated_ = {date_ms, runtime_.now() - since};
  return since;
}

std::chrono::milliseconds BackupLedger::age() const {
  const std::uint64_t taken_ms = status().taken_ms;
  return std::max(time_since(taken_ms != 0 ? taken_ms : first_due_ms()), {});
}

bool BackupLedger::is_older_than(std::chrono::milliseconds time) const {
  const std::uint64_t taken_ms = status().taken_ms;
  if (!known_ || known_->first != taken_ms) known_ = {taken_ms, runtime_.now()};
  const bool is_dated = taken_ms != 0 && dated_ && dated_->first == taken_ms;
  if (!runtime_.cluster_clock().is_settled())
    return runtime_.now() - known_->second >= time || (is_dated && time_since(taken_ms) >= time);
  if (taken_ms == 0) return true;
  const std::chrono::milliseconds since = time_since(taken_ms);
  return since >= time || since < -kBackupDateSlack;
}

void BackupLedger::add_status(NodeStatus& out) const {
  add_change_status(out);
  out.backup = status();
  if (out.backup.taken_ms != 0) out.backup_age = age();
  if (every_.count() == 0) {
    if (config_.sets_backups() && out.backup.version == 0)
      out.warnings.push_back({"no node writes the scheduled backups: give them a backup_dir"});
    return;
  }
  if (out.backup.writer == runtime_.self()) out.under_way.emplace_back("writes a backup");
  if (!failure_.empty()) out.warnings.push_back({"its last scheduled backup failed: " + failure_});
  if (is_informed() && age() > 2 * every_ + kBackupOverdueGrace)
    out.warnings.push_back({"the scheduled backup is overdue: the nodes' logs say why", true});
}

void BackupLedger::add_metrics(Samples& out) const {
  using Seconds = std::chrono::duration<double>;
  if (every_.count() == 0 && status().taken_ms == 0) return;
  out.gauge("cairn_backup_age_seconds", "age of the cluster's last good scheduled backup",
            Seconds(age()).count());
  if (every_.count() == 0) return;
  out.gauge("cairn_backup_interval_seconds", "--backup-every", Seconds(every_).count());
  out.counter("cairn_backup_failures_total", "attempts at a scheduled backup that failed here",
              failures_);
  if (changes_.every.count() == 0) return;
  out.gauge("cairn_backup_lag_seconds", "age of the oldest write that is not shipped yet",
            Seconds(change_lag()).count());
  out.gauge("cairn_backup_changes_interval_seconds", "--backup-changes-every",
            Seconds(changes_.every).count());
  out.counter("cairn_backup_holes_total", "times that events were gone before they were saved",
              holes_);
}

}  // namespace cairn::kv
