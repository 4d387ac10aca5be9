// Takes out of an answer what its user may not read, so that no key, cursor or count reveals it
// (hazard A3).
#pragma once

#include <functional>
#include <optional>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/access/principal.h"
#include "kv/command/key_set.h"

namespace cairn::kv {

using ScanFunction = std::function<void(ScanOptions&&, Callback<ScanResult>&&)>;

/// Answers a list from the parts of its range that are in `readable`; `scan` never sees another
/// key. The parts show one moment only if `scan` does. Whether the answer is `filtered` depends on
/// the rights alone, so it tells nothing of hidden keys.
void scan_readable(const KeySet& readable, ScanOptions&& options, ScanFunction scan,
                   Callback<ScanResult>&& done);

/// Says whether scan_readable() would read several parts.
[[nodiscard]] bool has_gaps(const KeySet& readable, const ScanOptions& options);

/// Leaves out the events, the keys of a lease, and the leases, locks and quotas that the user may
/// not see, and sets the reply's `filtered`.
void filter_reply(const Principal& user, const Request& asked, Reply& reply);

/// Returns kForbidden if filter_reply() has found events or a lease's keys that it must hide.
[[nodiscard]] std::optional<Error> refuse_filtered(const Principal& user, const Reply& reply);

/// A user without `lease` on all keys lists only the leases that this user granted. Returns the
/// refusal if the request asks for another user's leases.
[[nodiscard]] std::optional<Error> narrow_to_own_leases(const Principal& user,
                                                        LeaseListRequest& asked);

/// Moves the cursor to just before the next name that the user may read.
void skip_hidden_locks(const Principal& user, LockListRequest& asked);

/// Takes the last deleted key out of the cursor. The keys before it are gone, so the next step
/// finds the same place.
void hide_last_key(RemovePrefixResult& result);

}  // namespace cairn::kv
