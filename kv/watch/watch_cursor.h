// The text that tells a watcher's position to any node of its cluster (kv/FORMAT.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cairn/kv/error.h"
#include "cairn/kv/item.h"

namespace cairn::kv {

struct WatchCursor {
  std::uint64_t cluster = 0;
  std::uint32_t partition = 0;
  Revision position = 0;  // the events up to here have been told
};

[[nodiscard]] std::string encode_watch_cursor(const WatchCursor& cursor);

/// Returns the cursor's position in that partition of that cluster, or kBadRequest.
[[nodiscard]] Result<Revision> position_in_cursor(std::string_view text, std::uint64_t cluster,
                                                  std::uint32_t partition);

}  // namespace cairn::kv
