// The gate's validation of lease requests, lock requests and fencing tokens.
#pragma once

#include <optional>

#include "cairn/kv/error.h"
#include "cairn/kv/options.h"
#include "kv/node/access/intent.h"
#include "kv/node/hosting/disk/disk_guard.h"

namespace cairn::kv {

/// Returns the refusal, if any.
[[nodiscard]] std::optional<Error> check_leases_and_locks(const Intent& what, const Options& limits,
                                                          const DiskGuard& disk,
                                                          bool is_own_program);

}  // namespace cairn::kv
