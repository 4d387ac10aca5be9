#include "kv/offline/restore/roll_forward.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/lease.h"
#include "kv/command/codec/lifetime_word.h"
#include "kv/command/codec/limits.h"
#include "kv/node/replica/time/revision_clock.h"
#include "kv/offline/backups/backup_histories.h"
#include "kv/offline/restore/restore.h"

namespace cairn::kv {
namespace {

/// Appends the timeline's notes to an error. They name the full backups that were left out for lack
/// of proof, one of which may be just what the failed restore needs.
Error with_notes(Error error, const BackupHistory& history) {
  for (const std::string& note : history.notes) error.detail += "; " + note;
  return error;
}

class FolderRestore {
 public:
  FolderRestore(wal::FileSystem& files, BackupHistory history, const RestoreOptions& options,
                const Random64& random, const Progress& progress)
      : files_(files),
        history_(std::move(history)),
        options_(options),
        random_(random),
        progress_(progress) {
    for (const UnreadableFile& file : history_.unreadable)
      if (const auto named = parse_change_file_name(file.name);
          named && named->cluster == history_.cluster)
        history_.highest = std::max(history_.highest, named->upto);
    options_.revisions_past = std::max(options.revisions_past, history_.highest);
  }

  Result<Restored> run() {
    const auto later =
        std::ranges::upper_bound(history_.backups, target_, {}, &FullBackup::revision);
    const bool has_later = later != history_.backups.end();
    if (later == history_.backups.begin()) return restore_from_history(*later);
    base_ = *std::prev(later);
    // If the chosen full backup is damaged, check_base() takes it off the list. The restore then
    // starts again, and uses the backup before it with more change files.
    if (std::prev(later) != history_.backups.begin() && !check_base()) return run();
    while (!check_chain()) {
    }
    if (is_misdated())
      return Error(Errc::kConfiguration,
                   "the revisions of that time do not tell when they were made, because the "
                   "cluster's clock was wrong: give --at a revision");
    if (const std::optional<Error> lack = shortfall()) {
      if (has_later && is_in_history(*later)) return restore_from_history(*later);
      if (!options_.up_to_hole || lack->code == Errc::kConfiguration)
        return with_notes(*lack, history_);
      history_.notes.push_back("the restore ends at a hole, and the folder's files go on to " +
                               dated_revision_text(history_.highest));
    }
    options_.at = 0;
    const LaterChanges changes{base_.revision,
                               reached_,
                               found_.has_access_control,
                               found_.has_long_ttl,
                               std::bind_front(&FolderRestore::fold, this),
                               std::bind_front(&FolderRestore::advance, this)};
    return restore_base(chain_.empty() ? nullptr : &changes);
  }

 private:
  /// A summary of the changes that will be applied, which check_chain() collects.
  struct Found {
    std::uint64_t changes = 0, digest = 0;
    bool has_long_ttl = false, has_access_control = false;
  };

  /// Passes each change between the full backup and `target_`, the revision to be restored, to
  /// `visit`. It passes each only once, even if the change files overlap. At a damaged file it
  /// moves that to the list of unreadable ones, and returns false.
  bool walk_chain(const std::function<void(const ChangeFile&, const SavedChange&)>& visit) {
    reached_ = base_.revision;
    for (const ChangeFile& file : chain_) {
      auto whole = read_change_file(files_, file.path, [&](const SavedChange& saved) {
        if (saved.change.revision > reached_ && saved.change.revision <= target_)
          visit(file, saved);
      });
      if (whole && whole->chain != file.header.chain)
        whole = Error(Errc::kCorrupt, file.path + " has changed during the restore");
      if (!whole) {
        history_.set_aside(file.path, whole.error());
        return false;
      }
      reached_ = std::min(file.header.upto, target_);
      advance(file.bytes);
    }
    return true;
  }

  bool check_base() {
    const Result<BackupFile> file = BackupFile::open(files_, base_.path);
    const auto whole = file ? file->check({}) : file.error();
    if (!whole) history_.set_aside(base_.path, whole.error());
    return whole.has_value();
  }

