// Records in memory by key: what is applied and in no table yet.
//
// LevelDB's own memtable keeps every version of a key, and finds its place by a walk of some twenty
// misses of the processor's cache. Here a key is found by its hash, and its value is written over
// in place unless somebody may still read the old one. Keys are in order for those who walk.
//
// Nothing is locked here (kv/engine/storage/buffer/write_buffer.h does). Entries and values stay
// where they are until the table goes.
#pragma once

#include <atomic>
#include <boost/intrusive/set.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/engine/storage/buffer/record_batch.h"

namespace cairn::kv {

/// The large block of a table that has ended, kept for the next table, because the kernel would
/// have to clear every page of a new block. Any thread may use it.
class SpareBlock {
 public:
  std::unique_ptr<char[]> exchange(std::unique_ptr<char[]> block) {
    const std::lock_guard lock(mutex_);
    block_.swap(block);
    return block;
  }

 private:
  std::mutex mutex_;
  std::unique_ptr<char[]> block_;
};

class Memtable {
 public:
  /// Number of a batch; what is written later has a higher one. 0: before all.
  using Sequence = std::uint64_t;

  struct Value {
    Value* older = nullptr;
    Sequence sequence = 0;
    std::uint32_t size = 0;
    std::uint32_t capacity = 0;
    bool removed = false;                         // the key is absent, whatever older tables say
    mutable std::atomic<bool> is_checked{false};  // Readers note here that they have checked it.
    // The bytes follow.
    std::string_view bytes() const { return {reinterpret_cast<const char*>(this + 1), size}; }
  };

  struct Entry
      : boost::intrusive::set_base_hook<boost::intrusive::link_mode<boost::intrusive::normal_link>,
                                        boost::intrusive::optimize_size<true>> {
    Value* newest = nullptr;  // none yet: nobody sees the entry
    Entry* same_hash = nullptr;
    /// Where the key's value was before this table, or null if unknown. The flush takes it, once.
    mutable const ValuePlace* old_place = nullptr;
    std::uint32_t key_size = 0;
    bool was_removed = false;  // at any time since the table began
    // The key's bytes follow.
    std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_size}; }
    /// As it was after the batch `at`; null: unknown here then.
    const Value* value_at(Sequence at) const;
  };

 private:
  struct ByKey {
    bool operator()(const Entry& a, const Entry& b) const { return a.key() < b.key(); }
  };
  struct AsItIs {
    using is_avalanching = void;
    std::size_t operator()(std::uint64_t hash) const noexcept { return hash; }
  };
  using InOrder = boost::intrusive::set<Entry, boost::intrusive::compare<ByKey>,
                                        boost::intrusive::constant_time_size<false>>;

 public:
  using Position = InOrder::const_iterator;

  explicit Memtable(std::shared_ptr<SpareBlock> spare) : spare_(std::move(spare)) {}
  ~Memtable();
  Memtable(const Memtable&) = delete;
  Memtable& operator=(const Memtable&) = delete;

  static std::uint64_t hash_of(std::string_view key) noexcept;
  const Entry* find(std::string_view key, std::uint64_t hash) const;

  /// A key that is about to be written, and what locate() has found out about it.
  struct Place {
    std::string_view key;
    std::uint64_t hash = 0;
    std::size_t value_bytes = 0;  // of the value to come
    Entry* entry = nullptr;       // null while the key has none
    Position successor{};         // of a key without an entry; it may be out of date
  };
  static constexpr std::size_t kLocatedAtOnce = 32;
  /// Searches for at most kLocatedAtOnce keys side by side, so that their waits for memory overlap.
  /// A new key right behind the last one that was made needs no search.
  void locate(std::span<Place> places) const;
  /// Returns the entry of a located key that had none, which an equal key may have made since.
  Entry& make_entry(const Place& place);
  /// `newest_reader`: what was written up to this batch may still be read; 0: nobody does.
  void set(Entry& entry, const RecordBatch::Change& change, Sequence now, Sequence newest_reader);

  Position begin() const { return in_order_.begin(); }
  Position end() const { return in_order_.end(); }
  Position lower_bound(std::string_view key) const;
  /// Returns an entry near the middle, without a search.
  Position middle() const { return in_order_.root(); }
  /// Keys with the same hash count as one.
  std::size_t keys() const { return by_hash_.size(); }
  bool empty() const { return by_hash_.empty(); }
  /// Of memory used.
  std::size_t bytes() const { return bytes_ + by_hash_.size() * kIndexBytes; }

 private:
  static constexpr std::size_t kIndexBytes = 2 * (sizeof(std::uint64_t) + sizeof(void*));

  void find_successors(std::span<Place*> places) const;
  void add_block(std::size_t bytes_min);
  void* allocate(std::size_t bytes);
  Value* make_value(std::size_t size);

  const std::shared_ptr<SpareBlock> spare_;
  std::unique_ptr<char[]> first_large_block_;    // becomes the spare
  std::vector<std::unique_ptr<char[]>> blocks_;  // all others
  char* free_ = nullptr;                         // in the newest block
  std::size_t left_ = 0;
  std::size_t bytes_ = 0;
  boost::unordered_flat_map<std::uint64_t, Entry*, AsItIs> by_hash_;
  InOrder in_order_;
  Entry* last_ = nullptr;  // that was made
};

}  // namespace cairn::kv
