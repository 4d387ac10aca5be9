#include "kv/node/limits/wait_shares.h"

#include <utility>

#include "kv/command/util/fair_share.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {

std::optional<Error> WaitShares::enter(std::uint64_t user, Kind kind, Places places,
                                       Callback<Reply>& done) {
  Counts& own = by_user_[user];
  // Enforce the user's fair share. If no slot is free at all, the slots' owner refuses instead.
  if (places.taken < places.max && exceeds_fair_share(own[kind], 1, places.max - places.taken)) {
    ++refused_[kind];
    return overloaded(kind == kWatcher
                          ? "watchers/share: the node's last places for watchers are kept for "
                            "other users; end some watches, or raise --watchers-max"
                          : "lock_requests/share: the node's last places for lock requests are "
                            "kept for other users; wait for fewer locks at a time");
  }
  ++own[kind];
  done = [this, user, kind, inner = std::move(done)](Result<Reply> reply) {
    Counts& counts = by_user_[user];
    --counts[kind];
    if (counts == Counts{}) by_user_.erase(user);
    inner(std::move(reply));
  };
  return std::nullopt;
}

}  // namespace cairn::kv
