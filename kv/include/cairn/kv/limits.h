// Limits on the load that one user or one address may put on a node (docs/limits.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace cairn::kv {

/// A field of 0 sets no limit. A request beyond a limit gets kOverloaded with
/// Error::retry_after_ms, and nothing is done. One second's allowance may come in one burst.
struct Allowance {
  std::uint64_t requests_per_second = 0;
  /// Bytes of keys and values, sent and received.
  std::uint64_t bytes_per_second = 0;
  /// Requests in flight, and their bytes. Those that count as `waits_under_way` are excluded.
  std::uint64_t requests_under_way = 0;
  std::uint64_t bytes_under_way = 0;
  /// Watches, and requests that wait for a lock or for a change.
  std::uint64_t waits_under_way = 0;
};

/// The state that a partition stores for a user, besides items.
struct Holdings {
  std::uint64_t idempotency_keys = 0;
  std::uint64_t answer_bytes = 0;  // of the answers stored for idempotency keys
  std::uint64_t sessions = 0;
  std::uint64_t session_bytes = 0;  // of the unacknowledged answers stored in sessions
  std::uint64_t leases = 0;
  std::uint64_t locks = 0;       // locks that the user holds or waits for
  std::uint64_t lock_bytes = 0;  // of those locks' names and values
};

/// Each node counts for itself. The program that embeds the node and its peers are not counted.
struct LimitOptions {
  Allowance per_user{};
  Allowance per_address{};
  /// How many wrong tokens one address may present per second. 0 sets no limit.
  std::uint64_t failed_logins_per_second = 20;
  /// The most users, and addresses, that are tracked at once. The least recently seen are dropped.
  std::size_t callers_max = 100'000;
  /// IPv6 addresses that share this many leading bits count as one address.
  std::uint32_t ipv6_prefix_bits = 64;
  /// Addresses and networks, such as "10.0.0.0/8", to which `per_address` does not apply. Name
  /// proxies here, since all their clients have their address.
  std::vector<std::string> exempt_addresses{};

  /// The limits below are per partition, and the leader's values apply. Give all nodes the same.
  ///
  /// The most that one user may hold. A field of 0 leaves only the default: when nine tenths of
  /// the shared capacity are used, the rest is kept for those who hold little.
  Holdings held_per_user{};
  /// The capacity for answers stored under idempotency keys. Users' sessions get the same amount.
  std::uint64_t answer_bytes_max = 16ull << 30;
  /// The capacity for the names and values of locks.
  std::uint64_t lock_bytes_max = 256ull << 20;
};

}  // namespace cairn::kv
