// Holdings are per-user resources other than items, such as leases and locks. This file has their
// kinds, their limits, and the command of the table counting them (kv/FORMAT.md, docs/limits.md).
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/limits.h"
#include "kv/command/codec/command.h"
#include "kv/command/util/fair_share.h"

namespace cairn::kv {

class ByteReader;

/// The id of the holdings table in a command of kind kTable.
inline constexpr std::uint8_t kHoldingsTable = 24;

/// The fields of Holdings, in their order.
enum HoldingKind : std::uint8_t {
  kHeldIdempotencyKeys,
  kHeldAnswerBytes,
  kHeldSessions,
  kHeldSessionBytes,
  kHeldLeases,
  kHeldLocks,
  kHeldLockBytes,
};

struct HoldingInfo {
  const char* name;   // the field's name, also used in metrics and refusals
  const char* words;  // in sentences and in a node's status
  std::uint64_t Holdings::*field;
  bool counts_bytes;
  const char* advice;  // how to make room
};
inline constexpr std::array kHoldingKinds{
    HoldingInfo{"idempotency_keys", "idempotency keys", &Holdings::idempotency_keys, false,
                "wait until some expire, or raise --idempotency-keys-max"},
    HoldingInfo{"answer_bytes", "bytes of kept answers", &Holdings::answer_bytes, true,
                "wait until idempotency keys expire, or raise --answer-bytes-max"},
    HoldingInfo{"sessions", "sessions", &Holdings::sessions, false,
                "open fewer clients, or wait until idle sessions expire"},
    HoldingInfo{"session_bytes", "bytes of answers in sessions", &Holdings::session_bytes, true,
                "wait until idle sessions expire, or raise --answer-bytes-max"},
    HoldingInfo{"leases", "leases", &Holdings::leases, false, "revoke leases, or let them expire"},
    HoldingInfo{"locks", "locks and waiters", &Holdings::locks, false,
                "release locks, or let them expire"},
    HoldingInfo{"lock_bytes", "bytes of locks", &Holdings::lock_bytes, true,
                "release locks, give them smaller values, or raise --lock-bytes-max"},
};
using HoldingAmounts = std::array<std::uint64_t, kHoldingKinds.size()>;

/// The most leases, and the most locks, in a partition. Replicas must agree on it.
inline constexpr std::uint64_t kHeldRecordsMax = 10'000'000;

/// Which limit caused a request to be refused.
enum class HoldingBound : std::uint8_t {
  kPartition,  // the capacity that all users share
  kShare,      // the user's fair share of the partition's capacity
  kUser,       // LimitOptions::held_per_user
};
inline constexpr std::array kHoldingBoundNames{"partition", "share", "user"};

/// The bounds that a partition's replicas have agreed on. The defaults are part of the format.
struct HoldingLimits {
  HoldingAmounts per_user{};  // 0 sets no bound
  std::uint64_t answer_bytes = 1ull << 30;
  std::uint64_t lock_bytes = 256ull << 20;
  friend bool operator==(const HoldingLimits&, const HoldingLimits&) = default;
};
[[nodiscard]] HoldingLimits holding_limits_of(const LimitOptions& options);
/// Returns the limits that a leader wants for a partition. The default of `answer_bytes_max` is
/// above the format's default, and replaces it only once a quarter of the format's default is used.
/// So a small partition needs no log entry for its limits, at its start or after an election.
[[nodiscard]] HoldingLimits wanted_holding_limits(const LimitOptions& options,
                                                  const HoldingLimits& in_force,
                                                  const HoldingAmounts& held);
void append_holding_limits(std::string& out, const HoldingLimits& limits);
[[nodiscard]] HoldingLimits read_holding_limits(ByteReader& in);

/// Builds the command that sets the limits, removes expired idempotency records, and counts records
/// that predate the holdings table. It does one batch of each; Answer::more asks for another.
[[nodiscard]] Command holdings_command(const HoldingLimits& limits);

/// Returns a kOverloaded answer whose Answer::member names the kind and the bound.
[[nodiscard]] Answer no_room_answer(HoldingKind kind, HoldingBound bound);
/// Returns the error message for a no_room_answer(), or nullopt for any other answer.
[[nodiscard]] std::optional<std::string> no_room_text(const Answer& answer);

}  // namespace cairn::kv
