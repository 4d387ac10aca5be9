// Takes back a request for a lock whose caller has gone, and whose outcome is unknown.
#pragma once

#include <memory>

#include "cairn/kv/key_value.h"

namespace cairn::kv::calls {

/// Releases the lock or the place in its queue, if `acquisition` has got one. It works in the
/// background for a minute at most, and keeps `stop_handle` (Driver::before_stop()) meanwhile.
void withdraw_lost_claim(const KeyValue& kv, LockRequest acquisition,
                         std::shared_ptr<void> stop_handle);

}  // namespace cairn::kv::calls
