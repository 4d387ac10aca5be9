#include "kv/node/serve/backup_ledger.h"

#include <algorithm>
#include <utility>

namespace cairn::kv {
namespace {

/// A backup is overdue after two intervals and this time, which covers a failover of its writer.
constexpr std::chrono::minutes kBackupOverdueGrace{1};

}  // namespace

void BackupLedger::set_schedule(std::chrono::milliseconds every, std::uint64_t failures,
                                std::string failure) {
  if (std::exchange(every_, every).count() == 0) scheduled_ms_ = runtime_.wall_ms();
  failures_ = failures;
  failure_ = std::move(failure);
}

BackupStatus BackupLedger::status() const {
  const BackupStatus& shared = config_.backup_status();
  const bool own = unshared_ && unshared_->version == shared.version && config_.leads();
  return own ? *unshared_ : shared;
}

void BackupLedger::replace(const BackupStatus& next, Callback<void> done) {
  if (!life_.works()) return done(Error(Errc::kNoLeader, "this node does not serve"));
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

bool BackupLedger::is_informed() const {
  return config_.backup_status().version != 0 || (life_.running() && config_.leads());
}

std::uint64_t BackupLedger::first_due_ms() const {
  const std::uint64_t recorded = config_.backup_status().first_due_ms;
  return recorded != 0 ? recorded : scheduled_ms_;
}

std::chrono::milliseconds BackupLedger::age() const {
  const std::uint64_t taken_ms = status().taken_ms, now_ms = runtime_.wall_ms();
  const std::uint64_t since_ms = std::min(taken_ms != 0 ? taken_ms : first_due_ms(), now_ms);
  return std::chrono::milliseconds(now_ms - since_ms);
}

void BackupLedger::add_status(NodeStatus& out) const {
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
}

}  // namespace cairn::kv
