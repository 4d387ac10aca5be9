// A watcher's position as text, from which any node of its cluster can resume (kv/FORMAT.md).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/events.h"
#include "cairn/kv/item.h"

namespace cairn::kv {

/// Identifies an event within its revision, regardless of which other events a filter leaves out.
struct EventName {
  std::uint32_t key_hash = 0;
  std::uint32_t occurrence = 0;  // counts the revision's events with this hash, from 1
  friend bool operator==(const EventName&, const EventName&) = default;
};

struct WatchCursor {
  std::uint64_t cluster = 0;
  std::uint32_t partition = 0;  // where the keys were; only a hint, since they may move
  Revision position = 0;        // the watcher has received the events up to here
  /// The last event of the revision `position + 1` that the watcher has received, if any.
  std::optional<EventName> told{};
};

[[nodiscard]] std::string encode_watch_cursor(const WatchCursor& cursor);

/// Parses a cursor. Fails with kBadRequest unless a node of `cluster` issued it.
[[nodiscard]] Result<WatchCursor> decode_watch_cursor(std::string_view text, std::uint64_t cluster);

/// Returns an EventName for each of `events`, which must all have the same revision.
[[nodiscard]] std::vector<EventName> names_of_events(std::span<const Event> events);

}  // namespace cairn::kv
