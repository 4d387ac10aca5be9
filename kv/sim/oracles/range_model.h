// What the requests of <cairn/kv/ranges.h> must do and answer, computed from that header alone and
// by other code than the engine's.
#pragma once

#include <functional>

#include "cairn/kv/ranges.h"
#include "kv/sim/oracles/txn_model.h"

namespace cairn::kv::sim {

[[nodiscard]] RangePage page_of(const KeySpan& keys, const RangeQuery& query, const Items& items);

struct RangeTxnEffect {
  bool lacks_key = false;  // it must fail with kKeyNotFound
  RangeOpResult result;    // as if it were nested
  /// As in TxnEffect.
  std::vector<std::pair<std::string, std::optional<Item>>> writes;
};

using PastItems = std::function<Items(Revision)>;
[[nodiscard]] RangeTxnEffect range_effect_of(const RangeTxn& txn, const Items& items,
                                             Revision revision, const PastItems& past);

}  // namespace cairn::kv::sim
