// The byte forms of a group's counters of keys and bytes (kv/FORMAT.md).
//
// A counter belongs to the empty prefix or to one that ends at a '/', and covers every key that
// begins with it. Its depth is the number of '/' in the prefix.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::kv {

// Replicas must agree on which prefixes have a counter, so these change only with a feature level.
inline constexpr std::size_t kUsageDepthMax = 6;
inline constexpr std::size_t kUsagePrefixBytesMax = 256;
inline constexpr std::uint32_t kUsageChildrenMax = 2048;  // child counters of one counter
inline constexpr std::uint32_t kUsageCountersPerDepthMax = 8192;

struct UsageCounter {
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  // of keys and values
  /// These count the `keys` that lie below a longer prefix without a counter: `overflowed` if there
  /// was no room for the counter, and `out_of_reach` if the prefix is too long or too deep.
  std::uint64_t overflowed = 0;
  std::uint64_t out_of_reach = 0;
};

inline constexpr std::size_t kUsageCounterBytes = 4 * sizeof(std::uint64_t);
void store_usage_counter(const UsageCounter& counter, char* out);
[[nodiscard]] std::optional<UsageCounter> decode_usage_counter(std::string_view bytes);

[[nodiscard]] std::size_t depth_of_prefix(std::string_view prefix);
/// Says whether the prefix may have a counter.
[[nodiscard]] bool is_countable(std::string_view prefix);
/// Returns the key of a countable prefix: its depth, then the prefix.
[[nodiscard]] std::string usage_key(std::string_view prefix);

/// The key of a record that exists while the items that predate the usage table are being counted.
/// Its value is the first item key that the counters do not cover yet.
inline constexpr std::string_view kUsageProgressKey = "\xff";

}  // namespace cairn::kv
