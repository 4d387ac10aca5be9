#include "kv/engine/core/item_cursor.h"

#include <cstdint>
#include <optional>
#include <utility>

#include "kv/engine/core/keyspace.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kBytesPerCachingChoice = 256u << 10;

}  // namespace

ItemCursor::ItemCursor(const Database& database, std::string prefix, std::string end,
                       bool keys_only)
    : database_(database),
      prefix_(std::move(prefix)),
      end_(std::move(end)),
      keys_only_(keys_only),
      fills_cache_(database.next_scan_fills_cache()) {}

std::unique_ptr<ItemCursor> ItemCursor::open(const Database& database,
                                             const LastingMoment& snapshot, std::string prefix,
                                             const KeyRange& keys, bool keys_only) {
  if (snapshot.is_replaced()) return nullptr;
  std::unique_ptr<ItemCursor> items(
      new ItemCursor(database, std::move(prefix), keys.end, keys_only));
  std::shared_ptr<Cursor> cursor = items->seek(snapshot.get(), keys.start);
  if (cursor->passed()) items->held_ = snapshot.hold(std::move(cursor));
  return items->held_ ? std::move(items) : nullptr;
}

/// In a forked child the mutex may be locked for ever, and the cursor is the parent's.
ItemCursor::~ItemCursor() {
  if (held_ && !made_here_.elsewhere()) held_->destroy();
}

std::shared_ptr<Cursor> ItemCursor::seek(const Moment& moment, std::string_view from) const {
  auto cursor =
      std::make_shared<Cursor>(database_, prefix_, moment, fills_cache_, Cursor::Begin::kNowhere);
  cursor->leave_values_in_files();
  cursor->use_pages();
  cursor->stop_at(end_);
  cursor->seek(from);
  return cursor;
}

ItemCursor::Step ItemCursor::next(PackedItems::View& item) {
  if (made_here_.elsewhere()) return Step::kGivenUp;
  const std::lock_guard lock(held_->mutex);
  try {
    const Step taken = held_->cursor ? step(held_->cursor, item) : Step::kGivenUp;
    if (held_->is_unwanted) held_->cursor.reset();
    return taken;
  } catch (...) {
    held_->cursor.reset();  // It may have moved, so a second attempt would skip an item.
    throw;
  }
}

ItemCursor::Step ItemCursor::step(std::shared_ptr<Cursor>& held, PackedItems::View& item) {
  const std::uint64_t blocks_before = block_reads.count;
  if (std::exchange(has_begun_, true)) advance(held);
  if (!held) return Step::kGivenUp;  // See HeldCursor for how this thread may have destroyed it.
  Cursor& cursor = *held;
  if (!cursor.valid() || (!end_.empty() && cursor.key() >= end_))
    return cursor.passed() ? Step::kEnd : Step::kGivenUp;
  // LevelDB goes on behind a block that it cannot read, and may then show a key that the block
  // deletes. Asking for errors costs as much as a step, so ask only if the step has read a block.
  if (block_reads.count != blocks_before && !cursor.passed()) return Step::kGivenUp;
  if (!keys_only_ && !cursor.load_value()) return Step::kGivenUp;
  return copy_item(cursor.key(), cursor.value(), item) ? Step::kItem : Step::kGivenUp;
}

/// A long walk that began while the block cache had room would push everything else out of it. So
/// the choice whether to fill the cache is made again from time to time. LevelDB fixes that choice
/// when it makes an iterator, so a change takes a new cursor.
void ItemCursor::advance(std::shared_ptr<Cursor>& cursor) {
  if (bytes_since_choice_ < kBytesPerCachingChoice) return cursor->next();
  bytes_since_choice_ = 0;
  if (database_.next_scan_fills_cache() == fills_cache_) return cursor->next();
  fills_cache_ = !fills_cache_;
  cursor = seek(cursor->moment(), key_after(cursor->key()));
}

/// Returns false for a damaged item, and for one with a ttl, whose remainder is in another record.
bool ItemCursor::copy_item(std::string_view key, std::string_view record, PackedItems::View& item) {
  const std::optional<ItemMeta> meta = parse_stored_item(record);
  if (!meta || ttl_in_word(meta->lease).count() != 0) return false;
  const std::string_view value = record.substr(0, keys_only_ ? 0 : meta->value_size);
  if (!keys_only_ && hash128(value) != meta->value_hash) return false;
  if (bytes_.size() < key.size() + value.size()) bytes_.resize(key.size() + value.size());
  key.copy(bytes_.data(), key.size());
  value.copy(bytes_.data() + key.size(), value.size());
  item = {{bytes_.data(), key.size()},
          {bytes_.data() + key.size(), value.size()},
          meta->create_revision,
          meta->mod_revision,
          meta->version,
          meta->lease};
  bytes_since_choice_ += key.size() + record.size();
  return true;
}

}  // namespace cairn::kv
