#include "kv/engine/storage/garbage/dead_ranges.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <iterator>
#include <utility>

namespace cairn::kv {
namespace {

using DeletedRuns = std::vector<DeletedRun>;

constexpr std::size_t kDeletedRunsMax = 256;
/// A run of deleted keys is forgotten once puts have split it more than this many times.
constexpr unsigned kRunSplitsMax = 8;

template <class Runs>
auto first_run_ending_after(Runs& runs, std::string_view key) {
  return std::partition_point(runs.begin(), runs.end(), [key](const DeletedRun& run) {
    return key.compare(run.keys.end) >= 0;
  });
}

/// If there are too many runs, forgets the run split most often, and among those the oldest.
void limit_runs(DeletedRuns& runs) {
  if (runs.size() <= kDeletedRunsMax) return;
  runs.erase(std::min_element(runs.begin(), runs.end(), [](const auto& a, const auto& b) {
    return a.splits != b.splits ? a.splits > b.splits : a.flushes < b.flushes;
  }));
}

/// Splits the run that contains `key`. There must be such a run.
void split_run_at(DeletedRuns& runs, std::string_view key) {
  auto place = first_run_ending_after(runs, key);
  DeletedRun lower = std::move(*place);
  place = runs.erase(place);
  if (++lower.splits > kRunSplitsMax) return;
  DeletedRun upper = lower;
  lower.keys.end = key;
  upper.keys.start = key_after(key);
  if (!upper.keys.empty()) place = runs.insert(place, std::move(upper));
  if (!lower.keys.empty()) runs.insert(place, std::move(lower));
  limit_runs(runs);
}

void add_run(DeletedRuns& runs, DeletedRun run) {
  auto place = first_run_ending_after(runs, run.keys.start);
  for (; place != runs.end() && place->keys.start < run.keys.end; place = runs.erase(place)) {
    run.keys.start = std::min(run.keys.start, place->keys.start);
    run.keys.end = std::max(run.keys.end, place->keys.end);
  }
  runs.insert(place, std::move(run));
  limit_runs(runs);
}

}  // namespace

TableGaps union_of_gaps(TableGaps gaps, const TableGaps& more) {
  gaps.insert(gaps.end(), more.begin(), more.end());
  std::sort(gaps.begin(), gaps.end(),
            [](const TableGap& a, const TableGap& b) { return a.below < b.below; });
  TableGaps joined;
  for (TableGap& gap : gaps) {
    if (joined.empty() || !joined.back().ends_after(gap.below))
      joined.push_back(std::move(gap));
    else if (!joined.back().above.empty() && gap.ends_after(joined.back().above))
      joined.back().above = std::move(gap.above);
  }
  return joined;
}

const TableGap* gap_above(const TableGaps& gaps, std::string_view key) {
  const auto later = std::partition_point(gaps.begin(), gaps.end(),
                                          [key](const TableGap& gap) { return gap.below <= key; });
  return later != gaps.begin() && std::prev(later)->ends_after(key) ? &*std::prev(later) : nullptr;
}

const TableGap* gap_below(const TableGaps& gaps, std::string_view bound) {
  const auto later = std::partition_point(gaps.begin(), gaps.end(), [bound](const TableGap& gap) {
    return bound.empty() || gap.below < bound;
  });
  if (later == gaps.begin()) return nullptr;
  const TableGap& gap = *std::prev(later);
  return gap.above.empty() || (!bound.empty() && bound <= gap.above) ? &gap : nullptr;
}

const DeletedRun* DeadRanges::run_around(std::string_view key) const {
  const auto found = first_run_ending_after(runs, key);
  return found != runs.end() && found->keys.start <= key ? &*found : nullptr;
}

std::shared_ptr<const DeadRanges> DeadRangeIndex::current() const {
  const std::lock_guard lock(mutex_);
  return current_;
}

DeadRangeIndex::Writing::Writing(DeadRangeIndex& index, const RecordBatch& batch) : index_(index) {
  const std::lock_guard lock(index_.mutex_);
  if (index_.claim_ || !index_.current_->runs.empty()) index_.see_puts(batch);
  index_.writing_ = &batch;
}

DeadRangeIndex::Writing::~Writing() {
  const std::lock_guard lock(index_.mutex_);
  index_.writing_ = nullptr;
}

void DeadRangeIndex::see_puts(const RecordBatch& batch) {
  std::shared_ptr<DeadRanges> changed;
  for (std::size_t i = 0; i < batch.size(); ++i) {
    if (batch[i].removes) continue;
    const std::string_view key = batch[i].key;
    if (claim_ && claim_->contains(key)) claim_->end = key;
    if ((changed ? *changed : *current_).run_around(key) == nullptr) continue;
    if (!changed) changed = std::make_shared<DeadRanges>(*current_);
    split_run_at(changed->runs, key);
  }
  if (changed) current_ = std::move(changed);
}

bool DeadRangeIndex::claim(const KeyRange& keys) {
  const std::lock_guard lock(mutex_);
  if (claim_) return false;
  claim_ = keys;
  if (writing_ != nullptr) see_puts(*writing_);
  return true;
}

void DeadRangeIndex::end_claim(std::optional<KeyRange> absent) {
  const std::lock_guard lock(mutex_);
  const std::optional<KeyRange> claimed = std::exchange(claim_, std::nullopt);
  if (!absent || !claimed) return;
  absent->end = std::min(absent->end, claimed->end);
  if (absent->end <= absent->start) return;
  auto changed = std::make_shared<DeadRanges>(*current_);
  add_run(changed->runs, {std::move(*absent), flushes_});
  current_ = std::move(changed);
}

void DeadRangeIndex::set_gaps(TableGaps gaps) {
  const std::lock_guard lock(mutex_);
  if (gaps.empty() && current_->gaps.empty()) return;
  current_ = std::make_shared<const DeadRanges>(
      DeadRanges{std::move(gaps), current_->runs, current_->era});
}

std::weak_ptr<const std::uint64_t> DeadRangeIndex::begin_era(std::uint64_t batches) {
  const std::lock_guard lock(mutex_);
  auto changed = std::make_shared<DeadRanges>(*current_);
  std::weak_ptr<const std::uint64_t> ended =
      std::exchange(changed->era, std::make_shared<const std::uint64_t>(batches));
  // Forget a run after two flushes, by when both memtables that held its deletions are flushed.
  ++flushes_;
  std::erase_if(changed->runs, [this](const auto& run)
                                   CAIRN_REQUIRES(mutex_) { return run.flushes + 2 <= flushes_; });
  current_ = std::move(changed);
  return ended;
}

}  // namespace cairn::kv
