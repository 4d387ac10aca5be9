// A model of the system's page cache, for the writes to one file.
#pragma once

#include <cstdint>
#include <set>

namespace cairn::wal::test {

struct PageCache {
  /// A page that is not cached is read first, unless the write covers all of it.
  void write(std::uint64_t from, std::uint64_t to) {
    constexpr std::uint64_t kPage = 4096;
    for (std::uint64_t at = from - from % kPage; at < to; at += kPage)
      if (cached.insert(at).second && (at < from || at + kPage > to)) ++reads;
  }

  std::set<std::uint64_t> cached;
  int reads = 0;
};

}  // namespace cairn::wal::test
