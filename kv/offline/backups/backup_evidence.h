// Tests whether two files of a backup folder are of the same timeline, by comparing their contents.
// A file that cannot be read counts as no evidence against that. Its damage is not reported here,
// but by a restore that needs the file.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/offline/backups/backup_folder.h"

namespace cairn::kv {

/// How well two files fit into one timeline, from the worst to the best.
enum class HistoryMatch {
  kForeign,  // They contradict each other.
  kUnknown,  // They have nothing in common that could be compared.
  kAgrees,   // They overlap or connect, and no difference was found.
  kFollows,  // One begins where the other ends, or its header identifies the other.
};

class BackupEvidence {
 public:
  explicit BackupEvidence(wal::FileSystem& files) : files_(files) {}

  /// Compares two change files. `later` must not end before `earlier`.
  [[nodiscard]] HistoryMatch compare(const ChangeFile& earlier, const ChangeFile& later);
  /// Compares the backup's items with the timeline's changes and with its last full backup.
  [[nodiscard]] HistoryMatch compare(const BackupHistory& history, const FullBackup& backup);
  /// Says whether the timeline's changes lead from the items of one backup to those of a later one.
  [[nodiscard]] HistoryMatch compare(const BackupHistory& history, const FullBackup& previous,
                                     const FullBackup& backup);
  [[nodiscard]] bool is_sound(const FullBackup& backup) { return items_of(backup).is_sound; }
  /// Says whether the revision can be restored from the timeline's last full backup: change files
  /// lead from that backup to the revision, and none of these files is damaged.
  [[nodiscard]] bool reaches(const BackupHistory& history, Revision revision);
  /// Returns the timeline's digest at the revision, as far as its change files tell it. The result
  /// is equal for two timelines whose files agree up to there.
  [[nodiscard]] std::uint64_t digest_at(const BackupHistory& history, Revision revision);
  /// Returns the revision of the first change above `from` that only one of the timelines has, or
  /// `from` if they are not known to agree up to there.
  [[nodiscard]] Revision fork_of(const BackupHistory& one, const BackupHistory& other,
                                 Revision from);

 private:
  struct Items;
  struct ItemSummary {
    /// A checksum over all items. It is unset unless the backup shows exactly the items of one
    /// revision, which it may not do if a transaction or a handover was in progress.
    std::optional<std::uint64_t> sum;
    bool is_sound = false;
    Revision newest = 0;
    std::uint64_t newest_digest = 0;  // digest_of_change() of the write at `newest`
  };

  /// Adds up digest_of_change() over the file's changes above `after` and up to `upto`. Returns
  /// nullopt if the file is damaged.
  [[nodiscard]] std::optional<std::uint64_t> sum_of(const ChangeFile& file, Revision after,
                                                    Revision upto);
  [[nodiscard]] const ItemSummary& items_of(const FullBackup& backup);
  [[nodiscard]] bool lacks_newest(const BackupHistory& history, const ItemSummary& items);

  wal::FileSystem& files_;
  /// A cache for sum_of(). For a few change files, by path, it has each change's revision with the
  /// sum of the digests up to that change. The list of a damaged file is empty.
  std::map<std::string, std::vector<std::pair<Revision, std::uint64_t>>> sums_;
  std::map<std::string, ItemSummary> items_;
};

}  // namespace cairn::kv
