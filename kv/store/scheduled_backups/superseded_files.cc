#include "kv/store/scheduled_backups/superseded_files.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "kv/engine/core/keyspace.h"
#include "kv/offline/backups/backup_file.h"
#include "kv/offline/backups/backup_histories.h"
#include "kv/store/scheduled_backups/backup_files.h"

namespace cairn::kv {
namespace {

/// Tests whether a change file is of a backup's timeline. Each item in the backup has the revisions
/// that created and last wrote it. For each change file, this keeps one such write from the file's
/// range of revisions, which the file must contain if it is of that timeline.
class WritesInBackup final : public BackupVisitor {
 public:
  WritesInBackup(wal::FileSystem& files, const std::string& backup, const BackupHistory& history,
                 const std::stop_token& stop)
      : files_(files), stop_(stop) {
    for (const ChangeFile& file : history.changes)
      by_end_[file.header.upto] = {file.header.after, ""};
    const Result<BackupFile> opened = BackupFile::open(files, backup);
    if (!opened || !opened->walk(*this)) by_end_.clear();
  }

  /// Says whether the change file contains the write that was kept for its range of revisions. If
  /// so, the file shares that write with the backup, so all changes before the file are in the
  /// backup's timeline too.
  [[nodiscard]] bool has_one_of(const ChangeFile& file) {
    const std::pair<Revision, std::string>& write = by_end_[file.header.upto];
    bool is_there = false;
    const auto look = [&](const SavedChange& saved) {
      is_there |= saved.change.revision == write.first && saved.change.key == write.second;
    };
    return !write.second.empty() && read_change_file(files_, file.path, look) && is_there;
  }

 private:
  bool entry(std::uint32_t /*partition*/, std::string_view key, std::string_view value) override {
    if (static_cast<Space>(key.front()) != Space::kCurrent) return true;
    const std::optional<ItemMeta> item = parse_item_trailer(value);
    if (!item) return false;
    for (const Revision revision : {item->create_revision, item->mod_revision})
      if (const auto file = by_end_.lower_bound(revision);
          file != by_end_.end() && revision > file->second.first)
        file->second = {revision, std::string(key.substr(1))};
    return !stop_.stop_requested();
  }

  wal::FileSystem& files_;
  const std::stop_token& stop_;
  std::map<Revision, std::pair<Revision, std::string>> by_end_;
};

bool ends_at(HistoryMark mark, const ChangeFile& file) {
  return file.header.upto == mark.revision && file.header.digest_upto == mark.digest;
}

bool leads_to(const ChangeHeader& earlier, const ChangeHeader& later) {
  return earlier.upto >= later.after ||
         (earlier.began != 0 && earlier.digest_upto == later.digest_after);
}

}  // namespace

/// A directory in which all files fit together may still hold an abandoned timeline. After a
/// rollback another node may have become the writer, so that the files which show the fork are
/// there. The files are therefore walked from the newest back, and one is returned only if it is
/// known to be of the present timeline, or leads without a gap to one that is.
std::deque<std::string> files_superseded_by(wal::FileSystem& files, const std::string& backup,
                                            const PresentHistory& present,
                                            const std::stop_token& stop) {
  const Result<FullBackup> own = read_backup_head(files, backup);
  if (!own || !verify_backup_file(files, backup, stop)) return {};
  const auto histories =
      read_histories(files, backup.substr(0, backup.rfind('/')), UnnamedBackups::kGuess);
  if (!histories) return {};
  const auto is_saved = std::bind_front(ends_at, present.saved);
  const bool is_alone = std::ranges::count(*histories, own->cluster, &BackupHistory::cluster) == 1;
  std::deque<std::string> superseded;
  for (const BackupHistory& history : *histories) {
    if (history.cluster != own->cluster ||
        !(is_alone || std::ranges::any_of(history.changes, is_saved)))
      continue;
    std::optional<WritesInBackup> writes;
    // The oldest file so far whose beginning is known to lie in the present timeline.
    const ChangeHeader* known = nullptr;
    for (auto file = history.changes.rbegin(); file != history.changes.rend(); ++file) {
      const ChangeHeader& header = file->header;
      const bool is_own = header.upto >= present.own_from || is_saved(*file) ||
                          (known != nullptr && leads_to(header, *known));
      if (is_own && header.upto <= own->revision) superseded.push_front(file->path);
      if (!is_own && !writes) writes.emplace(files, backup, history, stop);
      if (is_own || writes->has_one_of(*file)) known = &header;
    }
  }
  return superseded;
}

}  // namespace cairn::kv
