// What the requests of <cairn/kv/ranges.h> must do and answer, computed from that header alone,
// independently of the engine's code.
#pragma once

#include <functional>

#include "cairn/kv/ranges.h"
#include "kv/sim/oracles/txn_model.h"

namespace cairn::kv::sim {

[[nodiscard]] RangePage page_of(const KeySpan& keys, const RangeQuery& query, const Items& items);

struct RangeTxnEffect {
  bool lacks_key = false;  // the transaction must fail with kKeyNotFound
  RangeOpResult result;    // in the form of a nested transaction's result
  /// The changed keys, in order, each with its new item, or nullopt if it is removed.
  std::vector<std::pair<std::string, std::optional<Item>>> writes;
};

using PastItems = std::function<Items(Revision)>;
[[nodiscard]] RangeTxnEffect range_effect_of(const RangeTxn& txn, const Items& items,
                                             Revision revision, const PastItems& past);

}  // namespace cairn::kv::sim
