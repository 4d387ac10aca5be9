#include "kv/node/watch/watch_cursor.h"

#include <array>
#include <cstddef>
#include <map>
#include <optional>

#include "kv/command/util/bytes.h"
#include "kv/command/util/hex.h"
#include "kv/command/util/little_endian.h"
#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kWatchCursorForm = 1;
constexpr std::size_t kWatchCursorTextMax = 2048;
constexpr std::size_t kWatchCursorCheckBytes = 4;
/// An entry with this partition number holds an EventName. Nodes of earlier releases skip it.
constexpr std::uint32_t kEventNameEntry = UINT32_MAX;

std::uint32_t watch_cursor_check(std::string_view bytes) {
  return static_cast<std::uint32_t>(hash64(bytes));
}

/// Decodes a hex cursor and strips its checksum. Returns nullopt if either is invalid.
std::optional<std::string> watch_cursor_bytes(std::string_view text) {
  if (text.size() > kWatchCursorTextMax) return std::nullopt;
  std::string bytes = decode_hex(text).value_or("");
  if (bytes.size() < kWatchCursorCheckBytes) return std::nullopt;
  const std::size_t size = bytes.size() - kWatchCursorCheckBytes;
  const auto check = ByteReader(std::string_view(bytes).substr(size)).le<std::uint32_t>();
  bytes.resize(size);
  if (check != watch_cursor_check(bytes)) return std::nullopt;
  return bytes;
}

}  // namespace

std::string encode_watch_cursor(const WatchCursor& cursor) {
  // Encode on the stack to avoid allocations, because every event has a cursor.
  constexpr std::size_t kPlainBytes = 21, kLongerBytes = 33;
  std::array<char, kLongerBytes + kWatchCursorCheckBytes> bytes{};
  store_le(kWatchCursorForm, bytes.data());
  store_le(cursor.cluster, &bytes[1]);
  store_le(cursor.partition, &bytes[9]);
  store_le(cursor.position, &bytes[13]);
  if (cursor.told) {
    store_le(kEventNameEntry, &bytes[21]);
    store_le(cursor.told->key_hash, &bytes[25]);
    store_le(cursor.told->occurrence, &bytes[29]);
  }
  const std::size_t checked = cursor.told ? kLongerBytes : kPlainBytes;
  store_le(watch_cursor_check({bytes.data(), checked}), &bytes[checked]);
  return encode_hex({bytes.data(), checked + kWatchCursorCheckBytes});
}

Result<WatchCursor> decode_watch_cursor(std::string_view text, std::uint64_t cluster) {
  const std::string bytes = watch_cursor_bytes(text).value_or("");
  ByteReader in(bytes);
  const auto form = in.le<std::uint8_t>();
  WatchCursor cursor{in.le<std::uint64_t>(), in.le<std::uint32_t>(), in.le<std::uint64_t>()};
  while (!in.rest().empty()) {
    const auto entry = in.le<std::uint32_t>();
    const EventName name{in.le<std::uint32_t>(), in.le<std::uint32_t>()};
    if (entry == kEventNameEntry) cursor.told = name;
  }
  if (!in.ok() || form != kWatchCursorForm)
    return Error(Errc::kBadRequest, "the cursor is not one that a watch gave: pass it unchanged");
  if (cursor.cluster != cluster)
    return Error(
        Errc::kBadRequest,
        "the cursor is from another cluster: read the keys again, and watch from that revision");
  return cursor;
}

std::vector<EventName> names_of_events(std::span<const Event> events) {
  std::map<std::uint32_t, std::uint32_t> occurrences;
  std::vector<EventName> names;
  names.reserve(events.size());
  for (const Event& event : events) {
    const auto hash = static_cast<std::uint32_t>(hash64(event.item.key));
    names.push_back({hash, ++occurrences[hash]});
  }
  return names;
}

}  // namespace cairn::kv
