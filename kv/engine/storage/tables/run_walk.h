// Walks the keys of one run of tables that have a prefix. For each key it shows the version that a
// sequence number sees, which may be a deletion.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "kv/engine/storage/tables/table_set.h"
#include "wal/port/prefetch.h"

namespace cairn::kv {

/// The present record of one of the sources that a Cursor merges.
struct SourceHead {
  std::string_view key, value;
  std::atomic<bool>* is_checked = nullptr;  // Readers note here that they have checked the value.
  std::uint32_t age = 0;  // Of two sources with one key, the one with the lower age counts.
  bool removed = false;
};

/// The functions that move it return false at the end, and after an error. Only a seek may follow
/// then. It goes on in the direction in which it was sought.
class RunWalk : public SourceHead {
 public:
  /// What the walks of one cursor share.
  struct Shared {
    std::string_view prefix;
    std::uint64_t sequence = kNewestVersions;
    bool fills_cache = false;
    std::uint64_t blocks = 0, cached_blocks = 0;  // All that were entered, and those in the cache.
    leveldb::Status status{};                     // the first error
  };
  /// Both arguments must outlive the walk.
  RunWalk(const TableRun& run, Shared& shared) : run_(&run), shared_(&shared) {}

  /// Goes to the first key that is not below `sought`, which must not be below the prefix.
  [[nodiscard]] bool seek(std::string_view sought);
  /// Goes to the last key below `bound`, or to the last of all if that is empty. The bound must
  /// not be above the end of the prefix.
  [[nodiscard]] bool seek_below(std::string_view bound);
  [[nodiscard]] bool next() {
    const std::size_t record = at_.record + 1;
    if (record >= end_ || block_->repeats_key(record) ||
        block_->sequence(record) > shared_->sequence)
      return next_slowly();
    at_.record = record;
    if (record + kFetchedAhead < end_) fetch_value(record + kFetchedAhead);
    show();
    return true;
  }
  [[nodiscard]] bool prev();
  /// Returns the block that holds the present record.
  [[nodiscard]] const TableBlock& block() const { return *block_; }

 private:
  static constexpr std::size_t kFetchedAhead = 3;  // records
  struct Position {
    std::size_t table = 0, block = 0, record = 0;
  };

  [[nodiscard]] bool holds(const leveldb::Status& status);
  [[nodiscard]] bool enter_table(std::size_t table);
  [[nodiscard]] bool enter_block(std::size_t block, bool up);
  /// Sets the record from which a walk goes up in the present block.
  void begin_block_at(std::size_t record);
  [[nodiscard]] bool enter_next_block();
  /// These two move by one record, whichever version that is.
  [[nodiscard]] bool step_up() { return ++at_.record < end_ || enter_next_block(); }
  [[nodiscard]] bool step_down();

  /// Says whether the record before the present one has the same key. It reads nothing.
  [[nodiscard]] bool repeats_key() const;
  [[nodiscard]] bool is_too_new() const { return block_->sequence(at_.record) > shared_->sequence; }
  [[nodiscard]] bool next_slowly();
  [[nodiscard]] bool show_from_here();
  [[nodiscard]] bool show_from_below();
  /// A reader looks at least at the two ends of a value.
  void fetch_value(std::size_t record) const {
    const std::string_view bytes = block_->value(record);
    port::prefetch_line(bytes.data());
    port::prefetch_line(bytes.data() + bytes.size());
  }
  void show() {
    key = block_->key(at_.record);
    value = block_->value(at_.record);
    is_checked = &block_->is_checked(at_.record);
    removed = block_->is_deletion(at_.record);
  }

  const TableRun* run_;
  Shared* shared_;
  Position at_;
  std::size_t end_ = 0;     // On the way up, the end of the block's records that have the prefix.
  std::size_t walked_ = 0;  // the blocks since the last seek
  TablePtr table_;
  BlockPtr block_;
  BlocksAhead ahead_;
};

}  // namespace cairn::kv
