// All that a request would touch, as one flat list of the rights that it needs (hazard A1). This is
// the only place that knows which right goes with which request.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "cairn/kv/error.h"
#include "kv/access/intent.h"
#include "kv/access/principal.h"
#include "kv/command/range.h"

namespace cairn::kv {

struct Need {
  enum class Right : std::uint8_t { kRead, kWrite, kLease, kAdmin };
  enum class Extent : std::uint8_t {
    kKey,          // on `key`
    kPrefix,       // on every key with the prefix `key`
    kRange,        // on every key from `key` up to `end`
    kPartOfRange,  // on some key from `key` up to `end`; the answer is filtered
    kAnywhere,     // on some key
    kAbovePrefix,  // kAdmin on the empty prefix, or on one that is shorter than `key`
  };
  Right right = Right::kAdmin;
  Extent extent = Extent::kPrefix;
  std::string_view key{};
  std::string_view end{};
  /// Which member of the request needs it, such as "then" and 2. It is empty for the whole.
  std::string_view part{};
  std::size_t index = 0;
};

/// Calls `visit` with each need. A request without any is open to every user. One that this
/// function does not know makes it return false, and is open to nobody.
[[nodiscard]] bool for_each_need(const Intent& what, const std::function<void(const Need&)>& visit);

/// Returns kForbidden for the first need that the user does not meet. It names no key.
[[nodiscard]] std::optional<Error> refuse_needs(const Principal& user, const Intent& what);

/// Says whether the request needs no credentials at all.
[[nodiscard]] bool is_public(const Intent& what);

/// Returns the keys that a watch is about, in the order of precedence of the watch itself.
[[nodiscard]] KeyRange range_of_watch(const WatchOptions& watch);

}  // namespace cairn::kv
