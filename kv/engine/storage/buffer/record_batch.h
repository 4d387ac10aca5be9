// The puts and deletions of one write to the database, in order. Unlike LevelDB's batch, it can
// refer to a value in the caller's memory, so that only the write buffer copies the value.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "kv/engine/storage/values/value_format.h"

namespace cairn::kv {

/// The bytes of a record, which are `borrowed` followed by `owned`.
struct RecordBytes {
  std::string_view borrowed, owned;
  [[nodiscard]] std::size_t size() const { return borrowed.size() + owned.size(); }
};

class RecordBatch {
 public:
  /// One put or deletion. Its string views are valid until the batch changes.
  struct Change {
    std::string_view key;
    RecordBytes bytes;
    bool removes = false;
    ValuePlace old_place{};  // see remove()
  };

  void put(std::string_view key, std::string_view record) { put_parts(key, {{}, record}); }
  /// Adds a put. `record.borrowed` is not copied, and must stay valid until the batch is written.
  void put_parts(std::string_view key, RecordBytes record) {
    slots_.push_back({record.borrowed, text_.size(), key.size(), record.owned.size()});
    text_.append(key).append(record.owned);
    borrowed_bytes_ += record.borrowed.size();
  }
  /// Adds a deletion. `old_place` is the old value's location in a value file, as just read from
  /// LevelDB, which saves the flush a lookup. `old_place.file` is 0 if the location is unknown.
  void remove(std::string_view key, const ValuePlace& old_place = {}) {
    put(key, {});
    slots_.back().removes = true;
    slots_.back().old_place = old_place;
  }
  void clear() {
    slots_.clear();
    text_.clear();
    borrowed_bytes_ = 0;
  }

  [[nodiscard]] bool empty() const { return slots_.empty(); }
  [[nodiscard]] std::size_t size() const { return slots_.size(); }
  [[nodiscard]] Change operator[](std::size_t index) const {
    const Slot& slot = slots_[index];
    const char* const key = text_.data() + slot.offset;
    return {{key, slot.key_size},
            {slot.borrowed, {key + slot.key_size, slot.owned_size}},
            slot.removes,
            slot.old_place};
  }
  /// Estimates the records' size in a LevelDB table, which stores three lengths with each record.
  [[nodiscard]] std::size_t bytes() const { return text_.size() + borrowed_bytes_ + 3 * size(); }

 private:
  struct Slot {
    std::string_view borrowed;
    std::size_t offset = 0, key_size = 0, owned_size = 0;
    bool removes = false;
    ValuePlace old_place{};
  };

  std::vector<Slot> slots_;
  std::string text_;  // each key, followed by the owned bytes of its record
  std::size_t borrowed_bytes_ = 0;
};

}  // namespace cairn::kv
