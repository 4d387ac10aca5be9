// The calls behind <cairn/kv/async.h> for which a cancellation means more than dropping the answer.
// Programs do not name anything here.
#pragma once

#include <chrono>
#include <cstdint>
#include <stop_token>

#include "cairn/kv/store.h"

namespace cairn::kv::detail {

/// Returns a handle whose requests are not sent again after a stop; see Driver::stoppable().
[[nodiscard]] KeyValue stoppable(const KeyValue& kv, const std::stop_token& stop);

/// Says whether the request may be granted something that only its answer can tell the caller of.
[[nodiscard]] bool needs_its_answer(const Request& request);
void give_grant_back(KeyValue& kv, const Reply& reply);

/// Ends with kCancelled and `committed` soon after a stop. A lock, lease or backup that is granted
/// later is given back, unless an idempotency key lets the caller ask for it again.
void request_or_stop(KeyValue kv, Request request, const std::stop_token& stop, Committed committed,
                     Callback<Reply> done);

// These end with kCancelled at a stop, and leave no poll or long timer behind.
void sleep_or_stop(KeyValue kv, std::chrono::microseconds time, const std::stop_token& stop,
                   Callback<void> done);
void await_replicas_or_stop(KeyValue kv, std::uint32_t count, Timeout timeout,
                            const std::stop_token& stop, Callback<void> done);
void await_ready_or_stop(Store& store, std::chrono::milliseconds timeout,
                         const std::stop_token& stop, Callback<void> done);

}  // namespace cairn::kv::detail
