// Describes for the audit log what a request does, and how it has ended. Only names are taken from
// a request: never a value, an idempotency key or a token.
#pragma once

#include <cstddef>

#include "kv/command/requests/audit_record.h"
#include "kv/node/access/intent.h"
#include "kv/node/access/observer.h"

namespace cairn::kv {

/// Adds an entry to `record.acts` for each key that the request names, up to `acts_max`.
void describe_acts(const Intent& what, std::size_t acts_max, AuditRecord& record);
void describe_outcome(const ResponseInfo& end, AuditRecord& record);

}  // namespace cairn::kv
