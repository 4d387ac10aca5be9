#include "kv/cluster/placement/hash.h"

#include <stdexcept>

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace cairn::kv {

std::uint64_t hash_bytes(std::string_view bytes, const HashParams& params) {
  if (params.id != kHashXxh3) throw std::logic_error("hash_bytes: unknown hash id");
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), params.seed);
}

std::string_view hashed_part(std::string_view key) {
  const std::size_t open = key.find('{');
  if (open == std::string_view::npos) return key;
  const std::size_t close = key.find('}', open + 1);
  if (close == std::string_view::npos || close == open + 1) return key;
  return key.substr(open + 1, close - open - 1);
}

std::uint32_t partition_at(std::uint64_t position, std::uint32_t partitions) {
  // position × partitions / 2^64, by halves, because not every compiler has integers of 128 bits.
  const std::uint64_t carry = (position & UINT32_MAX) * partitions >> 32;
  return static_cast<std::uint32_t>(((position >> 32) * partitions + carry) >> 32);
}

std::uint64_t partition_start(std::uint32_t partition, std::uint32_t partitions) {
  // The least h with h × partitions >= partition × 2^64, by long division with digits of 32 bits.
  const std::uint64_t high = std::uint64_t{partition} << 32;
  const std::uint64_t low = high % partitions << 32;
  return (high / partitions << 32) + (low + partitions - 1) / partitions;
}

}  // namespace cairn::kv
