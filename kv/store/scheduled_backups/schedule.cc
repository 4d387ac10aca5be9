#include "kv/store/scheduled_backups/schedule.h"

#include <algorithm>
#include <utility>

#include "kv/command/types/invariant.h"
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/offline/backups/backup_folder.h"

namespace cairn::kv {
namespace {

constexpr Micros kScheduleLookMax = std::chrono::seconds{1};
constexpr Micros kScheduleLookWhileBusy = std::chrono::milliseconds{100};
constexpr Micros kScheduleLookWhileFlushing = std::chrono::milliseconds{10};
constexpr Micros kScheduleLookWithoutPlan = std::chrono::hours{1};

bool saves_changes(const BackupPlan& plan) {
  return plan.changes_every.count() != 0;
}

}  // namespace

Micros Schedule::step(Micros now) {
  context_.now = now;
  context_.is_flushing = flush_.has_value();
  follow_plan();
  const BackupPlan& plan = context_.plan;
  await_directory();
  const BackupView before = context_.view;
  const bool has_due_age = look();
  spare_files_of_original(before);
  // A node that joins a recovered cluster gets another cluster id. The files and the position of
  // its ChangeWriter belong to the old cluster, so that object is replaced by a new one.
  const std::uint64_t cluster = context_.view.cluster;
  if (writer_ && cluster != 0 && writer_->cluster() != cluster) writer_.reset();
  if (!writer_ && cluster != 0 && saves_changes(plan) && state_ < State::kHandingOver)
    writer_.emplace(context_);
  if (state_ == State::kHandingOver) {
    if (writer_) writer_->leave_to_successor();
    backups_.abandon();
  }
  Micros pause = plan.dir.empty() ? kScheduleLookWithoutPlan
                                  : std::min<Micros>(plan.every / 10, kScheduleLookMax);
  const std::uint64_t request = context_.requests.open();
  if (writer_) pause = std::min(pause, writer_->step());
  if (writer_ && writer_->state() == ChangeWriter::State::kLeft) {
    if (state_ == State::kHandingOver && writer_->leaves_changes_behind())
      log_work_left(unshipped_changes_text() +
                    ", and no other node is shipping them: that resumes once the nodes run again");
    writer_.reset();
  }
  backups_.step(has_due_age, !next_plan_ && state_ != State::kFlushingChanges &&
                                 !(writer_ && writer_->is_beginning()));
  report();
  // The writer has asked for a full backup in this step, or such a request was served. The
  // replicated status, from which other nodes learn whether a backup is needed, does not show that
  // yet. A flush that ended now would leave the status outdated, so step again first.
  if (request != context_.requests.open()) return Micros{0};
  if (const auto outcome = flush_ ? advance_flush(*flush_) : std::nullopt) end_flush(*outcome);
  const bool is_idle = backups_.state() == FullBackups::State::kIdle;
  if (state_ == State::kHandingOver && !writer_ && is_idle) {
    state_ = State::kStopped;
    report();
  }
  if (state_ != State::kRunning) return kScheduleLookWhileFlushing;
  return is_idle ? pause : std::min(pause, kScheduleLookWhileBusy);
}

bool Schedule::look() {
  bool has_due_age = false;
  // After a disk fault the host closes the node and opens it again. Meanwhile the node drops the
  // task below, or reports the cluster id 0. Copying that view would look like a change of cluster.
  // So the schedule keeps its last view, and updates only `works`, which says whether the node is
  // up.
  context_.view.works = false;
  context_.seams.look([&](Node& node) {
    BackupLedger& ledger = node.backup_ledger();
    const BackupView view = ledger.view();
    context_.view.works = view.works;
    if (view.cluster == 0) return;
    context_.view = view;
    has_due_age = ledger.is_older_than(backups_.due_age(view.full, view.node));
  });
  return has_due_age;
}

/// Puts the plan from set_plan() into force. A ChangeWriter cannot change its directory or the
/// place to which it ships. So if the new plan changes either, or turns continuous backup off, the
/// present ChangeWriter is told to leave, and the plan waits until it has.
void Schedule::follow_plan() {
  if (!next_plan_) return;
  const BackupPlan &old = context_.plan, &next = *next_plan_;
  if (writer_ && (!saves_changes(next) || next.dir != old.dir ||
                  next.destination != old.destination || !next.ship != !old.ship))
    return writer_->leave();
  context_.plan = std::move(*next_plan_);
  next_plan_.reset();
  has_plan_ = true;
  makes_directory_at_.reset();
  directory_failure_.clear();
  if (context_.plan.awaits_dir && !context_.plan.dir.empty()) makes_directory_at_ = context_.now;
  backups_.follow_new_plan();
  report();
}

/// Shows a volume that is away at once, and not only when the next backup is due.
void Schedule::await_directory() {
  if (!makes_directory_at_ || context_.now < *makes_directory_at_) return;
  const Result<void> made = make_backup_directory(context_.seams.files(), context_.plan.dir);
  if (made) {
    makes_directory_at_.reset();
    if (!std::exchange(directory_failure_, {}).empty()) backups_.hurry();
    return;
  }
  makes_directory_at_ = context_.now + kScheduleLookMax;
  if (std::exchange(directory_failure_, made.error().detail).empty())
    log_backup_event(context_.seams, LogLine::Level::kError,
                     "no backup can be written: " + directory_failure_, "backup_failed");
}

/// In a copy of a whole cluster, another node's backup makes the original's files in this node's
/// directory look old. A node that writes a backup spares them by itself (FullBackupJob).
void Schedule::spare_files_of_original(const BackupView& before) {
  const BackupView& view = context_.view;
  // A node that has just started has not read the status yet, so its own files would look unknown.
  if (before.full.version == 0) return;
  if (context_.plan.dir.empty() || context_.written_ms != 0 || before.cluster != view.cluster ||
      view.full.taken_ms == before.full.taken_ms || view.full.node == view.node)
    return;
  (void)spare_unrecorded_backups(context_, context_.plan.dir, before.full);
}

void Schedule::report() {
  if (!has_plan_) return;
  const BackupPlan& plan = context_.plan;
  const bool is_on = !plan.dir.empty() && state_ != State::kStopped;
  const std::chrono::milliseconds never{0};
  context_.seams.post(
      [every = is_on ? plan.every : never, failures = backups_.failures(),
       failure = backups_.failure().empty() ? directory_failure_ : backups_.failure(),
       changes = writer_ ? writer_->report()
                         : ChangeBackupReport{is_on ? plan.changes_every : never, kUnknownDateMs}](
          Node& node) {
        node.backup_ledger().set_schedule(every, failures, failure);
        node.backup_ledger().report_changes(changes);
      });
}

// --- flushing and stopping ---------------------------------------------------------------------

void Schedule::flush(std::chrono::milliseconds timeout, Callback<void> done) {
  CAIRN_INVARIANT(state_ == State::kRunning, "one flush runs at a time, and none after a stop");
  state_ = State::kFlushingChanges;
  flush_ = Flush{.timeout = timeout, .done = std::move(done)};
}

void Schedule::stop() {
  const BackupPlan& plan = next_plan_ ? *next_plan_ : context_.plan;
  if (plan.dir.empty() || plan.stop_timeout.count() == 0)
    abandon();
  else
    flush(plan.stop_timeout, {});
}

void Schedule::abandon() {
  if (state_ >= State::kHandingOver) return;
  if (const auto flush = std::exchange(flush_, std::nullopt); flush && flush->done)
    flush->done(Error(Errc::kShuttingDown, "the schedule was stopped"));
  state_ = State::kHandingOver;
}

std::optional<Result<void>> Schedule::advance_flush(Flush& flush) {
  if (!flush.began) flush.began = context_.now;
  const Micros waited = context_.now - *flush.began;
  const bool is_stop = !flush.done;
  if (!context_.view.works) return Error(Errc::kShuttingDown, "the store has failed or stopped");
  if (context_.plan.dir.empty()) return Error(Errc::kConfiguration, "BackupPlan::dir is needed");
  const bool is_idle = backups_.state() == FullBackups::State::kIdle;
  const bool is_known = context_.view.cluster != 0;
  if (is_stop && is_idle &&
      (!is_known ||
       (writer_ ? writer_->is_claimed_by_another() : backups_.is_claimed_by_another()))) {
    if (writer_) writer_->leave_after_writer();
    return Result<void>();
  }
  if (writer_)
    if (auto outcome = flush_changes(flush, *writer_, waited)) return outcome;
  const bool is_shipped = is_known && !next_plan_ && has_shipped_changes(flush);
  if (state_ == State::kFlushingChanges) {
    // A flush ships the changes first, and then a full backup if one is due. But the changes may be
    // too slow to ship, while a full backup could still succeed. So the flush also moves on to the
    // backup once half its time has passed.
    if (is_shipped || (flush.target && flush.is_past_half)) {
      state_ = State::kFlushingBackup;
      flush.setbacks = backups_.setbacks();
      backups_.hurry();
    }
  } else if (is_idle && !backups_.is_pruning()) {
    if (backups_.setbacks() != flush.setbacks && is_shipped) return backups_.last_setback();
    if (!backups_.is_due() && is_shipped &&
        (!writer_ || !writer_->is_recording() || waited >= flush.timeout / (is_stop ? 2 : 1)))
      return Result<void>();
  }
  if (waited >= flush.timeout) return what_is_left(flush);
  return std::nullopt;
}

std::optional<Result<void>> Schedule::flush_changes(Flush& flush, ChangeWriter& writer,
                                                    Micros waited) {
  if (const auto present = flush.present.take(); present && *present) {
    flush.target = (*present)->revision;
    writer.hurry((*present)->revision);
  }
  if (!flush.target && !flush.present.is_running() && context_.now >= flush.asks_after) {
    flush.asks_after = context_.now + kScheduleLookWhileBusy;
    flush.present.ask(context_.seams, EventsRequest{});
  }
  // A flush first asks for the store's present revision, to know how far it must ship. That needs a
  // majority. If none answers and the flush kept waiting, it would not even ship the changes that
  // the writer has already read. So once half of the timeout has passed, the writer closes its open
  // change file, which can then be shipped.
  if (waited < flush.timeout / 2) return std::nullopt;
  if (!std::exchange(flush.is_past_half, true)) writer.close_early();
  if (!flush.done && !flush.target && !writer.has_unshipped_files()) return what_is_left(flush);
  return std::nullopt;
}

bool Schedule::has_shipped_changes(const Flush& flush) const {
  return !saves_changes(context_.plan) ||
         (writer_ && flush.target && writer_->has_shipped(*flush.target));
}

std::string Schedule::unshipped_changes_text() const {
  const Revision shipped = writer_ ? writer_->shipped_upto() : 0;
  // Revisions are derived from the clock, so the message normally gives a revision's time too. But
  // a restored cluster starts with revisions ahead of the clock, and that time would lie in the
  // future. The message then gives only the number.
  const bool is_ahead =
      time_of(shipped).time_since_epoch() > std::chrono::milliseconds(context_.view.date_ms);
  const std::string last =
      is_ahead ? "revision " + std::to_string(shipped) : dated_revision_text(shipped);
  return shipped == 0 ? "no changes are shipped" : "any changes after " + last + " are not shipped";
}

Error Schedule::what_is_left(const Flush& flush) const {
  if (has_shipped_changes(flush))
    return {Errc::kTimeout, "the full backup that is due is not shipped"};
  std::string text = unshipped_changes_text();
  if (!flush.target)
    text += ", because no majority answers";
  else if (writer_ && !writer_->outcome())
    text += ": " + writer_->outcome().error().message();
  return {Errc::kTimeout, std::move(text)};
}

void Schedule::end_flush(const Result<void>& outcome) {
  const Callback<void> done = std::exchange(flush_, std::nullopt).value_or(Flush()).done;
  state_ = done ? State::kRunning : State::kHandingOver;
  if (done) return done(outcome);
  if (!outcome) log_work_left(outcome.error().detail);
}

void Schedule::log_work_left(const std::string& text) {
  if (has_logged_work_left_) return;
  has_logged_work_left_ = true;
  log_backup_event(context_.seams, LogLine::Level::kWarning,
                   "the backup stops with work left: " + text, "backup_left");
}

}  // namespace cairn::kv
