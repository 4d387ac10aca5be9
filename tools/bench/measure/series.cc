#include "tools/bench/measure/series.h"

#include <algorithm>

namespace cairn::tools::bench {
namespace {

void add(Series::Slot& to, const Series::Slot& from) {
  to.operations += from.operations;
  to.errors += from.errors;
  to.writes += from.writes;
  to.latency.merge(from.latency);
}

void add(std::vector<Series::Slot>& to, const std::vector<Series::Slot>& from) {
  if (to.size() < from.size()) to.resize(from.size());
  for (std::size_t i = 0; i < from.size(); ++i) add(to[i], from[i]);
}

std::uint64_t not_negative(std::int64_t n) {
  return n < 0 ? 0 : static_cast<std::uint64_t>(n);
}

}  // namespace

Series::Slot& Series::slot_of(std::chrono::nanoseconds since_start) {
  const std::uint64_t at = not_negative(since_start.count());
  const auto index = [&] { return at / not_negative(std::chrono::nanoseconds(width_).count()); };
  while (index() >= kSlotsMax) widen();
  if (index() >= slots_.size()) slots_.resize(index() + 1);
  return slots_[index()];
}

Series::Slot* Series::fine_slot_of(std::chrono::nanoseconds since_start) {
  if (!is_short_) return nullptr;
  const std::uint64_t index = not_negative(since_start / kFineWidth);
  if (index >= kFineSlotsMax) {
    drop_fine_slots();
    return nullptr;
  }
  if (index >= fine_slots_.size()) fine_slots_.resize(index + 1);
  return &fine_slots_[index];
}

void Series::drop_fine_slots() {
  is_short_ = false;
  fine_slots_ = std::vector<Slot>();
}

void Series::widen() {
  width_ *= 2;
  for (std::size_t i = 0; i < slots_.size(); ++i) {
    if (i % 2 == 0) {
      if (i != 0) slots_[i / 2] = std::move(slots_[i]);
    } else {
      add(slots_[i / 2], slots_[i]);
    }
  }
  slots_.resize((slots_.size() + 1) / 2);
}

void Series::succeeded(std::chrono::nanoseconds since_start, std::uint64_t latency, bool write) {
  for (Slot* const slot : {&slot_of(since_start), fine_slot_of(since_start)}) {
    if (slot == nullptr) continue;
    ++slot->operations;
    if (write) ++slot->writes;
    slot->latency.record(latency);
  }
}

void Series::failed(std::chrono::nanoseconds since_start) {
  for (Slot* const slot : {&slot_of(since_start), fine_slot_of(since_start)}) {
    if (slot == nullptr) continue;
    ++slot->operations;
    ++slot->errors;
  }
}

void Series::merge(const Series& other) {
  Series theirs = other;
  while (width_ < theirs.width_) widen();
  while (theirs.width_ < width_) theirs.widen();
  add(slots_, theirs.slots_);
  is_short_&& theirs.is_short_ ? add(fine_slots_, theirs.fine_slots_) : drop_fine_slots();
}

void WriteTimes::acknowledged(std::chrono::nanoseconds since_start) {
  const std::uint64_t now = not_negative(since_start.count()) / 1'000'000;
  std::uint64_t before = shared_->last.load(std::memory_order_relaxed);
  do {
    if (now <= before) return;
  } while (!shared_->last.compare_exchange_weak(before, now));
  const std::uint64_t gap = (now - before) << 32 | (before & UINT32_MAX);
  std::uint64_t longest = shared_->longest.load();
  while (gap >> 32 > longest >> 32 && !shared_->longest.compare_exchange_weak(longest, gap))
    continue;
}

WriteTimes::Gap WriteTimes::longest_gap(std::chrono::milliseconds end) const {
  using std::chrono::milliseconds;
  const std::uint64_t longest = shared_->longest.load();
  const Gap closed{milliseconds(longest & UINT32_MAX), milliseconds(longest >> 32)};
  const milliseconds last(shared_->last.load());
  return end - last > closed.length ? Gap{last, end - last} : closed;
}

}  // namespace cairn::tools::bench
