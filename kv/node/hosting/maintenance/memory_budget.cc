#include "kv/node/hosting/maintenance/memory_budget.h"

#include <chrono>
#include <memory>

namespace cairn::kv {
namespace {

/// The database keeps about this many extra bytes with every item.
constexpr std::uint64_t kMemoryBytesPerItem = 64;
/// A store that stays overfull waits this many times as long as its last compaction took.
constexpr int kOverfullRestFactor = 10;
constexpr Micros kOverfullRestMin = std::chrono::seconds{1};

}  // namespace

void MemoryBudget::entries_applied() {
  if (storage_.is_transient() && life_.works() &&
      storage_.wal().metrics().bytes - logged_at_look_ >= write_buffer_bytes(runtime_.options()))
    look();
}

void MemoryBudget::look() {
  if (!storage_.is_transient()) return;
  logged_at_look_ = storage_.wal().metrics().bytes;
  upkeep_.log().trim_all();
  const std::uint64_t size = runtime_.options().storage_bytes_max, files = file_bytes();
  is_overfull_ = is_overfull_ && exceeds_size();
  // Check the stored size too, because compressed values take less than live_bytes() counts.
  const bool may_be_full = files + storage_.engine().metrics().unflushed_bytes >= size / 2;
  disk_.set_full(is_overfull_ || (may_be_full && live_bytes() >= size / 2));
  const bool has_grown =
      files >= size / 4 * 3 && logged_at_look_ - logged_at_compaction_ >= size / 8;
  if (has_grown || (is_overfull_ && runtime_.now() >= next_attempt_)) compact();
}

std::uint64_t MemoryBudget::file_bytes() const {
  const DiskSpace space = runtime_.seams().disk_space().value_or(DiskSpace());
  return space.total - space.free;
}

/// Says whether the files exceed the size, not counting dead values. Writers leave dead values
/// behind while a compaction runs. The next compaction frees them, and they are hardly more than
/// the live values, so they are no reason to refuse a write.
bool MemoryBudget::exceeds_size() const {
  const ValueFileMetrics values = storage_.engine().metrics().value_files;
  return file_bytes() >= runtime_.options().storage_bytes_max + (values.bytes - values.live_bytes);
}

std::uint64_t MemoryBudget::live_bytes() const {
  const std::unique_ptr<EngineView> view = storage_.engine().view();
  std::uint64_t bytes = 0;
  for (const auto& [group, replica] : replicas_) {
    EngineView::UsageProgress read;
    if (group != kMetadataGroup && view->usage_step(group, {.limit = 1}, read).has_value())
      bytes += read.usage.total.bytes + read.usage.total.keys * kMemoryBytesPerItem;
  }
  return bytes;
}

/// Writers cannot outrun this compaction: they wait for flushes, and flushes wait for its steps.
void MemoryBudget::compact() {
  if (compaction_.under_way()) return;
  logged_at_compaction_ = logged_at_look_;
  compaction_.request([this, begun = runtime_.now()](const Result<CompactResult>& compacted) {
    if (!compacted) return;
    is_overfull_ = exceeds_size();
    const Micros now = runtime_.now();
    next_attempt_ = now + kOverfullRestMin + (now - begun) * kOverfullRestFactor;
  });
}

}  // namespace cairn::kv
