// The wording of a node's warnings about credentials that expire.
#pragma once

#include <chrono>
#include <string>

namespace cairn::kv {

/// A warning begins this long before a certificate or a token expires.
inline constexpr std::chrono::days kExpiryNotice{30};

/// Returns "expires within 3 days", "expires within 1 hour" or "has expired".
[[nodiscard]] inline std::string expiry_text(std::chrono::milliseconds left) {
  if (left.count() <= 0) return "has expired";
  const bool in_days = left > std::chrono::days{2};
  const auto count = in_days ? std::chrono::ceil<std::chrono::days>(left).count()
                             : std::chrono::ceil<std::chrono::hours>(left).count();
  const std::string unit = in_days ? " day" : " hour";
  return "expires within " + std::to_string(count) + unit + (count == 1 ? "" : "s");
}

}  // namespace cairn::kv
