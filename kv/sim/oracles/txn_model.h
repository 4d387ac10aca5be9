// Computes a transaction's expected writes and result from the public contract alone, independently
// of the engine's code.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/txn.h"

namespace cairn::kv::sim {

using Items = std::map<std::string, Item>;

struct TxnEffect {
  std::optional<Errc> error;  // if set, nothing is written
  TxnResult result;
  /// The changed keys, in order, each with its new item, or nullopt if it is removed.
  std::vector<std::pair<std::string, std::optional<Item>>> writes;
};

[[nodiscard]] TxnEffect effect_of(const Txn& txn, Items items, Revision revision);

/// Returns the item after a put. `before` is the previous item, or null.
[[nodiscard]] Item item_after_put(const Item* before, const std::string& key,
                                  const std::string& value, Revision revision, LeaseId lease,
                                  bool keep_ttl = false);

}  // namespace cairn::kv::sim
