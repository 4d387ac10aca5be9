// A cache of records that gets have read from the tables, so that the next get of such a key skips
// their indexes and filters. Readers must ask the write buffer first. Any thread may use it.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "wal/port/mutex.h"

namespace cairn::kv {

class RecordCache {
 public:
  using Era = std::uint64_t;

  /// The cache takes no memory before the first record, and never more than `bytes_max`.
  explicit RecordCache(std::size_t bytes_max);

  /// Returns a counter that each flush increments. A reader reads it before searching the write
  /// buffer, and passes it to keep().
  [[nodiscard]] Era era() const { return era_; }
  [[nodiscard]] bool find(std::string_view key, std::string* value);
  /// Caches a record, unless a flush has begun since `read_in`, which may have made it stale.
  void keep(std::string_view key, std::string_view value, Era read_in) noexcept;

  /// Before records move to LevelDB, call end_era(), and then forget() for each of their keys.
  void end_era() { ++era_; }
  void forget(std::string_view key) noexcept;

  [[nodiscard]] std::size_t bytes() const;

 private:
  /// Each slot holds some bits of a key's hash and the position of its record, or 0.
  struct alignas(64) Bucket {
    std::array<std::uint64_t, 8> slots{};
  };
  /// Records are appended to a ring, so that the newest overwrite the oldest.
  struct alignas(64) Shard {
    mutable port::Mutex mutex;
    std::unique_ptr<char[]> ring CAIRN_GUARDED_BY(mutex);
    std::unique_ptr<Bucket[]> buckets CAIRN_GUARDED_BY(mutex);
    /// Counts the bytes that were ever appended or skipped.
    std::uint64_t end CAIRN_GUARDED_BY(mutex) = 0;
    std::uint32_t offers CAIRN_GUARDED_BY(mutex) = 0;
  };
  static constexpr std::size_t kShards = 32;

  [[nodiscard]] Shard& shard_of(std::uint64_t hash) { return shards_[hash % kShards]; }
  [[nodiscard]] Bucket& bucket_of(Shard& shard, std::uint64_t hash) const
      CAIRN_REQUIRES(shard.mutex) {
    return shard.buckets[hash / kShards % buckets_];
  }
  [[nodiscard]] bool has_room(Shard& shard) const noexcept CAIRN_REQUIRES(shard.mutex);

  const std::size_t buckets_;     // buckets per shard
  const std::size_t ring_bytes_;  // ring size per shard
  std::atomic<Era> era_{0};
  std::array<Shard, kShards> shards_;
};

}  // namespace cairn::kv
