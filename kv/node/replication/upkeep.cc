#include "kv/node/replication/upkeep.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/replica/roles.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kEntriesKeptWhenLow = 100;
constexpr std::uint64_t kCompactionStepBytes = 32u << 20;
/// With the two that a log always keeps, these are the segments that one flush lets go.
constexpr unsigned kExtraSpares = 2;
/// A slow follower may pin so many times `log_bytes_kept`.
constexpr std::uint64_t kPinnedLogFactor = 4;
/// At most so much of the log is applied again after a crash.
constexpr std::uint64_t kUnflushedBytesMax = 128ull << 20;
/// A node without a network has no follower to keep a log for. It keeps a short one all the same,
/// since a damaged database is rebuilt from a log that is whole.
constexpr std::uint64_t kIdleLogBytesMax = 16ull << 20;

FlushTurns::Amount most_unflushed(const Options& options) {
  return {write_buffer_bytes(options) * 3 / 4, kUnflushedBytesMax, options.unflushed_entries_max};
}

/// Returns the lowest index held by an active follower that can still be served from the log.
raft::Index needed_by_heard(const raft::Status& leader) {
  raft::Index needed = std::numeric_limits<raft::Index>::max();
  for (const raft::PeerStatus& peer : leader.peers) {
    if (peer.recently_active && peer.match >= leader.start) needed = std::min(needed, peer.match);
  }
  return needed;
}

}  // namespace

Upkeep::Upkeep(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
               DiskGuard& disk, NodeStorage& storage, DiskMonitor& disk_monitor,
               const ReplicaSet& replicas, SnapshotOutbox& outbox)
    : life_(life),
      runtime_(runtime),
      membership_(membership),
      disk_(disk),
      storage_(storage),
      disk_monitor_(disk_monitor),
      replicas_(replicas),
      outbox_(outbox),
      flush_turns_(most_unflushed(runtime.options()), runtime.self()) {}

bool Upkeep::storage_is_sound() {
  if (!storage_.has_engine() || life_.withdrawn() || storage_.engine_damaged()) return false;
  // A compaction may have failed while nobody wrote.
  if (!storage_.engine().metrics().failed) return true;
  storage_.engine_failed("could not write its tables");
  return false;
}

void Upkeep::trim_and_flush() {
  const EngineMetrics metrics = storage_.engine().metrics();
  for (const auto& [group, replica] : replicas_) trim(*replica);
  if (!storage_.flush_under_way() && flush_is_due(metrics)) storage_.start_flush();
  garbage_.tend(metrics);
  const bool has_room = disk_monitor_.space() && DiskGuard::ample(*disk_monitor_.space());
  const bool busy = !flush_turns_.is_calm(runtime_.now());
  storage_.wal().keep_extra_spares(has_room && busy ? kExtraSpares : 0);
  if (has_room && !busy && !disk_.low()) storage_.wal().shrink();
  // Deleted keys free their room only in a merge, which LevelDB would put off until the next write.
  if (disk_.low() && disk_.lets_merge())
    storage_.apply().post([engine = storage_.shared_engine()] { engine->reclaim(); });
}

Compaction::Needs Upkeep::compaction_needs() {
  Compaction::Needs needs;
  needs.refusal = [this]() -> std::optional<Error> {
    if (auto refused = refuse_changes(life_, membership_)) return refused;
    if (!disk_.low() || disk_.lets_merge()) return std::nullopt;
    return Error(Errc::kDiskFull, "the disk has no room to merge tables: free some space first");
  };
  needs.flush = [this](std::function<void(bool)> done) { storage_.flush_engine(std::move(done)); };
  needs.step = [this](const std::string& from, Callback<CompactionStep> done) {
    auto step = std::make_shared<boost::system::result<CompactionStep>>();
    runtime_.run(
        Worker::kManualCompaction,
        [engine = storage_.shared_engine(), from, step] {
          *step = engine->compact(from, kCompactionStepBytes);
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
  // An idle store without peers should not need its apply thread.
  constexpr Micros kIdleMaintenanceEvery = std::chrono::minutes{1};
  const EngineMetrics metrics = storage_.engine().metrics();
  const std::pair work(metrics.written_bytes, metrics.unflushed_bytes);
  if (runtime_.seams().transport == nullptr && tidy_with_ == work &&
      runtime_.now() < tidy_at_ + kIdleMaintenanceEvery)
    return;
  maintenance_under_way_ = true;
  storage_.apply().run<boost::system::result<bool>>(
      [](Engine& engine) { return engine.maintain(); },
      [this, work](const boost::system::result<bool>& more) {
        maintenance_under_way_ = false;
        tidy_at_ = runtime_.now();
        tidy_with_ = more && !*more ? std::optional(work) : std::nullopt;
      });
}

bool Upkeep::flush_is_due(const EngineMetrics& metrics) {
  const Micros now = runtime_.now();
  return flush_turns_.due({metrics.buffered_bytes, metrics.written_bytes, metrics.applied_entries},
                          now) ||
         disk_.wants_flush() || (disk_.low() && disk_.deletes_wait(metrics.deletes, now));
}

void Upkeep::trim(Replica& replica) {
  const Options& options = runtime_.options();
  const raft::Status status = replica.core().status();
  const raft::Index applied = replica.applied();
  std::uint64_t keep = options.log_entries_kept;
  if (disk_.low()) keep = std::min(keep, kEntriesKeptWhenLow);
  const std::uint64_t entries = status.last - storage_.wal().start(replica.group());
  const std::uint64_t bytes = storage_.wal().live_bytes(replica.group());
  if (bytes > options.log_bytes_kept && entries > 0)
    keep = std::min(keep, options.log_bytes_kept / (bytes / entries + 1));
  const bool alone = runtime_.seams().transport == nullptr;
  if (alone && bytes > kIdleLogBytesMax && flush_turns_.is_calm(runtime_.now()))
    keep = std::min<std::uint64_t>(keep, 1);
  if (applied <= keep) return;
  raft::Index to = applied - keep;
  // The entries that a snapshot receiver or an active follower still needs are kept, or a slow one
  // would get snapshot after snapshot. A bound keeps the disk from filling (hazard Z11).
  if (bytes <= kPinnedLogFactor * options.log_bytes_kept)
    to = std::min({to, outbox_.pinned(replica.group()).value_or(to), needed_by_heard(status)});
  // A tenth of slack: small, frequent cuts would only make work.
  if (to > status.start + keep / 10)
    if (const auto term = storage_.wal().term_at(replica.group(), to)) replica.compacted(to, *term);
  trim_on_disk(replica);
}

void Upkeep::trim_on_disk(Replica& replica) {
  const raft::GroupId group = replica.group();
  raft::Index to = replica.core().status().start;
  const raft::Index on_disk = storage_.flushed(group);
  if (on_disk < to && disk_.low()) storage_.start_flush();
  to = std::min(to, on_disk);
  if (to <= storage_.wal().start(group)) return;
  // The log keeps its first configuration. A cut is durable only with the next checkpoint, and
  // until then a lost database is rebuilt from that configuration and the whole log.
  if (const auto term = storage_.wal().term_at(group, to)) storage_.wal().trim(group, to, *term);
}

}  // namespace cairn::kv