  /// Chooses and checks the change files. Returns false if one is damaged. That file is then set
  /// aside, and the caller tries again, since overlapping files may have the same changes.
  bool check_chain() {
    chain_ = history_.chain(base_, target_);
    found_ = {};
    work_done_ = 0;
    bytes_ = base_.bytes;
    for (const ChangeFile& file : chain_) bytes_ += file.bytes;
    std::string bytes;
    return walk_chain([&](const ChangeFile& file, const SavedChange& saved) {
      bytes.clear();
      append_saved_change(bytes, saved);
      // The digest identifies the applied changes. It is a sum, so that their order does not
      // matter: two writers may order the changes of one revision differently.
      found_.digest += hash64(bytes);
      ++found_.changes;
      const std::uint64_t word = saved.change.lease;
      found_.has_long_ttl |=
          (lease_in_word(word) != 0 ? options_.leased_ttl.value_or(saved.lease_ttl)
                                    : ttl_in_word(word)) > kTtlMax;
      found_.has_access_control |= file.header.has_access_control;
    });
  }

  /// Says whether the moment to be restored was given as a time at which revisions ran ahead of the
  /// clock. Revisions are timestamps, and `target_` was computed from that time as if they were
  /// right, so the restore would then stop at the wrong change.
  bool is_misdated() const {
    const auto is_ahead_at_target = [this](const ChangeFile& file) {
      const Revision date = revision_at(file.header.date_ms);
      return file.header.upto > date + kAheadOfBackupMax &&
             std::min(date, file.header.after) <= target_ && target_ <= file.header.upto;
    };
    return options_.by_time && std::ranges::any_of(history_.changes, is_ahead_at_target);
  }

  /// Says whether a damaged file may hold a later state than the restore has reached, which is that
  /// of `date`. The file cannot be read, so this goes by its name.
  bool may_go_beyond(const UnreadableFile& file, Revision date) const {
    if (const auto named = parse_change_file_name(file.name))
      return named->cluster == history_.cluster && named->upto > reached_;
    const auto date_ms =
        static_cast<std::uint64_t>(time_of(date).time_since_epoch() / std::chrono::milliseconds{1});
    if (is_full_backup_name(file.name, history_.cluster))
      return file.name > full_backup_name(history_.cluster, date_ms);
    // The name is not one that this cluster's schedule gives, so it tells nothing about the
    // content. Assume that the file matters, with two exceptions: an empty file holds no state, and
    // a full backup with such a name is ignored if there are change files to apply.
    return !file.is_empty && (chain_.empty() || file.name.ends_with(kChangeFileSuffix));
  }

  /// Returns an error that says why the change files do not reach `target_`, the revision to be
  /// restored, or nullopt if they do.
  std::optional<Error> shortfall() const {
    // A revision is a time in milliseconds with a counter in its low bits. If the user gave a time,
    // it is enough that the files end within that millisecond. The backup of an idle store has an
    // older revision than its date, but nothing changed in between, so it counts as reaching that
    // date.
    const Revision end = std::max(reached_, revision_at(base_.date_ms));
    if (reached_ >= target_ ||
        (options_.by_time && end >> kRevisionCounterBits >= target_ >> kRevisionCounterBits))
      return std::nullopt;
    const std::string there = dated_revision_text(reached_);
    const std::string advice = "; --up-to-hole restores the state of " + there;
    for (std::size_t i = history_.unreadable.size(); i-- > 0;) {
      const UnreadableFile& file = history_.unreadable[i];
      if ((i < unreadable_headers_ || history_.highest > reached_) && may_go_beyond(file, end))
        return Error(file.why.code, file.why.detail + advice);
    }
    if (history_.highest > reached_ &&
        (history_.changes.empty() || history_.changes.back().header.upto <= reached_))
      return Error(
          Errc::kCorrupt,
          "no change file covers that time: the store was idle, or files are missing" + advice);
    if (history_.highest > reached_)
      return Error(Errc::kCorrupt, "there is a hole: no file has the changes that follow " +
                                       (chain_.empty() ? base_.path : chain_.back().path) +
                                       kAdviceOnHoles + advice);
    if (options_.at == 0) return std::nullopt;
    return Error(Errc::kConfiguration, "--at is after the last file, which ends at " + there +
                                           ": leave it out to restore that state");
  }

