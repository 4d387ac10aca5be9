// How a table learns of every change of an item, whichever table makes it.
#pragma once

#include <string_view>

#include "cairn/kv/item.h"
#include "kv/engine/core/changes.h"
#include "kv/engine/core/metadata_table.h"

namespace cairn::kv {

/// A put or a removal. Its views are valid during the call that gets it.
struct ItemUpdate {
  std::string_view key;
  Revision revision = 0;
  MetadataTable::Entry before;
  MetadataTable::Entry after;
  /// The previous record of the item, if the item existed and Group::needs_replaced is set.
  std::string_view replaced{};
  /// Set if a handover copies the item here or cleans it up. The group does not own the key.
  bool transferred = false;
};

/// A table that implements this adds itself to Group::observers when it is made.
class ItemObserver {
 public:
  virtual ~ItemObserver() = default;
  virtual void item_changed(const ItemUpdate& update, Changes& changes) = 0;
  /// Runs after each entry, before the state hash is looked at.
  virtual void entry_ended() {}
};

}  // namespace cairn::kv
