#include "kv/engine/core/item_cursor.h"

#include <optional>
#include <utility>

#include "kv/engine/core/keyspace.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

std::unique_ptr<ItemCursor> ItemCursor::open(const Database& database,
                                             const LastingMoment& snapshot, std::string prefix,
                                             const KeyRange& keys, bool keys_only) {
  if (snapshot.is_replaced()) return nullptr;
  std::unique_ptr<ItemCursor> items(new ItemCursor(keys.end, keys_only));
  auto cursor = std::make_shared<Cursor>(database, std::move(prefix), snapshot.get(), true,
                                         Cursor::Begin::kNowhere);
  cursor->leave_values_in_files();
  cursor->stop_at(items->end_);
  cursor->seek(keys.start);
  if (cursor->passed()) items->held_ = snapshot.hold(std::move(cursor));
  return items->held_ ? std::move(items) : nullptr;
}

/// In a forked child the mutex may be locked for ever, and the cursor is the parent's.
ItemCursor::~ItemCursor() {
  if (held_ && !made_here_.elsewhere()) held_->destroy();
}

ItemCursor::Step ItemCursor::next(PackedItems::View& item) {
  if (made_here_.elsewhere()) return Step::kGivenUp;
  Step taken = Step::kGivenUp;
  {
    const std::lock_guard lock(held_->mutex);
    try {
      if (held_->cursor) taken = step(*held_->cursor, item);
    } catch (...) {
      held_->cursor.reset();  // It may have moved, so a second attempt would skip an item.
      throw;
    }
  }
  if (held_->is_unwanted) held_->destroy();
  return taken;
}

ItemCursor::Step ItemCursor::step(Cursor& cursor, PackedItems::View& item) {
  if (std::exchange(has_begun_, true)) cursor.next();
  if (!cursor.valid() || (!end_.empty() && cursor.key() >= end_))
    return cursor.passed() ? Step::kEnd : Step::kGivenUp;
  if (!keys_only_ && !cursor.load_value()) return Step::kGivenUp;
  return show_item(cursor, item) ? Step::kItem : Step::kGivenUp;
}

/// Returns false for a damaged item, and for one with a ttl, whose remainder is in another record.
bool ItemCursor::show_item(const Cursor& cursor, PackedItems::View& item) {
  const std::optional<ItemMeta> meta = parse_stored_item(cursor.value());
  if (!meta || ttl_in_word(meta->lease).count() != 0) return false;
  std::string_view key = cursor.key();
  std::string_view value = cursor.value().substr(0, keys_only_ ? 0 : meta->value_size);
  if (!keys_only_ && !cursor.check_once([&] { return hash128(value) == meta->value_hash; }))
    return false;
  if (const TableBlock* const block = cursor.block()) {
    BlockPtr& kept = blocks_[cursor.source() % blocks_.size()];
    if (kept != block) kept = block;
  } else {
    if (copied_.size() < key.size() + value.size()) copied_.resize(key.size() + value.size());
    key = {copied_.data(), key.copy(copied_.data(), key.size())};
    value = {copied_.data() + key.size(), value.copy(copied_.data() + key.size(), value.size())};
  }
  item = {key, value, meta->create_revision, meta->mod_revision, meta->version, meta->lease};
  return true;
}

}  // namespace cairn::kv
