#include "kv/node/hosting/maintenance/upkeep.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/engine/storage/database.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kCompactionStepBytes = 32u << 20;
/// Extra spare segments for a busy log. With the two that a log always keeps, they match the
/// segments that one flush frees.
constexpr unsigned kExtraSpares = 2;
constexpr Micros kUnwrittenAfter = std::chrono::seconds{1};
/// One step of remove_old_states() uses about this much of the write buffer.
constexpr std::uint64_t kRemovalStepBytes = 128u << 10;
constexpr Micros kRemovalRestMax = std::chrono::milliseconds{200};
/// At most this much of the log is applied again after a crash.
constexpr std::uint64_t kUnflushedBytesMax = 128ull << 20;

FlushSchedule::Amount most_unflushed(const Options& options) {
  return {write_buffer_bytes(options) * 3 / 4, kUnflushedBytesMax, options.unflushed_entries_max};
}

/// Returns a counter that grows by the bytes that the collection of value files frees. Only
/// differences have a meaning.
std::uint64_t collected_value_bytes(const Engine& engine) {
  const ValueFileMetrics values = engine.metrics().value_files;
  return values.written_bytes - values.relocated_bytes - values.bytes - values.retired_bytes;
}

}  // namespace

Upkeep::Upkeep(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
               DiskGuard& disk, NodeStorage& storage, DiskMonitor& disk_monitor,
               const ReplicaSet& replicas, SnapshotOutbox& outbox, LogArchive& archive,
               MemberPositions& positions, MergeMonitor& merges)
    : life_(life),
      runtime_(runtime),
      membership_(membership),
      disk_(disk),
      storage_(storage),
      disk_monitor_(disk_monitor),
      replicas_(replicas),
      outbox_(outbox),
      merges_(merges),
      flush_schedule_(most_unflushed(runtime.options()), runtime.self()),
      log_(runtime, disk, storage, disk_monitor, replicas, outbox, archive, positions, pause_) {}

bool Upkeep::storage_is_sound() {
  if (!storage_.has_engine() || life_.withdrawn() || storage_.engine_damaged()) return false;
  // Poll for a failure, because a compaction may have failed with no write to report it.
  if (!storage_.engine().metrics().failed) return true;
  storage_.engine_failed("could not write its tables");
  return false;
}

void Upkeep::observe_writes(const EngineMetrics& metrics) {
  if (std::exchange(applied_entries_, metrics.applied_entries) != metrics.applied_entries)
    applied_at_ = runtime_.now();
  std::uint64_t changes = 0;
  for (const auto& [group, replica] : replicas_) changes += storage_.engine().last_change(group);
  // Count the log too, because entries without effect fill only the log.
  pause_.observe(changes, metrics.written_bytes + storage_.wal().metrics().bytes, runtime_.now());
}

bool Upkeep::is_written_to() const {
  return runtime_.now() - applied_at_ < kUnwrittenAfter;
}

void Upkeep::trim_and_flush() {
  const EngineMetrics metrics = storage_.engine().metrics();
  observe_writes(metrics);
  // Lift the default rate limit on snapshots while there are no writes for it to protect.
  const std::uint64_t rate = runtime_.options().snapshot_bytes_per_second;
  outbox_.set_rate(!is_written_to() && rate == Options().snapshot_bytes_per_second ? 0 : rate);
  log_.trim_all();
  if (!storage_.flush_under_way() && flush_is_due(metrics)) {
    logged_at_flush_ = storage_.wal().metrics().bytes;
    storage_.start_flush();
  }
  garbage_.maintain(metrics);
  const bool has_room = disk_monitor_.space() && DiskGuard::ample(*disk_monitor_.space());
  const bool busy = !pause_.is_long(runtime_.now());
  if (!busy) storage_.engine().database().free_spare_memory();
  storage_.wal().keep_extra_spares(has_room && busy ? kExtraSpares : 0);
  if (disk_.low()) storage_.wal().release_dead_segments();
  // Shrink the log even on a full disk: that needs at most a segment, and may unblock compactions.
  const bool lets_shrink = disk_.lets_merge() || disk_.lets_start();
  if (disk_.low() ? lets_shrink : disk_monitor_.space() && !busy) storage_.wal().shrink();
  // Force a merge on a full disk. Deleted keys free their room only in a merge, which LevelDB would
  // put off until the next write.
  if (disk_.low() && disk_.lets_merge())
    storage_.apply().post([engine = storage_.shared_engine()] { engine->reclaim(); });
}

