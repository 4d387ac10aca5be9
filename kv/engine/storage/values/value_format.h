// The bytes of value files, and of the records that point into them (kv/FORMAT.md).
//
// The storage layer knows only which keys belong to items, and that an item's record is a value
// plus a trailer. A "placed" record holds a pointer into a value file instead of the value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/storage/common/file_names.h"
#include "kv/engine/storage/leveldb/table_check.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// The size of the group and generation that begin an item's key. Its key space's number follows.
inline constexpr std::size_t kGenerationPrefixBytes = 1 + 4 + 8;
/// The size of the trailer after the value in an item's record. Its last byte is the record type.
inline constexpr std::size_t kItemTrailerBytes = 8 * 4 + 4 + 16 + 1;
inline constexpr char kWholeItemForm = 1, kPlacedItemForm = 2;
inline constexpr std::size_t kPlacedRecordBytes = 8 + 8 + 4 + kItemTrailerBytes;

[[nodiscard]] inline bool is_item_key(std::string_view key) {
  return key.size() > kGenerationPrefixBytes && key[0] == 1 && key[kGenerationPrefixBytes] == 1;
}
/// Says whether `record`, which must be an item's, points into a value file.
[[nodiscard]] inline bool is_placed(std::string_view record) {
  return record.size() == kPlacedRecordBytes && record.back() == kPlacedItemForm;
}
[[nodiscard]] inline bool is_placed(std::string_view key, std::string_view record) {
  return is_placed(record) && is_item_key(key);
}

struct ValuePlace {
  std::uint64_t file = 0, offset = 0;
  std::uint32_t bytes = 0;  // fewer than the value's size if the value is compressed
  friend bool operator==(const ValuePlace&, const ValuePlace&) = default;
};

/// Says whether `record` holds its value inline, and that value matches the record's trailer.
[[nodiscard]] bool is_sound_item(std::string_view record);
/// Returns a record that points to `place`, with the trailer of the item's current `record`.
[[nodiscard]] std::string placed_record(const ValuePlace& place, std::string_view record);
[[nodiscard]] ValuePlace place_in(std::string_view placed);
[[nodiscard]] std::size_t value_size_in(std::string_view placed);

/// A value's checksum follows it in the file.
inline constexpr std::size_t kValueChecksumBytes = 8;

/// One entry of a value file.
struct FiledValue {
  std::string_view key;
  ValuePlace place;
  std::string_view bytes;
  bool is_sound = true;  // The bytes match their checksum.
};
/// Returns the entry to append to a file whose size is `file_bytes`.
[[nodiscard]] FiledValue filed_value(std::uint64_t file, std::uint64_t file_bytes,
                                     std::string_view key, std::string_view bytes);
/// Return the bytes that precede and follow the value in its file entry.
[[nodiscard]] std::string entry_head(const FiledValue& value);
[[nodiscard]] std::string entry_tail(const FiledValue& value);
/// Returns how much of its file an entry takes.
[[nodiscard]] std::uint64_t entry_bytes(std::string_view key, const ValuePlace& place);

/// Says whether `read` holds the value stored at `place`, followed by a matching checksum.
[[nodiscard]] bool ends_with_checksum(const ValuePlace& place, std::string_view read);
[[nodiscard]] FileFault damaged_value(const ValuePlace& place);

/// Converts `read`, the value and checksum that `placed` points to, into the item's full record.
/// Returns false if the bytes are damaged.
[[nodiscard]] bool make_whole_record(std::string_view placed, std::string& read);

/// Checks the first `bytes` of a file, and calls `visit` with each entry until it returns false.
/// The check continues past a damaged value, and stops at any other fault.
[[nodiscard]] std::optional<FileFault> check_value_file(
    const wal::File& file, std::uint64_t number, std::uint64_t bytes,
    const std::function<bool(const FiledValue&)>& visit = nullptr);

}  // namespace cairn::kv
