#include "kv/sim/world/trace.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace cairn::kv::sim {

void Trace::add(std::uint64_t value) {
  hash_ = XXH3_64bits_withSeed(&value, sizeof value, hash_);
}

void Trace::add(std::string_view bytes) {
  hash_ = XXH3_64bits_withSeed(bytes.data(), bytes.size(), hash_ ^ bytes.size());
}

void Trace::add(std::chrono::microseconds at, std::uint64_t node, std::string_view kind) {
  const std::uint64_t when = static_cast<std::uint64_t>(at.count()) * 0x9e3779b97f4a7c15ull;
  hash_ = XXH3_64bits_withSeed(kind.data(), kind.size(), hash_ + when + node);
}

}  // namespace cairn::kv::sim
