#include "kv/node/service/settings/backup_ledger.h"

#include <algorithm>
#include <utility>

#include "kv/command/codec/config_records.h"
#include "kv/command/requests/backup_health.h"
#include "kv/engine/core/undecided.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

/// A backup is overdue once the last one is two intervals plus this time old. This time allows for
/// another node to take over from one that has failed.
constexpr std::chrono::minutes kBackupOverdueGrace{1};
/// A backup that is dated more than this far in the future was dated by a wrong clock, and must not
/// delay the next backup.
constexpr std::chrono::minutes kBackupDateSlack{1};
constexpr std::chrono::hours kHoleShownFor{1};
constexpr std::size_t kBackupOrdersMax = 64;
constexpr std::chrono::hours kBackupOrderTimeout{24};
constexpr std::chrono::milliseconds kBackupOrdersWatchedEvery{250};
/// Watch events must be kept this much longer than the interval between change files. Another node
/// may need that long to take over from a failed writer, and then reads the events that it missed.
constexpr std::chrono::seconds kBackupTakeoverMax{30};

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
  if (auto refused = refuse_work()) return done(std::move(*refused));
  BackupStatus successor = next;
  ++successor.version;
  successor.first_due_ms = first_due_ms();
  config_.replace_backup_status(
      successor, [this, next, done = std::move(done)](const Result<void>& stored) {
        const bool unwritable = !stored && stored.error().code == Errc::kDiskFull;
        if (!unwritable || !config_.leads()) return done(stored);
        unshared_ = next;
        done({});
      });
}

std::optional<Error> BackupLedger::refuse_work() const {
  if (life_.works() && !needs_.stalls.stalled()) return std::nullopt;
  return Error(Errc::kNoLeader, "this node does not serve");
}

std::optional<Error> BackupLedger::refuse_orders() const {
  if (every_.count() != 0) return refuse_work();
  return Error(Errc::kBadRequest, "this node writes no scheduled backups: give it a backup_dir");
}

void BackupLedger::order_backup(Timeout timeout, Callback<BackupHandle> done) {
  if (auto refused = refuse_orders()) return done(std::move(*refused));
  if (orders_.size() >= kBackupOrdersMax)
    return done(overloaded("too many callers wait for a backup of this node"));
  // Each caller gets a rising number, and the schedule remembers the last one that it has served.
  // The schedule outlives a node that is reopened after a disk fault. A counter in the node would
  // then start again, and new callers would look served. So the numbers are taken from the clock.
  const Micros now = runtime_.now();
  orders_.push_back({std::max(static_cast<std::uint64_t>(now.count()), view().order + 1),
                     now + timeout.or_else(kBackupOrderTimeout), std::move(done)});
  if (!watches_orders_) watch_orders();
}

void BackupLedger::answer_orders(std::uint64_t upto, const Result<BackupStatus>& made) {
  for (Order& order : std::exchange(orders_, {})) {
    if (order.number > upto)
      orders_.push_back(std::move(order));
    else if (made)
      order.done(BackupHandle{.node = made->node, .file = made->file, .bytes = made->bytes});
    else
      order.done(made.error());
  }
}

void BackupLedger::watch_orders() {
  if (const auto refused = refuse_orders()) answer_orders(UINT64_MAX, *refused);
  for (Order& order : std::exchange(orders_, {})) {
    if (runtime_.now() < order.deadline)
      orders_.push_back(std::move(order));
    else
      order.done(Error(Errc::kTimeout, "the backup is not shipped yet: see kvctl status"));
  }
  watches_orders_ = !orders_.empty();
  if (watches_orders_) runtime_.after(kBackupOrdersWatchedEvery, [this] { watch_orders(); });
}

BackupView BackupLedger::view() {
  if (!life_.running()) return {.works = life_.joining()};
  // The node's copy of the two replicated statuses is normally refreshed by a periodic timer. That
  // is too late in two cases, so refresh it now. A short-lived program may end before it has seen
  // any status. And after a hole, another node may have just recorded a full backup in the status.
  // The next change file should get that backup's date in its header, which proves to a restore
  // that both are of one timeline.
  if (life_.works() &&
      (config_.backup_status().version == 0 || config_.change_status().needs_full_backup))
    config_.tick();
  const Policy& policy = needs_.policy.policy();
  return {.full = status(),
          .changes = config_.change_status(),
          .cluster = needs_.membership.record().cluster_id,
          .node = runtime_.self(),
          .date_ms = runtime_.date_ms(),
          .auth_revision = policy.revision,
          .order = orders_.empty() ? 0 : orders_.back().number,
          .disk_full_below = needs_.disk.line(),
          .database_bytes = needs_.disk_monitor.database_bytes(),
          .works = life_.works(),
          .has_peers = !runtime_.options().peer.empty(),
          .has_access_control = policy.enabled};
}

