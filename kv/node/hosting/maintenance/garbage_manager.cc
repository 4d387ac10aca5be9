#include "kv/node/hosting/maintenance/garbage_manager.h"
#include "kv/engine/storage/database.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

namespace cairn::kv {
namespace {

constexpr Micros kGarbageCalmAfter = std::chrono::seconds{2};
constexpr std::uint64_t kGarbageFlushedWhileCalm = 256u << 10;
/// The bytes of garbage that justify a flush under load, when each extra table costs a merge.
constexpr std::uint64_t kGarbageFlushedUnderLoad = 4u << 20;
constexpr Micros kGarbageFlushEvery = std::chrono::seconds{10};
/// Under load, the pause after a step is this many times as long as the step took.
constexpr int kGarbageRestFactor = 2;
/// A node is quiet after this long with under kSweepBytesMin of writes, such as lease renewals.
constexpr Micros kQuietAfter = std::chrono::seconds{10};
/// The tables are scanned (swept) only if they hold kSweepBytesMin. A repeat also needs that many
/// changed bytes, and at least 1/kSweepChangedShare of the tables' size.
constexpr std::uint64_t kSweepBytesMin = 1u << 20, kSweepChangedShare = 16;

}  // namespace

bool GarbageManager::is_calm() const {
  return pause_.length(runtime_.now()) >= kGarbageCalmAfter;
}

bool GarbageManager::is_quiet() const {
  return runtime_.now() - loaded_at_ >= kQuietAfter;
}

void GarbageManager::maintain(const EngineMetrics& metrics) {
  const Micros now = runtime_.now();
  const std::uint64_t unflushed = metrics.garbage.unflushed_bytes;
  if (std::exchange(flushes_, metrics.flushes) != metrics.flushes || unflushed == 0)
    flushed_at_ = now;
  const bool due =
      is_calm() ? unflushed >= kGarbageFlushedWhileCalm
                : unflushed >= kGarbageFlushedUnderLoad && now - flushed_at_ >= kGarbageFlushEvery;
  if (due && !storage_.flush_under_way()) storage_.start_flush();
  const std::optional<std::uint64_t> room = disk_.room_for_collection();
  storage_.engine().database().allow_value_copies(room != 0u, room);
  plan_sweep(metrics);
  if (!busy_) step();
}

/// Decides whether to start a sweep. Values that belong in value files are moved even under load,
/// since compactions would keep rewriting them. Garbage is swept only while the node is nearly
/// idle, since under load compactions remove most of it.
void GarbageManager::plan_sweep(const EngineMetrics& metrics) {
  const Database& database = storage_.engine().database();
  if (!database.can_compact() || storage_.is_transient()) return;
  const Micros now = runtime_.now();
  if (!started_at_) started_at_ = loaded_at_ = now;
  if (metrics.written_bytes - written_when_loaded_ >= kSweepBytesMin) {
    written_when_loaded_ = metrics.written_bytes;
    loaded_at_ = now;
  }
  if (sweep_from_ || now - *started_at_ < kQuietAfter) return;
  const std::uint64_t tables = database.all_table_bytes();
  if (tables < kSweepBytesMin) return;
  const std::uint64_t changed = metrics.written_bytes + metrics.garbage.deleted_bytes -
                                metrics.unflushed_bytes - metrics.garbage.unflushed_bytes;
  const std::uint64_t enough = std::max(kSweepBytesMin, tables / kSweepChangedShare);
  const PlacementRule rule = database.placement();
  const bool has_new_rule = !disk_.low() && std::exchange(swept_rule_, rule) != rule;
  if (has_new_rule) changed_when_swept_.reset();
  seeks_garbage_ = !has_new_rule && is_quiet() &&
                   (!changed_when_swept_ || changed >= *changed_when_swept_ + enough);
  if (seeks_garbage_) changed_when_swept_ = changed;
  if (seeks_garbage_ || has_new_rule) sweep_from_.emplace();
}

void GarbageManager::step() {
  busy_ = false;
  if (!life_.running() || life_.withdrawn() || !storage_.has_engine()) return;
  const bool calm = is_calm();
  Database& database = storage_.engine().database();
  if (disk_.low() && database.has_released_tables()) {
    run([](Database& same) {
      same.remove_released_tables();
      return false;
    });
  } else if (disk_.low() && !disk_.lets_merge()) {
    if (disk_.room_for_collection() != 0u && database.has_value_garbage(calm))
      run([calm](Database& same) { return same.collect_values(calm); });
  } else if (database.garbage().has_work(calm)) {
    run([calm](Database& same) { return same.garbage().step(calm); });
  } else if (sweep_from_ && (!seeks_garbage_ || is_quiet()) && !database.garbage().has_old_view()) {
    sweep(*sweep_from_);
  }
}

/// An error ends the sweep. If the cause is damage, the database has reported that.
void GarbageManager::sweep(const std::string& from) {
  const auto next = std::make_shared<std::optional<std::string>>();
  run(
      [next, from, seeks_garbage = seeks_garbage_](Database& database) {
        if (auto swept = database.sweep(from, seeks_garbage)) *next = std::move(*swept);
        return next->has_value();
      },
      [this, next] { sweep_from_ = *next; });
}

void GarbageManager::run(std::function<bool(Database&)> work, std::function<void()> then) {
  busy_ = true;
  const auto worked = std::make_shared<bool>(false);
  runtime_.run(
      Worker::kManualCompaction,
      [engine = storage_.shared_engine(), work = std::move(work), worked] {
        *worked = work(engine->database());
      },
      [this, worked, then = std::move(then), begun = runtime_.now()] {
        if (then) then();
        busy_ = *worked;
        if (!busy_) return;
        const Micros took = runtime_.now() - begun;
        runtime_.after(is_calm() ? Micros{0} : took * kGarbageRestFactor, [this] { step(); });
      });
}

}  // namespace cairn::kv
