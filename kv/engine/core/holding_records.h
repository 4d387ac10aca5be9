// How much each stored record counts against its user's limits, and the encodings of the holdings
// table, which keeps the sums (kv/FORMAT.md). Replicas must agree on both.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/command/codec/holdings.h"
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

/// Returns the usage charged for an idempotency record. `key` begins with the user's id.
[[nodiscard]] Holding idempotency_holding(std::string_view key, std::size_t record_bytes);
[[nodiscard]] Holding lease_holding(std::uint64_t principal);
/// Returns the usage charged for a lock. Unless `claimed`, only its bytes are charged.
[[nodiscard]] Holding lock_holding(std::uint64_t principal, bool claimed, std::size_t bytes);
/// Returns the usage charged to a user for a stored record, or nullopt if it is malformed.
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
/// Encodes an account without its session counts. Returns an empty string if all other counts are
/// 0, since such an account has no record.
[[nodiscard]] std::string encode_holding_account(const HoldingAmounts& amounts);
[[nodiscard]] std::optional<Holding> decode_holding_account(std::string_view key,
                                                            std::string_view value);

}  // namespace cairn::kv
