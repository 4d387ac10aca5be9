#include "kv/node/watch/event_log.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "kv/node/replica/routing/routes.h"
#include "kv/node/watch/change_record.h"
#include "wal/shortage.h"

namespace cairn::kv {
namespace {

/// The log is split into about this many files, because it is dropped file by file.
constexpr std::uint64_t kEventFiles = 16;
constexpr std::uint64_t kEventBlockBytesMin = 256;
constexpr std::uint64_t kEventBlockBytesMax = 64u << 10;
/// The size of one write (run). It is small, so that its sync does not delay the write-ahead log's.
constexpr std::uint64_t kEventRunBytes = 1u << 20;
constexpr std::uint64_t kEventRunsAtOnce = 4;
constexpr std::uint64_t kUnwrittenEventBytesMax = 64u << 20;
constexpr std::size_t kBytesBetweenMarks = 1024;
constexpr std::size_t kUnsettledBytesKept = 128u << 10;
/// An open block is sealed this many times per retention window, so that its changes expire too.
constexpr int kSealsPerWindow = 8;
/// Expired blocks are summarised at most this many times per retention window, to limit writes.
constexpr int kSummariesPerWindow = 16;

/// Above so many unwritten bytes, settled() waits for I/O. A log with little memory waits sooner.
std::uint64_t unwritten_bytes_max(const EventLog::Limits& limits) {
  constexpr std::uint64_t kAmpleMemoryBytes = 8u << 20;
  if (limits.memory_bytes >= kAmpleMemoryBytes) return kUnwrittenEventBytesMax;
  return std::max(2 * limits.memory_bytes, kEventRunsAtOnce * kEventRunBytes);
}

/// Lowers `lowest` to `revision`. A `lowest` of 0 stands for none.
void lower_to(Revision& lowest, Revision revision) {
  if (lowest == 0 || revision < lowest) lowest = revision;
}

std::string_view changes_behind(std::string_view changes, Revision position) {
  ChangeView change;
  for (auto rest = changes; take_change(rest, change) && change.position() <= position;)
    changes = rest;
  return changes;
}

std::map<raft::GroupId, EventSummary> summaries_in(std::string_view bytes) {
  std::map<raft::GroupId, EventSummary> summaries;
  ByteReader in(bytes);
  while (in.ok() && !in.done()) summaries[in.le<std::uint32_t>()].read_from(in);
  if (!in.ok()) summaries.clear();
  return summaries;
}

}  // namespace

EventLog::EventLog(wal::FileSystem& files, std::string directory, std::uint64_t cluster_id,
                   const Limits& limits, const Time& now)
    : limits_(limits),
      block_bytes_(
          std::clamp(limits.memory_bytes / kEventFiles, kEventBlockBytesMin, kEventBlockBytesMax)),
      keeps_summaries_(limits.keeps_summaries),
      files_(files, std::move(directory), cluster_id),
      room_(limits.file_bytes),
      wall_ms_(now.wall_ms) {
  for (const EventFiles::Found& found : files_.load()) {
    GroupEvents& events = events_of(found.head.group);
    BlockHead& next = events.open.head;
    next.floor = std::max(next.floor, found.head.floor);
    if (found.head.after < next.upto) continue;  // a duplicate, from a write that seemed to fail
    next.after = next.upto = found.head.upto;
    next.undecided_from = found.head.undecided_from;
    // The block's age counts from now, since the wall clock may be wrong at startup.
    blocks_.push_back({found.head, found.place, nullptr, {}, now.monotonic});
    events.sealed.push_back(&blocks_.back());
  }
  first_in_memory_ = first_unwritten_ = end();
  oldest_file_ = files_.empty() ? 0 : files_.oldest();
  metrics_.file_bytes = files_.bytes();
  metrics_.whole_file_bytes = files_.whole_bytes();
  summaries_ = std::make_shared<const Summaries>(
      summaries_in(keeps_summaries_ ? files_.load_whole(EventFiles::kSummaries) : ""));
  former_replicas_ = decode_former_replicas(files_.load_whole(EventFiles::kFormerReplicas));
}

EventLog::GroupEvents& EventLog::events_of(raft::GroupId group) {
  GroupEvents& events = groups_[group];
  events.open.head.group = group;
  return events;
}

bool EventLog::wants_previous(raft::GroupId group, std::string_view key) {
  if (!any_previous_wanted_.load(std::memory_order_relaxed)) return false;
  const std::lock_guard lock(mutex_);
  const std::vector<KeyRange>& ranges = events_of(group).previous_wanted;
  return std::any_of(ranges.begin(), ranges.end(),
                     [key](const KeyRange& range) { return range.contains(key); });
}

void EventLog::note_previous_of(raft::GroupId group, std::vector<KeyRange> ranges) {
  const std::lock_guard lock(mutex_);
  events_of(group).previous_wanted = std::move(ranges);
  any_previous_wanted_ = std::any_of(groups_.begin(), groups_.end(), [](const auto& one) {
    return !one.second.previous_wanted.empty();
  });
}

void EventLog::changed(raft::GroupId group, const ChangeView& change) {
  if (group == kMetadataGroup) return;
  if (group >= unsettled_.size()) unsettled_.resize(group + 1);
  Unsettled& unsettled = unsettled_[group];
  if (unsettled.changes.empty()) unsettled.reserve(unsettled.last_bytes * 17 / 16);
  append_change(unsettled.changes, change);
  unsettled.capacity = grown_capacity(unsettled.capacity, unsettled.changes.size());
  if (change.late_at != 0) lower_to(unsettled.late_from, change.revision);
}

void EventLog::settled(raft::GroupId group, Revision after, Revision upto,
                       Revision undecided_from) {
  if (group == kMetadataGroup || upto <= after) return;
  if (group >= unsettled_.size()) unsettled_.resize(group + 1);
  std::string& changes = unsettled_[group].changes;
  const Revision late_from = std::exchange(unsettled_[group].late_from, 0);
  unsettled_[group].last_bytes = changes.size();
  std::unique_lock lock(mutex_);
  // This batch does not count, so that whoever has asked is_behind() never waits for the disk.
  const bool behind = unwritten_bytes_ > unwritten_bytes_max(limits_);
  GroupEvents& events = events_of(group);
  const Revision known = events.open.head.upto;
  if (after > known) {
    seal(events);
    events.open.head.after = events.open.head.upto = after;
  }
  if (upto > known) {
    std::string_view fresh = after < known ? changes_behind(changes, known) : changes;
    if (events.open.head.size > 0 && events.open.head.size + fresh.size() > block_bytes_)
      seal(events);
    events.open.head.undecided_from = undecided_from;
    // A batch that fills a block becomes that block without a copy, unless that wastes memory.
    if (after >= known && fresh.size() >= std::max(block_bytes_, unsettled_[group].capacity / 2)) {
      events.open.bytes = std::make_shared<std::string>(std::exchange(changes, {}));
      events.open.capacity = std::exchange(unsettled_[group].capacity, 0);
      events.open.head.size = static_cast<std::uint32_t>(std::exchange(fresh, {}).size());
    }
    add(events, fresh, upto, late_from);
  }
  lock.unlock();
  unsettled_[group].clear(kUnsettledBytesKept);
  if (behind) write_files();
}

bool EventLog::is_behind() const {
  const std::lock_guard lock(mutex_);
  return unwritten_bytes_ > unwritten_bytes_max(limits_) / 2;
}

void EventLog::add(GroupEvents& events, std::string_view changes, Revision upto,
                   Revision late_from) {
  Block& open = events.open;
  if (late_from != 0) lower_to(open.head.late_from, late_from);
  const std::size_t size = open.head.size + changes.size();
  if (open.bytes == nullptr || size > open.capacity) {
    // Grow into a new string: readers may still use the old bytes, so those must not move.
    const std::size_t usual = events.sealed.empty() ? 0 : events.sealed.back()->head.size;
    auto grown = std::make_shared<std::string>();
    open.capacity = std::max(size, std::min(block_bytes_, 4 * std::max(size, usual)));
    grown->reserve(open.capacity);
    if (open.bytes != nullptr) grown->append(*open.bytes);
    open.bytes = std::move(grown);
  }
  if (!changes.empty() &&
      open.head.size >= (open.marks.empty() ? 0 : open.marks.back().offset) + kBytesBetweenMarks)
    open.marks.push_back({open.head.upto, open.head.size});
  open.bytes->append(changes);
  open.head.size = static_cast<std::uint32_t>(size);
  open.head.upto = upto;
  if (size >= block_bytes_) seal(events);
}

void EventLog::seal(GroupEvents& events) {
  if (events.open.bytes == nullptr) return;
  Block& block = blocks_.emplace_back(std::exchange(events.open, {}));
  block.since.reset();
  events.sealed.push_back(&block);
  events.open.head = {block.head.group, 0, block.head.upto,          block.head.upto,
                      block.head.floor, 0, block.head.undecided_from};
  unwritten_bytes_ += block.head.size;
  metrics_.memory_bytes += block.capacity;
  grown_.store(true, std::memory_order_relaxed);
}

void EventLog::distrust(raft::GroupId group) {
  const std::lock_guard lock(mutex_);
  GroupEvents& events = events_of(group);
  BlockHead& head = events.open.head;
  if (head.floor == head.upto) return;
  head.floor = head.upto;
  add(events, {}, head.upto);  // Start a block, even if empty, to persist `head.floor`.
}

std::optional<EventLog::Slice> EventLog::find(raft::GroupId group, Revision position) const {
  const std::lock_guard lock(mutex_);
  const auto known = groups_.find(group);
  if (known == groups_.end()) return std::nullopt;
  const GroupEvents& events = known->second;
  const Block* block = &events.open;
  if (position < block->head.floor || position >= block->head.upto) return std::nullopt;
  if (position < block->head.after) {
    const auto at = std::partition_point(events.sealed.begin(), events.sealed.end(),
                                         [&](const Block* b) { return b->head.upto <= position; });
    if (at == events.sealed.end()) return std::nullopt;
    block = *at;
  }
  if (position < block->head.after || !block->readable()) return std::nullopt;
  Slice slice{block->head, block->place, block->bytes, {}};
  if (block->bytes == nullptr) return slice;
  const auto mark = std::partition_point(block->marks.begin(), block->marks.end(),
                                         [&](const Mark& m) { return m.position <= position; });
  slice.bytes = *block->bytes;
  if (mark != block->marks.begin()) slice.bytes.remove_prefix(std::prev(mark)->offset);
  return slice;
}

wal::Result<void> EventLog::load(Slice& slice) {
  auto bytes = files_to_read().read(slice.place, slice.head.size);
  if (bytes) {
    slice.owner = std::make_shared<const std::string>(std::move(*bytes));
    slice.bytes = *slice.owner;
    return {};
  }
  if (wal::is_shortage(bytes.error())) return bytes.error();
  const std::lock_guard lock(mutex_);
  // Mark the block as lost. No block matches if its file was removed by normal expiry.
  for (Block* block : events_of(slice.head.group).sealed) {
    if (block->place.file != slice.place.file || block->place.offset != slice.place.offset)
      continue;
    block->place = {};
    ++metrics_.failures;
  }
  return bytes.error();
}

Revision EventLog::oldest(raft::GroupId group, Revision head) const {
  const std::lock_guard lock(mutex_);
  const auto known = groups_.find(group);
  if (known == groups_.end() || known->second.open.head.upto < head) return head;
  const GroupEvents& events = known->second;
  Revision position = events.open.head.after;
  for (auto block = events.sealed.rbegin(); block != events.sealed.rend(); ++block) {
    if ((*block)->head.upto != position || !(*block)->readable()) break;
    position = (*block)->head.after;
  }
  return std::min(head, std::max(position, events.open.head.floor));
}

void EventLog::maintain(const Time& now, std::uint64_t room) {
  const std::lock_guard lock(mutex_);
  room_ = std::min(room, limits_.file_bytes);
  wall_ms_ = now.wall_ms;
  short_of_files_ = false;
  for (auto& [group, events] : groups_) {
    Block& open = events.open;
    if (open.bytes == nullptr) continue;
    if (!open.since) open.since = now.monotonic;
    if (now.monotonic - *open.since >= limits_.window / kSealsPerWindow) seal(events);
  }
  for (auto block = blocks_.rbegin(); block != blocks_.rend() && !block->since; ++block)
    block->since = now.monotonic;
  const auto age_of = [&](const Block& block) { return now.monotonic - *block.since; };
  first_unexpired_ = std::max(first_unexpired_, first_);
  if (keeps_summaries_ && !blocks_.empty() &&
      age_of(block_at(first_)) <= limits_.window + limits_.window / kSummariesPerWindow)
    return;
  while (first_unexpired_ < end() && age_of(block_at(first_unexpired_)) > limits_.window)
    ++first_unexpired_;
  while (!keeps_summaries_ && first_ < first_unexpired_) drop_oldest();
}

Revision EventLog::quiet_upto(raft::GroupId group, const KeyRange& range,
                              std::optional<Event::Kind> only, Revision position) const {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<const Summaries> summaries = summaries_;
  const auto known = groups_.find(group);
  if (known != groups_.end() && position < known->second.open.head.floor) return position;
  lock.unlock();
  const auto own = summaries->find(group);
  if (own == summaries->end() || !own->second.is_quiet(range, only, position)) return position;
  return std::max(position, own->second.upto());
}

bool EventLog::note_watched(raft::GroupId group, const KeyRange& range) {
  if (!keeps_summaries_) return false;
  const std::lock_guard lock(mutex_);
  if (watched_bytes_ >= EventSummary::kWatchedBytesMax ||
      !watched_.emplace(group, range.start, range.end).second)
    return false;
  watched_bytes_ += EventSummary::bytes_of(range.start) + EventSummary::bytes_of(range.end);
  return true;
}

void EventLog::summarise(std::uint64_t before) {
  std::unique_lock lock(mutex_);
  std::vector<Slice> slices;
  std::uint64_t next = std::max(first_unsummarised_, first_);
  for (; next < before; ++next)
    if (const Block& block = block_at(next); block.readable())
      slices.push_back({block.head, block.place, block.bytes, {}});
  if (slices.empty() && watched_bytes_ < EventSummary::kWatchedBytesMax / 2) return;
  const auto watched = std::exchange(watched_, {});
  watched_bytes_ = 0;
  const bool has_room = room_ > 0;
  const Summaries& present = *summaries_;  // Only the holder of writing_ replaces summaries_.
  lock.unlock();
  Summaries summaries = present;
  for (const auto& [group, start, end] : watched) summaries[group].note_watched({start, end});
  for (Slice& slice : slices) {
    if (slice.owner != nullptr || load(slice))
      summaries[slice.head.group].add(slice.head, *slice.owner);
    slice = {};
  }
  std::string bytes;
  for (auto& [group, summary] : summaries) {
    summary.shrink();
    append_le<std::uint32_t>(bytes, group);
    summary.append_to(bytes);
  }
  const bool failed = has_room && !save_whole(EventFiles::kSummaries, bytes);
  auto published = std::make_shared<const Summaries>(std::move(summaries));

  lock.lock();
  summaries_.swap(published);
  first_unsummarised_ = next;
  if (failed) ++metrics_.failures;
  lock.unlock();  // The old summaries are freed outside the lock.
}

void EventLog::drop_expired() {
  std::unique_lock lock(mutex_);
  const std::uint64_t before = first_unexpired_;
  lock.unlock();
  summarise(before);
  lock.lock();
  while (first_ < before) drop_oldest();
}

void EventLog::drop_oldest() {
  const Block& block = blocks_.front();
  metrics_.memory_bytes -= block.capacity;
  if (first_ >= first_unwritten_) unwritten_bytes_ -= block.head.size;
  if (block.place.file != 0) dropped_from_ = block.place.file;
  events_of(block.head.group).sealed.pop_front();
  blocks_.pop_front();
  ++first_;
  first_in_memory_ = std::max(first_in_memory_, first_);
  first_unwritten_ = std::max(first_unwritten_, first_);
}

void EventLog::evict() {
  while (metrics_.memory_bytes > limits_.memory_bytes && first_in_memory_ < first_unwritten_ &&
         first_in_memory_ + 1 < end()) {
    Block& block = block_at(first_in_memory_++);
    metrics_.memory_bytes -= std::exchange(block.capacity, 0);
    block.bytes.reset();
    block.marks = std::vector<Mark>();
  }
  while (!blocks_.empty() && !blocks_.front().readable()) drop_oldest();
}

std::uint64_t EventLog::first_needed_file() const {
  for (const Block& block : blocks_)
    if (block.place.file != 0) return block.place.file;
  return std::numeric_limits<std::uint64_t>::max();
}

std::uint64_t EventLog::run_bytes() const {
  return std::min(kEventRunBytes, room_ / kEventFiles);
}

bool EventLog::trim() {
  const std::lock_guard lock(mutex_);
  grown_.store(false, std::memory_order_relaxed);
  if (room_ == 0) {
    first_unwritten_ = end();
    unwritten_bytes_ = 0;
  }
  evict();
  if (short_of_files_) return false;
  if (first_ < first_unexpired_ || watched_bytes_ >= EventSummary::kWatchedBytesMax / 2)
    return true;
  const bool over_budget = metrics_.memory_bytes > limits_.memory_bytes;
  if (first_unwritten_ < end() && (over_budget || unwritten_bytes_ >= run_bytes())) return true;
  return oldest_file_ != 0 && (metrics_.file_bytes > room_ || oldest_file_ < first_needed_file());
}

void EventLog::make_durable() {
  {
    const std::lock_guard lock(mutex_);
    for (auto& [group, events] : groups_) seal(events);
  }
  write_files();
}

void EventLog::write_files() {
  const std::lock_guard writing(writing_);
  std::unique_lock lock(mutex_);
  const std::uint64_t before = end();
  lock.unlock();
  if (keeps_summaries_) drop_expired();
  do {
    remove_files();
  } while (write_run(before));
  save_former_replicas();
}

bool EventLog::write_run(std::uint64_t before) {
  std::unique_lock lock(mutex_);
  const std::uint64_t from = first_unwritten_;
  if (from >= before) return false;
  const std::uint64_t file_bytes_max = room_ / kEventFiles;
  const std::uint64_t bytes_max = std::min(kEventRunsAtOnce * kEventRunBytes, file_bytes_max);
  std::vector<EventFiles::Outgoing> run;
  for (std::uint64_t bytes = 0; from + run.size() < before && bytes <= bytes_max;) {
    const Block& block = block_at(from + run.size());
    run.push_back({block.head, block.bytes});
    bytes += block.head.size;
  }
  const std::uint64_t wall_ms = wall_ms_;
  const bool has_room = room_ > 0 && unwritten_bytes_ <= room_;  // else newer runs would replace it
  // Do not append to a file that has begun to expire, or a slow writer would keep it for ever.
  const bool expiring = dropped_from_ == files_.newest();
  lock.unlock();

  if (expiring || files_.newest_bytes() >= file_bytes_max) files_.close_newest();
  wal::Result<std::vector<BlockPlace>> places = std::vector<BlockPlace>();
  if (has_room) places = files_.append(run, wall_ms, compresses_);

  lock.lock();
  // If file descriptors ran out, keep the blocks for a retry, as long as memory allows it.
  short_of_files_ =
      !places && wal::is_out_of_files(places.error()) && unwritten_bytes_ < kUnwrittenEventBytesMax;
  if (short_of_files_) return false;
  if (!places) ++metrics_.failures;
  for (; first_unwritten_ < from + run.size(); ++first_unwritten_) {
    Block& block = block_at(first_unwritten_);
    unwritten_bytes_ -= block.head.size;
    if (places && !places->empty()) block.place = (*places)[first_unwritten_ - from];
  }
  if (places && !places->empty()) evict();
  return true;
}

void EventLog::remove_files() {
  std::unique_lock lock(mutex_);
  while (!files_.empty() && (files_.bytes() > room_ || files_.oldest() < first_needed_file())) {
    if (keeps_summaries_) {
      const auto last = std::ranges::find(blocks_.rbegin(), blocks_.rend(), files_.oldest(),
                                          [](const Block& block) { return block.place.file; });
      const std::uint64_t before = first_ + static_cast<std::uint64_t>(blocks_.rend() - last);
      lock.unlock();
      summarise(before);
      lock.lock();
    }
    for (Block& block : blocks_) {
      if (block.place.file > files_.oldest()) break;
      block.place = {};
    }
    while (!blocks_.empty() && !blocks_.front().readable()) drop_oldest();
    lock.unlock();
    files_.remove_oldest();
    lock.lock();
  }
  oldest_file_ = files_.empty() ? 0 : files_.oldest();
  metrics_.file_bytes = files_.bytes();
}

EventLog::Metrics EventLog::metrics() const {
  const std::lock_guard lock(mutex_);
  Metrics out = metrics_;
  for (const auto& [group, events] : groups_) out.memory_bytes += events.open.capacity;
  return out;
}

}  // namespace cairn::kv
