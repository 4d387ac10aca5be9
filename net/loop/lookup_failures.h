// Why a dial found no address, as a word for code and metrics and as a sentence for people.
#pragma once

#include <optional>
#include <string_view>

namespace cairn::net {

struct LookupFailure {
  const char* reason;
  std::string_view sentence;
};

inline constexpr LookupFailure kUnresolved{"unresolved", "its name does not resolve"};
/// The DNS look-up is still running. The next connection attempt waits for the same look-up.
inline constexpr LookupFailure kLookupPending{
    "lookup_pending", "the look-up of its name is slow: no name server has answered yet"};

/// Returns the message for kUnresolved or kLookupPending, or nothing for any other reason.
[[nodiscard]] inline std::optional<std::string_view> lookup_explanation(std::string_view reason) {
  for (const LookupFailure& failure : {kUnresolved, kLookupPending})
    if (reason == failure.reason) return failure.sentence;
  return std::nullopt;
}

}  // namespace cairn::net
