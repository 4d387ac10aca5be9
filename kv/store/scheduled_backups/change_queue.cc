#include "kv/store/scheduled_backups/change_queue.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "kv/command/requests/health.h"
#include "kv/command/types/invariant.h"
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/offline/backups/backup_folder.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kChangeFileBytes = 64u << 20;
constexpr std::chrono::seconds kShipHangsAfter{30};
constexpr int kShipDoublingsMax = 10;
constexpr std::chrono::milliseconds kShipRetryMin{1000}, kShipRetryMax{10'000};

/// Returns when a change was made. Revisions are derived from the clock, so the revision tells
/// that. But a restored cluster starts with revisions ahead of the clock, so the result is capped
/// at the present date, `date_ms`.
std::uint64_t date_of_change(Revision revision, std::uint64_t date_ms) {
  const auto made_ms = time_of(revision).time_since_epoch() / std::chrono::milliseconds{1};
  return std::min(static_cast<std::uint64_t>(made_ms), date_ms);
}

}  // namespace

void report_backup_hole(ScheduleContext& context, Revision after, const char* why) {
  const std::string text = "the continuous backup has a hole after " + dated_revision_text(after) +
                           ", because " + why + "; a full backup follows";
  context.seams.look([&text](Node& node) { node.backup_ledger().report_hole(text); });
}

ChangeQueue::ChangeQueue(ScheduleContext& context)
    : context_(context),
      dir_(context.seams.resolve(plan_.dir)),
      part_(backup_part_path(dir_, context.view, ".changes.part")) {}

HistoryMark ChangeQueue::position() const {
  if (open_) return {open_->header.upto, open_->header.digest_upto};
  return {next_.quiet, next_.digest};
}

const ChainPosition& ChangeQueue::shipped() const {
  return closed_.empty() ? next_ : closed_.front().begin;
}

std::uint64_t ChangeQueue::oldest_ms() const {
  if (!closed_.empty()) return closed_.front().oldest_ms;
  return open_ ? open_->oldest_ms : 0;
}

bool ChangeQueue::is_stuck() const {
  return !last_ship_ || (shipping_.is_running() &&
                         context_.now - ship_began_ > kShipHangsAfter + plan_.changes_every);
}

// --- the chain ---------------------------------------------------------------------------------

void ChangeQueue::drop_open() {
  open_.reset();
  (void)files_.remove(part_);
}

void ChangeQueue::enqueue(const ChangeHeader& header, std::uint64_t bytes,
                          std::uint64_t oldest_ms) {
  const std::string name = change_file_name(header);
  if (plan_.ship && !std::ranges::contains(closed_, name, &Closed::name))
    closed_.push_back({name, next_, bytes, oldest_ms});
  next_ = {header.upto, header.upto, header.digest_upto, header.began, header.broke};
}

/// Returns the unshipped files of an earlier process that belong to the present timeline.
///
/// If the store was rolled back to an older copy, the directory may hold files with writes that the
/// rollback has undone, and their names look like ours. Shipping them as ours would bring those
/// writes into a restore. But the replicated `status` is stored with the keys, so it was rolled
/// back too, and knows only the present timeline. Both the status and the files record digests,
/// which are checksums of all changes up to a revision. A file therefore counts as ours only if the
/// digest at its end is in the status, or is the one at the beginning of a later file of ours.
std::vector<ChangeHeader> ChangeQueue::own_unshipped_files(const ChangeBackupStatus& status) const {
  // For each digest of the present timeline, the highest revision at which it is known to hold.
  std::map<std::uint64_t, Revision> holds_upto;
  const auto vouch = [&holds_upto](HistoryMark mark) {
    holds_upto[mark.digest] = std::max(holds_upto[mark.digest], mark.revision);
  };
  for (const HistoryMark& mark : {status.broke, status.saved, status.seen}) vouch(mark);
  std::vector<ChangeHeader> own, named = list_change_files(files_, dir_, cluster_);
  for (; !named.empty(); named.pop_back()) {
    if (named.back().upto <= status.quiet_upto) continue;
    const std::string name = change_file_name(named.back());
    const Result<ChangeHeader> head = read_change_header(files_, path_of(name));
    if (!head || head->began == 0 || head->upto > holds_upto[head->digest_upto]) continue;
    if (change_file_name(*head) != name || !read_change_file(files_, path_of(name))) continue;
    vouch({head->after, head->digest_after});
    own.insert(own.begin(), *head);
  }
  return own;
}

void ChangeQueue::resume(const ChangeBackupStatus& status) {
  if (next_.began == status.began && position().revision >= status.quiet_upto) return;
  drop_open();
  const Revision began = status.began, broke = status.broke.revision;
  const auto pass_hole = [&] {
    if (next_.after < began || next_.began != began)
      next_ = {began, began, status.broke.digest, began, broke};
  };
  next_ = {status.shipped_upto, status.quiet_upto, status.shipped_digest, began, broke};
  for (const ChangeHeader& file : own_unshipped_files(status)) {
    if (file.began == began) pass_hole();
    const auto bytes = files_.file_size(path_of(change_file_name(file)));
    if (!bytes || file.after > next_.after || file.upto <= next_.quiet) continue;
    next_.began = file.began;
    enqueue(file, *bytes, date_of_change(next_.quiet, context_.view.date_ms));
  }
  pass_hole();
  if (next_.digest == status.seen.digest) next_.quiet = std::max(next_.quiet, status.seen.revision);
}

