#include "kv/store/scheduled_backups/change_writer.h"

#include <algorithm>
#include <utility>

#include "kv/cluster/placement/partition_map.h"
#include "kv/command/types/invariant.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/offline/backups/backup_folder.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::milliseconds kRenewalMin{1000}, kRenewalMax{10'000};
constexpr int kRenewalsMissedMax = 3;
constexpr int kTagsTriedMax = 100'000;
/// The pause between two polls of the watch. Events pile up meanwhile, so that a busy store is read
/// in large batches.
constexpr std::chrono::milliseconds kGatherTime{50};
constexpr std::chrono::milliseconds kStandByPause{250}, kIdleWait{1000};
constexpr std::chrono::milliseconds kRecordWaitMax{500}, kHandOverMax{1000};

Micros renewal_of(const BackupPlan& plan) {
  return std::clamp(plan.changes_every, kRenewalMin, kRenewalMax);
}

HistoryMark later_mark(const HistoryMark& one, const HistoryMark& other) {
  return other.revision > one.revision ? other : one;
}

/// Advances all partitions to the present revision of partition 0, and passes that revision to
/// `done`. A new writer calls this after it has written its claim, which is stored in partition 0.
///
/// The writer's first change file should reach the time of the claim. But a watch of all keys gets
/// only as far as its slowest partition, and an idle partition stays at its last change. So the
/// first request below reads the revision of partition 0, through a tag that hashes to it. The
/// second watches all keys after that revision, which makes the other partitions advance to it.
void advance_to_claim(Node& node, const Callback<Revision>& done) {
  const PartitionMap& map = node.partition_map();
  std::string tag = "{0}";
  for (int i = 1; i < kTagsTriedMax && map.group_of(tag) != map.group_of_partition(0); ++i)
    tag = '{' + std::to_string(i) + '}';
  node.ask(EventsRequest{.watch = {.prefix = tag}}, [&node, done](const Result<EventBatch>& head) {
    if (!head) return done(head.error());
    const Revision claimed = head->revision;
    node.ask(EventsRequest{.watch = {.after = claimed}},
             [claimed, done](const Result<EventBatch>& /*later*/) { done(claimed); });
  });
}

}  // namespace

ChangeWriter::ChangeWriter(ScheduleContext& context)
    : context_(context),
      destination_(context.plan.ship ? hash64(context.plan.destination)
                                     : hash64(context.plan.dir, view_.node)) {}

ChangeWriter::~ChangeWriter() {
  context_.holds_claim = context_.is_short_of_room = false;
  context_.unshipped_after = UINT64_MAX;
}

Micros ChangeWriter::step() {
  follow_status();
  if (state_ >= State::kLeaving) {
    hand_over();
    return kGatherTime;
  }
  // Delete old change files if the disk is short of space. A node without the claim does that too,
  // because it may still have files from its time as the writer.
  const Result<void> room = queue_.make_room();
  if (state_ == State::kStandby && context_.now >= rests_until_ && view_.works &&
      !queue_.is_stuck() && !is_claimed_by_another() && !record_.is_running()) {
    if (status_.cluster == cluster() && status_.quiet_upto != 0)
      claim(std::nullopt);
    else
      locate();
  }
  if (const auto present = present_.take()) {
    if (*present)
      claim((*present)->revision);
    else
      stand_by(present->error());
  }
  if (state_ == State::kSaving) save(room);
  if (state_ == State::kStandby && is_claimed_by_another()) saving_ = {};
  const Result<void>& shipped = queue_.ship();
  outcome_ = shipped ? saving_ : shipped;
  context_.holds_claim = state_ == State::kSaving;
  if (context_.holds_claim) renew(false);
  name_problem();
  return context_.holds_claim && (queue_.has_open_file() || !feed_.is_running()) ? kGatherTime
                                                                                 : kStandByPause;
}

void ChangeWriter::hurry(Revision target) {
  closes_at_ = target;
  rests_until_ = {};
  // A flush wants the changes up to the revision `target` shipped now. If the watch on all keys has
  // caught up, its poll may be waiting for new events, which would delay that. So cancel it.
  if (!is_behind_) feed_.cancel();
}

bool ChangeWriter::has_shipped(Revision target) const {
  if (state_ == State::kSaving)
    return !must_show_history_ && queue_.shipped().quiet >= std::max(target, closes_at_);
  return is_claimed_by_another() && status_.quiet_upto >= target && !status_.needs_full_backup;
}

// --- the claim ---------------------------------------------------------------------------------

