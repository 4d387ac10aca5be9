// Bounds on the keys and bytes below a prefix (docs/limits.md). A write that would make a prefix
// grow beyond its quota fails with kQuotaExceeded. Deletes and writes that add nothing always pass.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/item.h"

namespace cairn::kv {

struct Quota {
  std::string prefix{};
  /// The limits; nullopt means unlimited. Bytes are those of keys and values.
  std::optional<std::uint64_t> keys_max{};
  std::optional<std::uint64_t> bytes_max{};
  /// The current usage below the prefix.
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;
  bool settled = true;  // the last change is in force in every partition
};

struct Quotas {
  std::vector<Quota> quotas{};  // ordered by prefix
  Revision revision = 0;        // of a change; 0 for a list
  TimingPtr timing{};
  bool filtered = false;  // the user's rights may hide quotas from this list
};

struct QuotaRequest {
  using Reply = Quotas;
  /// kList returns the quotas whose prefixes begin with `prefix`. kSet replaces both bounds and
  /// returns the quota once it is in force. kRemove returns the bounds that the prefix had, if any.
  /// A change that fails with Committed::kYes is finished by the cluster.
  enum class Action : std::uint8_t { kList, kSet, kRemove };

  Action action = Action::kList;
  std::string prefix{};
  std::optional<std::uint64_t> keys_max{};   // kSet
  std::optional<std::uint64_t> bytes_max{};  // kSet
  Timeout timeout{};
  bool explain = false;
  /// Allows kSet and kRemove an empty prefix, which names the quota of all keys together.
  bool all_keys = false;
};

}  // namespace cairn::kv
