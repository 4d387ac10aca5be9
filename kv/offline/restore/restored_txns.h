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

/// The outcomes of decided transactions, keyed by participant group and Prepare revision.
using DecidedOutcomes = std::map<std::pair<raft::GroupId, Revision>, Outcome>;
void note_outcomes(const Decision& decision, DecidedOutcomes& outcomes);

class RestoredTxns {
 public:
  /// Scans one record of the backup for decisions and ownership. The key's first byte is its Space.
  void note(std::uint32_t partition, std::string_view key, std::string_view value);
  /// Finishes or aborts the transactions, leaving none prepared and no decision in the engine.
  /// Every member of the new cluster applies the same entries, so their states stay equal.
  /// `restored` is the new cluster's first map.
  [[nodiscard]] boost::system::result<void> finish_in(Engine& engine,
                                                      const PartitionMap& restored) const;
  /// Returns the backup's map, by which finish_in() also ends the handovers that were in progress.
  [[nodiscard]] const BackupMap& map() const { return map_; }
  [[nodiscard]] const DecidedOutcomes& outcomes() const { return outcomes_; }

 private:
  BackupMap map_;
  DecidedOutcomes outcomes_;
};

/// Applies the entry that raises a group's feature level, as every member of the new cluster does.
[[nodiscard]] boost::system::result<void> raise_restored_group(Engine& engine, raft::GroupId group,
                                                               FeatureLevel level);

}  // namespace cairn::kv
