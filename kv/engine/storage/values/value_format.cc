#include "kv/engine/storage/values/value_format.h"

#include <algorithm>
#include <charconv>
#include <span>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/engine/storage/leveldb/compression.h"

namespace cairn::kv {
namespace {

/// An entry begins with a checksum, the size of its key and that of its value.
constexpr std::size_t kValueEntryHeadBytes = kValueChecksumBytes + 4 + 4;
/// An item's trailer ends with the value's size, its hash and the record type.
constexpr std::size_t kTrailerEndBytes = 4 + 16 + 1;

/// Seeds the checksum with the file number and offset, so that misplaced bytes count as damaged.
std::uint64_t checksum_at(const ValuePlace& place, std::string_view bytes) {
  constexpr int kOffsetBits = 36;
  return hash64(bytes, (place.file << kOffsetBits) ^ place.offset);
}

/// Reads a file from front to back in large pieces.
class ValueFileWalk {
 public:
  ValueFileWalk(const wal::File& file, std::uint64_t end) : file_(file), end_(end) {}

  /// The result is valid until the next call. After a failure it is empty, and `fault` is set.
  std::string_view read(std::uint64_t offset, std::uint64_t size) {
    constexpr std::uint64_t kWalkedPieceBytes = 256u << 10;
    if (size > end_ - offset) return fail({offset, "an entry goes beyond the end of the file"});
    if (offset + size > begin_ + piece_.size()) {
      piece_.erase(0, offset - std::exchange(begin_, offset));
      const std::size_t kept = piece_.size();
      piece_.resize(std::min(std::max(size, kWalkedPieceBytes), end_ - offset));
      const wal::Result<std::size_t> got =
          file_.read_at(offset + kept, std::span(piece_).subspan(kept));
      if (!got) return fail(read_fault(offset, got.error()));
      if (kept + *got != piece_.size())
        return fail({offset + kept + *got, "the file is cut short"});
    }
    return std::string_view(piece_).substr(offset - begin_, size);
  }

  std::optional<FileFault> fault;

 private:
  std::string_view fail(FileFault found) {
    fault = std::move(found);
    return {};
  }

  const wal::File& file_;
  const std::uint64_t end_;
  std::uint64_t begin_ = 0;
  std::string piece_;
};

}  // namespace

bool is_sound_item(std::string_view record) {
  if (record.size() < kItemTrailerBytes || record.back() != kWholeItemForm) return false;
  const std::string_view value = record.substr(0, record.size() - kItemTrailerBytes);
  ByteReader in(record.substr(record.size() - kTrailerEndBytes));
  if (in.le<std::uint32_t>() != value.size()) return false;
  return Hash128{in.le<std::uint64_t>(), in.le<std::uint64_t>()} == hash128(value);
}

std::string placed_record(const ValuePlace& place, std::string_view record) {
  std::string placed;
  placed.reserve(kPlacedRecordBytes);
  append_le(placed, place.file);
  append_le(placed, place.offset);
  append_le(placed, place.bytes);
  placed.append(record.substr(record.size() - kItemTrailerBytes));
  placed.back() = kPlacedItemForm;
  return placed;
}

ValuePlace place_in(std::string_view placed) {
  ByteReader in(placed);
  return {in.le<std::uint64_t>(), in.le<std::uint64_t>(), in.le<std::uint32_t>()};
}

std::size_t value_size_in(std::string_view placed) {
  return load_le<std::uint32_t>(placed.data() + placed.size() - kTrailerEndBytes);
}

FiledValue filed_value(std::uint64_t file, std::uint64_t file_bytes, std::string_view key,
                       std::string_view bytes) {
  const std::uint64_t offset = file_bytes + kValueEntryHeadBytes + key.size();
  return {key, {file, offset, static_cast<std::uint32_t>(bytes.size())}, bytes};
}

std::string entry_head(const FiledValue& value) {
  std::string head(kValueChecksumBytes, '\0');
  append_le(head, static_cast<std::uint32_t>(value.key.size()));
  append_le(head, value.place.bytes);
  head.append(value.key);
  store_le(checksum_at(value.place, std::string_view(head).substr(kValueChecksumBytes)),
           head.data());
  return head;
}

std::string entry_tail(const FiledValue& value) {
  std::string tail;
  append_le(tail, checksum_at(value.place, value.bytes));
  return tail;
}

std::uint64_t entry_bytes(std::string_view key, const ValuePlace& place) {
  return kValueEntryHeadBytes + key.size() + place.bytes + kValueChecksumBytes;
}

bool ends_with_checksum(const ValuePlace& place, std::string_view read) {
  return read.size() == place.bytes + kValueChecksumBytes &&
         load_le<std::uint64_t>(read.data() + place.bytes) ==
             checksum_at(place, read.substr(0, place.bytes));
}

FileFault damaged_value(const ValuePlace& place) {
  return {place.offset, "a value does not match its checksum"};
}

bool make_whole_record(std::string_view placed, std::string& read) {
  const ValuePlace place = place_in(placed);
  if (!ends_with_checksum(place, read)) return false;
  read.resize(place.bytes);
  if (const std::size_t size = value_size_in(placed); size != place.bytes) {
    std::optional<std::string> value = uncompress_block(read, size);
    if (!value || value->size() != size) return false;
    read = std::move(*value);
  }
  read.append(placed.substr(placed.size() - kItemTrailerBytes));
  read.back() = kWholeItemForm;
  return true;
}

std::optional<FileFault> check_value_file(const wal::File& file, std::uint64_t number,
                                          std::uint64_t bytes,
                                          const std::function<bool(const FiledValue&)>& visit) {
  ValueFileWalk walk(file, bytes);
  std::optional<FileFault> in_value;
  for (std::uint64_t at = 0; at < bytes;) {
    ByteReader sizes(walk.read(at, kValueEntryHeadBytes));
    const auto checksum = sizes.le<std::uint64_t>();
    const auto key_bytes = sizes.le<std::uint32_t>();
    const std::uint64_t head_bytes = kValueEntryHeadBytes + key_bytes;
    const ValuePlace place{number, at + head_bytes, sizes.le<std::uint32_t>()};
    if (walk.fault) break;
    const std::string_view entry = walk.read(at, head_bytes + place.bytes + kValueChecksumBytes);
    if (walk.fault) break;
    if (checksum != checksum_at(place, entry.substr(0, head_bytes).substr(kValueChecksumBytes)))
      return FileFault{at, "a key does not match its checksum"};
    const FiledValue value{entry.substr(kValueEntryHeadBytes, key_bytes), place,
                           entry.substr(head_bytes, place.bytes),
                           ends_with_checksum(place, entry.substr(head_bytes))};
    if (!value.is_sound && !in_value) in_value = damaged_value(place);
    if (visit && !visit(value)) break;
    at += entry.size();
  }
  return walk.fault ? walk.fault : in_value;
}

}  // namespace cairn::kv
