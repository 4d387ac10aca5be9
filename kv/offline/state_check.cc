#include "kv/offline/state_check.h"

#include <cstddef>
#include <functional>
#include <utility>

#include "kv/engine/core/state_hash.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kReturnedKeysMax = 1000;

boost::system::result<StateBuckets> difference_of_hashes(const StateView& state) {
  constexpr std::size_t kCountedBytes = 4u << 20;
  StateView::Count count{.buckets = state.buckets()};
  do {
    if (auto counted = state.count(count, kCountedBytes); !counted) return counted.error();
  } while (!count.after.empty());
  return count.buckets;
}

boost::system::result<void> visit_items(const StateView& state,
                                        const std::function<void(const StateEntry&)>& visit) {
  for (StateView::Range range;;) {
    auto page = state.page(range);
    if (!page) return page.error();
    for (const StateEntry& entry : page->entries) visit(entry);
    if (!page->more) return {};
    range.after = std::move(page->last_key);
  }
}

}  // namespace

/// Each bucket of the state hash is the XOR of its items' hashes (`word`). So an item whose hash
/// equals its bucket's difference is missing from the recorded hash.
boost::system::result<StateCheck> check_state(const StateView& state,
                                              const StateCheckOptions& options) {
  auto difference = options.has_recorded_hash ? difference_of_hashes(state) : StateBuckets{};
  if (!difference) return difference.error();
  StateCheck check{.hash_differs = *difference != StateBuckets{}};
  const auto bucket_of = [&difference](const StateEntry& item) -> std::uint64_t& {
    return (*difference)[StateHash::bucket_of(StateHash::key_hash(item.key))];
  };
  const auto note_returned = [&](const StateEntry& item) {
    if (options.has_recorded_hash) bucket_of(item) ^= item.word;
    if (check.returned_count++ < kReturnedKeysMax) check.returned_keys.push_back(item.key);
  };
  boost::system::result<void> visited;
  if (options.reads_values)
    visited = visit_items(state, [&](const StateEntry& item) {
      const auto record = state.record(item.key);
      if (!record && record.error() == EngineError::kCorrupt) note_returned(item);
    });
  if (visited && *difference != StateBuckets{})
    visited = visit_items(state, [&](const StateEntry& item) {
      if (bucket_of(item) == item.word) note_returned(item);
    });
  if (!visited) return visited.error();
  check.is_explained = *difference == StateBuckets{};
  return check;
}

}  // namespace cairn::kv
