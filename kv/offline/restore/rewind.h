// Moves a restored store to another revision: back within its history, or forward by the changes of
// a continuous backup. Items get their values and revisions of that time, and the counters and
// timers that depend on items are rebuilt to match. The result is the same on all members.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/restore.h"
#include "kv/backup/backup_format.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/quota_command.h"
#include "kv/engine/core/timeline.h"
#include "kv/engine/engine.h"
#include "kv/engine/history/history_records.h"
#include "kv/engine/storage/database.h"
#include "kv/offline/backups/change_file.h"

namespace cairn::kv {

/// How far a backup's revisions, which are timestamps, may be ahead of its date before the clock
/// counts as wrong. A restored cluster's revisions start a minute ahead of the clock, which must
/// not count as wrong, so this is 90 seconds.
inline constexpr Revision kAheadOfBackupMax = Revision{90'000} << kRevisionCounterBits;

/// Scans a backup to find how far back its history of old values reaches. It also collects the
/// history's settings, the quotas and the leases, which rewind_groups() needs.
class HistoryCensus : public BackupVisitor {
 public:
  bool header(const BackupHeader& header) override;
  bool partition_begin(std::uint32_t partition, const StreamHead& head) override;
  bool entry(std::uint32_t partition, std::string_view key, std::string_view value) override;

  /// Fails with kConfiguration unless every partition's history covers `revision`. `by_time` says
  /// that it was computed from a time. The call then also fails if the cluster's clock was wrong
  /// there.
  [[nodiscard]] Result<void> covers(Revision revision, bool by_time) const;
  /// oldest() and newest() bound the revisions that covers() accepts.
  [[nodiscard]] Revision oldest() const;
  [[nodiscard]] Revision newest() const { return newest_; }
  [[nodiscard]] bool has_history() const;
  [[nodiscard]] HistorySettings settings_of(std::uint32_t partition) const;
  /// Returns the quotas of all partitions. A quota may have moved to another partition with its
  /// keys, so a group that goes back in time may need one that it no longer has.
  [[nodiscard]] const QuotaRecords& quotas() const { return quotas_; }
  /// Says whether the lease is alive in the backup, according to the partition that granted it.
  [[nodiscard]] bool has_lease(LeaseId id) const { return leases_.contains(id); }

 private:
  std::set<LeaseId> leases_;
  QuotaRecords quotas_;
  Revision newest_ = 0;
  Revision date_ = 0;  // when the backup was begun
  bool has_one_revision_ = false;
  std::vector<Misdated> misdated_;
  std::map<std::uint32_t, Revision> oldest_;
  std::map<std::uint32_t, HistorySettings> settings_;
};

/// Rewrites one record of a backup so that history is kept as long as possible, and returns other
/// records unchanged. A restore raises the revision, which would otherwise expire the oldest
/// history before it is read. The result may point into `scratch`.
[[nodiscard]] std::string_view with_endless_history(std::string_view key, std::string_view value,
                                                    std::string& scratch);

/// The changes from a continuous backup that a restore applies on top of a full backup.
struct LaterChanges {
  Revision after = 0, upto = 0;
  bool has_access_control = false;
  bool has_long_ttl = false;  // some key may get a ttl of more than 30 days
  /// Passes each change above `after` and up to `upto` to the given function, in order.
  std::function<Result<void>(const std::function<void(const SavedChange&)>&)> read{};
  std::function<void(std::uint64_t bytes)> merged{};  // counts processed bytes, to show progress
};

struct Rewind {
  wal::FileSystem& files;
  Engine& engine;
  const PartitionMap& map;
  const HistoryCensus& history;
  const RestoreOptions& options;
  /// The changes to apply. If it is null, the groups go back in their history to
  /// RestoreOptions::at.
  const LaterChanges* later;
  RewindLosses& losses;
};

/// Moves all groups of the engine to the revision to be restored: back to RestoreOptions::at, or
/// forward to the end of `job.later`. They must have no prepared transactions. Afterwards each has
/// an empty history with the same settings, and owns the keys that `job.map` gives it.
[[nodiscard]] Result<void> rewind_groups(const Rewind& job);

}  // namespace cairn::kv
