#include "kv/engine/storage/garbage/table_cursor.h"

#include <algorithm>
#include <iterator>

#include "kv/engine/storage/leveldb/block_cache.h"

namespace cairn::kv {
namespace {

/// A seek or step that reads this many blocks has crossed a gap of deleted keys. A plain seek reads
/// fewer: a few blocks of each level and of each table in level 0.
constexpr std::uint64_t kUnknownGapBlocks = 64;

}  // namespace

/// Runs `move` and counts the blocks that it reads. Returns true if it crossed a long unknown gap.
template <class Move>
bool TableCursor::measure(bool up, Move move) {
  const std::uint64_t before = block_reads.count;
  valid_ = move() && iterator_->Valid();
  const std::uint64_t blocks = block_reads.count - before;
  blocks_read_ += blocks;
  if (blocks < kUnknownGapBlocks) return false;
  if (up)
    unknown_gap_ = valid_ ? key() : kPastAllKeys;
  else
    unknown_gap_ = key_after(valid_ ? key() : std::string_view());
  return true;
}

/// Remembers the range of deleted keys just crossed, since a historical read seeks once per key and
/// would cross it each time. The first long seek is ignored, because finding a gap's other end
/// costs another pass.
void TableCursor::learn_gap(bool up) {
  if (!std::exchange(has_sought_far_, true) || !iterator_->status().ok()) return;
  const std::string here(valid_ ? key() : std::string_view());
  if (up)
    step_back_from_seek();
  else
    valid_ ? iterator_->Next() : iterator_->SeekToFirst();
  const std::string other(iterator_->Valid() ? key() : std::string_view());
  if (iterator_->status().ok()) {
    own_gaps_ = union_of_gaps(*gaps_, {up ? TableGap{other, here} : TableGap{here, other}});
    gaps_ = &own_gaps_;
  }
  if (valid_) iterator_->Seek(here);
  valid_ = valid_ && iterator_->Valid();
}

void TableCursor::seek(std::string_view key) {
  const bool is_far = measure(true, [&] {
    const TableGap* const gap = gap_above(key);
    if (gap != nullptr && gap->below != key) return jump_up(*gap);
    iterator_->Seek(slice(key));
    return true;
  });
  if (is_far) learn_gap(true);
}

void TableCursor::seek_below(std::string_view bound) {
  const bool is_far = measure(false, [&] {
    if (const TableGap* const gap = gap_below(bound)) return jump_down(*gap);
    if (bound.empty()) {
      iterator_->SeekToLast();
    } else {
      iterator_->Seek(slice(bound));
      step_back_from_seek();
    }
    return true;
  });
  if (is_far) learn_gap(false);
}

void TableCursor::next() {
  measure(true, [this] {
    if (const TableGap* const gap = gaps_->empty() ? nullptr : gap_above(key()))
      return jump_up(*gap);
    iterator_->Next();
    return true;
  });
}

void TableCursor::prev() {
  measure(false, [this] {
    if (key().empty()) return false;
    if (const TableGap* const gap = gap_below(key())) return jump_down(*gap);
    iterator_->Prev();
    return true;
  });
}

const TableGap* TableCursor::gap_above(std::string_view key) const {
  const auto later = std::partition_point(gaps_->begin(), gaps_->end(),
                                          [key](const TableGap& gap) { return gap.below <= key; });
  return later != gaps_->begin() && std::prev(later)->ends_after(key) ? &*std::prev(later)
                                                                      : nullptr;
}

const TableGap* TableCursor::gap_below(std::string_view bound) const {
  const auto later = std::partition_point(
      gaps_->begin(), gaps_->end(),
      [bound](const TableGap& gap) { return bound.empty() || gap.below < bound; });
  if (later == gaps_->begin()) return nullptr;
  const TableGap& gap = *std::prev(later);
  return gap.above.empty() || (!bound.empty() && bound <= gap.above) ? &gap : nullptr;
}

/// During a flush the key at a gap's end may not have reached LevelDB yet. The seek then continues
/// to the next key, which is correct and at worst slow.
bool TableCursor::jump_up(const TableGap& gap) {
  if (gap.above.empty()) return false;
  iterator_->Seek(gap.above);
  return true;
}

bool TableCursor::jump_down(const TableGap& gap) {
  if (gap.below.empty()) return false;
  iterator_->Seek(gap.below);
  if (!iterator_->Valid() || key() != gap.below) step_back_from_seek();
  return true;
}

void TableCursor::step_back_from_seek() {
  if (iterator_->Valid())
    iterator_->Prev();
  else if (iterator_->status().ok())
    iterator_->SeekToLast();
}

}  // namespace cairn::kv
