#include "kv/engine/core/holding_records.h"

#include <algorithm>

#include "kv/command/util/bytes.h"
#include "kv/engine/core/lease_records.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kHoldingsForm = 1;
constexpr char kHoldingAccountTag = 'u';
constexpr std::array kStoredHoldings{kHeldIdempotencyKeys, kHeldAnswerBytes, kHeldLeases,
                                     kHeldLocks, kHeldLockBytes};
/// The bytes charged for each lock in addition to its name and value.
constexpr std::size_t kLockOverheadBytes = 32;

template <class Record>
std::optional<Holding> holding_of_timed(std::string_view key, std::string_view value) {
  Record record;
  if (!decode_record(value, record)) return std::nullopt;
  return record.holding(key);
}

}  // namespace

Holding idempotency_holding(std::string_view key, std::size_t record_bytes) {
  Holding holding{ByteReader(key).be<std::uint64_t>()};
  holding.amounts[kHeldIdempotencyKeys] = 1;
  holding.amounts[kHeldAnswerBytes] = record_bytes;
  return holding;
}

Holding lease_holding(std::uint64_t principal) {
  Holding holding{principal};
  holding.amounts[kHeldLeases] = 1;
  return holding;
}

Holding lock_holding(std::uint64_t principal, bool claimed, std::size_t bytes) {
  Holding holding{principal};
  holding.amounts[kHeldLocks] = claimed ? 1 : 0;
  holding.amounts[kHeldLockBytes] = bytes + kLockOverheadBytes;
  return holding;
}

std::optional<Holding> holding_of_record(Space space, std::string_view key,
                                         std::string_view value) {
  if (space == Space::kIdempotency) return idempotency_holding(key, value.size());
  if (space == Space::kLease) return holding_of_timed<LeaseRecord>(key, value);
  if (space == Space::kLock) return holding_of_timed<LockRecord>(key, value);
  if (space == Space::kLockWaiter) return holding_of_timed<WaiterRecord>(key, value);
  return Holding();
}

std::string encode_holdings_head(const HoldingsHead& head) {
  std::string out;
  append_le(out, kHoldingsForm);
  append_holding_limits(out, head.limits);
  append_sized(out, head.uncounted);
  return out;
}

std::optional<HoldingsHead> decode_holdings_head(std::string_view bytes) {
  ByteReader in(bytes);
  if (in.le<std::uint8_t>() != kHoldingsForm) return std::nullopt;
  HoldingsHead head;
  head.limits = read_holding_limits(in);
  head.uncounted = in.sized();
  if (!in.done()) return std::nullopt;
  return head;
}

std::string holding_account_key(std::uint64_t principal) {
  std::string key(1, kHoldingAccountTag);
  append_be(key, principal);
  return key;
}

std::string encode_holding_account(const HoldingAmounts& amounts) {
  std::string out;
  if (std::ranges::all_of(kStoredHoldings, [&](HoldingKind kind) { return amounts[kind] == 0; }))
    return out;
  out.reserve(1 + kStoredHoldings.size() * sizeof(std::uint64_t));
  append_le(out, kHoldingsForm);
  for (const HoldingKind kind : kStoredHoldings) append_le(out, amounts[kind]);
  return out;
}

std::optional<Holding> decode_holding_account(std::string_view key, std::string_view value) {
  if (!key.starts_with(kHoldingAccountTag)) return std::nullopt;
  ByteReader name(key.substr(1)), in(value);
  Holding holding{name.be<std::uint64_t>()};
  if (in.le<std::uint8_t>() != kHoldingsForm) return std::nullopt;
  for (const HoldingKind kind : kStoredHoldings) holding.amounts[kind] = in.le<std::uint64_t>();
  if (!name.done() || !in.done() || holding.amounts == HoldingAmounts{}) return std::nullopt;
  return holding;
}

}  // namespace cairn::kv
