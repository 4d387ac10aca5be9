// Runs an asynchronous operation (a step) on each of several partitions, and calls back once for
// all of them. Only the event loop uses these functions.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/cluster/placement/partition_map.h"

namespace cairn::kv {

/// Chooses the groups to visit: `&PartitionMap::groups`, for example. It runs before each attempt.
using SelectGroups = std::function<std::vector<raft::GroupId>(const PartitionMap&)>;
/// Runs the operation on one group, and calls back once. `index` is its position in the selection.
template <class T>
using PartitionStep = std::function<void(std::size_t index, raft::GroupId, Callback<T>)>;

struct FanOut {
  /// Whether a failure is reported only after the running steps have ended.
  bool awaits_all = false;
  std::size_t running_max = 256;
  /// A caller with a fixed selection sets this to 1, and retries by itself.
  unsigned attempts_max = 8;
};

/// Steps begin in the order of the selection, as many together as `running_max` allows. After a
/// failure no further batch begins, and `done` gets the first error. `done` is called from within
/// the callback of the step that decides the outcome.
///
/// `map` is the node's current map, and must outlive the visit. If its epoch changes meanwhile,
/// the steps under way are awaited and the whole visit is repeated, so a step must be safe to
/// repeat. A success thus always rests on one map. Of the failures only kNoLeader is repeated,
/// because the group may be gone. After `attempts_max` the visit fails with keys_moved().
void visit_partitions(const PartitionMap& map, SelectGroups select, PartitionStep<void> step,
                      Callback<void> done, const FanOut& how = {});

/// Like visit_partitions(), but returns the results of the last attempt in the order of its
/// selection.
template <class T>
void gather_partitions(const PartitionMap& map, SelectGroups select, PartitionStep<T> step,
                       Callback<std::vector<T>> done, const FanOut& how = {}) {
  const auto results = std::make_shared<std::vector<T>>();
  auto select_and_reset = [results, select = std::move(select)](const PartitionMap& current) {
    std::vector<raft::GroupId> groups = select(current);
    *results = std::vector<T>(groups.size());
    return groups;
  };
  auto step_and_keep = [results, step = std::move(step)](std::size_t index, raft::GroupId group,
                                                         Callback<void> ended) {
    step(index, group, [results, index, ended = std::move(ended)](Result<T> result) {
      if (!result) return ended(result.error());
      (*results)[index] = std::move(*result);
      ended({});
    });
  };
  auto give_all = [results, done = std::move(done)](const Result<void>& outcome) {
    outcome ? done(std::move(*results)) : done(outcome.error());
  };
  visit_partitions(map, std::move(select_and_reset), std::move(step_and_keep), std::move(give_all),
                   how);
}

}  // namespace cairn::kv
