// Which puts a lone node may answer before it applies them (early_puts.h).
#pragma once

#include <cstddef>
#include <string_view>

#include "cairn/kv/item.h"

namespace cairn::kv {

/// Says whether the put is small, and has no option but its timeout.
[[nodiscard]] inline bool is_plain_put(std::string_view key, std::string_view value,
                                       const WriteOptions& options) {
  constexpr std::size_t kBytesMax = 4096;
  // This names every field, so that a new option does not compile until it is considered here.
  const auto& [if_absent, if_revision, return_previous, idempotency_key, timeout, required,
               required_in, lease, ttl, fence, explain, min_revision] = options;
  return key.size() + value.size() <= kBytesMax && !if_absent && if_revision == 0 &&
         !return_previous && idempotency_key.empty() && !required && !required_in && lease == 0 &&
         ttl.count() == 0 && !fence && !explain && min_revision == 0;
}

}  // namespace cairn::kv
