// The transactions across partitions that were in progress at the revision of a backup. A restore
// finishes those whose decision is in the backup, and aborts the others.
#pragma once

#include <boost/system/result.hpp>
#include <cstdint>
#include <map>
#include <string_view>
#include <utility>

#include "kv/backup/backup_map.h"
#include "kv/command/codec/commit_command.h"
#include "kv/engine/engine.h"

namespace cairn::kv {

/// The outcomes of decided transactions. The key is a group that takes part in the transaction, and
/// the revision at which the transaction was prepared in that group.
using DecidedOutcomes = std::map<std::pair<raft::GroupId, Revision>, Outcome>;
void note_outcomes(const Decision& decision, DecidedOutcomes& outcomes);

class RestoredTxns {
 public:
  /// Takes one record of the backup, and keeps it if it is a transaction's decision or says which
  /// keys a partition owns. The first byte of `key` tells the kind of record.
  void note(std::uint32_t partition, std::string_view key, std::string_view value);
  /// Commits or aborts every transaction that is prepared in the restored `engine`, and then
  /// deletes the records of the decisions. Every member of the new cluster does that by the same
  /// log entries, so their states stay equal. `restored` is the new cluster's first partition map.
  [[nodiscard]] boost::system::result<void> finish_in(Engine& engine,
                                                      const PartitionMap& restored) const;
  /// Returns the backup's partition map. finish_in() also uses it, to complete or undo the
  /// handovers that were in progress.
  [[nodiscard]] const BackupMap& map() const { return map_; }
  [[nodiscard]] const DecidedOutcomes& outcomes() const { return outcomes_; }

 private:
  BackupMap map_;
  DecidedOutcomes outcomes_;
};

/// Raises a restored group's feature level by applying a log entry. Every member of the new cluster
/// applies the same one in its own restore, so their states stay equal.
[[nodiscard]] boost::system::result<void> raise_restored_group(Engine& engine, raft::GroupId group,
                                                               FeatureLevel level);

}  // namespace cairn::kv
