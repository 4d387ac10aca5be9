// The gate's rules for a transaction that claims jobs.
#pragma once

#include <optional>

#include "cairn/kv/error.h"
#include "kv/node/service/admission/txn_checks.h"

namespace cairn::kv {

/// Checks that the transaction stays in one partition, however many there will be, and that it
/// cannot write a claim twice. Each member must be valid on its own, and one must be a claim.
[[nodiscard]] std::optional<Error> check_claims(const TxnMembers& txn);

}  // namespace cairn::kv
