// Prefetches memory into the CPU cache, so that several cache misses overlap.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "wal/port/prefetch.h"

namespace cairn::kv {

/// Prefetches the start of `bytes`; the processor predicts the rest. Any address may be given.
inline void fetch_memory(const void* begin, std::size_t bytes = 1) noexcept {
  constexpr std::size_t kLineBytes = 64, kFetchedBytesMax = 1024;
  if (begin == nullptr) return;
  const std::size_t offset = reinterpret_cast<std::uintptr_t>(begin) % kLineBytes;
  const std::size_t lines =
      (offset + std::min(bytes, kFetchedBytesMax) + kLineBytes - 1) / kLineBytes;
  for (std::size_t line = 0; line < lines; ++line)
    port::prefetch_line(static_cast<const char*>(begin) + line * kLineBytes);
}

}  // namespace cairn::kv
