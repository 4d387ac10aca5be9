// Reads a group as it was at an earlier revision, from its items and its history at one moment of
// the database. Any thread may use these.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/engine.h"
#include "kv/engine/history_records.h"
#include "kv/engine/keyspace.h"
#include "kv/storage/database.h"

namespace cairn::kv {

/// Returns nullopt if the group never had history. `prefix` is that of its Space::kOldItem.
[[nodiscard]] EngineResult<std::optional<HistoryHead>> read_history_head(const Database& database,
                                                                         const Moment& moment,
                                                                         const std::string& prefix);

/// Returns the settings and the extent of one group's history as they are now.
[[nodiscard]] EngineResult<HistoryState> read_history_state(const Database& database,
                                                            raft::GroupId group);

/// Finds the records that keys had at one revision, which must not be below HistoryHead::oldest().
class OldItems {
 public:
  OldItems(const Database& database, const Moment& moment, raft::GroupId group,
           std::uint64_t generation, Revision revision);

  /// Returns the sequence number of the item that `key` had then and that has been replaced since,
  /// or nullopt if there is none.
  [[nodiscard]] EngineResult<std::optional<std::uint64_t>> find(std::string_view key);
  /// Returns the record of the old item that find() named.
  [[nodiscard]] EngineResult<std::string> read(std::string_view key, std::uint64_t sequence) const;

 private:
  const Database& database_;
  const Moment moment_;
  const std::string items_prefix_;
  const Revision revision_;
  Cursor index_;
};

/// Walks the keys of a range that are present or have a history, in the direction of the range.
class PastCursor {
 public:
  PastCursor(const Database& database, const Moment& moment, raft::GroupId group,
             std::uint64_t generation, const EngineView::Range& range);

  /// Goes to the first key, and then to each next one. Returns false at the end of the range.
  [[nodiscard]] EngineResult<bool> advance();
  [[nodiscard]] const std::string& key() const { return key_; }
  /// Says whether the key had an item at the range's revision.
  [[nodiscard]] bool existed() const { return unchanged_ || sequence_.has_value(); }
  /// Returns the record of that item, valid until the next call.
  [[nodiscard]] EngineResult<std::string_view> record();

 private:
  EngineResult<void> seek_index(std::string_view bound);
  EngineResult<void> leave_key();
  EngineResult<void> look_at_key();

  const Database& database_;
  const EngineView::Range& range_;
  Cursor items_;
  Cursor index_;
  OldItems old_items_;
  std::optional<std::string> indexed_;  // the next key that has a history
  std::string key_;                     // empty before the first
  bool unchanged_ = false;              // the item under `items_` is the one of then
  std::optional<std::uint64_t> sequence_;
  std::string old_record_;
};

}  // namespace cairn::kv