void ChangeQueue::skip_to(HistoryMark mark) {
  context_.requests.make(FullBackupRequests::Kind::kBase);
  (void)close();
  next_ = {mark.revision, mark.revision, mark.digest, next_.began, next_.broke};
}

Result<void> ChangeQueue::add(std::span<const SavedChange> changes, Revision upto,
                              bool has_access_control, bool catches_up) {
  CAIRN_INVARIANT(changes.empty() || changes.front().change.revision > position().revision,
                  "a change is saved once");
  const std::uint64_t date_ms = context_.view.date_ms;
  catches_up_ |= catches_up;
  if (!open_ && changes.empty() && (!catches_up || upto <= next_.quiet)) {
    next_.quiet = std::max(next_.quiet, upto);
    return {};
  }
  if (!open_) {
    if (const auto is_there = files_.exists(dir_); !is_there || !*is_there)
      if (auto made = make_backup_directory(files_, dir_); !made) return made;
    auto file = files_.open(part_, wal::OpenMode::kCreateTruncate);
    if (!file) return backup_io_error("create " + part_, file.error());
    open_.emplace(
        Open{ChangeFileWriter(std::move(*file), next_.began != 0),
             {.cluster = cluster_,
              .after = next_.after,
              .began = next_.began,
              .broke = next_.broke,
              .digest_after = next_.digest,
              .digest_upto = next_.digest},
             date_of_change(changes.empty() ? upto : changes.front().change.revision, date_ms),
             context_.now});
  }
  ChangeHeader& header = open_->header;
  for (const SavedChange& saved : changes) {
    header.digest_upto += digest_of_change(saved.change);
    if (const auto written = open_->writer.add(saved); !written) {
      drop_open();
      return backup_io_error("write " + part_, written.error());
    }
  }
  header.upto = std::max(header.upto, upto);
  header.date_ms = date_ms;
  header.has_access_control |= has_access_control;
  return {};
}

bool ChangeQueue::is_full() const {
  return open_ && open_->writer.bytes() >= std::min(kChangeFileBytes, plan_.unshipped_bytes_max);
}

/// A file is due once it is full, or as old as the plan's interval. But while earlier files wait to
/// be shipped, its age does not count, so that slow shipping gets fewer and larger files.
bool ChangeQueue::is_due() const {
  if (!open_) return false;
  const std::uint64_t date_ms = context_.view.date_ms;
  const std::chrono::milliseconds age(date_ms - std::min(date_ms, open_->oldest_ms));
  return is_full() || (closed_.empty() && (age >= plan_.changes_every ||
                                           context_.now - open_->since >= plan_.changes_every));
}

Result<void> ChangeQueue::close() {
  if (!open_) return {};
  Open file = *std::exchange(open_, std::nullopt);
  const BackupStatus& full = context_.view.full;
  file.header.backup_ms = std::max({context_.written_ms, full.written_ms, full.taken_ms});
  file.header.shipped_backup_ms = full.taken_ms;
  file.header.begun_backup_id = context_.begun_id;
  file.header.catches_up = catches_up_;
  file.header.recorded = std::min(recorded_, file.header.upto);
  Result<void> done;
  if (const auto written = file.writer.finish(file.header); !written)
    done = backup_io_error("write " + part_, written.error());
  else if (const auto whole = read_change_file(files_, part_); !whole)
    done = whole.error();
  else
    done = name_backup_file(context_.seams, part_, dir_, change_file_name(file.header));
  if (done) {
    catches_up_ = false;
    context_.first_file_end = std::min(context_.first_file_end, file.header.upto);
    context_.saved_bytes += wal::round_up_to_page(file.writer.bytes());
  }
  if (done)
    enqueue(file.header, file.writer.bytes(), file.oldest_ms);
  else
    drop_open();
  return done;
}

// --- room --------------------------------------------------------------------------------------

bool ChangeQueue::is_short_of_room() const {
  return BackupRoom(context_, dir_).for_changes() != BackupRoom::ForChanges::kAmple;
}

bool ChangeQueue::remove_shipped_files() {
  std::vector<ChangeHeader> copies;
  std::set<Revision> other_ends;
  for (const ChangeHeader& named : list_change_files(files_, dir_, cluster_)) {
    if (named.upto > context_.unshipped_after) continue;
    if (shipped_files_.contains(change_file_name(named)))
      copies.push_back(named);
    else
      other_ends.insert(named.upto);
  }
  for (const ChangeHeader& named : copies) {
    // Keep a shipped file if a file that was not shipped from here ends within its range. That
    // other file may be of a timeline that a rollback has abandoned. Comparing the two files'
    // changes at their common revisions is the only way to tell, and needs both.
    if (other_ends.upper_bound(named.after) != other_ends.upper_bound(named.upto)) continue;
    if (!is_short_of_room()) break;
    (void)files_.remove(path_of(change_file_name(named)));
    log_backup_event(context_.seams, LogLine::Level::kWarning,
                     dir_ + " is short of space, so shipped change files are removed from it",
                     "backup_changes_removed");
  }
  return !other_ends.empty();
}

