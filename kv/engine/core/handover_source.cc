#include "kv/engine/core/handover_source.h"

#include <algorithm>
#include <utility>

#include "kv/command/codec/limits.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/ownership.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kChangedKeysMax = 500'000;
constexpr std::size_t kChangedBytesPerChunk = 2U << 20;
/// A chunk scans at most this much, which bounds its time if few of the keys are moving.
constexpr std::size_t kScannedBytesPerChunk = 8U << 20;
/// Writers that outrun the copy are throttled to one byte for this many bytes of its progress.
constexpr std::uint64_t kCopiedPerWritten = 4;

void add_to_chunk(std::string_view key, std::optional<std::string> value,
                  HandoverSource::Chunk& chunk) {
  constexpr std::size_t kFrameBytes = 10;
  chunk.bytes += key.size() + (value ? value->size() : 0) + kFrameBytes;
  chunk.records.push_back(
      {static_cast<std::uint8_t>(key.front()), std::string(key.substr(1)), std::move(value)});
}

}  // namespace

void HandoverSource::note(const RecordBatch& batch) {
  const std::lock_guard lock(mutex_);
  for (std::size_t i = 0; i < batch.size(); ++i) note(batch[i].key, batch[i].bytes);
}

/// Notes a changed key. The value's borrowed part is ignored: only items have such a part, and the
/// key alone decides whether an item moves.
void HandoverSource::note(std::string_view full_key, RecordBytes value) {
  if (!full_key.starts_with(prefix_) || changed_.size() > kChangedKeysMax) return;
  const std::string_view key = full_key.substr(prefix_.size());
  if (!schema_.is_walked(key)) return;
  written_bytes_.fetch_add(key.size() + value.size(), std::memory_order_relaxed);
  if (schema_.copies(key, value.owned, moving_)) changed_.emplace(key);
}

bool HandoverSource::has_many_changes() const {
  return written_bytes_.load(std::memory_order_relaxed) >= kChangedBytesPerChunk;
}

EngineResult<HandoverSource::Chunk> HandoverSource::next(std::size_t bytes) {
  std::set<std::string, std::less<>> changed;
  {
    const std::lock_guard lock(mutex_);
    changed.swap(changed_);
  }
  owed_bytes_ += 2 * written_bytes_.exchange(0);
  const Moment moment = database_.moment();
  const EngineResult<GroupRecord> head = read_group(database_, moment, group_);
  if (!head) return head.error();
  if (head->generation != generation_) return EngineError::kSuperseded;
  if (std::max(changed.size(), to_read_.size()) > kChangedKeysMax) return EngineError::kCompacted;
  if (scan_from_) {
    const auto all = static_cast<double>(changed.size());
    changed.erase(changed.lower_bound(*scan_from_), changed.end());
    count_records(moment, *head,
                  all > 0 ? static_cast<double>(changed.size()) / all : percent_ / 100.0);
  }
  to_read_.merge(changed);

  Chunk chunk{.revision = head->last_revision};
  if (!std::exchange(scan_is_due_, false))
    if (auto done = read_changed(moment, chunk); !done) return done.error();
  scan_is_due_ = scan_from_ && chunk.bytes >= kChangedBytesPerChunk;
  if (scan_from_ && !scan_is_due_) {
    const EngineResult<std::uint64_t> passed = scan(moment, bytes, chunk);
    if (!passed) return passed.error();
    if (scan_from_ && owed_bytes_ > kScannedBytesPerChunk)
      chunk.writers_share = *passed / kCopiedPerWritten;
    if (scan_from_ && owed_bytes_ > 0) chunk.may_rest = false;
  }
  if (!to_read_.empty())
    chunk.writers_share =
        to_read_.size() > kChangedKeysMax / 4 ? 0 : chunk.bytes / kCopiedPerWritten;
  if (auto done = retime(moment, *head, chunk); !done) return done.error();
  chunk.scanned_all = !scan_from_;
  chunk.caught_up = !scan_from_ && to_read_.empty();
  const double part = scan_from_ ? records_behind_ / std::max(records_, 1.0) : 1;
  chunk.percent = percent_ =
      static_cast<std::uint8_t>(std::clamp<double>(100 * part, percent_, 99));
  return chunk;
}

