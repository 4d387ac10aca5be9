#include "kv/node/replication/upkeep.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/replica/roles.h"
#include "kv/storage/database.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kEntriesKeptWhenLow = 100;
constexpr std::uint64_t kLogBytesKeptWhenLow = 64u << 10;
constexpr std::uint64_t kCompactionStepBytes = 32u << 20;
/// Extra spare segments for a busy log. With the two that a log always keeps, they match the
/// segments that one flush frees.
constexpr unsigned kExtraSpares = 2;
/// Any follower that is heard may hold the log at up to this many times `log_bytes_kept`.
constexpr std::uint64_t kPinnedLogFactor = 4;
/// The log's index takes this much memory for each entry.
constexpr std::uint64_t kIndexBytesPerEntry = 24;
constexpr Micros kStragglesAfter = std::chrono::seconds{5};
/// At most this much of the log is applied again after a crash.
constexpr std::uint64_t kUnflushedBytesMax = 128ull << 20;
/// The most log that an idle node without a network keeps. It has no follower that needs the log,
/// but a damaged database can be rebuilt from a log that was never trimmed.
constexpr std::uint64_t kIdleLogBytesMax = 16ull << 20;

FlushTurns::Amount most_unflushed(const Options& options) {
  return {write_buffer_bytes(options) * 3 / 4, kUnflushedBytesMax, options.unflushed_entries_max};
}

