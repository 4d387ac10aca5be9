#include "kv/offline/backups/backup_histories.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kv/command/util/hex.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/offline/backups/backup_evidence.h"
#include "kv/offline/backups/backup_file.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kHistoriesMax = 256;
/// A restore leaves out a full backup if nothing proves that it is of the change files' timeline
/// and it may be of another. By giving the backup this file name, the user vouches for it.
constexpr const char* kTrustedName = "trusted.cairn";

/// Sorts the change files and full backups of one cluster id into timelines.
class HistorySorter {
 public:
  HistorySorter(wal::FileSystem& files, const BackupHistory& all, UnnamedBackups unnamed)
      : evidence_(files), all_(all), unnamed_(unnamed) {}

  Result<std::vector<BackupHistory>> sort() && {
    std::vector<ChangeFile> by_end = all_.changes;
    std::ranges::stable_sort(by_end, {}, [](const auto& one) { return one.header.upto; });
    for (const ChangeFile& file : by_end) {
      history_for(file).changes.push_back(file);
      if (histories_.size() > kHistoriesMax)
        return Error(Errc::kForeign, "the folder has more than 256 histories: move old files away");
    }
    for (BackupHistory& history : histories_)
      std::ranges::stable_sort(history.changes, {}, [](auto& one) { return one.header.after; });
    std::vector<FullBackup> unplaced;
    for (const FullBackup& backup : all_.backups)
      if (!place(backup)) unplaced.push_back(backup);
    // The backups that no timeline has got are listed together as one more. It has no change files,
    // so each of them is only ever restored alone, and they cannot be mixed.
    if (!unplaced.empty()) histories_.push_back({.backups = std::move(unplaced)});
    describe();
    return std::move(histories_);
  }

 private:
  /// How well a change file continues a timeline. It is compared with the timeline's first `kept`
  /// files. If those are not all, it contradicts the next one, and so forks off there.
  struct Fit {
    HistoryMatch match = HistoryMatch::kUnknown;
    std::size_t kept = 0;
  };

  /// Compares a change file with the timeline's files, from the newest back to the first that ends
  /// before it begins. If one contradicts it, the result is kForeign. With `may_branch` the search
  /// goes on instead, for an earlier point at which the file forks off.
  Fit fit_of(const BackupHistory& history, const ChangeFile& file, bool may_branch) {
    Fit fit{.kept = history.changes.size()};
    for (std::size_t i = fit.kept; i-- > 0;) {
      const HistoryMatch match = evidence_.compare(history.changes[i], file);
      if (match == HistoryMatch::kForeign) {
        if (!may_branch) return {match};
        fit = {.kept = i};
        continue;
      }
      fit.match = std::max(fit.match, match);
      if (history.changes[i].header.upto < file.header.after) break;
    }
    return fit;
  }

  BackupHistory& history_for(const ChangeFile& file) {
    std::vector<BackupHistory*> possible;
    for (BackupHistory& history : histories_) {
      const HistoryMatch match = fit_of(history, file, false).match;
      if (match == HistoryMatch::kFollows) return history;
      if (match != HistoryMatch::kForeign) possible.push_back(&history);
    }
    Fit best;
    BackupHistory* parent = nullptr;
    for (BackupHistory& history : histories_) {
      const Fit fit = fit_of(history, file, true);
      if (fit.match == HistoryMatch::kUnknown ||
          std::pair(fit.match, fit.kept) <= std::pair(best.match, best.kept))
        continue;
      best = fit;
      parent = &history;
    }
    // The file connects to no timeline, so files are missing before it. If only one timeline does
    // not contradict it, it joins that one. Otherwise a guess could mix timelines, so it starts its
    // own.
    if (parent == nullptr) return possible.size() == 1 ? *possible[0] : histories_.emplace_back();
    if (best.kept == parent->changes.size()) return *parent;
    BackupHistory branch = *parent;
    branch.changes.resize(best.kept);
    return histories_.emplace_back(std::move(branch));
  }

