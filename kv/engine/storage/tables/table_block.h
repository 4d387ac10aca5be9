// A block of a table as readers use it: uncompressed, with whole keys, in one piece of memory.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

#include "kv/command/util/little_endian.h"
#include "kv/engine/storage/leveldb/leveldb_bytes.h"
#include "kv/engine/storage/tables/block_memory.h"
#include "kv/engine/storage/tables/clock_cache.h"

namespace cairn::kv {

/// The records are sorted by key, and the versions of one key lie newest first. A block refers to
/// nothing else, so it may outlive its database.
class TableBlock final : public CacheEntry {
 public:
  /// Decodes a data block or an index block. Returns null if it is empty or malformed. `take`
  /// returns a piece of BlockMemory with so many bytes.
  [[nodiscard]] static boost::intrusive_ptr<TableBlock> decode(
      std::string_view plain, const std::function<void*(std::size_t)>& take = operator new);

  [[nodiscard]] std::size_t bytes() const override { return places()[size_].value; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] std::string_view key(std::size_t i) const {
    return between(places()[i].key, places()[i + 1].key - kKeyTagBytes);
  }
  [[nodiscard]] std::string_view value(std::size_t i) const {
    return between(places()[i].value, places()[i + 1].value);
  }
  [[nodiscard]] std::uint64_t sequence(std::size_t i) const { return tag(i) >> 8; }
  [[nodiscard]] bool is_deletion(std::size_t i) const { return (tag(i) & 0xff) == 0; }
  /// Says whether the record before it in this block has the same key.
  [[nodiscard]] bool repeats_key(std::size_t i) const { return places()[i].repeats_key; }
  /// Readers note here that they have checked the value.
  [[nodiscard]] std::atomic<bool>& is_checked(std::size_t i) const {
    return places()[i].is_checked;
  }
  /// Returns the first record whose key is not below `sought`, or size().
  [[nodiscard]] std::size_t lower_bound(std::string_view sought) const;

  // The memory behind the object is a part of it, so its size must not be passed to the allocator.
  static void* operator new(std::size_t bytes) { return BlockMemory::take(bytes); }
  static void operator delete(void* memory) { BlockMemory::give_back(memory); }

 private:
  /// The object is followed by a Place for each record and one for the end, by the keys with their
  /// tags, and by the values.
  struct Place {
    std::uint32_t key = 0, value = 0;  // offsets from the object
    bool repeats_key = false;
    mutable std::atomic<bool> is_checked{false};
  };

  explicit TableBlock(std::size_t size) : size_(size) {}
  [[nodiscard]] const Place* places() const { return reinterpret_cast<const Place*>(this + 1); }
  [[nodiscard]] std::string_view between(std::size_t begin, std::size_t end) const {
    return {reinterpret_cast<const char*>(this) + begin, end - begin};
  }
  [[nodiscard]] std::uint64_t tag(std::size_t i) const {
    return load_le<std::uint64_t>(reinterpret_cast<const char*>(this) + places()[i + 1].key -
                                  kKeyTagBytes);
  }

  const std::size_t size_;
};

using BlockPtr = boost::intrusive_ptr<const TableBlock>;

}  // namespace cairn::kv
