#include "kv/node/repair/state_count.h"

#include <algorithm>

#include "kv/engine/core/keyspace.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {
namespace {

/// The bytes hashed in one step. The step may have to skip many more.
constexpr std::size_t kCountBytes = 32 << 10;
/// A view keeps its write buffers in memory after their flush. So once this much has been written
/// beside the view of a slice, its steps hash kHurriedCountBytes.
constexpr std::uint64_t kHurriesAfterBytes = 1u << 20, kHurriedCountBytes = 4u << 20;
constexpr std::uint64_t kCountSlices = 256, kCountSliceBytesMin = 1u << 20;
/// An open view may keep garbage on the disk up to 1/kKeptGarbageShare of the database's size.
constexpr std::uint64_t kKeptGarbageShare = 16, kKeptGarbageBytesMin = 1u << 20;
/// The estimated bytes of table data that one log entry overwrites.
constexpr std::uint64_t kGarbagePerEntry = 128;
/// No view outlasts writes of the database's size, or of this much if that is more.
constexpr std::uint64_t kOutlastedBytesMin = 64u << 20;

}  // namespace

void StateCount::step() {
  if (next_ == Next::kRead) return view_ ? read() : begin();
  const StateBuckets changes =
      engine_->track_items(group_, sum_.until.empty() ? "" : sum_.until.substr(1));
  if (slices_++ != 0)
    for (std::size_t i = 0; i < changes.size(); ++i) sum_.buckets[i] ^= changes[i];
  const bool is_same = take_view() && generation_prefix(group_, view_->generation()) == prefix_;
  next_ = is_same ? Next::kRead : Next::kFailed;
}

bool StateCount::take_view() {
  at_view_ = engine_->metrics();
  auto taken = engine_->state_view(group_);
  view_ = taken ? std::move(*taken) : nullptr;
  return taken.has_value();
}

void StateCount::begin() {
  if (!take_view()) {
    next_ = Next::kFailed;
    return;
  }
  prefix_ = generation_prefix(group_, view_->generation());
  group_bytes_ = engine_->database().table_bytes(prefix_);
  all_bytes_ = engine_->database().table_bytes(prefix_.substr(0, 1)) + at_view_.value_files.bytes;
  choose_slice();
  if (sum_.until.empty()) return read();
  next_ = Next::kTakeView;
}

/// Chooses the next key range to hash. After twice the planned number of slices, it takes all the
/// rest, so that the scan ends even if keys are added ahead of it faster than it reads.
void StateCount::choose_slice() {
  sum_.after = std::exchange(sum_.until, {});
  if (slices_ >= 2 * kCountSlices || group_bytes_ <= kCountSliceBytesMin) return;
  const std::string from = prefix_ + sum_.after;
  const auto end = engine_->database().end_of_tables(
      from, std::max(group_bytes_ / kCountSlices, kCountSliceBytesMin));
  if (end && *end > from && end->starts_with(prefix_ + static_cast<char>(Space::kCurrent)))
    sum_.until = end->substr(prefix_.size());
}

void StateCount::read() {
  const bool hurries = slices_ != 0 && engine_->metrics().written_bytes - at_view_.written_bytes >
                                           kHurriesAfterBytes;
  if (!view_->count(sum_, hurries ? kHurriedCountBytes : kCountBytes)) {
    next_ = Next::kFailed;
  } else if (!sum_.after.empty()) {
    return;
  } else if (!sum_.until.empty()) {
    view_.reset();
    choose_slice();
    next_ = Next::kTakeView;
  } else if (std::exchange(slices_, 0) != 0 && difference() != StateBuckets{}) {
    sum_.buckets = {};  // Confirm the mismatch: hash the last view again from its first key.
  } else {
    next_ = Next::kDone;
  }
}

StateBuckets StateCount::difference() const {
  StateBuckets by = view_->buckets();
  for (std::size_t i = 0; i < by.size(); ++i) by[i] ^= sum_.buckets[i];
  return by;
}

bool StateCount::is_over_limit() const {
  return view_ && engine_->metrics().written_bytes - at_view_.written_bytes >
                      std::max(all_bytes_, kOutlastedBytesMin);
}

bool StateCount::is_costly(std::uint64_t entries_min) const {
  if (!view_ || next_ != Next::kRead) return false;
  const EngineMetrics now = engine_->metrics();
  const std::uint64_t kept_max = std::max(all_bytes_ / kKeptGarbageShare, kKeptGarbageBytesMin);
  const std::uint64_t entries_max =
      std::max(entries_min, all_bytes_ / kKeptGarbageShare / kGarbagePerEntry);
  const GarbageMetrics& then = at_view_.garbage;
  // A view also keeps data whose deletion was unflushed. Ignore that for a slice, which is brief.
  const std::uint64_t unflushed = slices_ == 0 ? then.unflushed_bytes : 0;
  const std::uint64_t reclaimable = then.deleted_bytes - std::min(then.deleted_bytes, unflushed);
  return now.applied_entries > at_view_.applied_entries + entries_max ||
         now.garbage.deleted_bytes > reclaimable + kept_max ||
         now.value_files.retired_bytes > kept_max;
}

}  // namespace cairn::kv
