// Reads the items that a participant sends to a coordinator.
#pragma once

#include <cstddef>
#include <span>

#include "kv/command/codec/commit_command.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {

/// Says whether gather_items() reads an item that the present batch may have changed.
[[nodiscard]] bool gather_reads_batch(std::span<const WantedRead> reads, const Group& group,
                                      ItemStore& items);

/// Reads in the given order until `bytes_max` is reached, but at least one item. Single keys beyond
/// that point are left out, and each range says from which key on it was not read.
[[nodiscard]] EngineResult<Gathered> gather_items(Applying& entry,
                                                  std::span<const WantedRead> reads,
                                                  std::size_t bytes_max);

}  // namespace cairn::kv