  /// Says whether the header of one of the timeline's change files identifies the backup, by its
  /// date or its id. That proves that the backup is of this timeline.
  static bool names(const BackupHistory& history, const FullBackup& backup) {
    const auto names_it = [&](const auto& file) {
      const ChangeHeader& header = file.header;
      if (header.backup_ms == backup.date_ms) return true;
      return header.began != 0 && header.began <= backup.revision &&
             (header.shipped_backup_ms == backup.date_ms || header.begun_backup_id == backup.id);
    };
    const std::vector<ChangeFile> chain = history.chain(backup, UINT64_MAX);
    return std::ranges::any_of(chain.empty() ? history.changes : chain, names_it);
  }

  HistoryMatch match_of(const BackupHistory& history, const FullBackup& backup) {
    if (names(history, backup)) return HistoryMatch::kFollows;
    if (unnamed_ == UnnamedBackups::kGuess ||
        (histories_.size() == 1 && history.file_after(backup.revision) == nullptr))
      return HistoryMatch::kUnknown;
    const HistoryMatch match = evidence_.compare(history, backup);
    if (match != HistoryMatch::kUnknown) return match;
    // Neither a header nor the contents have settled whether the backup is of this timeline. That
    // is normal just after a hole: the writer ships a change file and then takes a full backup, and
    // only its next change file, which waits for the store to change, has that backup's date in its
    // header. So a timeline that ends just after a hole, and has no backup since, gets this one.
    // The exception is that another timeline has continued in between, because that one may have
    // taken the backup.
    const ChangeHeader& last = history.changes.back().header;
    const auto has_gone_on = [&](const BackupHistory& other) {
      const ChangeFile* const next = other.file_after(backup.revision);
      return next != nullptr && next->header.after > last.upto;
    };
    if (std::ranges::none_of(histories_, has_gone_on) && last.upto <= backup.revision &&
        last.began > last.broke && history.file_after(backup.revision) == nullptr &&
        (history.backups.empty() || history.backups.back().revision < last.began))
      return HistoryMatch::kAgrees;
    for (const FullBackup& later : all_.backups)
      if (later.revision >= backup.revision && names(history, later))
        return evidence_.compare(history, backup, later);
    return match;
  }

  /// A timeline that a full backup may belong to.
  struct Claimant {
    BackupHistory* history = nullptr;
    /// How well the backup matches, and whether a change file continues from the backup's revision.
    std::pair<HistoryMatch, bool> strength;
    std::uint64_t digest = 0;
  };

  /// Says whether the changes of the `best` timeline would be applied to a backup that nothing ties
  /// to that timeline, so that a clone may have taken it. The caller may then leave the backup out.
  /// There are two exemptions. Change files from feature level 9 (`began` is 0) have no header
  /// field for a backup's date or id, which is the usual proof, and could not be restored under
  /// this rule. And a damaged backup must stay in the timeline for its damage to be reported.
  bool is_unproven(const FullBackup& backup, const Claimant& best) {
    return unnamed_ == UnnamedBackups::kCompare &&
           best.strength == std::pair(HistoryMatch::kUnknown, true) &&
           best.history->file_after(backup.revision)->header.began != 0 &&
           evidence_.is_sound(backup);
  }

  /// Says whether the backup has the file name that a schedule gives. A clone of the store may ship
  /// such files into the folder without anybody noticing, so they are used only with proof of their
  /// timeline. A file with another name was added by the user on purpose.
  [[nodiscard]] bool is_scheduled(const FullBackup& backup) const {
    return backup.path.ends_with(full_backup_name(all_.cluster, backup.date_ms));
  }

  bool leave_out(const FullBackup& backup) {
    notes_.push_back("not used: " + backup.path +
                     " may be of another history; restore it by its name, or as " + kTrustedName +
                     " in a folder with only the change files of the store that took it");
    return true;
  }