void ChangeQueue::remove_superseded_files() {
  for (auto& paths = context_.superseded; !paths.empty() && is_short_of_room(); paths.pop_front()) {
    if (!closed_.empty() && paths.front().ends_with(closed_.front().name)) {
      // The file to be deleted is the next to be shipped, so deleting it leaves a hole at the
      // destination. That is accepted only after an attempt to ship it has failed. The hole is then
      // reported, unless another node has shipped past this point, and a new full backup is
      // requested.
      if (shipping_.is_running() || last_ship_) return;
      if (context_.view.changes.shipped_upto <= closed_.front().begin.after)
        report_backup_hole(context_, closed_.front().begin.quiet, "an unshipped file was deleted");
      context_.requests.make(FullBackupRequests::Kind::kBase);
      closed_.pop_front();
    } else if (plan_.ship) {
      // This file is not in the shipping queue, and may never have been shipped. It could be the
      // only copy of a timeline that a rollback has abandoned, so it stays. Two kinds of files are
      // deleted anyway: those of the old format (`began` is 0), and those from before this node's
      // list of shipped files began. Nothing tells whether they were shipped, and keeping them all
      // could fill the disk.
      const Result<ChangeHeader> head = read_change_header(files_, paths.front());
      if (!head || (head->began != 0 && head->upto > shipped_files_.since())) continue;
    }
    if (files_.remove(paths.front()))
      log_backup_event(context_.seams, LogLine::Level::kWarning,
                       dir_ +
                           " is short of space, so change files from before its newest full backup "
                           "are removed, and their moments cannot be restored",
                       "backup_changes_removed");
  }
}

Result<void> ChangeQueue::make_room() {
  context_.unshipped_after =
      oldest_ms() != 0 ? shipped().after : context_.view.changes.shipped_upto;
  context_.is_short_of_room = is_short_of_room();
  if (context_.is_short_of_room) {
    const bool has_others = plan_.ship && remove_shipped_files();
    remove_superseded_files();
    // `context_.is_short_of_room` can cause an extra full backup, after which older change files
    // may be deleted. That is needless while shipping works, because the queued files will soon be
    // shipped, and can then be deleted anyway. So the flag stays set only if shipping will not
    // help.
    context_.is_short_of_room =
        is_short_of_room() && (!plan_.ship || is_stuck() || (has_others && closed_.empty()));
    if (const BackupRoom room(context_, dir_); room.for_changes() == BackupRoom::ForChanges::kNone)
      return room.refusal();
  }
  std::uint64_t waiting = open_ ? open_->writer.bytes() : 0;
  for (const Closed& file : closed_) waiting += file.bytes;
  if (!closed_.empty() && waiting >= plan_.unshipped_bytes_max)
    return Error(Errc::kDiskFull, health::size_text(waiting) + " of them wait to be shipped");
  return {};
}

// --- shipping ----------------------------------------------------------------------------------

const Result<void>& ChangeQueue::ship() {
  const Micros waited = context_.now - ship_began_;
  if (std::optional<Result<void>> outcome = shipping_.take()) {
    last_ship_ = std::move(*outcome);
    if (last_ship_) {
      shipped_files_.add(closed_.front().name, closed_.front().begin.after);
      closed_.pop_front();
      hangs_ = 0;
    } else if (const auto there = files_.exists(path_of(closed_.front().name)); there && !*there) {
      // Shipping has failed because somebody has removed the file. Go back to that file's beginning
      // and drop the later files, so that the writer reads all their changes from the watch again.
      drop_open();
      next_ = closed_.front().begin;
      for (const Closed& file : std::exchange(closed_, {})) (void)files_.remove(path_of(file.name));
    }
    // make_room() deletes no file while it is being shipped. If the next attempt began right after
    // a failed one, the oldest file would always be in use, and the disk could stay full. So return
    // here, which lets make_room() run once between the attempts.
    if (!last_ship_) return last_ship_;
  } else if (shipping_.is_running()) {
    // An attempt to ship that seems to hang is cancelled. But it may only be slow, and a fixed time
    // limit would then cancel every attempt. So the limit doubles with each cancellation.
    if (waited > (kShipHangsAfter + plan_.changes_every) * (1 << hangs_) && stop_.request_stop())
      hangs_ = std::min(hangs_ + 1, kShipDoublingsMax);
    return last_ship_;
  }
  const auto rest = std::clamp(plan_.changes_every, kShipRetryMin,
                               context_.is_flushing ? kShipRetryMin : kShipRetryMax);
  if (!last_ship_ && waited < rest) return last_ship_;
  if (closed_.empty()) return last_ship_ = {};
  ship_began_ = context_.now;
  stop_ = std::stop_source();
  shipping_.work(context_.seams, std::bind_front(ship_file, plan_, path_of(closed_.front().name),
                                                 stop_.get_token()));
  return last_ship_;
}

}  // namespace cairn::kv
