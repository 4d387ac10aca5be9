// Reads a group as it was at an earlier revision, from its items and its history in one snapshot of
// the database. Any thread may use these functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/engine.h"
#include "kv/engine/history/history_records.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

/// Reads the head under the group's Space::kOldItem `prefix`; nullopt if it never had history.
[[nodiscard]] EngineResult<std::optional<HistoryHead>> read_history_head(const Database& database,
                                                                         const Moment& moment,
                                                                         const std::string& prefix);

/// Returns the oldest revision that a group can read if its history begins at `kept_from`. A group
/// needs no history for a time in which it owned no keys.
[[nodiscard]] Revision oldest_answerable(Revision kept_from, const OwnershipPtr& ownership);

/// Returns the settings and the extent of one group's history as they are now.
[[nodiscard]] EngineResult<HistoryState> read_history_state(const Database& database,
                                                            raft::GroupId group);

/// Seeks to the history record that holds the old item with this revision and sequence number. The
/// cursor must be over Space::kOldItem.
void seek_old_item(Cursor& cursor, Revision replaced, std::uint64_t sequence);

/// Finds the records that keys had at one revision, which must not be below HistoryHead::oldest().
class OldItems {
 public:
  /// Names an old item of a key. Without a sequence number, it is the first old item that was
  /// replaced at that revision.
  struct Link {
    Revision replaced = 0;
    std::optional<std::uint64_t> sequence{};
  };
  /// The revisions of an item that is newer than the revision being read.
  struct Later {
    Revision create_revision = 0;
    Revision mod_revision = 0;
  };

  OldItems(const Database& database, const Moment& moment, raft::GroupId group,
           std::uint64_t generation, Revision revision);

  /// Returns the link at which read() begins, or nullopt if the key was absent at `revision_`.
  /// `present` is the key's current item, if any.
  [[nodiscard]] EngineResult<std::optional<Link>> find(std::string_view key,
                                                       const std::optional<Later>& present);
  /// Like find(), for a key with no index entry between `revision_` and `item`. Such a key was not
  /// removed in between, so it existed at `revision_` unless it was created later.
  [[nodiscard]] std::optional<Link> before(const Later& item) const;
  /// Follows the key's versions back from `link`, and returns its record at `revision_`.
  [[nodiscard]] EngineResult<std::string> read(std::string_view key, Link link);

 private:
  /// Returns the record of the linked old item, valid until the next call.
  EngineResult<std::string_view> record_at(std::string_view key, const Link& link);

  const Database& database_;
  const Revision revision_;
  Cursor index_;
  Cursor items_;
};

/// Walks the keys of a range that are present or in the index, in the direction of the range. Every
/// removal has an index entry, so no other key can have had an item.
class PastCursor {
 public:
  PastCursor(const Database& database, const Moment& moment, raft::GroupId group,
             std::uint64_t generation, const EngineView::Range& range);

  /// Moves to the next key, beginning with the first. Returns false at the end of the range.
  [[nodiscard]] EngineResult<bool> advance();
  [[nodiscard]] const std::string& key() const { return key_; }
  /// Says whether the key had an item at the range's revision.
  [[nodiscard]] bool existed() const { return unchanged_ || link_.has_value(); }
  /// Returns the key's record at the range's revision, valid until the next call. With `keys_only`
  /// it may hold the value's place in a value file instead of the value.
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
  std::optional<std::string> indexed_;  // the next key in the index
  std::string key_;                     // empty before the first
  bool unchanged_ = false;              // the item under `items_` is unchanged since the revision
  std::optional<OldItems::Link> link_;
  std::string old_record_;
};

}  // namespace cairn::kv
