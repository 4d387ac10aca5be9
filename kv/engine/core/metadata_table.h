// What apply knows of keys without reading LevelDB: of each its metadata, or that it is absent.
// Written through by the apply thread, which alone uses it; bounded in bytes.
//
// It is a cache and nothing else: with any size the applied state is the same. One duty makes it
// more than that: between two calls of trim() nothing is evicted, so that the entries changed by
// the batch that is being built, which LevelDB does not know yet, stay until it is written.
//
// Keys themselves are not kept, only 128 bits of each that nobody can foretell (keyed_hash.h). Were
// two keys to share them, this member's state would part from the others'. A key that is not there
// is taken for one of at most 2^29 entries with a chance of 2^-99. A million new keys a second for
// a hundred years are 2^52: a chance of 2^-47, one in 10^14, that it ever happens.
#pragma once

#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "cairn/kv/item.h"
#include "kv/engine/core/evicted_names.h"
#include "kv/engine/core/keyed_hash.h"
#include "raft/types.h"

namespace cairn::kv {

class MetadataTable {
 public:
  /// What stands for a key of one generation of a group.
  using Name = Hash128;

  /// Stays where it is until the next trim().
  struct Entry {
    Revision create_revision = 0;
    Revision mod_revision = 0;
    std::uint64_t version = 0;
    std::uint64_t word = 0;  // that the item adds to the state's hash, never 0; 0: it is absent
    std::uint32_t value_size = 0;
    bool present() const { return word != 0; }
  };

  /// `secret`: of this process alone, never the same again. Once the entries have filled
  /// `bytes_max`, the filter of evicted names takes a quarter as much again.
  MetadataTable(std::size_t bytes_max, const HashKey& secret);
  MetadataTable(const MetadataTable&) = delete;
  MetadataTable& operator=(const MetadataTable&) = delete;

  Name name_of(raft::GroupId group, std::uint64_t generation, std::string_view key) const {
    return keyed_hash(secret_, group, generation, key);
  }
  /// Says that find() is to come: the memory that it will touch may be fetched meanwhile. The
  /// first is called for each of some keys, and then the second for all of them.
  void fetch_bucket(const Name& name) const;
  void fetch_entries(std::span<const Name> names) const;

  /// Null: not known.
  Entry* find(const Name& name);
  /// A key that is not in the table; absent until it is filled in.
  Entry& add(const Name& name);
  /// Drops one entry, if it is there: what LevelDB holds of the key was changed otherwise.
  void forget(const Name& name);

  /// The batch that is being built changes this key.
  void set_unwritten(Entry& entry) const { static_cast<Place&>(entry).batch = batch_; }
  /// Was it changed since the last trim()? Now and then it is said of another.
  bool maybe_unwritten(const Entry& entry) const {
    return static_cast<const Place&>(entry).batch == batch_;
  }
  /// All is written. Evicts down to the bound; entries given out before are gone.
  void trim();
  /// Says whether a key that find() does not know may have been evicted while it existed.
  bool may_have_evicted(const Name& name) const { return evicted_.may_contain(name); }

  std::size_t bytes() const noexcept { return bytes_; }  // any thread

 private:
  using Index = std::uint32_t;
  static constexpr int kIndexBits = 29;
  static constexpr Index kNone = (Index{1} << kIndexBits) - 1;

  /// Room for an entry. There are as many buckets as places, so that each place also holds where
  /// the bucket of its number begins, which has nothing to do with the entry.
  struct Place : Entry {
    Name name;                                 // zero: there is no entry
    std::uint64_t next : kIndexBits = kNone;   // of the entry's bucket, or of the free places
    std::uint64_t first : kIndexBits = kNone;  // of the bucket
    std::uint64_t batch : 5 = 0;               // the last one that changed the entry
    std::uint64_t used : 1 = 0;                // since the hand passed
  };
  static_assert(sizeof(Place) == 64);

  static std::size_t segment_of(Index place) {
    return static_cast<std::size_t>(std::bit_width(place / kFirstSegment));
  }
  Place& at(Index place) const {
    const std::size_t segment = segment_of(place);
    const Index before = (kFirstSegment / 2 << segment) & ~(kFirstSegment - 1);  // in earlier ones
    return segments_[segment][place - before];
  }
  Place& bucket_of(const Name& name) const;
  Index find_place(const Name& name) const;
  Index add_place();
  void fetch_next_origins(Index added) const;
  void make_segment(std::size_t number, std::size_t places);
  void enter_bucket(Index place);
  void evict(Index place);
  void note_evicted(const Name& name);
  void count_bytes() { bytes_ = places_ * sizeof(Place) + evicted_.bytes(); }

  const HashKey secret_;
  const std::size_t size_max_;
  // Places are never moved: each segment has as many as all before it. Their buckets grow by linear
  // hashing (Litwin 1980): one more takes its part of one other. Were all of them doubled at once,
  // every member would stand still in the same moment, 30 ms with a million keys.
  static constexpr Index kFirstSegment = 64;  // many small tables live in a simulated cluster
  static constexpr std::size_t kSegments = 24;
  std::array<std::unique_ptr<char[]>, kSegments> memory_;
  std::array<Place*, kSegments> segments_{};
  Index places_ = 0;
  Index free_ = kNone;  // the first of those that have no entry
  Index hand_ = 0;      // the clock's: what it comes to goes, unless it was used
  std::size_t size_ = 0;
  std::uint8_t batch_ = 1;
  EvictedNames evicted_;
  std::atomic<std::size_t> bytes_{0};
};

}  // namespace cairn::kv
