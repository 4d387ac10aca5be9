#include "kv/store/scheduled_backups/full_backups.h"

#include <algorithm>
#include <utility>

#include "kv/node/service/settings/backup_ledger.h"
#include "kv/offline/backups/backup_folder.h"
#include "kv/store/scheduled_backups/superseded_files.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::milliseconds kClaimRenewal{2000}, kClaimLife{10'000}, kClaimRetry{100};
/// Other nodes wait this much longer than the one that wrote the last backup. So that node usually
/// writes the next one too, and the backups stay in one directory.
constexpr std::chrono::milliseconds kWriterHeadStart{3000};
constexpr std::chrono::milliseconds kRestAfterFailure{60'000};
/// A backup that is dated further than this in the future was dated by a wrong clock.
constexpr std::chrono::milliseconds kBackupClockSlack{60'000};
/// After a hole, the change files need a new full backup. The pause between such backups grows by
/// this factor, so that a store with recurring holes does not spend all its time on backups.
constexpr int kBaseBackoff = 4;
constexpr std::chrono::seconds kBaseBackoffMin{1};
/// After a hole, `kvctl backup --now` waits until a restore can use its backup. It gives up after
/// this time plus three intervals of the change files.
constexpr std::chrono::seconds kRestorableWaitMin{30};
/// The delay of the backup that follows a change of users or rights. A user, a role and a token are
/// usually made together, and one backup should have them all.
constexpr std::chrono::seconds kRightsGatherTime{5};
constexpr std::chrono::hours kRightsBackupEvery{1};
constexpr std::chrono::milliseconds kRoomSurveyedEvery{500};
/// A backup to free space must make this many bytes deletable, or this many files if inodes lack.
constexpr std::uint64_t kFreedBytesMin = 64u << 10, kFreedFilesMin = 8;
/// A backup is due early once the change files outgrow the disk's spare space. They are measured
/// again only after the gap between the two has shrunk by that space divided by this number.
constexpr std::uint64_t kMeasuredEveryNth = 8;

bool is_recent_date(std::uint64_t date_ms, const BackupView& view,
                    std::chrono::milliseconds within) {
  const std::chrono::milliseconds age(view.date_ms - date_ms);
  return age < within && age >= -kBackupClockSlack;
}

std::uint64_t date_intervals_ago(const ScheduleContext& context, std::uint64_t intervals) {
  const auto every_ms = static_cast<std::uint64_t>(context.plan.every.count());
  const std::uint64_t date_ms = context.view.date_ms;
  return intervals > date_ms / every_ms ? 0 : date_ms - intervals * every_ms;
}

/// Returns the name of a backup from one interval ago. Names sort by date, so older ones are less.
std::string name_at_due_age(const ScheduleContext& context) {
  return full_backup_name(context.view.cluster, date_intervals_ago(context, 1));
}

}  // namespace

void FullBackups::step(bool has_due_age, bool may_begin) {
  follow_status();
  has_due_age_ = has_due_age && view_.full.taken_ms == status_.taken_ms;
  if (job_) work(*job_);
  if (state_ == State::kEnding) release_claim();
  if (held_) answer_once_restorable(*held_);
  if (state_ != State::kIdle || stop_.stop_requested()) return;
  tidy();
  if (view_.auth_revision <= status_.auth_revision) rights_saved_at_ = context_.now;
  const Reasons why = reasons();
  if (!why.any() || context_.now < retries_at_) not_due_at_ = context_.now;
  if (!why.any() || !(may_begin || why.room) || is_pruning() || !may_claim(why)) return;
  state_ = State::kClaiming;
  reasons_ = why;
  claimed_auth_revision_ = view_.auth_revision;
  BackupStatus next = status_;
  next.writer = view_.node;
  record(next);
}

void FullBackups::follow_new_plan() {
  rests_until_ = retries_at_ = bases_after_ = base_backoff_ = {};
  not_due_at_ = context_.now;
  written_for_request_ = surveyed_ms_ = 0;
  must_prune_ = true;
  wants_early_backup_ = false;
  measured_excess_.reset();
  survey_.forget();
  context_.superseded.clear();
}

void FullBackups::abandon() {
  if (!stop_.request_stop() || state_ == State::kIdle) return;
  if (job_) job_->drop_file();
  job_.reset();
  state_ = State::kEnding;
  ends_by_ = context_.now + kClaimRenewal / 2;
}

// --- when a backup is due ----------------------------------------------------------------------

std::chrono::milliseconds FullBackups::due_age(const BackupStatus& last, std::uint64_t self) const {
  return context_.plan.every +
         (last.node != 0 && last.node != self ? kWriterHeadStart : std::chrono::milliseconds{0});
}

FullBackups::Reasons FullBackups::reasons() const {
  Reasons why;
  if (context_.plan.dir.empty() || view_.cluster == 0) return why;
  // The replicated status has only the date of the last backup of any kind, so frequent extra
  // backups would postpone the regular one for ever. So the age of the last regular one counts too.
  why.schedule =
      context_.now >= rests_until_ &&
      (has_due_age_ || (!last_regular_.empty() && last_regular_ <= name_at_due_age(context_)));
  why.request = context_.holds_claim ? context_.requests.open() : 0;
  why.base = why.request != 0 && context_.requests.needs_base();
  why.order = held_ && view_.order <= held_->order ? 0 : view_.order;
  why.room = frees_room_ && context_.is_short_of_room;
  const auto head_start = due_age(status_, view_.node) - context_.plan.every;
  why.rights =
      !why.any() && view_.auth_revision > status_.auth_revision &&
      !is_recent_date(status_.auth_ms, view_, kRightsBackupEvery + head_start) &&
      (context_.is_flushing || context_.now - rights_saved_at_ >= kRightsGatherTime + head_start);
  why.early = !why.any() && wants_early_backup_ && !context_.is_flushing;
  return why;
}

// --- the claim ---------------------------------------------------------------------------------

bool FullBackups::is_claimed_by_another() const {
  if (state_ != State::kIdle || status_.writer == 0) return false;
  if (status_.writer != view_.node) return context_.now < renewal_seen_ + kClaimLife;
  // This node holds the claim in the replicated status but runs no backup, so it died or failed
  // during its last one. It might do so at every attempt, so it lets the other nodes try first.
  return view_.has_peers && !context_.is_flushing &&
         context_.now < renewal_seen_ + kClaimLife + kWriterHeadStart;
}

bool FullBackups::may_claim(const Reasons& why) const {
  const Micros now = context_.now;
  if (is_claimed_by_another() || now < claims_after_) return false;
  if (why.order != 0 || (why.request != 0 && now >= bases_after_)) return true;
  if (why.room) return failure_.empty() || now >= failed_at_ + kClaimRenewal;
  if (now < retries_at_ || !(why.schedule || why.rights || why.early)) return false;
  // Change files can be restored and pruned only with a full backup in the same directory. So the
  // other nodes leave a due backup to the writer of the changes for a while.
  const bool has_writer = context_.plan.changes_every.count() != 0 &&
                          !(context_.is_flushing && view_.changes.version == 0);
  return !has_writer || context_.holds_claim || now >= not_due_at_ + kClaimLife;
}

void FullBackups::record(const BackupStatus& next) {
  recorded_ = context_.now;
  // If the status cannot be replicated, as on a full disk, the node may keep it in memory without
  // raising its version. So read the status back instead of assuming what was stored.
  record_.call(context_.seams, [next](Node& node, const Callback<BackupStatus>& done) {
    node.backup_ledger().replace(next, [&node, done](const Result<void>& stored) {
      if (stored)
        done(node.backup_ledger().status());
      else
        done(stored.error());
    });
  });
}

void FullBackups::follow_status() {
  const std::optional<Result<BackupStatus>> stored = record_.take();
  const BackupStatus& seen = stored && *stored ? **stored : view_.full;
  if (seen.version != status_.version) renewal_seen_ = context_.now;
  unmark_recorded_backup(context_, status_, seen);
  if (seen.taken_ms != status_.taken_ms) {
    must_prune_ = true;
    last_regular_.clear();
    // Another node has made a backup. After a hole, a caller of `kvctl backup --now` there waits
    // until the writer ships a file (answer_once_restorable()). If we are the writer and the store
    // is idle, that can only be our own full backup, so end the pause that delays it.
    if (seen.node != view_.node) bases_after_ = {};
    // This node warns of its last failed backup until it succeeds. But once other nodes write the
    // backups, it may never try again. So their success clears a failure that is an interval old.
    if (context_.now > failed_at_ + context_.plan.every) failure_.clear();
  }
  status_ = seen;
  if (!stored) return;
  if (!*stored) claims_after_ = context_.now + kClaimRetry;
  if (state_ != State::kClaiming) return;
  if (*stored && !context_.plan.dir.empty()) return begin_job();
  state_ = State::kIdle;
  if (*stored || stored->error().code == Errc::kRevisionMismatch) return;
  refuse(stored->error());
}

void FullBackups::refuse(const Error& error) {
  ++setbacks_;
  last_setback_ = error;
  answer_orders(reasons_.order, error);
}

void FullBackups::answer_orders(std::uint64_t upto, const Result<BackupStatus>& made) {
  if (upto == 0) return;
  context_.seams.look([&](Node& node) { node.backup_ledger().answer_orders(upto, made); });
  if (view_.order == upto) context_.view.order = 0;
}

/// Reads the status of the continuous backup with a quorum, and then the store's revision. The
/// node's own copy of that status may be too old to know of a hole.
void FullBackups::ask_for_present(Node& node, const Callback<Present>& done) {
  node.ask(ConfigRequest{}, [&node, done](const Result<ConfigState>& state) {
    if (!state) return done(state.error());
    node.ask(EventsRequest{}, [changes = state->changes, done](const Result<EventBatch>& head) {
      if (!head) return done(head.error());
      done(Present{changes, head->revision});
    });
  });
}

/// Answers `kvctl backup --now` once a restore of the folder would use the backup.
///
/// A clone may ship backups into the same folder. So a restore trusts a scheduled backup only if a
/// change file's header names it, by its date or id, or if an older backup and the change files
/// lead up to it. Just after a hole, neither holds for a backup that was not made by the writer, so
/// an immediate answer would promise too much. The answer waits until the writer has made its own
/// backup, or has shipped a change file that was closed after this backup was recorded, and so
/// names it. That file counts only if there was no further hole since the backup began, because the
/// backup might then lie before that hole's end. If the store is idle and the writer cannot ship
/// its own backup, neither ever happens, so the wait has a limit.
void FullBackups::answer_once_restorable(HeldAnswer& held) {
  if (auto present = held.asking.take(); present && *present) held.present = **present;
  bool may_answer = view_.order == 0 || context_.plan.changes_every.count() == 0;
  if (held.present) {
    const ChangeBackupStatus changes =
        std::ranges::max(view_.changes, held.present->changes, {}, &ChangeBackupStatus::version);
    may_answer |= !changes.needs_full_backup || (changes.began == held.chain_began &&
                                                 changes.shipped_upto > held.present->revision);
  }
  if (may_answer) {
    answer_orders(held.order, held.made);
    held_.reset();
  } else if (context_.now >= held.since + kRestorableWaitMin + 3 * context_.plan.changes_every) {
    const std::string text = held.made.file +
                             " is shipped and restores by its name, but a restore of the folder "
                             "may refuse it until node " +
                             std::to_string(view_.changes.writer) +
                             " ships a file: see kvctl status";
    answer_orders(held.order, Error(Errc::kTimeout, text));
    held_.reset();
  } else if (!held.present && !held.asking.is_running() && context_.now >= held.asks_after) {
    held.asks_after = context_.now + kClaimRetry;
    held.asking.call(context_.seams, ask_for_present);
  }
}

/// Starts the attempt, and decides whether it writes a new file or ships an existing one.
///
/// If shipping keeps failing and each attempt wrote a new file, those would push all older backups
/// out of the directory. So a recent unshipped file is shipped again, also after a restart. But a
/// file that neither this process nor the replicated status knows may be from before a rollback.
/// Change files could not be applied to it, so with continuous backup a new file is written too.
void FullBackups::begin_job() {
  state_ = State::kWorking;
  begun_ = context_.now;
  begun_at_bytes_ = context_.saved_bytes;
  chain_began_ = view_.changes.began;
  FullBackupJob::Terms terms{.dir = pruning().dir, .frees_room = reasons_.room};
  terms.needs_new_file = reasons_.order != 0 || reasons_.rights ||
                         (reasons_.request != 0 && reasons_.request != written_for_request_);
  // Only regular backups count for `keep`, and so push old ones out. A directory that got nothing
  // but extra backups would keep its old backups and change files for ever. So this backup is an
  // extra one only if the directory has a regular one from within the last interval.
  const auto names = list_full_backups(context_.seams.files(), context_.plan.dir, view_.cluster);
  const std::string newest = names && !names->regular.empty() ? names->regular.back() : "";
  const bool has_recent = newest > name_at_due_age(context_);
  terms.is_extra = has_recent && (reasons_.room || !reasons_.schedule);
  const std::uint64_t unshipped_ms =
      context_.written_ms > status_.taken_ms ? context_.written_ms : status_.written_ms;
  if (unshipped_ms > status_.taken_ms && is_recent_date(unshipped_ms, view_, context_.plan.every)) {
    terms.offered = full_backup_name(view_.cluster, unshipped_ms);
    // The last backup was written but not shipped, perhaps because a short-lived program is stopped
    // during shipping in every run. If a new file is needed anyway, shipping the old one first
    // would use up that time, and keeping it would pile files up. So the new file replaces the old
    // one.
    if (terms.needs_new_file && (reasons_.base || !terms.is_extra) && failure_.empty())
      terms.offered.swap(terms.replaced);
    if (terms.replaced == newest) terms.is_extra = false;  // It replaces a regular backup.
  }
  if (reasons_.room || reasons_.early) terms.offered.clear();
  job_.emplace(context_, std::move(terms));
}

void FullBackups::work(FullBackupJob& job) {
  const std::optional<Result<BackupStatus>> made = job.step();
  if (job.written_ms() != 0) {
    context_.written_ms = job.written_ms();
    context_.backed_up_bytes = begun_at_bytes_;
    written_for_request_ = reasons_.request;
    written_auth_revision_ = claimed_auth_revision_;
  }
  if (made) {
    // Dates decide when a backup is due. With a wrong clock one could look due all the time, and
    // new files would push out the old. So the interval is also enforced on the monotonic clock.
    if (*made && !job.is_extra()) rests_until_ = begun_ + context_.plan.every;
    return conclude(*made);
  }
  if (record_.is_running() || status_.writer != view_.node || context_.now < claims_after_) return;
  BackupStatus next = status_;
  if (job.written_ms() != 0) next.written_ms = job.written_ms();
  if (next.written_ms != status_.written_ms || context_.now - recorded_ >= kClaimRenewal)
    record(next);
}

void FullBackups::conclude(const Result<BackupStatus>& made) {
  const BackupPlan& plan = context_.plan;
  job_.reset();
  state_ = State::kEnding;
  ends_by_ = context_.now + kClaimLife;
  settled_ms_ = context_.written_ms;
  must_prune_ = true;
  frees_room_ = wants_early_backup_ = false;
  measured_excess_.reset();
  surveys_after_ = {};
  made_ = made;
  if (!made) return;
  failure_.clear();
  if (reasons_.base || reasons_.schedule) space_bases();
  log_backup_event(
      context_.seams, LogLine::Level::kInfo,
      "the backup " + made->file + " is written and verified" + (plan.ship ? ", and shipped" : ""),
      "backup_done");
}

/// Sets the pause before the next backup that the change writer may request. It grows with each one
/// that the change files need, so that recurring holes cannot keep the store busy. A regular backup
/// resets it.
void FullBackups::space_bases() {
  const Micros longer =
      std::clamp<Micros>(base_backoff_ * kBaseBackoff, kBaseBackoffMin, context_.plan.every);
  base_backoff_ = reasons_.base ? longer : Micros{0};
  bases_after_ = context_.now + base_backoff_;
}

/// Records the backup's outcome in the replicated status, which releases the claim, and then
/// reports it. If it cannot be recorded in time, the claim expires and the backup is made again.
void FullBackups::release_claim() {
  const bool has_time = context_.now < ends_by_ && view_.works;
  if (has_time && (record_.is_running() || context_.now < claims_after_)) return;
  if (has_time && status_.writer == view_.node) return record(ended_status());
  record_.forget();
  state_ = State::kIdle;
  const std::optional<Result<BackupStatus>> made = std::exchange(made_, std::nullopt);
  if (!made) return;
  // A restore trusts a backup whose date is in a change file's header. Later writers take that date
  // from the status, so the writer's request for a backup is served only once the status has it.
  if (*made && status_.taken_ms == (*made)->taken_ms) context_.requests.serve(reasons_.request);
  if (*made) {
    // Answer `kvctl backup --now` at once, unless a restore might not trust this backup yet. A
    // restore wants the backup's id or date in a change file's header, as proof of the timeline. If
    // this node is the writer and requested the backup, the change files have had that id since the
    // backup began.
    if (reasons_.order == 0 || reasons_.request != 0) return answer_orders(reasons_.order, *made);
    held_ = HeldAnswer{reasons_.order, **made, chain_began_, context_.now};
    return;
  }
  ++failures_;
  failure_ = made->error().detail;
  failed_at_ = context_.now;
  // Pause before the next attempt, so that another node can claim the backup meanwhile.
  retries_at_ = context_.now + std::min(context_.plan.every, kRestAfterFailure);
  bases_after_ = std::min(retries_at_, context_.now + 6 * context_.plan.changes_every);
  log_backup_event(context_.seams, LogLine::Level::kError,
                   "the scheduled backup failed: " + failure_, "backup_failed");
  refuse(made->error());
}

BackupStatus FullBackups::ended_status() const {
  const bool is_good = made_ && *made_;
  BackupStatus next = is_good ? **made_ : status_;
  next.writer = 0;
  next.version = status_.version;
  next.written_ms = is_good ? next.taken_ms : std::max(status_.written_ms, context_.written_ms);
  if (!is_good) return next;
  next.auth_revision = std::max(status_.auth_revision, written_auth_revision_);
  next.auth_ms = reasons_.rights ? next.taken_ms : status_.auth_ms;
  return next;
}

// --- the directory -----------------------------------------------------------------------------

Pruning FullBackups::pruning() const {
  Pruning job{context_.seams.resolve(context_.plan.dir), view_, context_.plan.keep,
              std::max(settled_ms_, status_.taken_ms), context_.unshipped_after};
  job.view.full = status_;
  job.kept_from_ms = date_intervals_ago(context_, job.keep);
  job.lacks_room = !failure_.empty() && last_setback_.code == Errc::kDiskFull;
  return job;
}

/// Deletes old backups, and looks for change files that can be deleted for space. It takes no
/// claim: that is a replicated write, which a full disk would refuse just when deleting is needed.
void FullBackups::tidy() {
  ScheduleSeams& seams = context_.seams;
  if (const auto pruned = pruning_.take(); pruned && !*pruned)
    log_backup_event(seams, LogLine::Level::kWarning, pruned->error().detail, "backup_not_pruned");
  if (auto found = survey_.take(); found && *found) context_.superseded = std::move(**found);
  if (context_.plan.dir.empty() || view_.cluster == 0 || is_pruning() || survey_.is_running())
    return;
  if (std::max(settled_ms_, status_.taken_ms) != 0 && std::exchange(must_prune_, false)) {
    const auto names = list_full_backups(seams.files(), context_.plan.dir, view_.cluster);
    const std::string good = full_backup_name(view_.cluster, status_.taken_ms);
    const bool keeps_pace = names && !names->regular.empty() &&
                            (context_.holds_claim || std::ranges::contains(names->extra, good));
    last_regular_ = keeps_pace ? names->regular.back() : "";
    return pruning_.work(seams, [&seams, job = pruning()] { return prune_backups(seams, job); });
  }
  if (context_.is_short_of_room)
    free_room();
  else if (!context_.plan.ship && context_.plan.changes_every.count() != 0)
    measure_change_files();
}

std::uint64_t FullBackups::own_backup_ms() const {
  return std::max(context_.written_ms, status_.node == view_.node ? status_.taken_ms : 0);
}

std::string FullBackups::own_backup_path() const {
  return pruning().dir + '/' + full_backup_name(view_.cluster, own_backup_ms());
}

/// Runs while the disk is short of space. It finds the change files that this node's last backup
/// has made deletable. Once those are gone, it checks whether a new backup would free more.
void FullBackups::free_room() {
  if (!context_.superseded.empty() || context_.now < surveys_after_) return;
  ScheduleSeams& seams = context_.seams;
  // Files that a rollback has abandoned may be the only copy of their writes, so only files of the
  // present timeline may be deleted. A node without peers writes all files itself, so once it has
  // written one since its start, any fork shows in its directory. In a cluster, another node may
  // have the files that show the fork, so only the files that this process wrote are certain.
  const bool shows_forks = !view_.has_peers && context_.first_file_end != UINT64_MAX;
  const PresentHistory present{view_.changes.saved, shows_forks ? 0 : context_.first_file_end};
  if (std::exchange(surveyed_ms_, own_backup_ms()) != own_backup_ms())
    return survey_.work(seams,
                        [&seams, own = own_backup_path(), present, stop = stop_.get_token()] {
                          return files_superseded_by(seams.files(), own, present, stop);
                        });
  surveys_after_ = context_.now + kRoomSurveyedEvery;
  frees_room_ = would_free_room(0, 0);
}

/// Decides whether a backup is due before the disk is short of space. Without shipping, change
/// files can be deleted only once a newer full backup exists. If that began only when space is
/// short, the store could take the rest first, and no backup would fit. So one is due as soon as
/// the change files since the last backup are larger than the free space that the node does not
/// need.
void FullBackups::measure_change_files() {
  const BackupRoom room(context_, context_.plan.dir);
  const std::uint64_t spare = room.spare_bytes();
  // The early backup takes space too. If it made the disk short of space for the first time, change
  // files would be deleted that could otherwise have stayed. So none is taken in that case.
  const bool has_been_short = surveyed_ms_ != 0;
  if (spare == UINT64_MAX || !(has_been_short || room.stays_ample_after_backup())) return;
  const auto excess = static_cast<std::int64_t>(context_.saved_bytes - spare);
  if (measured_excess_ && std::cmp_less(excess - *measured_excess_, spare / kMeasuredEveryNth))
    return;
  measured_excess_ = excess;
  // Nodes may share a directory, so the last backup may lie here even if another node wrote it.
  const Result<FullBackup> last =
      read_backup_head(context_.seams.files(),
                       context_.plan.dir + '/' + full_backup_name(view_.cluster, status_.taken_ms));
  wants_early_backup_ = would_free_room(last ? last->revision : 0, spare);
}

/// Says whether a new backup fits on the disk and is worth it: the change files that it makes
/// deletable, those above the revision `after` and since our last backup, take at least a backup's
/// size and `bytes_min`, or too many inodes.
bool FullBackups::would_free_room(Revision after, std::uint64_t bytes_min) const {
  wal::FileSystem& files = context_.seams.files();
  const std::string& dir = context_.plan.dir;
  const BackupRoom room(context_, dir);
  if (!room.takes(status_.bytes, true)) return false;
  if (const Result<FullBackup> own = read_backup_head(files, own_backup_path()))
    after = std::max(after, own->revision);
  std::uint64_t bytes = 0, count = 0;
  for (const ChangeHeader& named : list_change_files(files, dir, view_.cluster)) {
    if (named.upto <= after) continue;
    const auto size = files.file_size(dir + '/' + change_file_name(named));
    bytes += size ? wal::round_up_to_page(*size) : 0;
    if (bytes >= std::max({status_.bytes, kFreedBytesMin, bytes_min}) ||
        (++count >= kFreedFilesMin && room.is_short_of_inodes()))
      return true;
  }
  return false;
}

}  // namespace cairn::kv