/// Returns the index after which an active follower needs the log, if it can be served from there.
/// A follower that has just installed a snapshot is being probed, and its match is still old.
std::optional<raft::Index> served_from(const raft::PeerStatus& peer, raft::Index start) {
  if (!peer.recently_active) return std::nullopt;
  if (peer.match >= start) return peer.match;
  if (peer.state == raft::PeerStatus::State::kProbe && peer.next > start) return peer.next - 1;
  return std::nullopt;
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

void Upkeep::trim_logs() {
  std::erase_if(followers_, [this](const auto& led) { return !replicas_.find(led.first); });
  for (const auto& [group, replica] : replicas_) trim(*replica);
}

void Upkeep::trim_and_flush() {
  const EngineMetrics metrics = storage_.engine().metrics();
  trim_logs();
  if (!storage_.flush_under_way() && flush_is_due(metrics)) {
    written_at_flush_ = metrics.written_bytes;
    storage_.start_flush();
  }
  garbage_.maintain(metrics);
  const bool has_room = disk_monitor_.space() && DiskGuard::ample(*disk_monitor_.space());
  const bool busy = !flush_turns_.is_calm(runtime_.now());
  storage_.wal().keep_extra_spares(has_room && busy ? kExtraSpares : 0);
  // Shrinking also releases dead segments, which a full disk would otherwise never get back. It
  // needs at most the room of one segment, and may free the room that a merge lacks.
  const bool lets_shrink = disk_.lets_merge() || disk_.lets_start();
  if (disk_.low() ? lets_shrink : has_room && !busy) storage_.wal().shrink();
  // Force a merge on a full disk. Deleted keys free their room only in a merge, which LevelDB would
  // put off until the next write.
  if (disk_.low() && disk_.lets_merge())
    storage_.apply().post([engine = storage_.shared_engine()] { engine->reclaim(); });
}

void Upkeep::drop_flushed_log() {
  for (const auto& [group, replica] : replicas_) {
    // The database may hold a snapshot that has not replaced the log yet.
    const raft::Index to = std::min(storage_.flushed(group), replica->core().status().applied);
    if (const auto term = storage_.wal().term_at(group, to)) storage_.wal().trim(group, to, *term);
  }
}

Compaction::Needs Upkeep::compaction_needs() {
  Compaction::Needs needs;
  needs.refusal = [this]() -> std::optional<Error> {
    if (auto refused = refuse_changes(life_, membership_)) return refused;
    if (!disk_.low() || disk_.lets_merge()) return std::nullopt;
    return Error(Errc::kDiskFull, "the disk is too full to merge tables: free some space first");
  };
  // Count what the flush frees in the size before the pass: it already removes dead value files.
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
  // The engine flushes a full buffer by itself, but the log is trimmed only after a flush that this
  // node asked for. So ask for flushes regularly where room may run out.
  const bool is_tight = disk_monitor_.space() && !DiskGuard::ample(*disk_monitor_.space());
  const bool log_waits = is_tight && metrics.written_bytes - written_at_flush_ >
                                         write_buffer_bytes(runtime_.options());
  return flush_turns_.due({metrics.buffered_bytes, metrics.written_bytes, metrics.applied_entries},
                          now) ||
         log_waits || disk_.wants_flush() ||
         (disk_.low() && disk_.deletes_wait(metrics.deletes, now));
}

void Upkeep::trim(Replica& replica) {
  const Options& options = runtime_.options();
  const raft::Status status = replica.core().status();
  const raft::Index applied = replica.applied();
  std::uint64_t keep = storage_.is_transient() ? 0 : options.log_entries_kept;
  if (disk_.low()) keep = std::min(keep, kEntriesKeptWhenLow);
  const std::uint64_t entries = status.last - storage_.wal().start(replica.group());
  const std::uint64_t bytes = storage_.wal().live_bytes(replica.group());
  follow_followers(replica, status, bytes / std::max<std::uint64_t>(entries, 1));
  // Keep few bytes on a full disk: no new entries come to push out the large ones that filled it.
  const std::uint64_t share = fitted_bytes(options, options.log_bytes_kept,
                                           16 * static_cast<unsigned>(replicas_.all().size()));
  const std::uint64_t bytes_kept = disk_.low() ? std::min(share, kLogBytesKeptWhenLow) : share;
  if (bytes > bytes_kept && entries > 0) keep = std::min(keep, bytes_kept / (bytes / entries + 1));
  const bool alone = runtime_.seams().transport == nullptr;
  if (alone && bytes > kIdleLogBytesMax && flush_turns_.is_calm(runtime_.now()))
    keep = std::min<std::uint64_t>(keep, 1);
  if (applied <= keep) return;
  const raft::Index to = spare_followers(replica.group(), status, applied - keep,
                                         bytes > kPinnedLogFactor * options.log_bytes_kept,
                                         has_room_for_log(entries, bytes));
  // Allow a tenth of slack, to avoid small and frequent trims.
  if (to > status.start + keep / 10)
    if (const auto term = storage_.wal().term_at(replica.group(), to)) replica.compacted(to, *term);
  trim_on_disk(replica);
}

void Upkeep::follow_followers(const Replica& replica, const raft::Status& status,
                              std::uint64_t entry_bytes) {
  Followers& followers = followers_[replica.group()];
  std::erase_if(followers, [&status](const auto& follower) {
    return std::ranges::count(status.peers, follower.first, &raft::PeerStatus::id) == 0;
  });
  for (const raft::PeerStatus& peer : status.peers) {
    Follower& follower = followers[peer.id];
    const std::uint64_t sent = outbox_.bytes_sent(replica.group(), peer.id);
    follower.catch_up.see({runtime_.now(), status.last, peer.match, sent, entry_bytes,
                           sent != 0 || peer.state == raft::PeerStatus::State::kSnapshot});
    const bool is_behind = replica.behind_since(peer.match) > kStragglesAfter;
    follower.is_behind = is_behind && peer.recently_active;
    if (!is_behind) follower.lacks_room = false;
  }
}

/// Leaves a margin, so that the log is trimmed before writes are refused, although the disk guard's
/// line rises until the next flush. Unknown free space counts as none.
bool Upkeep::has_room_for_log(std::uint64_t entries, std::uint64_t bytes) const {
  const Options& options = runtime_.options();
  return disk_monitor_.space() && disk_.lets_grow(bytes / 4 + disk_.line()) &&
         entries * kIndexBytesPerEntry <= options.memory_bytes;
}

/// A follower whose entries were trimmed would get snapshot after snapshot (hazard Z11).
raft::Index Upkeep::spare_followers(raft::GroupId group, const raft::Status& status, raft::Index to,
                                    bool is_long, bool has_room) {
  raft::Index spared = to;
  for (const raft::PeerStatus& peer : status.peers) {
    Follower& follower = followers_[group][peer.id];
    const raft::Index needed =
        outbox_.pinned(group, peer.id).value_or(served_from(peer, status.start).value_or(to));
    if (needed >= to || (is_long && !follower.catch_up.advances(runtime_.now()))) continue;
    if (is_long && !has_room)
      follower.lacks_room = true;
    else if (needed >= status.start)
      spared = std::min(spared, needed);
  }
  return spared;
}

std::vector<Upkeep::Straggler> Upkeep::stragglers() const {
  std::vector<Straggler> all;
  for (const auto& [group, followers] : followers_) {
    for (const auto& [member, follower] : followers) {
      const CatchUp::Rates& rates = follower.catch_up.rates();
      if (follower.is_behind && (follower.lacks_room || rates.taken < rates.written))
        all.push_back({group, member, rates, follower.lacks_room});
    }
  }
  return all;
}

void Upkeep::trim_on_disk(Replica& replica) {
  const raft::GroupId group = replica.group();
  raft::Index to = replica.core().status().start;
  const raft::Index on_disk = storage_.is_transient() ? to : storage_.flushed(group);
  if (on_disk < to && disk_.low()) storage_.start_flush();
  to = std::min(to, on_disk);
  if (to <= storage_.wal().start(group)) return;
  // The log keeps its first configuration. A trim is durable only with the next checkpoint, and
  // until then a lost database is rebuilt from that configuration and the whole log.
  if (const auto term = storage_.wal().term_at(group, to)) storage_.wal().trim(group, to, *term);
}

}  // namespace cairn::kv
