// The keys that a command may read or write, whichever branch it takes. They decide which
// partitions the command needs, what it locks there, and which locks block it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string_view>

#include "kv/command/codec/command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/command/util/key_set.h"
#include "kv/command/util/range.h"

namespace cairn::kv {

enum class TxnPart : std::uint8_t { kConditions, kThen, kOtherwise };

/// The keys that one condition, requirement or operation uses. Valid only during the visit.
struct KeyUse {
  std::string_view key{};
  const KeyRange* range = nullptr;  // if set, `key` is unused
  std::uint32_t limit = 0;          // how many keys of the range the outcome can depend on
  std::uint32_t read_bytes = 0;     // how many leading bytes of each value affect the outcome
  bool writes = false;
  bool puts = false;
  std::size_t value_bytes = 0;
  LeaseId lease = 0;
  TxnPart part = TxnPart::kConditions;  // always kConditions in a batch
  bool reverse = false;                 // `limit` counts from the end of the range
};

/// Returns the key whose partition answers a write or a transaction, and so keeps the answer for
/// repeats. Other commands have none.
[[nodiscard]] std::optional<std::string_view> deciding_key_of(const Command& command);

/// Visits the key uses of a write, a transaction or a step of a prefix delete; other commands have
/// none. The order is operations and then requirements, or conditions and then the two branches.
void for_each_key_use(const Command& command, const std::function<void(const KeyUse&)>& visit);

/// Returns the leases that the command puts keys on.
[[nodiscard]] std::set<LeaseId> leases_of(const Command& command);
/// Returns the keys that a condition is about.
[[nodiscard]] KeyRange range_of(const Compare& compare);

struct Footprint {
  KeySet all{};
  KeySet written{};

  /// Says whether either footprint writes a key that the other uses.
  [[nodiscard]] bool conflicts_with(const Footprint& other) const {
    return written.overlaps(other.all) || all.overlaps(other.written);
  }
};

[[nodiscard]] Footprint footprint_of(const Command& command);
[[nodiscard]] Footprint footprint_of(const Prepare& prepare);

}  // namespace cairn::kv