bool ChangeWriter::is_claimed_by_another() const {
  return status_.cluster == cluster() && status_.writer != 0 && status_.writer != view_.node &&
         context_.now - renewal_seen_ <= kRenewalsMissedMax * renewal_of(context_.plan);
}

void ChangeWriter::record(const ChangeBackupStatus& next) {
  CAIRN_INVARIANT(next.cluster != status_.cluster || next.quiet_upto >= status_.quiet_upto,
                  "what is shipped stays shipped");
  claimed_ = next;
  ++claimed_.version;
  recorded_ = context_.now;
  record_.call(context_.seams, [next](Node& node, const Callback<void>& done) {
    node.backup_ledger().replace_changes(next, done);
  });
}

void ChangeWriter::follow_status() {
  const std::optional<Result<void>> stored = record_.take();
  if (stored) has_failed_to_record_ = !*stored;
  const auto learn = [this](const ChangeBackupStatus& status) {
    // Never go back to an older version of the status. A node that was just reopened, for example,
    // shows an empty status at first.
    if (status.version <= status_.version) return;
    if (!status.is_stuck || status.writer != status_.writer) renewal_seen_ = context_.now;
    status_ = status;
  };
  if (stored && *stored) learn(claimed_);
  learn(view_.changes);
  queue_.follow(status_);
  if (stored && state_ == State::kClaiming) {
    const Errc code = *stored ? Errc::kInternal : stored->error().code;
    // The claim is a replicated write, which a full disk refuses. The backup would then stop just
    // when it is needed. But if the stored status already says what we tried to write, as when this
    // node was the writer before, the write was needless. So begin saving in that case too.
    claimed_.version = status_.version;
    claimed_.is_stuck = status_.is_stuck;
    if (*stored || (code == Errc::kDiskFull && claimed_ == status_))
      begin_saving();
    else
      stand_by(code == Errc::kRevisionMismatch ? Result<void>() : *stored);
  }
  if (state_ != State::kSaving) return;
  const bool is_upgraded = status_.began == 0;
  if (status_.writer != view_.node || status_.began != queue_.saved().began || is_upgraded)
    return stand_by({});
  if (view_.has_access_control && !std::exchange(has_access_control_, true))
    context_.requests.make(FullBackupRequests::Kind::kExtra);
}

void ChangeWriter::stand_by(Result<void> why) {
  state_ = State::kStandby;
  rests_until_ = context_.now + (why ? kGatherTime : kStandByPause);
  saving_ = std::move(why);
  feed_.cancel();
  closing_since_.reset();
  // `began` is the revision at which the present chain of change files starts. If the status has
  // another one than our queue, another writer has found that the events it needed had expired,
  // declared a hole, and begun a new chain after it. Our open file may hold changes from inside
  // that hole. Later files say that their timeline has no file there, so a restore would take ours
  // for one of another timeline, and refuse the folder. So drop the open file.
  if (status_.began != queue_.saved().began) queue_.drop_open();
  (void)queue_.close();
}

void ChangeWriter::locate() {
  state_ = State::kLocating;
  present_.ask(context_.seams, EventsRequest{});
}

void ChangeWriter::claim(std::optional<Revision> begins_at) {
  ChangeBackupStatus next = status_;
  // A status with another cluster id was never written, or is from before this cluster was
  // recovered. Its positions mean nothing here, so start from an empty one.
  if (next.cluster != cluster())
    next = {.version = next.version, .cluster = cluster(), .complete_ms = view_.date_ms};
  const bool is_first = next.quiet_upto == 0;
  // If `begins_at` is set, a new chain is to begin at that revision, which leaves a hole after
  // position(), the revision up to which we have read the changes. But while we asked for that
  // revision, another writer may have continued the old chain or begun a new one, so that no hole
  // is needed. Our position is then outdated, and we go back to standby and start over from the
  // status.
  const bool is_outdated = position() == 0 || queue_.saved().began != next.began ||
                           std::max(next.seen.revision, next.quiet_upto) > position();
  if (is_claimed_by_another() || (begins_at && !is_first && is_outdated)) return stand_by({});
  next.writer = view_.node;
  next.is_stuck = false;
  // A new writer normally ships a change file at once, even an empty one, so that a restore can
  // tell its timeline from others. The first writer of a cluster must do that too: two restores or
  // recoveries of the same data get the same cluster id, and only their change files tell them
  // apart. The file is left out if the store has never been written to.
  must_show_history_ = !is_first || begins_at > Revision{1};
  needs_base_ = begins_at || next.needs_full_backup || context_.plan.ship;
  next.needs_full_backup |= std::exchange(next.destination, destination_) != destination_;
  if (is_first) next.has_access_control = view_.has_access_control;
  if (begins_at) {
    // To a watch, revision 0 means "from the oldest event that is kept", which would hide lost
    // events. So a chain begins at revision 1 at the earliest.
    const Revision begin = std::max({*begins_at, position(), Revision{1}});
    next.needs_full_backup = true;
    if (next.began == 0) {
      next.shipped_upto = next.quiet_upto = begin;
    } else {
      next.began = begin;
      next.broke = queue_.position();
      next.seen = {begin, next.broke.digest};
    }
  }
  if (next.began == 0) {
    next.began = next.shipped_upto;
    next.shipped_digest = hash64("began", next.began);
    next.broke = {is_first ? 0 : next.began, next.shipped_digest};
  }
  state_ = State::kClaiming;
  record(next);
}

