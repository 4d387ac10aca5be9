// Loads the metadata of a group's items into the table, so that writes after a start soon stop
// reading it key by key. Another thread reads the records, and the apply thread adds the keys that
// the table lacks. That is sound while the table has evicted nothing, because then it has every key
// that was changed after its record was read. All further keys go to its filter of evicted names.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "kv/engine/core/metadata_table.h"
#include "kv/storage/database.h"
#include "wal/executor.h"

namespace cairn::kv {

/// Only the apply thread uses it. Items that are written without the table must end it.
class MetadataLoad {
 public:
  /// Without a `reader`, advance() reads by itself.
  MetadataLoad(const Database& database, MetadataTable& table, raft::GroupId group,
               std::uint64_t generation, wal::Executor* reader);
  /// Waits for a step that is being read. Queued ones do nothing.
  ~MetadataLoad();
  MetadataLoad(const MetadataLoad&) = delete;
  MetadataLoad& operator=(const MetadataLoad&) = delete;

  enum class State { kLoading, kComplete, kGivenUp };
  /// Adds at most so many of the items that have been read. Call it only between two batches.
  [[nodiscard]] State advance(std::size_t items_max);

 private:
  struct Reading;

  MetadataTable& table_;
  const std::shared_ptr<Reading> reading_;
};

}  // namespace cairn::kv