  /// Adds the backup to the timeline that matches it best, and to those that fork from that one
  /// only later. If timelines that already differ match equally well, none gets it. Returns false
  /// if the backup is to be listed as a timeline of its own.
  bool place(FullBackup backup) {
    std::vector<Claimant> claims;
    const bool is_trusted = backup.path.ends_with(std::string("/") + kTrustedName);
    bool is_in_doubt = false;
    for (BackupHistory& history : histories_) {
      const HistoryMatch match = match_of(history, backup);
      const ChangeFile* const next = history.file_after(backup.revision);
      // A new writer's first change files (`catches_up`) cover the time since the last shipped
      // change. If the store was rolled back to an older copy, the undone writes lie in just that
      // time, and a backup from then may contain them. So such a backup is not used without proof.
      if (match == HistoryMatch::kUnknown && next != nullptr && next->header.catches_up &&
          !is_trusted)
        is_in_doubt = true;
      else if (match != HistoryMatch::kForeign)
        claims.push_back(
            {&history,
             {match, next != nullptr},
             histories_.size() > 1 ? evidence_.digest_at(history, backup.revision) : 0});
    }
    if (claims.empty()) return is_in_doubt && leave_out(backup);
    const Claimant best = std::ranges::max(claims, {}, &Claimant::strength);
    for (const Claimant& claim : claims)
      if (claim.strength == best.strength && claim.digest != best.digest) return false;
    if (is_unproven(backup, best)) {
      const auto is_rival = [&best](const Claimant& one) { return one.digest != best.digest; };
      if (is_in_doubt || is_scheduled(backup) || std::ranges::any_of(claims, is_rival) ||
          (!is_trusted && evidence_.reaches(*best.history, backup.revision)))
        return leave_out(backup);
      backup.warning = "nothing proves that the changes after " + backup.path +
                       " are of its history: if a clone may have taken it, restore it by its name";
    }
    for (const Claimant& claim : claims)
      if (claim.digest == best.digest && (best.strength.second || claim.strength == best.strength ||
                                          claim.strength.first > HistoryMatch::kUnknown))
        claim.history->backups.push_back(backup);
    return true;
  }

  /// Fills in each timeline's name, span and notes. The name is a hash of the first file that no
  /// other timeline shares, so that it stays the same while the timeline gets more files.
  void describe() {
    std::map<std::string_view, std::size_t> holders;
    for (const BackupHistory& history : histories_) {
      for (const ChangeFile& file : history.changes) ++holders[file.path];
      for (const FullBackup& backup : history.backups) ++holders[backup.path];
    }
    for (BackupHistory& history : histories_) {
      const auto note = [&](const std::string& path, RevisionSpan span, std::uint64_t content) {
        history.highest = std::max(history.highest, span.to);
        if (holders[path] > 1) return;
        if (history.example.empty()) {
          history.example = path.substr(path.rfind('/') + 1);
          history.name = padded_hex(hash64(std::to_string(span.to), content));
          history.own = span;
        }
        history.own = {std::min(history.own.from, span.from), std::max(history.own.to, span.to)};
      };
      for (const auto& [path, bytes, header] : history.changes)
        note(path, {header.after, header.upto}, header.chain + header.digest_upto + header.after);
      for (const FullBackup& backup : history.backups)
        note(backup.path, {backup.revision, backup.revision}, backup.date_ms);
      if (histories_.size() == 1) history.name = padded_hex(all_.cluster);
      history.cluster = all_.cluster;
      history.unreadable = all_.unreadable;
      history.notes = notes_;
      const auto ends_in_hole = [](const ChangeFile& one, const ChangeFile& next) {
        return one.header.began != 0 && one.header.began != next.header.began &&
               one.header.upto > next.header.broke;
      };
      if (const auto file = std::ranges::adjacent_find(history.changes, ends_in_hole);
          file != history.changes.end())
        history.notes.push_back("the cluster never confirmed " + file->path +
                                ": if it was rolled back then, that file is of the abandoned past");
      if (unnamed_ == UnnamedBackups::kCompare) date_fork(history);
    }
  }

