#include "kv/engine/storage/buffer/record_cache.h"

#include <algorithm>
#include <cstring>
#include <new>

#include "kv/engine/storage/common/hash.h"
#include "kv/engine/storage/common/prefetch.h"

namespace cairn::kv {
namespace {

/// The memory of a bucket and its part of the ring. Eight slots suffice for records of 128 bytes.
constexpr std::size_t kBytesPerBucket = 1024 + 64;
/// A full shard admits one in this many records. Records that are read often still get in, and
/// reading more than fits costs little.
constexpr std::uint32_t kOffersPerRecordWhenFull = 8;
/// A record may take at most 1 / kRecordsPerRingMin of a ring.
constexpr std::size_t kRecordsPerRingMin = 8;
constexpr std::size_t kUsualRecordBytes = 384;
constexpr std::uint64_t kPositionMask = (std::uint64_t{1} << 52) - 1;

struct RecordHead {
  std::uint32_t key_size = 0;
  std::uint32_t value_size = 0;
};

std::uint64_t tag_of(std::uint64_t hash) {
  return (hash & ~kPositionMask) | (kPositionMask + 1);
}

bool has_tag(std::uint64_t slot, std::uint64_t hash) {
  return (slot & ~kPositionMask) == tag_of(hash);
}

}  // namespace

RecordCache::RecordCache(std::size_t bytes_max)
    : buckets_(bytes_max / kShards / kBytesPerBucket),
      ring_bytes_(buckets_ * (kBytesPerBucket - sizeof(Bucket))) {}

bool RecordCache::find(std::string_view key, std::string* value) {
  const std::uint64_t hash = hash64(key);
  Shard& shard = shard_of(hash);
  const std::lock_guard lock(shard.mutex);
  if (!shard.ring) return false;
  for (const std::uint64_t slot : bucket_of(shard, hash).slots) {
    const std::uint64_t position = slot & kPositionMask;
    if (!has_tag(slot, hash) || shard.end - position > ring_bytes_) continue;
    const char* const record = shard.ring.get() + position % ring_bytes_;
    fetch_memory(record, kUsualRecordBytes);
    RecordHead head;
    std::memcpy(&head, record, sizeof head);
    if (std::string_view(record + sizeof head, head.key_size) != key) continue;
    value->assign(record + sizeof head + head.key_size, head.value_size);
    return true;
  }
  return false;
}

bool RecordCache::has_room(Shard& shard) const noexcept {
  if (!shard.buckets) shard.buckets.reset(new (std::nothrow) Bucket[buckets_]);
  if (shard.buckets && !shard.ring) shard.ring.reset(new (std::nothrow) char[ring_bytes_]);
  if (!shard.ring || shard.end + 2 * ring_bytes_ > kPositionMask) return false;
  return shard.end < ring_bytes_ || ++shard.offers % kOffersPerRecordWhenFull == 0;
}

void RecordCache::keep(std::string_view key, std::string_view value, Era read_in) noexcept {
  const std::size_t size = sizeof(RecordHead) + key.size() + value.size();
  if (size > ring_bytes_ / kRecordsPerRingMin) return;
  const std::uint64_t hash = hash64(key);
  Shard& shard = shard_of(hash);
  const std::lock_guard lock(shard.mutex);
  if (era_ != read_in || !has_room(shard)) return;
  if (const std::size_t left = ring_bytes_ - shard.end % ring_bytes_; left < size)
    shard.end += left;
  char* const record = shard.ring.get() + shard.end % ring_bytes_;
  const RecordHead head{static_cast<std::uint32_t>(key.size()),
                        static_cast<std::uint32_t>(value.size())};
  std::memcpy(record, &head, sizeof head);
  key.copy(record + sizeof head, key.size());
  value.copy(record + sizeof head + key.size(), value.size());
  const auto age_order = [](std::uint64_t slot) {
    return slot == 0 ? 0 : (slot & kPositionMask) + 1;
  };
  *std::ranges::min_element(bucket_of(shard, hash).slots, {}, age_order) = tag_of(hash) | shard.end;
  shard.end += size;
}

void RecordCache::forget(std::string_view key) noexcept {
  const std::uint64_t hash = hash64(key);
  Shard& shard = shard_of(hash);
  const std::lock_guard lock(shard.mutex);
  if (!shard.ring) return;
  for (std::uint64_t& slot : bucket_of(shard, hash).slots)
    if (has_tag(slot, hash)) slot = 0;
}

std::size_t RecordCache::bytes() const {
  std::size_t sum = 0;
  for (const Shard& shard : shards_) {
    const std::lock_guard lock(shard.mutex);
    if (shard.ring)
      sum += buckets_ * sizeof(Bucket) + std::min<std::size_t>(shard.end, ring_bytes_);
  }
  return sum;
}

}  // namespace cairn::kv
