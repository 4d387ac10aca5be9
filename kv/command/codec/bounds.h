// Checks the `start` and `end` keys that narrow a prefix in a TxnOp, a KeyBounds or
// RemovePrefixOptions.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/error.h"
#include "kv/command/codec/limits.h"
#include "kv/command/util/range.h"

namespace cairn::kv {

[[nodiscard]] bool has_bounds(const auto& bounds) {
  return !bounds.start.empty() || !bounds.end.empty();
}

/// Says whether the bounds are short enough for a command.
[[nodiscard]] bool bounds_fit(const auto& bounds) {
  return std::max(bounds.start.size(), bounds.end.size()) <= kTxnEndBytesMax;
}

/// Refuses bounds that are too long or outside the prefix. A bound outside the prefix was most
/// likely meant as a suffix, and would select all keys of the prefix or none.
[[nodiscard]] std::optional<Error> check_bounds(std::string_view prefix, const auto& bounds) {
  if (!bounds_fit(bounds))
    return Error(Errc::kKeyTooLarge,
                 "start or end has more than " + std::to_string(kTxnEndBytesMax) + " bytes");
  const auto is_within = [prefix](const std::string& bound) {
    return bound.empty() || bound.starts_with(prefix) || bound == prefix_end(prefix);
  };
  if (is_within(bounds.start) && is_within(bounds.end)) return std::nullopt;
  return Error(Errc::kBadRequest, "start and end are whole keys, and must begin with the prefix");
}

/// Refuses a scan whose prefix or bounds no key could have, before anything copies them.
[[nodiscard]] inline std::optional<Error> check_sizes(const ScanOptions& scan) {
  if (scan.prefix.size() > kCommandKeyBytesMax)
    return Error(Errc::kKeyTooLarge,
                 "the prefix has more than " + std::to_string(kCommandKeyBytesMax) + " bytes");
  return bounds_fit(scan) ? std::nullopt : check_bounds({}, scan);
}

}  // namespace cairn::kv
