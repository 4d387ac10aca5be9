// Large blocks of memory in huge pages. Every few records touch a page for the first time: with
// small ones that can cost more than all else that is done with a record, in a virtual machine most
// of all.
#pragma once

#include <cstddef>
#include <memory>

#include "wal/port/system.h"

namespace cairn::kv {

inline constexpr std::size_t kHugePageBytes = 2u << 20;

/// Where `bytes` of `block` begin that have huge pages, if the system gives any. The block is
/// larger by one; of that, as of all that is not touched, nothing is memory.
inline char* in_huge_pages(char* block, std::size_t bytes) noexcept {
  void* begin = block;
  std::size_t room = bytes + kHugePageBytes;
  begin = std::align(kHugePageBytes, bytes, begin, room);
  port::prefer_huge_pages(begin, bytes);
  return static_cast<char*>(begin);
}

}  // namespace cairn::kv
