#include "kv/engine/storage/leveldb/read_ahead.h"

#include <algorithm>
#include <array>
#include <memory>
#include <new>

namespace cairn::kv {
namespace {

constexpr std::size_t kPieceBytes = 32u << 10;
/// A walk reads some tables side by side: one of each level, and those of level 0.
constexpr std::size_t kTables = 8;

/// Where a table was read last, and what was read ahead there.
struct Place {
  std::uint64_t table = 0;  // 0: none
  std::uint64_t begin = 0, end = 0;
  std::unique_ptr<char[]> bytes;
  std::size_t walked = 0;  // the bytes of the blocks that were read one by one to get here

  bool holds(std::uint64_t offset, std::size_t size) const {
    return offset >= begin && offset + size <= end;
  }
  /// Blocks between may have come out of the cache.
  bool goes_on_at(std::uint64_t offset) const {
    return offset >= begin && offset - begin <= 2 * kPieceBytes;
  }
  bool fill(const wal::File& file, std::uint64_t offset) {
    if (!bytes) bytes.reset(new (std::nothrow) char[kPieceBytes]);
    if (!bytes) return false;
    const wal::Result<std::size_t> got = file.read_at(offset, {bytes.get(), kPieceBytes});
    if (!got) return false;
    begin = offset;
    end = offset + *got;
    return true;
  }
  /// A short scan would use little of a piece, and copying the rest would cost more than all its
  /// blocks. So pieces are read only by a walk that has already read as much as one holds.
  bool has_or_reads(const wal::File& file, std::uint64_t offset, std::size_t size) {
    return holds(offset, size) ||
           (walked >= kPieceBytes && fill(file, offset) && holds(offset, size));
  }
};

struct Places {
  std::array<Place, kTables> all;
  std::size_t newest = 0;

  Place* find(std::uint64_t table) {
    const auto found = std::find_if(all.begin(), all.end(),
                                    [&](const Place& place) { return place.table == table; });
    return found == all.end() ? nullptr : &*found;
  }
  Place& replace_oldest() { return all[newest = (newest + 1) % kTables]; }
};

thread_local Places places;

}  // namespace

bool ReadAhead::read(const wal::File& file, std::uint64_t table, std::uint64_t offset,
                     std::span<char> out) noexcept {
  Place* place = places.find(table);
  const bool goes_on = place != nullptr && place->goes_on_at(offset);
  if (goes_on && place->has_or_reads(file, offset, out.size())) {
    std::copy_n(place->bytes.get() + (offset - place->begin), out.size(), out.data());
    return true;
  }
  if (place == nullptr) place = &places.replace_oldest();
  place->table = table;
  place->walked = (goes_on ? place->walked : 0) + out.size();
  place->begin = place->end = offset + out.size();
  return false;
}

}  // namespace cairn::kv
