// Rewinds a restored store to a revision within its history. Items get their values and revisions
// of that time, and the counters and timers that depend on items are rebuilt to match. The result
// depends only on the backup and the revision, so it is the same on all members.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/restore.h"
#include "kv/backup/backup_format.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/quota_command.h"
#include "kv/engine/core/timeline.h"
#include "kv/engine/engine.h"
#include "kv/engine/history/history_records.h"
#include "kv/storage/database.h"

namespace cairn::kv {

/// Collects the extent and settings of the history during a scan of a backup.
class HistoryCensus : public BackupVisitor {
 public:
  bool header(const BackupHeader& header) override;
  bool partition_begin(std::uint32_t partition, const StreamHead& head) override;
  bool entry(std::uint32_t partition, std::string_view key, std::string_view value) override;

  /// Fails with kConfiguration unless every partition's history covers `revision`.
  [[nodiscard]] Result<void> covers(Revision revision, bool by_time) const;
  /// oldest() and newest() bound the revisions that covers() accepts.
  [[nodiscard]] Revision oldest() const;
  [[nodiscard]] Revision newest() const { return newest_; }
  [[nodiscard]] bool has_history() const;
  [[nodiscard]] HistorySettings settings_of(std::uint32_t partition) const;
  /// Returns the quotas of all partitions, since a quota may have moved with its keys.
  [[nodiscard]] const QuotaRecords& quotas() const { return quotas_; }

 private:
  QuotaRecords quotas_;
  Revision newest_ = 0;
  Revision date_ = 0;  // when the backup was begun
  bool has_one_moment_ = false;
  std::vector<Misdated> misdated_;
  std::map<std::uint32_t, Revision> oldest_;
  std::map<std::uint32_t, HistorySettings> settings_;
};

/// Returns a record's value with history retention set to the maximum. A restore raises the
/// revision, which would otherwise expire the oldest history. The result may point into `scratch`.
[[nodiscard]] std::string_view with_endless_history(std::string_view key, std::string_view value,
                                                    std::string& scratch);

/// Rewinds one group, which must have no prepared transactions. Its history begins anew with the
/// same settings, and it owns what `map` gives it.
[[nodiscard]] EngineResult<void> rewind_group(Engine& engine, const PartitionMap& map,
                                              raft::GroupId group, Revision revision,
                                              const HistoryCensus& history, RewindLosses& losses);

}  // namespace cairn::kv
