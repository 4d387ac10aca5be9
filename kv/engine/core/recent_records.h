// The records of items that were written lately, so that history can keep what a put replaces
// without reading the database. It is filled only for groups that keep history.
//
// Like the metadata table, this cache never affects a result. It evicts only in trim(), because it
// has the only copy of a batch's records until the batch is written. A lookup must also match the
// record's hash (its `word` in the state hash), so a stale record is never returned.
#pragma once

#include <atomic>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>

#include "kv/engine/core/metadata_table.h"

namespace cairn::kv {

/// A cache of recently written records. Only the apply thread uses it, except for bytes().
class RecentRecords {
 public:
  using Name = MetadataTable::Name;

  explicit RecentRecords(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  /// Returns the key's record if it is cached and its hash is `word`, or else null. The pointer is
  /// valid until the next change.
  [[nodiscard]] const std::string* find(const Name& name, std::uint64_t word) const;
  /// Prefetches the records of these keys, so that their cache misses overlap.
  void fetch(std::span<const Name> names) const;
  void keep(const Name& name, std::uint64_t word, std::string_view record);
  void forget(const Name& name);
  /// Evicts down to the bound, or everything if the cache has long been unused. Call it when a
  /// batch has been written.
  void trim();

  [[nodiscard]] std::size_t bytes() const { return published_bytes_; }

 private:
  struct Slot {
    Name name;
    std::uint64_t word = 0;
    std::string record;
    std::size_t capacity = 0;  // of `record`, by grown_capacity()
  };
  /// Uses half of a name as its hash, since names are keyed hashes already.
  struct LowHalf {
    using is_avalanching = void;
    std::size_t operator()(const Name& name) const noexcept { return name.low; }
  };

  static std::size_t bytes_of(const Slot& slot);
  void evict(std::size_t place);

  const std::size_t bytes_max_;
  std::deque<Slot> slots_;
  boost::unordered_flat_map<Name, std::size_t, LowHalf> places_;
  std::size_t hand_ = 0;  // the slot that is evicted next
  std::size_t bytes_ = 0;
  std::size_t idle_batches_ = 0;
  std::atomic<std::size_t> published_bytes_{0};
};

}  // namespace cairn::kv
