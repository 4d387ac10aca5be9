// Bounds on the keys and bytes below a prefix.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/item.h"

namespace cairn::kv {

struct Quota {
  std::string prefix{};
  /// An empty bound is none. Bytes are those of keys and values.
  std::optional<std::uint64_t> keys_max{};
  std::optional<std::uint64_t> bytes_max{};
  /// What is in use.
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;
  bool settled = true;  // every partition has counted its keys
};

struct Quotas {
  std::vector<Quota> quotas{};  // ordered by prefix
  Revision revision = 0;
  TimingPtr timing{};
};

struct QuotaRequest {
  using Reply = Quotas;
  /// kList returns the quotas whose prefixes begin with `prefix`.
  enum class Action : std::uint8_t { kList, kSet, kRemove };

  Action action = Action::kList;
  std::string prefix{};
  std::optional<std::uint64_t> keys_max{};   // kSet
  std::optional<std::uint64_t> bytes_max{};  // kSet
  Timeout timeout{};
  bool explain = false;
};

}  // namespace cairn::kv
