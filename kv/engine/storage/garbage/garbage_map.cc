#include "kv/engine/storage/garbage/garbage_map.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <utility>

namespace cairn::kv {
namespace {

constexpr std::size_t kGarbageSamplesMax = 4096;
constexpr std::size_t kDeadRangesMax = 256;
/// The size of a range that is compacted in one step. It is small because flushes wait meanwhile.
constexpr std::uint64_t kGarbageStepBytes = 16u << 20;
/// A range is compacted if at least one byte in this many is garbage, which bounds extra writes.
constexpr std::uint64_t kGarbageShare = 4;
/// Garbage is noted by its uncompressed size, which may be this many times its size in the tables.
constexpr std::uint64_t kCompressionMax = 16;

}  // namespace

void GarbageMap::add_sample(std::string_view key, std::uint64_t batch) {
  const std::uint64_t bytes = std::exchange(unsampled_bytes_, 0);
  const std::lock_guard lock(mutex_);
  Sample& sample = samples_[std::string(key)];
  sample = {sample.bytes + bytes, batch};
  bytes_ += bytes;
  unflushed_bytes_ += bytes;
  noted_bytes_ += bytes;
  if (samples_.size() > kGarbageSamplesMax) thin_out();
}

/// Merges neighbouring samples whose sum is small, so that the samples keep similar weights.
void GarbageMap::thin_out() {
  const std::uint64_t light = 4 * bytes_ / samples_.size();
  for (auto sample = samples_.begin(); sample != samples_.end(); ++sample) {
    const auto next = std::next(sample);
    if (next == samples_.end() || sample->second.bytes + next->second.bytes > light) continue;
    sample->second = {sample->second.bytes + next->second.bytes,
                      std::max(sample->second.batch, next->second.batch)};
    samples_.erase(next);
  }
  recount();
}

void GarbageMap::recount() {
  std::uint64_t all = 0, unflushed = 0;
  for (const auto& [key, sample] : samples_) {
    all += sample.bytes;
    if (sample.batch > flushed_) unflushed += sample.bytes;
  }
  bytes_ = all;
  unflushed_bytes_ = unflushed;
}

void GarbageMap::note_dead_range(KeyRange keys, std::uint64_t bytes, std::uint64_t batch) {
  const std::lock_guard lock(mutex_);
  std::erase_if(dead_ranges_, [&keys](const DeadRange& known) {
    return keys.start <= known.keys.start && known.keys.end <= keys.end;
  });
  if (dead_ranges_.size() == kDeadRangesMax) dead_ranges_.erase(dead_ranges_.begin());
  dead_ranges_.push_back({std::move(keys), bytes, batch});
  exhausted_.reset();
}

void GarbageMap::flushed(std::uint64_t batch) {
  const std::lock_guard lock(mutex_);
  flushed_ = batch;
  recount();
}

bool GarbageMap::may_have_work(const Terms& terms) const {
  const std::lock_guard lock(mutex_);
  return exhausted_ != terms && (!dead_ranges_.empty() || bytes_ > unflushed_bytes_);
}

std::optional<KeyRange> GarbageMap::take(const Terms& terms, const Tables& tables) {
  std::optional<KeyRange> keys = take_dead_range(terms, tables);
  if (!keys) keys = take_samples(terms, tables);
  if (keys) {
    forget_samples(*keys, terms.batch);
  } else {
    const std::lock_guard lock(mutex_);
    exhausted_ = terms;
  }
  return keys;
}

/// Takes the next range of deleted keys to compact. It measures the tables without the mutex,
/// because that may read files and the apply thread must not wait for it.
std::optional<KeyRange> GarbageMap::take_dead_range(const Terms& terms, const Tables& tables) {
  std::vector<DeadRange> candidates;
  {
    const std::lock_guard lock(mutex_);
    candidates.swap(dead_ranges_);
  }
  std::optional<KeyRange> taken;
  std::vector<DeadRange> left;
  for (DeadRange& range : candidates) {
    if (!taken && range.batch <= terms.batch) {
      const std::uint64_t bytes = tables.bytes_in(range.keys);
      const bool refilled = bytes > range.bytes * kGarbageShare + kGarbageStepBytes;
      if (bytes < kSampleBytes || refilled) continue;
      if (bytes >= terms.bytes_min) {
        taken = range.keys;
        const auto end = tables.end_of(range.keys.start, kGarbageStepBytes);
        if (!end || *end <= range.keys.start || *end >= range.keys.end) continue;
        range.keys.start = taken->end = *end;
      }
    }
    left.push_back(std::move(range));
  }
  const std::lock_guard lock(mutex_);
  left.resize(std::min(left.size(), kDeadRangesMax - dead_ranges_.size()));
  dead_ranges_.insert(dead_ranges_.begin(), left.begin(), left.end());
  return taken;
}

std::optional<KeyRange> GarbageMap::take_samples(const Terms& terms, const Tables& tables) {
  std::vector<std::pair<std::string, std::uint64_t>> ready;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [key, sample] : samples_)
      if (sample.batch <= terms.batch) ready.emplace_back(key, sample.bytes);
  }
  for (auto first = ready.begin(); first != ready.end();) {
    const auto end = std::partition_point(std::next(first), ready.end(), [&](const auto& sample) {
      return tables.bytes_in({first->first, sample.first}) <= kGarbageStepBytes;
    });
    KeyRange keys{first->first, key_after(std::prev(end)->first)};
    std::uint64_t garbage = 0;
    for (; first != end; ++first) garbage += first->second;
    const std::uint64_t stored = tables.bytes_in(keys);
    if (garbage < terms.bytes_min || garbage * kGarbageShare < stored) continue;
    if (stored * kCompressionMax >= terms.bytes_min) return keys;
    forget_samples(keys, terms.batch);  // The garbage never reached the tables, or has left them.
  }
  return std::nullopt;
}

void GarbageMap::forget_samples(const KeyRange& keys, std::uint64_t batch) {
  const std::lock_guard lock(mutex_);
  std::erase_if(samples_, [&](const auto& sample) {
    return sample.second.batch <= batch && keys.contains(sample.first);
  });
  recount();
}

}  // namespace cairn::kv
