#include "kv/engine/core/handover_source.h"

#include "kv/command/limits.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/ownership.h"
#include "kv/storage/leveldb_base.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kChangedKeysMax = 500'000;
constexpr std::size_t kChangedBytesPerChunk = 2U << 20;
/// A chunk scans at most this much, which bounds its time if few of the keys are moving.
constexpr std::size_t kScannedBytesPerChunk = 8U << 20;

void add_to_chunk(std::string_view key, std::optional<std::string> value,
                  HandoverSource::Chunk& chunk) {
  constexpr std::size_t kFrameBytes = 10;
  chunk.bytes += key.size() + (value ? value->size() : 0) + kFrameBytes;
  chunk.records.push_back(
      {static_cast<std::uint8_t>(key.front()), std::string(key.substr(1)), std::move(value)});
}

}  // namespace

void HandoverSource::note(const leveldb::WriteBatch& batch) {
  struct Handler final : LevelDbBase<leveldb::WriteBatch::Handler> {
    explicit Handler(HandoverSource& to) : source(to) {}
    void Put(const leveldb::Slice& key, const leveldb::Slice& value) override {
      source.note({key.data(), key.size()}, {value.data(), value.size()});
    }
    void Delete(const leveldb::Slice& key) override { source.note({key.data(), key.size()}, {}); }
    HandoverSource& source;
  };
  Handler handler(*this);
  const std::lock_guard lock(mutex_);
  batch.Iterate(&handler);
}

void HandoverSource::note(std::string_view full_key, std::string_view value) {
  if (!full_key.starts_with(prefix_) || changed_.size() > kChangedKeysMax) return;
  const std::string_view key = full_key.substr(prefix_.size());
  if (schema_.copies(key, value, moving_)) changed_.emplace(key);
}

EngineResult<HandoverSource::Chunk> HandoverSource::next(std::size_t bytes) {
  {
    const std::lock_guard lock(mutex_);
    to_read_.merge(changed_);
    changed_.clear();
  }
  const Moment moment = database_.moment();
  const EngineResult<GroupRecord> head = read_group(database_, moment, group_);
  if (!head) return head.error();
  if (head->generation != generation_ || to_read_.size() > kChangedKeysMax)
    return EngineError::kSuperseded;

  Chunk chunk{.revision = head->last_revision};
  if (!std::exchange(scan_is_due_, false))
    if (auto done = read_changed(moment, chunk); !done) return done.error();
  scan_is_due_ = scan_from_ && chunk.bytes >= kChangedBytesPerChunk;
  if (scan_from_ && !scan_is_due_) {
    const std::size_t enough = chunk.bytes + bytes;
    std::size_t scanned = 0;
    auto rest = schema_.walk_copied(
        database_, moment, prefix_, *scan_from_, [&](std::string_view key, std::string_view value) {
          if (schema_.copies(key, value, moving_)) add_to_chunk(key, std::string(value), chunk);
          scanned += key.size() + value.size();
          return chunk.bytes < enough && scanned < kScannedBytesPerChunk;
        });
    if (!rest) return rest.error();
    scan_from_ = std::move(*rest);
  }
  if (auto done = retime(moment, *head, chunk); !done) return done.error();
  chunk.scanned_all = !scan_from_;
  chunk.caught_up = !scan_from_ && to_read_.empty();
  return chunk;
}

/// Shifts the log times in the chunk's records, because the receiver has another log time. The
/// giver's present becomes the date of the attempt, which the receiver knows too.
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
  if (scan_from_) to_read_.erase(to_read_.lower_bound(*scan_from_), to_read_.end());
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