void ChangeWriter::begin_saving() {
  state_ = State::kSaving;
  saving_ = {};
  is_behind_ = true;
  queue_.resume(status_);
  if (must_show_history_) advancing_.call(context_.seams, advance_to_claim);
  caught_up_ms_ = status_.complete_ms;
  has_access_control_ = status_.has_access_control;
  if (status_.needs_full_backup || has_lost_chain())
    context_.requests.make(needs_base_ ? FullBackupRequests::Kind::kBase
                                       : FullBackupRequests::Kind::kExtra);
}

/// Returns the replicated status as it should be now: `status_`, advanced by what this node has
/// read, saved and shipped since.
ChangeBackupStatus ChangeWriter::progress() const {
  ChangeBackupStatus next = status_;
  const ChainPosition &shipped = queue_.shipped(), &saved = queue_.saved();
  // The queue may still be shipping files of an old chain, after another writer has declared a hole
  // and begun a new one (a chain is identified by `began`). The digests of those files, which are
  // checksums of all changes so far, would be wrong for the new chain. So shipped files advance the
  // status only if they are of the present chain, or end before its hole starts at `broke`.
  if (shipped.began == next.began || (shipped.began != 0 && shipped.quiet <= next.broke.revision)) {
    if (shipped.after > next.shipped_upto && next.began != 0) next.shipped_digest = shipped.digest;
    next.shipped_upto = std::max(next.shipped_upto, shipped.after);
    next.quiet_upto = std::max(next.quiet_upto, shipped.quiet);
  }
  if (next.began != 0 && saved.began == next.began) {
    next.saved = later_mark(next.saved, {saved.after, saved.digest});
    next.seen = later_mark(next.seen, queue_.position());
  }
  next.needs_full_backup = context_.requests.open() != 0;
  // Change files are marked if they were written under access control, so that a restore does not
  // leave their keys open to all. A node that takes over reads the unshipped changes again, and
  // marks its files by this flag. If the flag were cleared as soon as access control is turned off,
  // the earlier changes would lose their mark. So it stays set while the same files wait to be
  // shipped.
  next.has_access_control =
      has_access_control_ || (next.has_access_control && has_unshipped_files() &&
                              next.shipped_upto == status_.shipped_upto);
  next.complete_ms = complete_ms();
  return next;
}

void ChangeWriter::renew(bool at_once) {
  if (record_.is_running() || (has_failed_to_record_ && context_.now - recorded_ < kStandByPause))
    return;
  ChangeBackupStatus next = progress();
  next.is_stuck = !saving_ || queue_.is_stuck();
  // A writer that cannot save or ship must let its claim expire, so that another node takes over.
  // It sets `is_stuck`, and the others then do not count its writes of the status as renewals.
  const bool has_news = next.shipped_upto != status_.shipped_upto ||
                        next.needs_full_backup != status_.needs_full_backup ||
                        next.has_access_control != status_.has_access_control ||
                        next.is_stuck != status_.is_stuck ||
                        (status_.quiet_upto < closes_at_ && closes_at_ <= next.quiet_upto);
  if (at_once || has_news || context_.now - recorded_ >= renewal_of(context_.plan)) record(next);
}

void ChangeWriter::leave() {
  if (state_ >= State::kLeaving) return;
  state_ = State::kLeaving;
  leaves_by_ = context_.now + kHandOverMax;
  feed_.cancel();
  queue_.stop_shipping();
}

void ChangeWriter::leave_after_writer() {
  leave();
  awaits_writer_ = true;
}

