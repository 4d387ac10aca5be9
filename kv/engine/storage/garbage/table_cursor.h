// A cursor over LevelDB that jumps over known gaps (ranges with only deleted keys). LevelDB's
// iterator passes deleted keys inside one call, however many there are and wherever the caller's
// range ends. The cursor notices an unknown gap by the number of blocks that a call has read. Keys
// that LevelDB got after the iterator's snapshot form such a gap too, but only for this cursor.
#pragma once

#include <leveldb/iterator.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/engine/storage/garbage/dead_ranges.h"
#include "kv/engine/storage/leveldb/leveldb_slice.h"

namespace cairn::kv {

/// Sorts after every key of the database.
inline constexpr std::string_view kPastAllKeys = "\xff\xff";

class TableCursor {
 public:
  /// `gaps` must hold for the iterator's snapshot, and outlive the cursor.
  TableCursor(std::unique_ptr<leveldb::Iterator> iterator, const TableGaps& gaps)
      : iterator_(std::move(iterator)), gaps_(&gaps) {}

  void seek(std::string_view key);
  /// Moves to the last key below `bound`, or to the last of all if that is empty.
  void seek_below(std::string_view bound);
  void next();
  void prev();

  [[nodiscard]] bool valid() const { return valid_; }
  [[nodiscard]] std::string_view key() const { return view_of(iterator_->key()); }
  [[nodiscard]] std::string_view value() const { return view_of(iterator_->value()); }
  [[nodiscard]] leveldb::Status status() const { return iterator_->status(); }

  [[nodiscard]] std::uint64_t blocks_read() const { return blocks_read_; }
  /// Returns a key in or just above a long, newly found range of deleted keys, if one was crossed.
  [[nodiscard]] const std::optional<std::string>& unknown_gap() const { return unknown_gap_; }
  void forget_unknown_gap() { unknown_gap_.reset(); }

 private:
  /// Returns the gap that contains the keys right above `key`, or right below `bound`, or null.
  [[nodiscard]] const TableGap* gap_above(std::string_view key) const;
  [[nodiscard]] const TableGap* gap_below(std::string_view bound) const;
  /// Jump over `gap`. If that side of it is open, they return false and do not move the iterator.
  bool jump_up(const TableGap& gap);
  bool jump_down(const TableGap& gap);
  void step_back_from_seek();
  template <class Move>
  bool measure(bool up, Move move);
  /// Adds the long range of deleted keys that a seek has just crossed to `own_gaps_`.
  void learn_gap(bool up);

  const std::unique_ptr<leveldb::Iterator> iterator_;
  const TableGaps* gaps_;  // the constructor's `gaps`, or `own_gaps_`
  TableGaps own_gaps_;
  bool has_sought_far_ = false;
  bool valid_ = false;
  std::uint64_t blocks_read_ = 0;
  std::optional<std::string> unknown_gap_;
};

}  // namespace cairn::kv
