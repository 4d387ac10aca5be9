// What a command may carry at most, whatever a node's options say: options only narrow these, so
// that nodes with different options agree on what a log entry may be.
#pragma once

#include <cstddef>
#include <cstdint>

#include "cairn/kv/item.h"

namespace cairn::kv {

inline constexpr std::size_t kCommandBytesMax = 16u
                                                << 20;  // below net's frame and the WAL's record
inline constexpr std::size_t kCommandKeyBytesMax = 4096;
inline constexpr std::size_t kCommandValueBytesMax = 8u << 20;
inline constexpr std::size_t kCommandOperationsMax = 65'536;
inline constexpr std::size_t kCommandIdempotencyKeyBytesMax = kIdempotencyKeyBytesMax;
inline constexpr std::uint32_t kCommandRemoveLimitMax = 10'000;
inline constexpr std::size_t kCommandRevisionsMax = 1024;  // listed in one condition

/// The end of a transaction's range may be the least key after a longest one.
inline constexpr std::size_t kTxnEndBytesMax = kCommandKeyBytesMax + 1;
/// The keys that the prefixes, ranges and lists of one transaction may visit together.
inline constexpr std::uint32_t kTxnVisitsMax = 10'000;
/// The claims of one branch. Each may visit kTxnVisitsMax keys of its own.
inline constexpr std::size_t kBranchClaimsMax = 16;
/// The bytes of keys and values that one transaction may read.
inline constexpr std::size_t kTxnReadBytesMax = 64u << 20;
inline constexpr std::size_t kAnswerRecordBytesMax = 9u << 20;  // holds the largest item
inline constexpr std::size_t kAnswerMemberBytesMax = 64;

/// A revision is milliseconds of log time, shifted left by this, plus a counter.
inline constexpr int kRevisionCounterBits = 13;

}  // namespace cairn::kv