  bool is_in_history(const FullBackup& backup) const {
    HistoryCensus history;
    const Result<BackupFile> file = BackupFile::open(files_, backup.path);
    return file && file->walk(history) && history.covers(target_, options_.by_time);
  }

  Result<Restored> restore_from_history(const FullBackup& backup) {
    base_ = backup;
    reached_ = target_;
    found_ = {};
    return restore_base(nullptr);
  }

  Result<void> fold(const std::function<void(const SavedChange&)>& take) {
    if (walk_chain([&take](const ChangeFile&, const SavedChange& saved) { take(saved); }))
      return {};
    return history_.unreadable.back().why;
  }

  Result<Restored> restore_base(const LaterChanges* changes) {
    // Each member is restored separately. Members that were given different files or options get
    // different data, and must not form one cluster. The new cluster id is derived from
    // `options_.token`, so append everything that decides the data to that text.
    const auto leased_ms = options_.leased_ttl.value_or(std::chrono::milliseconds{-1}).count();
    for (const std::uint64_t fact :
         {reached_, options_.revisions_past, found_.digest, static_cast<std::uint64_t>(leased_ms),
          std::uint64_t{options_.skip_leased}})
      options_.token.append("\n").append(std::to_string(fact));
    const Result<BackupFile> file = BackupFile::open(files_, base_.path);
    if (!file) return file.error();
    std::uint64_t installed = 0;
    const Progress installing = [&](std::uint64_t done, std::uint64_t /*total*/) {
      advance(2 * (done - std::exchange(installed, done)));
    };
    Result<Restored> restored = restore_backup(
        files_, *file, options_, random_, changes != nullptr ? installing : progress_, changes);
    if (!restored) return restored;
    advance(kPasses * bytes_);
    restored->full_backup = base_.path;
    restored->reached = reached_;
    restored->changes = found_.changes;
    restored->notes = history_.notes;
    if (found_.changes != 0 && !base_.warning.empty()) restored->notes.push_back(base_.warning);
    for (const UnreadableFile& damaged : history_.unreadable)
      restored->notes.push_back("not used: " + damaged.why.detail);
    return restored;
  }

  void advance(std::uint64_t bytes) {
    work_done_ += bytes;
    if (progress_ && bytes_ != 0) progress_(std::min(work_done_ / kPasses, bytes_), bytes_);
  }

  /// The restore goes over the data four times: to check, store, count and merge them. The work
  /// done is divided by this, so that the reported progress runs once from 0 to the size of the
  /// files.
  static constexpr std::uint64_t kPasses = 4;

  wal::FileSystem& files_;
  BackupHistory history_;
  RestoreOptions options_;
  const Random64& random_;
  const Progress& progress_;
  const Revision target_ = options_.at != 0 ? options_.at : UINT64_MAX;
  const std::size_t unreadable_headers_ = history_.unreadable.size();
  FullBackup base_;
  std::vector<ChangeFile> chain_;
  Revision reached_ = 0;
  Found found_;
  std::uint64_t bytes_ = 0, work_done_ = 0;
};

}  // namespace

Result<Restored> restore_folder(wal::FileSystem& files, const RestoreOptions& options,
                                const Random64& random, const Progress& progress) {
  if (const auto ttl = options.leased_ttl; ttl && ttl->count() != 0)
    if (*ttl < kTtlMin || *ttl > kLeaseTtlMax)
      return Error(Errc::kConfiguration, "--leased takes a ttl from 1s to 10 years");
  auto histories = read_histories(files, options.backup);
  if (!histories) return histories.error();
  // Clients may have seen revisions and fencing tokens of the other timelines too. New revisions
  // must not repeat those, so they start above all files in the folder.
  RestoreOptions above_all = options;
  above_all.revisions_past = std::max(options.revisions_past, histories->back().highest);
  const bool may_precede_fork = options.history.empty() && options.at != 0 && histories->size() > 1;
  const std::string name =
      may_precede_fork ? history_before_fork(files, *histories, options.at) : options.history;
  Result<BackupHistory> history = choose_history(std::move(*histories), name);
  if (!history) return history.error();
  if (history->backups.empty())
    return with_notes(
        {Errc::kIo, "no full backup is known to be of that history: see kvctl verify"}, *history);
  return FolderRestore(files, std::move(*history), above_all, random, progress).run();
}

}  // namespace cairn::kv
