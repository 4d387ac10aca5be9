// What one user or one address may ask of a node.
#pragma once

#include <cstddef>
#include <cstdint>

namespace cairn::kv {

/// A field of 0 sets no limit. A request beyond a limit gets kOverloaded with
/// Error::retry_after_ms, and nothing is done.
struct Allowance {
  std::uint64_t requests_per_second = 0;
  /// Bytes of keys and values, sent and received.
  std::uint64_t bytes_per_second = 0;
  /// Requests that have no answer yet, and their bytes.
  std::uint64_t requests_under_way = 0;
  std::uint64_t bytes_under_way = 0;
};

/// Each node counts for itself. The program that embeds the node and its peers are not counted.
struct LimitOptions {
  Allowance per_user{};
  Allowance per_address{};
  /// Wrong tokens a second that one address may show. 0 sets no limit.
  std::uint64_t failed_logins_per_second = 20;
  /// Users and addresses that are counted separately at one time.
  std::size_t callers_max = 100'000;
};

}  // namespace cairn::kv
