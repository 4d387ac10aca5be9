// The records and commands of the table of quotas, as values and as bytes (kv/FORMAT.md).
// kv/node/limits/README.md explains homes, shares and ballots.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "kv/command/codec/command.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv {

inline constexpr std::uint8_t kQuotaTable = 22;
/// A partition with this many quotas refuses to create another. Replicas must agree on the limit.
inline constexpr std::size_t kQuotasMax = 4096;
inline constexpr std::uint64_t kUnlimited = UINT64_MAX;

/// A number of keys, and the bytes of these keys and their values.
struct Volume {
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;
  friend bool operator==(const Volume&, const Volume&) = default;
};
inline constexpr std::uint64_t Volume::*kMeasures[] = {&Volume::keys, &Volume::bytes};
inline constexpr Volume kAnyVolume{kUnlimited, kUnlimited};

/// Returns the name of the limit that `used` plus `growth` would exceed, or null. Keys or bytes
/// that do not grow are not checked, even if they are already over their limit.
[[nodiscard]] const char* bound_passed(const Volume& used, const Volume& growth,
                                       const Volume& bound);

/// What one partition keeps of a quota.
struct QuotaRecord {
  /// The state is kSettled except in the quota's home, the partition to which its prefix hashes.
  enum class State : std::uint8_t { kSettled, kChanging, kRemoving };

  State state = State::kSettled;
  Revision ballot = 0;
  Volume limit = kAnyVolume;  // for all partitions together
  Volume share = kAnyVolume;  // the part of `limit` that this partition may use
  Volume used{};              // in this partition
  /// While older items are being counted: the first key that `used` does not cover, after the
  /// prefix.
  std::optional<std::string> uncounted{};

  /// The usage and allowance that move with the keys of a handover, counted in steps like `used`.
  struct Leaving {
    Volume used{}, share{};
    std::optional<std::string> uncounted{};
  };
  std::optional<Leaving> leaving{};
};
/// The key of a record is this byte and the prefix, since no record's key may be empty.
inline constexpr char kQuotaKeyLead = 1;
void append_quota_record(std::string& out, const QuotaRecord& record);
[[nodiscard]] std::optional<QuotaRecord> decode_quota_record(std::string_view bytes);

using QuotaRecords = std::map<std::string, QuotaRecord>;  // by prefix
[[nodiscard]] std::string encode_quota_records(const QuotaRecords& records);
[[nodiscard]] std::optional<QuotaRecords> decode_quota_records(std::string_view bytes);

/// A command to the table of quotas. The answer has the quota's record afterwards, if there is one.
/// A command with a ballot below the record's is refused with kTxnConflict.
struct QuotaCommand {
  enum class Kind : std::uint8_t {
    // The next three kinds go to the partition to which the prefix hashes. Their revision becomes
    // the ballot, which fences commands of earlier redistributions.
    kSet = 1,  // `volume` is the limit
    kRemove,
    kBegin,
    // The remaining kinds go to every partition of the prefix.
    kCount,   // takes `volume` as the limit, and counts some older items
    kFreeze,  // like kCount, and also gives up the partition's share
    kGrant,   // takes `volume` as the share
    kDrop,
  };

  Kind kind = Kind::kBegin;
  std::string prefix{};
  Revision ballot = 0;
  Volume volume{};
  /// If set, kCount and kFreeze create no record, so a late command cannot revive a removed quota.
  bool at_home = false;
  std::uint32_t epoch = 0;  // of the sender's map; travels in the Command
};
[[nodiscard]] Command quota_command(const QuotaCommand& command);
[[nodiscard]] std::optional<QuotaCommand> decode_quota_command(std::string_view bytes);

/// Reports that a write exceeded this partition's allotment of a quota, which may still have room.
struct Shortfall {
  std::string prefix;
  Volume growth;
};
[[nodiscard]] Answer shortfall_answer(const Shortfall& shortfall);
[[nodiscard]] inline bool is_shortfall(const Answer& answer) {
  return answer.error == Errc::kOverloaded && !answer.record.empty();
}
[[nodiscard]] std::optional<Shortfall> shortfall_of(const Answer& answer);
/// Builds the refusal for the quota on `prefix`. `bound` is what bound_passed() returned.
[[nodiscard]] Answer quota_exceeded_answer(std::string_view bound, std::string_view prefix,
                                           const Volume& limit);

}  // namespace cairn::kv
