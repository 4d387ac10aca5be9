// Builds the Call for each kind of client request, and sets whether it may be sent twice.
#pragma once

#include <string>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/client/call.h"

namespace cairn::kv::client {

[[nodiscard]] CallPtr write_call(Command command, const WriteOptions& options);
[[nodiscard]] CallPtr remove_prefix_call(std::string prefix, RemovePrefixOptions options);
[[nodiscard]] CallPtr get_call(std::string key, ReadOptions options);
[[nodiscard]] CallPtr scan_call(ScanOptions options);
[[nodiscard]] CallPtr request_call(Request request);

/// Subtracts the time since the call began from the wait that its request asks for, and returns the
/// rest of the wait.
Micros shorten_wait(Call& call, Micros passed);

}  // namespace cairn::kv::client
