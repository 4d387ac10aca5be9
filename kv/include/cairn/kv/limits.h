// What one user or one address may ask of a node (docs/limits.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace cairn::kv {

/// A field of 0 sets no limit. A request beyond a limit gets kOverloaded with
/// Error::retry_after_ms, and nothing is done. What a second allows may come in one burst.
struct Allowance {
  std::uint64_t requests_per_second = 0;
  /// Bytes of keys and values, sent and received.
  std::uint64_t bytes_per_second = 0;
  /// Requests that have no answer yet, and their bytes. Waits are not among them.
  std::uint64_t requests_under_way = 0;
  std::uint64_t bytes_under_way = 0;
  /// Watches, and requests that wait for a lock or for a change.
  std::uint64_t waits_under_way = 0;
};

/// What a user makes a partition keep besides items.
struct Holdings {
  std::uint64_t idempotency_keys = 0;
  std::uint64_t answer_bytes = 0;  // of the answers that are kept for those keys
  std::uint64_t sessions = 0;
  std::uint64_t session_bytes = 0;  // of the answers that those keep until they are acknowledged
  std::uint64_t leases = 0;
  std::uint64_t locks = 0;       // that it holds or waits for
  std::uint64_t lock_bytes = 0;  // of their names and values
};

/// Each node counts for itself. The program that embeds the node and its peers are not counted.
struct LimitOptions {
  Allowance per_user{};
  Allowance per_address{};
  /// Wrong tokens a second that one address may show. 0 sets no limit.
  std::uint64_t failed_logins_per_second = 20;
  /// Users, and addresses, that are counted at one time. Beyond it the idlest are forgotten.
  std::size_t callers_max = 100'000;
  /// IPv6 addresses that agree in so many leading bits count as one address.
  std::uint32_t ipv6_prefix_bits = 64;
  /// Addresses and networks, such as "10.0.0.0/8", to which `per_address` does not apply. Name
  /// proxies here, since all their clients have their address.
  std::vector<std::string> exempt_addresses{};

  /// The rest bounds each partition, by the options of its leader. Give all nodes the same.
  ///
  /// The most that one user may hold. A field of 0 leaves only the default: when nine tenths of
  /// the shared capacity are used, the rest is kept for those who hold little.
  Holdings held_per_user{};
  /// The capacity for the answers to idempotency keys. Users' sessions have as much again.
  std::uint64_t answer_bytes_max = 16ull << 30;
  /// The capacity for the names and values of locks.
  std::uint64_t lock_bytes_max = 256ull << 20;
};

}  // namespace cairn::kv