void ChangeWriter::leave_to_successor() {
  leave();
  awaits_successor_ = view_.has_peers;
}

void ChangeWriter::hand_over() {
  const bool has_time = context_.now < leaves_by_ && view_.works;
  if (has_time && record_.is_running()) return;
  const bool is_writer_busy = is_claimed_by_another() && status_.seen.revision > status_.quiet_upto;
  if (has_time && awaits_writer_ &&
      (is_writer_busy || context_.now + kHandOverMax / 2 < leaves_by_))
    return;
  if (has_time && state_ == State::kLeaving && status_.writer == view_.node) {
    ChangeBackupStatus next = context_.holds_claim ? progress() : status_;
    if (view_.has_peers) next.writer = 0;
    state_ = State::kReleasing;
    return record(next);
  }
  (void)queue_.close();
  if (has_time && awaits_successor_ && !is_claimed_by_another() && knows_unshipped_changes())
    return;
  state_ = State::kLeft;
}

bool ChangeWriter::knows_unshipped_changes() const {
  bool knows = false;
  context_.seams.look(
      [&](Node& node) { knows = node.backup_ledger().has_changes_after(shipped_upto()); });
  return knows;
}

bool ChangeWriter::leaves_changes_behind() const {
  // The writer's claim stays valid until it has missed three renewals, even if that node is dead.
  // So the claim alone does not prove that anybody ships: the writer must also be connected to us.
  const auto is_live_writer = [this](const PeerStatus& peer) {
    return peer.node == status_.writer && peer.up;
  };
  bool has_successor = false;
  if (is_claimed_by_another() && !status_.is_stuck)
    context_.seams.look([&](Node& node) {
      has_successor = std::ranges::any_of(node.status().peers, is_live_writer);
    });
  return !has_successor && knows_unshipped_changes();
}

// --- the chain ---------------------------------------------------------------------------------

void ChangeWriter::save(const Result<void>& room) {
  if (const auto reached = advancing_.take()) claimed_at_ = *reached ? **reached : 0;
  if (advancing_.is_running()) return;
  // If writing a change file fails, the queue drops that file, and position() goes back to its
  // beginning. A running poll of the watch continues from the later revision, and would skip the
  // dropped changes. So cancel it, and the next poll begins at position().
  if (feed_.after() != position()) feed_.cancel();
  if (const auto batch = closing_since_ ? std::nullopt : feed_.take()) {
    if (!*batch && batch->error().code == Errc::kCompacted) return pass_hole();
    if (*batch)
      add(**batch);
    else
      saving_ = batch->error();
    const bool hurries = is_behind_ || position() < closes_at_;
    rests_until_ = context_.now + (!saving_ ? kStandByPause : hurries ? Micros{0} : kGatherTime);
  }
  close_when_due();
  if (!room) saving_ = room;
  if (!room || closing_since_ || feed_.is_running() || context_.now < rests_until_) return;
  const bool is_idle = !has_unshipped_files() && context_.requests.open() == 0 && !is_behind_;
  polled_ms_ = view_.date_ms;
  polled_with_access_control_ = view_.has_access_control;
  const bool waits = position() >= closes_at_ && !must_show_history_;
  feed_.begin(position(), !waits    ? std::chrono::milliseconds{0}
                          : is_idle ? kIdleWait
                                    : kGatherTime);
}

void ChangeWriter::add(const ChangeFeed::Batch& batch) {
  saving_ =
      queue_.add(batch.changes, batch.events.revision, has_access_control_, must_show_history_);
  if (!saving_) return;
  is_behind_ = batch.events.more || (!batch.changes.empty() && position() < claimed_at_);
  if (is_behind_) {
    caught_up_ms_ = std::max(caught_up_ms_, queue_.oldest_ms());
    return;
  }
  if (std::exchange(must_show_history_, false)) closes_at_ = std::max(closes_at_, position());
  caught_up_ms_ = polled_ms_;
  has_access_control_ = polled_with_access_control_ || view_.has_access_control;
}

/// Handles a watch that cannot continue because the events after position(), the last revision that
/// this node has read, have expired. It reports the hole, and finds the revision at which saving
/// goes on.
void ChangeWriter::pass_hole() {
  if (std::exchange(hole_after_, position()) != position())
    report_backup_hole(context_, position(), "those events are gone");
  // The status says that an earlier writer has read beyond our position, and that node may still
  // ship those changes. The files of a new chain declare that their timeline has no file within the
  // hole before them. If we began one here, a restore would therefore take the earlier writer's
  // files for another timeline. So stay in the same chain, and skip to where that writer stopped.
  if (status_.seen.revision > position()) return queue_.skip_to(status_.seen);
  if (record_.is_running()) return;
  (void)queue_.close();
  locate();
}

