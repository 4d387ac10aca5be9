// The values that numeric fields of Options may have, for programs that want to know them ahead.
// The error of validate() states the range of any field, also of one that is not named here.
#pragma once

#include <cstdint>
#include <string>

namespace cairn::kv {

/// The values from `min` to `max`, both included.
struct OptionRange {
  enum class Unit { kCount, kBytes, kMilliseconds };

  Unit unit = Unit::kCount;
  std::uint64_t min = 0;
  std::uint64_t max = UINT64_MAX;

  /// Says whether `value` is allowed.
  [[nodiscard]] constexpr bool contains(std::uint64_t value) const {
    return value >= min && value <= max;
  }
  /// Describes the range for a message: "from 10 ms to 10 s", "at most 1 GiB".
  [[nodiscard]] std::string text() const;
};

/// Each range is named after its field.
namespace option_ranges {

inline constexpr auto kCount = OptionRange::Unit::kCount;
inline constexpr auto kBytes = OptionRange::Unit::kBytes;
inline constexpr auto kMilliseconds = OptionRange::Unit::kMilliseconds;
inline constexpr std::uint64_t kKiB = 1024, kMiB = 1024 * kKiB, kGiB = 1024 * kMiB,
                               kTiB = 1024 * kGiB;
inline constexpr std::uint64_t kSecond = 1000, kMinute = 60 * kSecond, kHour = 60 * kMinute;

// The next five fields may also be 0, which means "none" or "not given".
inline constexpr OptionRange kNodeId{kCount, 1, UINT32_MAX};
inline constexpr OptionRange kPartitions{kCount, 1, 4096};
inline constexpr OptionRange kLeaseDriftPpm{kCount, 1000, 200'000};
inline constexpr OptionRange kReplaceAfter{kMilliseconds, kSecond, kHour * 24 * 365};
inline constexpr OptionRange kValueFileThreshold{kBytes, 1, 8 * kMiB};

inline constexpr OptionRange kReplicas{kCount, 1, 7};
inline constexpr OptionRange kHeartbeat{kMilliseconds, 10, 10 * kSecond};
inline constexpr OptionRange kElectionTimeout{kMilliseconds, 40, 10 * kMinute};
inline constexpr OptionRange kLogEntriesKept{kCount, 100, 1'000'000'000};
inline constexpr OptionRange kLogBytesKept{kBytes, kMiB, kGiB};
inline constexpr OptionRange kUnflushedEntriesMax{kCount, 100, 1'000'000'000};
inline constexpr OptionRange kSegmentBytes{kBytes, 64 * kKiB, kGiB};
inline constexpr OptionRange kMemoryBytes{kBytes, 32 * kMiB, kTiB};
inline constexpr OptionRange kScrubBytesPerSecond{kBytes, 0, kGiB};
inline constexpr OptionRange kSnapshotBytesPerSecond{kBytes, 0, kTiB};
inline constexpr OptionRange kKeyBytesMax{kBytes, 1, 4 * kKiB};
inline constexpr OptionRange kValueBytesMax{kBytes, 0, 8 * kMiB};
inline constexpr OptionRange kBatchBytesMax{kBytes, 1, 8 * kMiB};
inline constexpr OptionRange kBatchOperationsMax{kCount, 1, 65'536};
inline constexpr OptionRange kTimeout{kMilliseconds, 1, 10 * kMinute};
// The window is limited because commands carry it as 32 bits of milliseconds.
inline constexpr OptionRange kIdempotencyWindow{kMilliseconds, 1, kHour * 24 * 7};
inline constexpr OptionRange kIdempotencyKeysMax{kCount, 0, 1'000'000'000};
inline constexpr OptionRange kHistory{kMilliseconds, 0, kHour * 24 * 365};
inline constexpr OptionRange kHistoryBytesMax{kBytes, kKiB, kTiB};
inline constexpr OptionRange kWatchWindow{kMilliseconds, 0, kHour * 24 * 7};
inline constexpr OptionRange kWatchBytesMax{kBytes, 0, kTiB};
inline constexpr OptionRange kWatchersMax{kCount, 0, 1'000'000};
inline constexpr OptionRange kSlowRequest{kMilliseconds, 0, 10 * kMinute};

// These are the fields of LimitOptions. kAllowedCount and kAllowedBytes cover those of Allowance.
inline constexpr OptionRange kAllowedCount{kCount, 0, 1'000'000'000};
inline constexpr OptionRange kAllowedBytes{kBytes, 0, kTiB};
inline constexpr OptionRange kSharedBytesMax{kBytes, kKiB, kTiB};
inline constexpr OptionRange kCallersMax{kCount, 1, 10'000'000};
inline constexpr OptionRange kIpv6PrefixBits{kCount, 1, 128};

// These are fields of AuditOptions.
inline constexpr OptionRange kAuditFilesKept{kCount, 1, 1000};
inline constexpr OptionRange kAuditQueueBytesMax{kBytes, 4 * kKiB, kGiB};

// These are the fields of ClientDoorLimits.
inline constexpr OptionRange kClientConnectionsMax{kCount, 1, 1'000'000};
inline constexpr OptionRange kClientFrameBytesMax{kBytes, 64 * kKiB, 24 * kMiB};
inline constexpr OptionRange kClientInFlightMax{kCount, 1, 65'536};
inline constexpr OptionRange kClientBytesInFlightMax{kBytes, 64 * kKiB, kGiB};
inline constexpr OptionRange kClientBytesUnsentMax{kBytes, 64 * kKiB, kGiB};
inline constexpr OptionRange kClientBytesMax{kBytes, kMiB, kTiB};
inline constexpr OptionRange kClientHelloTimeout{kMilliseconds, 10, 10 * kMinute};
inline constexpr OptionRange kClientIdleTimeout{kMilliseconds, 10, 24 * kHour};
inline constexpr OptionRange kClientWriteTimeout{kMilliseconds, 10, 24 * kHour};

}  // namespace option_ranges
}  // namespace cairn::kv
