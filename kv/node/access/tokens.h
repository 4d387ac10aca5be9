// The text of a token, and its digest, which is all that a cluster keeps. A token has 256 random
// bits, so a plain hash protects it as well as a slow hash would.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "cairn/kv/secret.h"
#include "kv/command/codec/policy.h"

namespace cairn::kv {

/// Returns kTokenPrefix and 64 hexadecimal digits from `random`.
[[nodiscard]] Secret make_token(const std::function<std::uint64_t()>& random);
[[nodiscard]] TokenDigest digest_of_token(std::string_view text);
/// Returns null unless the policy has this token. Any text may be given. The time that it takes
/// tells nothing about a secret (hazard A8).
[[nodiscard]] const StoredToken* find_token(const Policy& policy, std::string_view text);

}  // namespace cairn::kv
