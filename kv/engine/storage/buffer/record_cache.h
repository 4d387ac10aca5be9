// A cache of records that gets have read from LevelDB, so that the next get of such a key skips
// LevelDB's search and mutex. Readers must ask the write buffer first. Any thread may use it.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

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
    mutable std::mutex mutex;
    std::unique_ptr<char[]> ring;
    std::unique_ptr<Bucket[]> buckets;
    std::uint64_t end = 0;  // counts the bytes that were ever appended or skipped
    std::uint32_t offers = 0;
  };
  static constexpr std::size_t kShards = 32;

  [[nodiscard]] Shard& shard_of(std::uint64_t hash) { return shards_[hash % kShards]; }
  [[nodiscard]] Bucket& bucket_of(Shard& shard, std::uint64_t hash) const {
    return shard.buckets[hash / kShards % buckets_];
  }
  [[nodiscard]] bool has_room(Shard& shard) const noexcept;

  const std::size_t buckets_;     // buckets per shard
  const std::size_t ring_bytes_;  // ring size per shard
  std::atomic<Era> era_{0};
  std::array<Shard, kShards> shards_;
};

}  // namespace cairn::kv
