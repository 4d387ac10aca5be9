// Reads a group's newest state without a view, on any thread. Such a read is repeated if a snapshot
// or a handover may have taken its records away meanwhile.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "kv/engine/core/groups.h"
#include "kv/engine/engine.h"

namespace cairn::kv {

/// The next two functions implement Engine::get() and Engine::records().
[[nodiscard]] EngineResult<std::optional<Item>> read_newest_item(const Database& database,
                                                                 const Groups& groups,
                                                                 const Group& group,
                                                                 std::string_view key,
                                                                 std::uint32_t owned_in);
[[nodiscard]] EngineResult<Engine::Records> read_newest_records(const Database& database,
                                                                const Group& group, Space space,
                                                                std::string_view prefix);

}  // namespace cairn::kv
