// Decides whether a user may renew a lease.
#pragma once

#include <memory>

#include "kv/node/service/services.h"

namespace cairn::kv {

/// Says whether this is a keep-alive that the user's rights alone do not decide.
[[nodiscard]] bool needs_look_at_keys(const LeaseRequest& asked, const Principal& user);

/// Renews a lease if the user has the right on one of its keys, or granted it. To require all keys
/// would let anybody end a lease by adding a key to it. The keys are checked by a read beforehand,
/// because the keep-alives of many callers share one entry.
void renew_if_allowed(Services& parts, LeaseRequest&& asked,
                      const std::shared_ptr<const Principal>& user, Callback<Reply>&& done);

}  // namespace cairn::kv
