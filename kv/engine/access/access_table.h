// What the rest of the engine needs of the table of users, roles and tokens.
#pragma once

#include <cstdint>

#include "kv/engine/core/groups.h"

namespace cairn::kv {

/// Publishes the auth revision of a generation that is about to become the group's current one.
/// This must come first, so that no reader sees data that are newer than the published revision.
[[nodiscard]] EngineResult<void> announce_auth_floor(Group& group, std::uint64_t generation,
                                                     const Database& database);

}  // namespace cairn::kv
