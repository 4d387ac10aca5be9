// Reads a snapshot's items upwards, one at a time. That is faster than a scan in pages, which
// allocates each page and reads items that its reader may never look at.
//
// The cursor covers only the usual case. At anything else it gives up, and its reader goes on with
// pages, which also report errors.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "kv/command/util/range.h"
#include "kv/engine/core/packed_items.h"
#include "kv/engine/storage/tables/table_block.h"
#include "wal/process.h"

namespace cairn::kv {

class Cursor;
class Database;
class LastingMoment;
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
  /// and must not be called after another result. The item lasts until the next kItem, although a
  /// flush or the end of the store may free the database's cursor at any time.
  [[nodiscard]] Step next(PackedItems::View& item);

 private:
  ItemCursor(std::string end, bool keys_only) : end_(std::move(end)), keys_only_(keys_only) {}
  [[nodiscard]] Step step(Cursor& cursor, PackedItems::View& item);
  [[nodiscard]] bool show_item(const Cursor& cursor, PackedItems::View& item);

  const wal::MadeHere made_here_;
  const std::string end_;
  const bool keys_only_;
  std::shared_ptr<HeldCursor> held_;
  bool has_begun_ = false;
  /// An item from a table points into one of these blocks. Items come from several tables in turn,
  /// so each has a place, and a block's references are counted only once.
  std::array<BlockPtr, 8> blocks_;
  std::string copied_;  // Any other item is a copy, so that no write buffer stays for its sake.
};

}  // namespace cairn::kv
