// What lets old segments go: log starts that became durable, copies out of the oldest segment, and
// spares for the segments to come.
#include <algorithm>
#include <utility>

#include "wal/birth.h"
#include "wal/wal_impl.h"

namespace cairn::wal {
namespace {

/// A step copies as much as was appended since the last step, within these bounds, so that the
/// copies keep up with the writers.
constexpr std::uint64_t kCopyStepBytesMin = 1ull << 20, kCopyStepBytesMax = 16ull << 20;
/// A log shrinks only to a quarter or less, so that it does not shrink and grow by turns.
constexpr std::uint64_t kShrinkFactorMin = 4;
constexpr std::uint64_t kFirstRecordRoom = 1024;

/// `birth` bytes of each segment do not count as dead. They stand for the births of the new
/// segments that the copies would need.
bool is_mostly_dead(const SegmentMap& segments, std::uint32_t tail, std::uint64_t birth) {
  std::uint64_t live_bytes = 0, older_bytes = 0;
  for (const auto& [sequence, info] : segments) {
    live_bytes += info.live_bytes;
    if (sequence != tail) older_bytes += info.file_bytes - std::min(birth, info.file_bytes);
  }
  return segments.size() > 2 && live_bytes <= older_bytes / kShrinkFactorMin;
}

}  // namespace

void WalImpl::apply_when_durable(const Batch& batch) {
  for (const std::uint32_t segment : batch.unpinned) --segments_[segment].pins;
  for (const Batch::Trimmed& trimmed : batch.trimmed) {
    GroupLog& group = groups_[trimmed.group];
    if (group.resets != trimmed.resets) continue;  // those slots went with the reset
    while (group.base < trimmed.start && !group.slots.empty()) {
      --segments_[group.slots.front().segment].pins;
      group.slots.pop_front();
      ++group.base;
    }
  }
  retire_unpinned();
}

/// Oldest first, so that the chain of links never has a hole before what is needed. The newest
/// durable segment's checkpoint stands for hard states and configurations of all older ones.
void WalImpl::retire_unpinned() {
  while (segments_.begin()->first < durable_segment_ && segments_.begin()->second.pins == 0) {
    SegmentFilePtr file = std::move(segments_.begin()->second.file);
    file_bytes_ -= segments_.begin()->second.file_bytes;
    segments_.erase(segments_.begin());
    if (file->sequence <= abandoned_segment_) {
      disk_.post([store = store_, file = std::move(file)] {
        if (!store->abandoned()) store->remove_segment_durably(file->sequence);
      });
      continue;
    }
    // In a holder, emptied when it runs: the store then sees whether reads still share the file.
    auto holder = std::make_shared<SegmentFilePtr>(std::move(file));
    // By way of the disk executor: what was read there of this file has been read.
    disk_.post([store = store_, chores = &chores_, holder] {
      chores->post([store, holder] {
        if (!store->abandoned()) store->retire(std::move(*holder));
      });
    });
  }
}

void WalImpl::upkeep() {
  if (fenced_ || closed_ || stalled_) return;
  if (segments_.begin()->first >= durable_segment_) return;
  write_trims();
  copy_forward();
}

/// The oldest segment holds nothing that is needed but entries whose trimming is not yet on disk:
/// now it is worth a few bytes.
void WalImpl::write_trims() {
  const SegmentInfo& oldest = segments_.begin()->second;
  if (oldest.live_bytes != 0 || trim_batch_ > durable_batch_) return;
  bool wrote = false;
  for (auto& [id, group] : groups_) {
    if (group.base == group.start) continue;
    RecordHeader record;
    record.kind = RecordKind::kTrim;
    record.group = id;
    record.index = group.start;
    record.term = group.start_term;
    put(record, {});
    queue_.back()->trimmed.push_back({id, group.start, group.resets});
    wrote = true;
  }
  if (!wrote) return;
  trim_batch_ = queue_.back()->number;
  queue_.back()->wanted = true;
  kick();
}

/// Copying pays only while it frees more than it writes: when the oldest segment is mostly dead, or
/// when at least half of the allowance or of the whole log is. The last case holds only while the
/// log grows, because large entries may never fill half of their segments.
bool WalImpl::worth_copying(const SegmentInfo& oldest) const {
  if (oldest.live_bytes == 0 || oldest.copy_failed) return false;
  if (segments_.begin()->first < shrunk_segment_) return true;
  if (file_bytes_ <= options_.total_bytes_max) return false;
  std::uint64_t live = 0;
  for (const auto& [sequence, info] : segments_) live += info.live_bytes;
  if (live <= file_bytes_ / 2 && appended_since_copy_ != 0) return true;
  return live <= options_.total_bytes_max / 2 || oldest.live_bytes <= oldest.file_bytes / 4;
}

void WalImpl::copy_forward() {
  if (copy_.reading || copy_.batch > durable_batch_) return;
  const auto oldest = segments_.begin();
  if (!worth_copying(oldest->second)) return;
  if (copy_.segment != oldest->first) {
    copy_ = CopyJob{};
    copy_.segment = oldest->first;
  }
  auto items = next_to_copy();
  if (items.empty()) return;
  copy_.reading = true;
  start_read(items, [this, items](const Result<std::vector<LogEntry>>& entries) {
    on_copy_read(items, entries);
  });
}

/// The next live entries of the segment, from where the last step stopped.
std::vector<ReadItem> WalImpl::next_to_copy() {
  std::vector<ReadItem> items;
  std::uint64_t bytes = 0;
  const std::uint64_t bytes_max =
      std::clamp(std::exchange(appended_since_copy_, 0), kCopyStepBytesMin, kCopyStepBytesMax);
  auto at = groups_.lower_bound(copy_.group);
  for (; at != groups_.end(); ++at) {
    const auto& [id, group] = *at;
    std::uint64_t index = group.start + 1;
    if (id == copy_.group) index = std::max(index, copy_.index);
    for (; index <= group.last(); ++index) {
      copy_.group = id;
      copy_.index = index;
      if (bytes >= bytes_max) return items;
      const Slot& slot = group.slot(index);
      if (slot.segment != copy_.segment) continue;
      items.push_back(
          {segments_[slot.segment].file, slot.offset(), slot.length, id, index, slot.term});
      bytes += slot.bytes();
    }
  }
  copy_.group = 0;  // once round: what was cut and written anew meanwhile is elsewhere
  copy_.index = 0;
  return items;
}

void WalImpl::on_copy_read(const std::vector<ReadItem>& items,
                           const Result<std::vector<LogEntry>>& entries) {
  copy_.reading = false;
  const std::uint32_t from = copy_.segment;
  const auto segment = segments_.find(from);
  if (fenced_ || closed_ || segment == segments_.end()) return;
  if (!entries) {
    segment->second.copy_failed = true;  // whoever reads the entry learns why
    return;
  }
  bool wrote = false;
  for (std::size_t i = 0; i < items.size(); ++i) {
    GroupLog& group = groups_[items[i].group];
    const std::uint64_t index = items[i].index;
    const auto still_there = [&] {
      return group.holds(index) && group.slot(index).segment == from &&
             group.slot(index).offset() == items[i].offset;
    };
    if (!still_there()) continue;
    const LogEntry& entry = (*entries)[i];
    RecordHeader record;
    record.kind = RecordKind::kCopiedEntry;
    record.group = items[i].group;
    record.index = index;
    record.term = entry.term;
    record.entry_kind = entry.kind;
    const Slot copy = put(record, entry.data);
    drop_slot(*queue_.back(), group, index);
    group.slot(index) = copy;
    group.live_bytes += copy.bytes();
    SegmentInfo& info = segments_[copy.segment];
    ++info.pins;
    info.live_bytes += copy.bytes();
    wrote = true;
  }
  if (!wrote) return;
  copy_.batch = queue_.back()->number;
  queue_.back()->wanted = true;
  kick();
}

void WalImpl::keep_extra_spares(unsigned count) {
  const bool fewer = store_->keep_extra_spares(count) > count;
  if (!fewer || fenced_ || closed_) return;
  chores_.post([store = store_] {
    if (!store->abandoned()) store->remove_surplus_spares();
  });
}

std::uint64_t WalImpl::all_live_bytes() const {
  std::uint64_t live = 0;
  for (const auto& [sequence, info] : segments_) live += info.live_bytes;
  return live;
}

/// A few entries of an idle group in the oldest segment keep all later ones, however dead. The
/// copies must fit the tail, because a segment that cannot be made would stall the log.
void WalImpl::release_dead_segments() {
  if (!is_mostly_dead(segments_, tail_.segment, /*birth=*/0)) return;
  std::uint64_t end = tail_.offset + kFirstRecordRoom;
  for (const auto& [sequence, info] : segments_) {
    shrunk_segment_ = std::max(shrunk_segment_, sequence);
    end += info.live_bytes;
    if (end > tail_.file_bytes) break;
  }
  upkeep();
}

void WalImpl::shrink() {
  if (preparing_spare_ || fenced_ || closed_ || !queue_.empty() || groups_.empty()) return;
  const std::uint64_t live = all_live_bytes();
  const std::uint64_t bytes = store_->segment_bytes_for(live);
  // An entry that fits no segment gets a larger one, and so would its copy.
  const auto tail = segments_.find(tail_.segment);
  const bool is_tail_needed =
      tail != segments_.end() && tail->second.live_bytes > tail_.file_bytes / 2;
  // Every segment has room for a birth, which is large if there are many groups.
  const std::uint64_t birth = birth_bytes(groups_);
  if (is_tail_needed || std::max(bytes, birth) > tail_.file_bytes / kShrinkFactorMin) {
    if (!is_mostly_dead(segments_, tail_.segment, birth)) return;
    shrunk_segment_ = tail_.segment;
    return upkeep();
  }
  preparing_spare_ = true;
  chores_.post([store = store_, bytes, home = &home_, alive = Weak(alive_)] {
    if (store->abandoned()) return;
    const bool has_spare = store->shrink_to(bytes);
    home->post([alive, has_spare] {
      WalImpl* const self = living(alive);
      if (self == nullptr) return;
      self->preparing_spare_ = false;
      if (has_spare) self->begin_smaller_segment();
    });
  });
}

void WalImpl::begin_smaller_segment() {
  if (fenced_ || closed_ || !queue_.empty()) return;
  appended_since_copy_ = 0;  // Earlier writes are no reason to grow again.
  leave_tail_segment();
  shrunk_segment_ = tail_.segment;
}

void WalImpl::leave_tail_segment() {
  begin_segment(kFirstRecordRoom);
  // As in every other segment a batch follows the birth. This record changes nothing.
  if (const auto any = groups_.begin(); any != groups_.end())
    set_hard_state(any->first, LogHardState(any->second.hard_state));
  else
    set_hard_state(0, {});
  queue_.back()->wanted = true;
  kick();
}

void WalImpl::abandon_segments(std::uint64_t sequence) {
  abandoned_segment_ = static_cast<std::uint32_t>(
      std::clamp<std::uint64_t>(sequence, abandoned_segment_, tail_.segment));
}

std::uint64_t WalImpl::last_abandoned(GroupId group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return 0;
  const GroupLog& log = found->second;
  for (std::uint64_t index = log.last(); index > log.start; --index)
    if (log.slot(index).segment <= abandoned_segment_) return index;
  return 0;
}

Evacuation WalImpl::evacuate() {
  if (abandoned_segment_ == tail_.segment && !fenced_ && !closed_) leave_tail_segment();
  retire_unpinned();
  auto& [sequence, oldest] = *segments_.begin();
  if (sequence > abandoned_segment_) return Evacuation::kDone;
  shrunk_segment_ = std::max(shrunk_segment_, abandoned_segment_ + 1);
  if (std::exchange(stalled_, false)) {
    kick();
    return Evacuation::kLacksRoom;
  }
  const bool has_failed = std::exchange(oldest.copy_failed, false) && oldest.live_bytes != 0;
  // A batch that nobody has committed may supersede the last entries of the segment.
  if (!queue_.empty()) queue_.back()->wanted = true;
  kick();
  upkeep();
  return has_failed ? Evacuation::kUnreadable : Evacuation::kUnderWay;
}

void WalImpl::want_spare() {
  if (preparing_spare_ || fenced_ || closed_ || options_.spare_segments == 0) return;
  store_->holds(all_live_bytes(), appended_since_copy_);
  preparing_spare_ = true;
  chores_.post([store = store_, home = &home_, alive = Weak(alive_)] {
    if (store->abandoned()) return;
    const bool more = store->prepare_spare_step();
    home->post([alive, more] {
      if (WalImpl* const self = living(alive)) self->spare_grew(more);
    });
  });
}

void WalImpl::spare_grew(bool more) {
  const auto go_on = [alive = Weak(alive_), more] {
    WalImpl* const self = living(alive);
    if (self == nullptr) return;
    self->preparing_spare_ = false;
    if (more) self->want_spare();
  };
  if (more && options_.after_rest)
    options_.after_rest(go_on);
  else
    go_on();
}

}  // namespace cairn::wal