Compaction::Needs Upkeep::compaction_needs() {
  Compaction::Needs needs;
  needs.refusal = [this]() -> std::optional<Error> {
    if (auto refused = refuse_changes(life_, membership_)) return refused;
    if (!disk_.low() || disk_.lets_merge()) return std::nullopt;
    return Error(Errc::kDiskFull, "the disk is too full to compact tables: free some space first");
  };
  // Add what the flush frees to `bytes_before`, since the flush already removes dead value files.
  const auto collected_before = std::make_shared<std::uint64_t>();
  needs.flush = [this, collected_before](std::function<void(bool)> done) {
    *collected_before = collected_value_bytes(storage_.engine());
    // Wait for the apply thread first: answered batches may still be on their way to the engine.
    storage_.on_engine([](Engine&) {},
                       [this, done = std::move(done)] { storage_.flush_engine(done); });
  };
  needs.step = [this, collected_before](const std::string& from, Callback<CompactionStep> done) {
    auto step = std::make_shared<boost::system::result<CompactionStep>>();
    runtime_.run(
        Worker::kManualCompaction,
        [engine = storage_.shared_engine(), from, step, before = *collected_before] {
          const std::uint64_t freed = collected_value_bytes(*engine) - before;
          *step = engine->database().compact(from, kCompactionStepBytes);
          if (*step) (*step)->bytes_before += freed;
        },
        [this, step, done = std::move(done)] {
          disk_monitor_.forget_size();
          if (*step) return done(**step);
          done(Error(Errc::kIo, "the compaction failed: " + step->error().message()));
        });
  };
  return needs;
}

void Upkeep::remove_old_states() {
  if (maintenance_under_way_) return;
  // An idle store without peers checks only this often, so that its apply thread can sleep.
  constexpr Micros kIdleMaintenanceEvery = std::chrono::minutes{1};
  const EngineMetrics metrics = storage_.engine().metrics();
  const std::pair work(metrics.written_bytes, metrics.unflushed_bytes);
  if (runtime_.seams().transport == nullptr && tidy_with_ == work &&
      runtime_.now() < tidy_at_ + kIdleMaintenanceEvery)
    return;
  maintenance_under_way_ = true;
  storage_.apply().run<boost::system::result<bool>>(
      [](Engine& engine) { return engine.maintain(); },
      [this, work, begun = runtime_.now()](const boost::system::result<bool>& more) {
        tidy_at_ = runtime_.now();
        tidy_with_ = more && !*more ? std::optional(work) : std::nullopt;
        const auto rest = more && *more ? rest_after_removal(tidy_at_ - begun) : std::nullopt;
        maintenance_under_way_ = rest.has_value();
        if (!rest) return;
        runtime_.after(*rest, [this] {
          maintenance_under_way_ = false;
          if (life_.works() && storage_is_sound()) remove_old_states();
        });
      });
}

/// The pause leaves writers half of the apply thread and half of the allowed write rate. Deletions
/// use space before they free any, so they wait for the next tick if no compaction has room.
std::optional<Micros> Upkeep::rest_after_removal(Micros took) {
  if (!life_.works() || (disk_.low() && !disk_.lets_merge())) return std::nullopt;
  merges_.tick();
  const std::optional<std::uint64_t> rate = merges_.own_rate();
  const Micros for_merges(rate ? kRemovalStepBytes * 1'000'000 / (*rate + 1) : 0);
  const Micros rest = is_written_to() ? std::max(took, 2 * for_merges) : for_merges;
  return rest < kRemovalRestMax ? std::optional(rest) : std::nullopt;
}

bool Upkeep::flush_is_due(const EngineMetrics& metrics) {
  const Micros now = runtime_.now();
  // The engine flushes a full buffer by itself, but the log is trimmed only after a flush that this
  // node asked for. Entries without effect fill only the log, so its own growth counts, and sooner
  // where room may run out.
  const bool is_tight = disk_monitor_.space() && !DiskGuard::ample(*disk_monitor_.space());
  const bool log_waits =
      storage_.wal().metrics().bytes - logged_at_flush_ >
      (is_tight ? write_buffer_bytes(runtime_.options()) : 2 * kUnflushedBytesMax);
  return flush_schedule_.due(
             {metrics.buffered_bytes, metrics.written_bytes, metrics.applied_entries},
             pause_.is_long(now)) ||
         log_waits || disk_.wants_flush() ||
         (disk_.low() && disk_.deletes_wait(metrics.deletes, now));
}

}  // namespace cairn::kv