void BackupLedger::replace_changes(ChangeBackupStatus next, Callback<void> done) {
  if (auto refused = refuse_work()) return done(std::move(*refused));
  ++next.version;
  config_.replace_change_status(next, std::move(done));
}

void BackupLedger::report_changes(ChangeBackupReport report) {
  if (changes_.every.count() == 0) changes_since_ = runtime_.now();
  changes_ = std::move(report);
  if (changes_.every.count() != 0 && !has_unshipped_changes()) all_shipped_ms_ = runtime_.date_ms();
  const std::string before = std::exchange(setting_warning_, setting_warning());
  if (!setting_warning_.empty() && setting_warning_ != before)
    log({LogLine::Level::kWarning, setting_warning_, "backup_setting"});
}

std::string BackupLedger::setting_warning() const {
  if (changes_.every.count() == 0) return {};
  const Options& options = runtime_.options();
  const char* const harm = ", so a restart or a takeover may leave a hole in the continuous backup";
  if (options.watch_bytes_max == 0)
    return std::string("watch_bytes_max is 0") + harm + ": raise it";
  const auto needed = std::chrono::ceil<std::chrono::seconds>(changes_.every) + kBackupTakeoverMax;
  if (options.watch_window >= needed) return {};
  return "watch_window is below " + std::to_string(needed.count()) + "s" + harm + ": raise it";
}

bool BackupLedger::has_changes_after(Revision revision) const {
  if (!needs_.storage.has_engine()) return true;
  const Engine& engine = needs_.storage.engine();
  return std::ranges::any_of(needs_.routes.map().groups(), [&](raft::GroupId group) {
    const Replica* const here = needs_.replicas.find(group);
    if (here == nullptr) return false;
    // A transaction across partitions may be acknowledged before this partition has applied its
    // writes. So an undecided one that writes here counts as a change too.
    return engine.last_change(group) > revision || here->lacks_answered() ||
           engine.undecided(group).writer_of(KeyRange(), engine.revision(group)).has_value();
  });
}

bool BackupLedger::has_unshipped_changes() const {
  const ChangeBackupStatus& status = config_.change_status();
  const auto has_yet_to_apply_earlier_terms = [this](raft::GroupId group) {
    const Replica* const here = needs_.replicas.find(group);
    return here != nullptr && here->leads() && !here->serves();
  };
  return status.cluster != needs_.membership.record().cluster_id ||
         has_changes_after(status.quiet_upto) ||
         std::ranges::any_of(needs_.routes.map().groups(), has_yet_to_apply_earlier_terms);
}

void BackupLedger::report_hole(std::string text) {
  ++holes_;
  hole_at_ = runtime_.now();
  hole_ = text;
  log({LogLine::Level::kError, std::move(text), "backup_hole"});
}

/// A writer that has died or hangs cannot report its own lag. So each node also checks whether its
/// replicas have changes that the replicated status does not show as shipped. Every acknowledged
/// write is on a leader, so some node notices it. A status that has not advanced for three
/// intervals counts as a lag too.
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
  // After a restart of the cluster, the replicated status is as old as the downtime. That age would
  // count as lag and set off the alert, although no write is unshipped. So for kBackupTakeoverMax
  // after this node's schedule has started, which gives a writer time to resume, the lag is capped
  // at 1 ms unless this node knows of a problem or of an unshipped write.
  if (runtime_.now() - changes_since_ < kBackupTakeoverMax && changes_.problem.empty() &&
      !status.needs_full_backup && !has_unshipped_changes())
    return std::min(is_late ? shared : own, health::kUnconfirmedLag);
  if (is_late || status.needs_full_backup) return std::max(own, shared);
  if (!has_unshipped_changes()) return own;
  return std::max(own, std::min(shared, age_of(all_shipped_ms_)));
}

void BackupLedger::add_change_status(NodeStatus& out) const {
  if (changes_.every.count() == 0) return;
  out.saves_changes = true;
  out.backup_lag = change_lag();
  if (!changes_.problem.empty()) out.warnings.push_back({changes_.problem});
  if (!setting_warning_.empty()) out.warnings.push_back({setting_warning_});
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
  out.gauge("cairn_backup_callers_waiting", "callers that wait for a backup by the schedule",
            static_cast<double>(orders_.size()));
  if (changes_.every.count() == 0) return;
  out.gauge("cairn_backup_lag_seconds", "age of the oldest write that is not shipped yet",
            Seconds(change_lag()).count());
  out.gauge("cairn_backup_changes_interval_seconds", "--backup-changes-every",
            Seconds(changes_.every).count());
  out.counter("cairn_backup_holes_total", "times that events were gone before they were saved",
              holes_);
}

}  // namespace cairn::kv