  /// Moves `history.own.from`, which the user is shown as the time of the fork, to the first change
  /// in which the timeline differs from the others. So far it is the beginning of the first file
  /// that they do not share. In an idle store that may be long before the fork, and would mislead a
  /// user who has to choose a timeline.
  void date_fork(BackupHistory& history) {
    // Revisions are timestamps, and are shown as times. The first change file of a new store begins
    // at revision 1, which would be shown as a time in the distant past. Start from the timeline's
    // first full backup in that case.
    Revision fork =
        history.own.from > 1 || history.backups.empty() ? 0 : history.backups.front().revision;
    for (const BackupHistory& other : histories_)
      if (&other != &history)
        fork = std::max(fork, evidence_.fork_of(history, other, history.own.from));
    history.own.from = std::clamp(fork, history.own.from, history.own.to);
  }

  BackupEvidence evidence_;
  const BackupHistory& all_;
  const UnnamedBackups unnamed_;
  std::vector<std::string> notes_ = all_.notes;
  std::vector<BackupHistory> histories_;
};

}  // namespace

Result<std::vector<BackupHistory>> read_histories(wal::FileSystem& files, const std::string& dir,
                                                  UnnamedBackups unnamed) {
  const Result<std::vector<BackupHistory>> clusters = read_files_by_cluster(files, dir);
  if (!clusters) return clusters.error();
  std::vector<BackupHistory> histories;
  for (const BackupHistory& cluster : *clusters) {
    auto sorted = HistorySorter(files, cluster, unnamed).sort();
    if (!sorted) return sorted;
    std::ranges::move(*sorted, std::back_inserter(histories));
  }
  std::ranges::stable_sort(histories, {}, &BackupHistory::highest);
  return histories;
}

Result<BackupHistory> choose_history(std::vector<BackupHistory> histories,
                                     const std::string& name) {
  std::string list;
  for (BackupHistory& history : histories) {
    if (name.empty() ? histories.size() == 1 : history.name == name) return std::move(history);
    list += "; " + history.example + " is of " + history.name + ", ";
    if (!history.backups.empty() && history.backups.front().revision < history.own.from)
      list +=
          "which begins at " + revision_time_text(history.backups.front().revision) + " and is ";
    list += "on its own from " + revision_time_text(history.own.from) + " to " +
            revision_time_text(history.own.to);
  }
  if (!name.empty())
    return Error(Errc::kConfiguration, "--history names none of the folder's histories" + list);
  return Error(Errc::kForeign, "the folder has several histories: name one with --history" + list);
}

std::string history_before_fork(wal::FileSystem& files, const std::vector<BackupHistory>& histories,
                                Revision at) {
  BackupEvidence evidence(files);
  std::optional<std::pair<std::string, std::uint64_t>> shared;
  std::string name;
  for (const BackupHistory& history : histories) {
    const auto later = std::ranges::upper_bound(history.backups, at, {}, &FullBackup::revision);
    if (later == history.backups.begin()) {
      // This timeline has no full backup at or before `at`, so its state at that time is unknown.
      // It can be ignored only if it is the one timeline of a cluster that began later, as by a
      // restore.
      if (std::ranges::count(histories, history.cluster, &BackupHistory::cluster) == 1 &&
          at < history.own.from)
        continue;
      return {};
    }
    if (const ChangeFile* file = history.file_after(at);
        file != nullptr && !read_change_file(files, file->path))
      return {};
    const std::pair state(std::prev(later)->path, evidence.digest_at(history, at));
    if (shared.value_or(state) != state) return {};
    shared = state;
    if (name.empty() || history.file_after(at - 1) != nullptr) name = history.name;
  }
  return name;
}

Result<std::vector<BackupFolderReport>> verify_backup_histories(wal::FileSystem& files,
                                                                const std::string& dir,
                                                                const Progress& progress) {
  const Result<std::vector<BackupHistory>> histories = read_histories(files, dir);
  if (!histories) return histories.error();
  std::vector<BackupFolderReport> reports;
  for (const BackupHistory& history : *histories)
    reports.push_back(verify_history(files, history, progress));
  return reports;
}

}  // namespace cairn::kv
