// Finds the partition map of a backup from what each of its partitions owns. The backup may have
// been taken in the middle of a handover, which then counts if the receiver had accepted it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "kv/backup/backup_format.h"
#include "kv/engine/core/ownership.h"

namespace cairn::kv {

class BackupMap {
 public:
  /// Takes one record of the backup, and keeps it if it is the partition's Ownership, which says
  /// what ranges of hashes it owns. The first byte of `key` tells the kind of record.
  void note(std::uint32_t partition, std::string_view key, std::string_view value);

  /// Says whether no keys ever began to move, so that the initial partition map still holds.
  [[nodiscard]] bool empty() const { return ownerships_.empty(); }
  /// Returns the revision at which the partition's latest handover was accepted, or 0.
  [[nodiscard]] Revision accepted(std::uint32_t partition) const;
  /// Says whether some partition stores items that it does not own, as it does during a handover
  /// and until it has deleted the keys that it gave away.
  [[nodiscard]] bool has_foreign_items() const;
  /// Returns the map at `revision`, or nullopt if the partitions did not cover all keys at it.
  [[nodiscard]] std::optional<PartitionMap> at(const BackupHeader& header,
                                               Revision revision = UINT64_MAX) const;

 private:
  /// Returns the keys that the partition owns once a handover that the backup caught with its keys
  /// frozen has ended. It counts as completed if the receiver had accepted the keys, and otherwise
  /// as undone.
  [[nodiscard]] Ownership settled(std::uint32_t partition) const;

  std::map<std::uint32_t, Ownership> ownerships_;
};

}  // namespace cairn::kv
