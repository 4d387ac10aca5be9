// What each stored record counts for among its user's holdings, and the byte forms of the table
// that sums them up (kv/FORMAT.md). Replicas must agree on all of it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/command/holdings.h"
#include "kv/engine/core/keyspace.h"

namespace cairn::kv {

inline constexpr Space kHoldingsSpace{kHoldingsTable};
/// The spaces whose records are counted, in key order.
inline constexpr std::array kHeldSpaces{Space::kIdempotency, Space::kLease, Space::kLock,
                                        Space::kLockWaiter};

/// What one record, or all of them, add to the account of a principal.
struct Holding {
  std::uint64_t principal = 0;
  HoldingAmounts amounts{};
  friend bool operator==(const Holding&, const Holding&) = default;
};

/// `key` is the idempotency record's key, which begins with the principal.
[[nodiscard]] Holding idempotency_holding(std::string_view key, std::size_t record_bytes);
[[nodiscard]] Holding lease_holding(std::uint64_t principal);
/// A lock that is not `claimed` is only remembered as a fence, and counts only by its bytes.
[[nodiscard]] Holding lock_holding(std::uint64_t principal, bool claimed, std::size_t bytes);
/// Returns nothing for a malformed record.
[[nodiscard]] std::optional<Holding> holding_of_record(Space space, std::string_view key,
                                                       std::string_view value);

inline constexpr std::string_view kHoldingsHeadKey = "h";
struct HoldingsHead {
  HoldingLimits limits{};
  /// The space and key of the first record that is not counted yet; empty once all are counted.
  std::string uncounted{};

  [[nodiscard]] bool covers(Space space, std::string_view key) const {
    return uncounted.empty() || static_cast<char>(space) + std::string(key) < uncounted;
  }
  void count_from_the_start() { uncounted.assign(1, static_cast<char>(kHeldSpaces.front())); }
  friend bool operator==(const HoldingsHead&, const HoldingsHead&) = default;
};
[[nodiscard]] std::string encode_holdings_head(const HoldingsHead& head);
[[nodiscard]] std::optional<HoldingsHead> decode_holdings_head(std::string_view bytes);

[[nodiscard]] std::string holding_account_key(std::uint64_t principal);
/// Leaves out what sessions hold. Returns an empty string if the rest is 0, since such an account
/// has no record.
[[nodiscard]] std::string encode_holding_account(const HoldingAmounts& amounts);
[[nodiscard]] std::optional<Holding> decode_holding_account(std::string_view key,
                                                            std::string_view value);

}  // namespace cairn::kv
