// Makes all fencing tokens of a recovered cluster stale. A lock may have changed hands in the
// writes that are lost, so no survivor knows which token is the newest.
#pragma once

#include "kv/offline/recover/forced_group.h"

namespace cairn::kv {

/// Says whether any group holds a lock, or remembers a token.
[[nodiscard]] Result<bool> has_tokens(const GroupHomes& homes);
/// A lock that is held stays taken for one ttl, since its holder may still run. Those who wait for
/// it lose their places. `newest` is the highest revision of any group.
[[nodiscard]] Result<void> make_tokens_stale(ForcedGroups& groups, Revision newest);

}  // namespace cairn::kv
