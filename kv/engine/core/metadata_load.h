// Preloads a group's items into the MetadataTable, so that writes after a start soon stop reading
// metadata key by key. Another thread reads the records, and the apply thread adds the keys that
// the table lacks. That is safe until the table first evicts, because until then it has every key
// that changed after its record was read. Later keys go to the table's filter of evicted names.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "kv/engine/core/metadata_table.h"
#include "kv/engine/storage/database.h"
#include "wal/executor.h"

namespace cairn::kv {

/// Only the apply thread uses it. End the load if items are written without the metadata table.
class MetadataLoad {
 public:
  /// The reads run on `reader`, or inside advance() if `reader` is null.
  MetadataLoad(const Database& database, MetadataTable& table, raft::GroupId group,
               std::uint64_t generation, wal::Executor* reader);
  /// Waits for a read step that is running. Steps that are still queued do nothing.
  ~MetadataLoad();
  MetadataLoad(const MetadataLoad&) = delete;
  MetadataLoad& operator=(const MetadataLoad&) = delete;

  enum class State { kLoading, kComplete, kGivenUp };
  /// Adds up to `items_max` of the items that have been read. Call it only between two batches.
  [[nodiscard]] State advance(std::size_t items_max);

 private:
  struct Reading;

  MetadataTable& table_;
  const std::shared_ptr<Reading> reading_;
};

}  // namespace cairn::kv
