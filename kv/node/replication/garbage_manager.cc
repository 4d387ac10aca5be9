#include "kv/node/replication/garbage_manager.h"
#include "kv/storage/database.h"

#include <chrono>
#include <memory>
#include <utility>

namespace cairn::kv {
namespace {

constexpr Micros kGarbageCalmAfter = std::chrono::seconds{2};
constexpr std::uint64_t kGarbageFlushedWhileCalm = 256u << 10;
/// Under load, a flush needs more garbage, because each flush makes a table that must be merged.
constexpr std::uint64_t kGarbageFlushedUnderLoad = 4u << 20;
constexpr Micros kGarbageFlushEvery = std::chrono::seconds{10};
/// Under load, the pause after a step is this many times as long as the step took.
constexpr int kGarbageRestFactor = 2;

}  // namespace

bool GarbageManager::is_calm() const {
  return runtime_.now() - written_at_ >= kGarbageCalmAfter;
}

void GarbageManager::maintain(const EngineMetrics& metrics) {
  const Micros now = runtime_.now();
  if (std::exchange(written_bytes_, metrics.written_bytes) != metrics.written_bytes)
    written_at_ = now;
  const std::uint64_t unflushed = metrics.garbage.unflushed_bytes;
  if (std::exchange(flushes_, metrics.flushes) != metrics.flushes || unflushed == 0)
    flushed_at_ = now;
  const bool due =
      is_calm() ? unflushed >= kGarbageFlushedWhileCalm
                : unflushed >= kGarbageFlushedUnderLoad && now - flushed_at_ >= kGarbageFlushEvery;
  if (due && !storage_.flush_under_way()) storage_.start_flush();
  // While a view keeps collected files, more copies would take space and free none.
  storage_.engine().database().allow_value_copies(
      !disk_.low() || (disk_.lets_merge() && metrics.value_files.retired_bytes == 0));
  if (!busy_) step();
}

void GarbageManager::step() {
  const bool calm = is_calm();
  busy_ = life_.running() && !life_.withdrawn() && storage_.has_engine() &&
          (!disk_.low() || disk_.lets_merge()) &&
          storage_.engine().database().garbage().has_work(calm);
  if (!busy_) return;
  const auto worked = std::make_shared<bool>(false);
  runtime_.run(
      Worker::kManualCompaction,
      [engine = storage_.shared_engine(), calm, worked] {
        *worked = engine->database().garbage().step(calm);
      },
      [this, worked, begun = runtime_.now()] {
        busy_ = *worked;
        if (!busy_) return;
        const Micros took = runtime_.now() - begun;
        runtime_.after(is_calm() ? Micros{0} : took * kGarbageRestFactor, [this] { step(); });
      });
}

}  // namespace cairn::kv
