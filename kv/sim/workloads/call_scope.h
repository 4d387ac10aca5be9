// Helpers that tell the availability oracle which groups a call needs. By default, a call needs
// only the partition of its KeyArea's {tag}.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

/// Returns a KeyArea for Workload::await() that marks the call as possibly needing any group.
[[nodiscard]] inline KeyArea and_other_groups(const KeyArea& area, bool needs_them = true) {
  return {needs_them ? "" : area.prefix, area.group};
}

/// Returns a KeyArea for Workload::await() that marks the call as using only these current items.
[[nodiscard]] inline KeyArea only_keys(const KeyArea& area, std::vector<std::string> keys) {
  return {.prefix = area.prefix, .group = area.group, .uses = CallUses{std::move(keys)}};
}

/// Like only_keys(), for the keys of a transaction. Returns `area` unchanged if the transaction
/// uses a prefix or a range, which may lie in any partition.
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

/// Returns a KeyArea for Workload::await() that adds the metadata group, for a call with a token.
[[nodiscard]] inline KeyArea and_metadata_group(const KeyArea& area) {
  return {.prefix = area.prefix,
          .group = area.group,
          .uses = CallUses{.keys = {area.prefix}, .metadata = true}};
}

}  // namespace cairn::kv::sim