EngineResult<std::uint64_t> HandoverSource::scan(const Moment& moment, std::size_t bytes,
                                                 Chunk& chunk) {
  const std::size_t enough = chunk.bytes + bytes;
  std::uint64_t read = 0, passed = 0;
  const auto visit = [&](std::string_view key, Cursor& at) {
    read += key.size() + at.value().size();
    passed += key.size() + at.record_bytes();
    ++scanned_;
    ++records_behind_;
    if (schema_.copies(key, at.value(), moving_)) {
      std::optional<std::string> record = whole_record(at);
      if (!record) return false;
      add_to_chunk(key, std::move(record), chunk);
      ++taken_;
    }
    const bool owes = passed < owed_bytes_ && chunk.bytes < kChangedBytesPerChunk;
    return (chunk.bytes < enough || owes) && read < kScannedBytesPerChunk;
  };
  auto rest = schema_.walk_copied(database_, moment, prefix_, scan_from_.value_or(""), visit);
  if (!rest) return rest.error();
  scan_from_ = std::move(*rest);
  owed_bytes_ -= std::min(owed_bytes_, passed);
  return passed;
}

/// Returns the record with its value, or nullopt if the cursor has failed. If few keys are moving,
/// it reads the value directly, since the cursor's read-ahead in the value files would be wasted.
std::optional<std::string> HandoverSource::whole_record(Cursor& cursor) const {
  if (cursor.record_bytes() != cursor.value().size() && 3 * taken_ < scanned_) {
    std::string record(cursor.value());
    if (database_.value_files().reader().load(record, ValueReader::Reading::kAlone).ok())
      return record;
  }
  if (!cursor.load_value()) return std::nullopt;
  return std::string(cursor.value());
}

/// Updates the record counts that estimate progress. `share_behind` is the fraction of the added or
/// removed records that is assumed to lie in the range already scanned.
void HandoverSource::count_records(const Moment& moment, const GroupRecord& head,
                                   double share_behind) {
  if (count_items_ == nullptr) return;
  auto records = static_cast<double>(count_items_(database_, moment, prefix_));
  for (const TableType& type : schema_.tables())
    if (type.counted && !type.copied.empty()) records += head.counts.of(type.first_space);
  records_behind_ += share_behind * (records - std::exchange(records_, records));
}

/// Shifts the log times in the chunk's records, because the receiver's log time differs. The
/// giver's current time maps to the timestamp of the attempt, which the receiver knows too.
EngineResult<void> HandoverSource::retime(const Moment& moment, const GroupRecord& head,
                                          Chunk& chunk) const {
  if (!head.timeline.begun()) return {};
  const EngineResult<OwnershipPtr> ownership = read_ownership(database_, moment, group_, head);
  if (!ownership) return ownership.error();
  if (!*ownership) return {};
  const std::uint64_t attempt_ms = (*ownership)->handover.attempt >> kRevisionCounterBits;
  for (CopiedRecord& record : chunk.records) {
    const Space space{record.space};
    if (const auto retime = schema_.owner(space)->retime; retime != nullptr && record.value)
      retime(space, record.key, *record.value, attempt_ms - head.log_time_ms());
  }
  return {};
}

/// Adds changed records to the chunk, in round-robin order so that busy keys do not starve others.
EngineResult<void> HandoverSource::read_changed(const Moment& moment, Chunk& chunk) {
  while (!to_read_.empty() && chunk.bytes < kChangedBytesPerChunk) {
    const auto after = to_read_.upper_bound(read_last_);
    read_last_ =
        std::move(to_read_.extract(after != to_read_.end() ? after : to_read_.begin()).value());
    std::string value;
    const EngineResult<bool> found = database_.get(prefix_ + read_last_, &value, moment);
    if (!found) return found.error();
    if (!*found) value.clear();
    if (schema_.copies(read_last_, value, moving_))
      add_to_chunk(read_last_, *found ? std::optional(std::move(value)) : std::nullopt, chunk);
  }
  if (to_read_.empty()) read_last_.clear();
  chunk.may_rest = !chunk.records.empty() && to_read_.empty();
  return {};
}

}  // namespace cairn::kv