/// Closes the open change file once it is due, after recording its end in the replicated status.
///
/// After a crash, the next process ships a file that it finds only if the status knows that file's
/// end, which proves that it is of the present timeline (ChangeQueue::own_unshipped_files). That is
/// why the end is recorded first. Without a majority, or on a full disk, recording cannot succeed,
/// so the file is closed anyway after kRecordWaitMax.
void ChangeWriter::close_when_due() {
  const bool is_wanted = queue_.saved().quiet < closes_at_ && closes_at_ <= position();
  if (!closing_since_ && (queue_.is_due() || is_wanted)) closing_since_ = context_.now;
  if (!closing_since_) return;
  if (status_.began != 0 && status_.seen.revision < position() &&
      context_.now - *closing_since_ < kRecordWaitMax)
    return renew(true);
  closing_since_.reset();
  if (auto closed = queue_.close(); !closed) saving_ = closed;
  if (!is_behind_) feed_.forget_leases();
  if (context_.requests.open() == 0 && has_lost_full_backup())
    context_.requests.make(FullBackupRequests::Kind::kBase);
}

/// Says whether somebody has deleted the last full backup from this node's directory.
bool ChangeWriter::has_lost_full_backup() const {
  // The program's `ship` function may move files instead of copying them, so if there is one, a
  // missing file does not mean a lost backup.
  if (context_.plan.ship || view_.full.node != view_.node || view_.full.writer != 0) return false;
  const auto is_there = context_.seams.files().exists(view_.full.file);
  return is_there && !*is_there;
}

/// Says whether this node's directory lacks the last full backup, or any change files between that
/// backup and the point where saving resumes. Somebody may have deleted them, or the node may have
/// pruned them before the store was rolled back to an older copy. If files are not shipped, those
/// were the only copy, so the caller requests a new full backup.
bool ChangeWriter::has_lost_chain() const {
  if (context_.plan.ship) return false;
  wal::FileSystem& files = context_.seams.files();
  const Result<FullBackup> last = read_backup_head(files, view_.full.file);
  if (!last) return true;
  Revision reached = last->revision;
  for (const ChangeHeader& named : list_change_files(files, context_.plan.dir, cluster()))
    if (named.after <= reached) reached = std::max(reached, named.upto);
  return reached < queue_.saved().after;
}

// --- reports -----------------------------------------------------------------------------------

std::uint64_t ChangeWriter::complete_ms() const {
  if (context_.requests.open() != 0) return status_.complete_ms;
  return has_unshipped_files() ? queue_.oldest_ms() : caught_up_ms_;
}

void ChangeWriter::name_problem() {
  if (outcome_) worked_ = context_.now;
  std::string problem;
  // Saving may fail briefly during an election or a start, which is not worth a warning. So an
  // error other than one of I/O is reported only once it has lasted for three seconds.
  const bool may_pass = !outcome_ && outcome_.error().code != Errc::kIo &&
                        context_.now - worked_ < kRenewalsMissedMax * kRenewalMin;
  if (!outcome_ && !may_pass)
    problem = "changes are not saved: " + outcome_.error().message();
  else if (outcome_ && queue_.is_stuck())
    problem = "changes are not saved: shipping a file takes too long";
  // A problem is logged when its text changes. The text for a full disk has sizes that change at
  // every step and would flood the log, so it is logged only if there was no problem before.
  const bool is_repeat = !problem_.empty() && !outcome_ && outcome_.error().code == Errc::kDiskFull;
  if (std::exchange(problem_, problem) != problem && !problem.empty() && !is_repeat)
    log_backup_event(context_.seams, LogLine::Level::kWarning, problem, "backup_changes_failed");
}

ChangeBackupReport ChangeWriter::report() const {
  const bool lags = state_ == State::kSaving ? is_behind_ || !saving_ || has_unshipped_files() ||
                                                   context_.requests.open() != 0
                                             : !is_claimed_by_another();
  const std::uint64_t since_ms = state_ == State::kSaving ? complete_ms() : status_.complete_ms;
  return {context_.plan.changes_every,
          !lags           ? 0
          : since_ms != 0 ? since_ms
                          : kUnknownDateMs,
          problem_};
}

}  // namespace cairn::kv
