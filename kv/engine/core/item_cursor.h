// Reads a snapshot's items upwards, one at a time. That is faster than a scan in pages, which
// allocates each page and reads items that its reader may never look at.
//
// The cursor covers only the usual case. At anything else it gives up, and its reader goes on with
// pages, which also report errors.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "kv/command/util/range.h"
#include "kv/engine/core/packed_items.h"
#include "wal/process.h"

namespace cairn::kv {

class Cursor;
class Database;
class LastingMoment;
struct FrozenDatabase;
struct HeldCursor;

/// It is for one thread at a time, and may outlive its snapshot and the database.
class ItemCursor {
 public:
  /// Opens a cursor over `keys` of the items under `prefix`. Returns null once a flush has moved
  /// the snapshot to the tables.
  [[nodiscard]] static std::unique_ptr<ItemCursor> open(const Database& database,
                                                        const LastingMoment& snapshot,
                                                        std::string prefix, const KeyRange& keys,
                                                        bool keys_only);
  ~ItemCursor();
  ItemCursor(const ItemCursor&) = delete;
  ItemCursor& operator=(const ItemCursor&) = delete;

  enum class Step { kItem, kEnd, kGivenUp };
  /// Goes to the next item, at first to the range's first one. It changes `item` only with kItem,
  /// and must not be called after another result. The item is a copy, because a flush or the end of
  /// the store may free the database's cursor at any time. It lasts until the next kItem.
  [[nodiscard]] Step next(PackedItems::View& item);

 private:
  ItemCursor(const Database& database, std::string prefix, std::string end, bool keys_only);
  [[nodiscard]] std::shared_ptr<Cursor> seek(const std::shared_ptr<const FrozenDatabase>& moment,
                                             std::string_view from) const;
  [[nodiscard]] Step step(std::shared_ptr<Cursor>& held, PackedItems::View& item);
  void advance(std::shared_ptr<Cursor>& cursor);
  [[nodiscard]] bool copy_item(std::string_view key, std::string_view record,
                               PackedItems::View& item);

  const wal::MadeHere made_here_;
  const Database& database_;  // It lives while `held_` has a cursor.
  const std::string prefix_, end_;
  const bool keys_only_;
  bool fills_cache_;
  std::shared_ptr<HeldCursor> held_;
  bool has_begun_ = false;
  std::size_t bytes_since_choice_ = 0;  // of `fills_cache_`
  std::string bytes_;                   // begins with the item's key and its value
};

}  // namespace cairn::kv
