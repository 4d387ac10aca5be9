// Takes out of an answer what its user may not read, so that no key, cursor or count reveals it
// (hazard A3).
#pragma once

#include <functional>
#include <optional>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/command/util/key_set.h"
#include "kv/node/access/principal.h"

namespace cairn::kv {

using ScanFunction = std::function<void(ScanOptions&&, Callback<ScanResult>&&)>;

/// Scans only the sub-ranges that are in `readable`, so `scan` never sees another key. The
/// sub-ranges share one snapshot only if `scan` provides one. The answer's `filtered` flag depends
/// on the rights alone, so it reveals nothing about hidden keys.
void scan_readable(const KeySet& readable, ScanOptions&& options, ScanFunction scan,
                   Callback<ScanResult>&& done);

/// Says whether scan_readable() would split the scan into several sub-ranges.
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

/// Removes the last deleted key from the cursor, so that the user cannot read it. The keys before
/// it are deleted, so the next step still resumes at the same place.
void hide_last_key(RemovePrefixResult& result);

}  // namespace cairn::kv
