// A call needs only the partition of its area's {tag}, unless its workload says otherwise.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

/// Returns the area with which to await a call that may need other groups too.
[[nodiscard]] inline KeyArea and_other_groups(const KeyArea& area, bool needs_them = true) {
  return {needs_them ? "" : area.prefix, area.group};
}

/// Returns the area with which to await a call that uses only the present items of these keys.
[[nodiscard]] inline KeyArea only_keys(const KeyArea& area, std::vector<std::string> keys) {
  return {.prefix = area.prefix, .group = area.group, .uses = CallUses{std::move(keys)}};
}

/// Does the same for the keys of a transaction. A transaction that names a prefix may use any
/// partition.
[[nodiscard]] inline KeyArea keys_of(const KeyArea& area, const Txn& txn) {
  std::vector<std::string> keys;
  for (const Compare& condition : txn.conditions) {
    if (condition.scope != Compare::Scope::kKey) return area;
    keys.push_back(condition.key);
  }
  for (const std::vector<TxnOp>* branch : {&txn.then, &txn.otherwise}) {
    for (const TxnOp& op : *branch) {
      if (op.kind == TxnOp::Kind::kList || op.kind == TxnOp::Kind::kRemovePrefix) return area;
      keys.push_back(op.key);
    }
  }
  return only_keys(area, std::move(keys));
}

/// Returns the area with which to await a call that carries a token.
[[nodiscard]] inline KeyArea and_metadata_group(const KeyArea& area) {
  return {.prefix = area.prefix,
          .group = area.group,
          .uses = CallUses{.keys = {area.prefix}, .metadata = true}};
}

}  // namespace cairn::kv::sim
