#include "kv/node/hosting/replication/log_retention.h"

#include <algorithm>

#include "cairn/kv/options.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kEntriesKeptWhenLow = 100;
constexpr std::uint64_t kLogBytesKeptWhenLow = 64u << 10;
/// Any active follower may delay trims until the log is this many times `log_bytes_kept`.
constexpr std::uint64_t kPinnedLogFactor = 4;
/// The log's index takes this much memory for each entry.
constexpr std::uint64_t kIndexBytesPerEntry = 24;
constexpr Micros kStragglesAfter = std::chrono::seconds{5};
/// A follower has caught up once it lags by less than this time or this many bytes.
constexpr Micros kCaughtUpLag = std::chrono::seconds{1};
constexpr std::uint64_t kCaughtUpBytes = 256u << 10;
constexpr FeatureLevel kLogArchiveLevel = kEighthLevel;
/// Catch-up uses the log, not a snapshot, if the partition is this many times the missing bytes.
constexpr std::uint64_t kSnapshotDearerFactor = 4;
/// Log entries that a lagging member needs are archived after this long. A short lag needs no copy.
constexpr Micros kArchivedAfter = std::chrono::seconds{2};
constexpr Micros kPartitionMeasuredEvery = std::chrono::seconds{2};
/// The most log that an idle node without a network keeps. It has no follower that needs the log,
/// but a damaged database can be rebuilt from a log that was never trimmed.
constexpr std::uint64_t kIdleLogBytesMax = 16ull << 20;

/// Says whether an option has its default value. Only then may the limit adapt automatically.
bool has_default(const Options& options, std::uint64_t Options::*limit) {
  return options.*limit == Options().*limit;
}

/// Returns the index after which an active follower needs the log, if it can be served from there.
/// A follower that has just installed a snapshot is being probed, and its match is still old.
std::optional<raft::Index> served_from(const raft::PeerStatus& peer, raft::Index start) {
  if (!peer.recently_active) return std::nullopt;
  if (peer.match >= start) return peer.match;
  if (peer.state == raft::PeerStatus::State::kProbe && peer.next > start) return peer.next - 1;
  return std::nullopt;
}

}  // namespace

bool LogRetention::may_archive() const {
  return runtime_.seams().transport != nullptr && !storage_.is_transient() &&
         disk_monitor_.space() && storage_.engine().highest_level() >= kLogArchiveLevel;
}

void LogRetention::trim_all() {
  std::erase_if(groups_, [this](const auto& one) { return !replicas_.find(one.first); });
  if (may_archive()) archive_.remove_leftovers();
  // An archive is of no use once its replica has gone, or a snapshot has replaced the log.
  archive_.drop_if([this](raft::GroupId group) {
    const Replica* const replica = replicas_.find(group);
    return replica == nullptr || archive_.end(group) > replica->applied() ||
           archive_.end(group) < storage_.wal().start(group);
  });
  for (const auto& [group, replica] : replicas_) trim(*replica);
  positions_.tell();
}

void LogRetention::drop_flushed() {
  archive_.drop_if([](raft::GroupId) { return true; });
  for (const auto& [group, replica] : replicas_) {
    // Stop at the core's applied index: an installed snapshot may not have reset the log yet.
    const raft::Index to = std::min(storage_.flushed(group), replica->core().status().applied);
    if (const auto term = storage_.wal().term_at(group, to)) storage_.wal().trim(group, to, *term);
  }
}

bool LogRetention::drop_abandoned() {
  wal::Wal& log = storage_.wal();
  bool needs_flush = false;
  for (const auto& entry : replicas_) {
    const raft::GroupId group = entry.first;
    const raft::Status status = entry.second->core().status();
    const raft::Index wanted = std::min(log.last_abandoned(group), status.applied);
    const raft::Index to = std::min(wanted, storage_.flushed(group));
    needs_flush = needs_flush || to < wanted;
    const auto term = log.term_at(group, to);
    if (!term || to == log.start(group)) continue;
    archive_.drop_if([group](raft::GroupId archived) { return archived == group; });
    if (to > status.start) entry.second->compacted(to, *term);
    log.trim(group, to, *term);
  }
  return needs_flush;
}

/// Measures a group's log. KeptLog::room leaves a margin so that the log is trimmed before writes
/// are refused, although DiskGuard::line() rises until the next flush. Unknown free space is 0.
LogRetention::KeptLog LogRetention::look_at_log(const Replica& replica) {
  KeptLog log{replica.group(), replica.core().status()};
  const raft::Index indexed_from = storage_.wal().start(log.group);
  const std::uint64_t entries = log.status.last - indexed_from;
  log.start = std::max(log.status.start, archive_.start(log.group));
  log.bytes = storage_.wal().live_bytes(log.group);
  log.entry_bytes = log.bytes / std::max<std::uint64_t>(entries, 1);
  log.bytes += archive_.bytes_between(log.group, 0, indexed_from);
  const std::uint64_t margin = log.bytes / 4 + disk_.line();
  const std::uint64_t index_bytes = entries * kIndexBytesPerEntry + archive_.memory_bytes();
  const std::uint64_t memory = runtime_.options().memory_bytes;
  if (!disk_monitor_.space() || !disk_.lets_grow(margin) || index_bytes > memory) return log;
  const std::uint64_t free = storage_.is_transient() ? disk_monitor_.space()->free : disk_.free();
  log.room = free - std::min(free, margin + disk_.line());
  if (!may_archive())
    log.room = std::min(log.room, (memory - index_bytes) / kIndexBytesPerEntry * log.entry_bytes);
  return log;
}

std::uint64_t LogRetention::partition_bytes(raft::GroupId group) {
  GroupState& known = groups_[group];
  if (!known.measured_at || runtime_.now() - *known.measured_at >= kPartitionMeasuredEvery) {
    known.measured_at = runtime_.now();
    known.partition_bytes = storage_.engine().table_bytes(group);
  }
  return known.partition_bytes;
}

std::uint64_t LogRetention::entries_to_keep(const KeptLog& log) const {
  const Options& options = runtime_.options();
  std::uint64_t keep = storage_.is_transient() ? 0 : options.log_entries_kept;
  if (disk_.low()) keep = std::min(keep, kEntriesKeptWhenLow);
  // Keep few bytes on a full disk: no new entries come to push out the large ones that filled it.
  const std::uint64_t share = fitted_bytes(options, options.log_bytes_kept,
                                           16 * static_cast<unsigned>(replicas_.all().size()));
  const std::uint64_t bytes_kept = disk_.low() ? std::min(share, kLogBytesKeptWhenLow) : share;
  if (log.bytes > bytes_kept) keep = std::min(keep, bytes_kept / (log.entry_bytes + 1));
  const bool alone = runtime_.seams().transport == nullptr;
  if (alone && log.bytes > kIdleLogBytesMax && pause_.is_long(runtime_.now()))
    keep = std::min<std::uint64_t>(keep, 1);
  return keep;
}

void LogRetention::trim(Replica& replica) {
  const KeptLog log = look_at_log(replica);
  const raft::GroupId group = log.group;
  follow_followers(replica, log);
  const std::uint64_t keep = entries_to_keep(log);
  const raft::Index archived = archive_.end(group);
  const raft::Index by_limits =
      std::max(replica.applied() - std::min(replica.applied(), keep), archived);
  const raft::Index to =
      std::min(spare_followers(log, by_limits), spare_absent_members(log, by_limits));
  if (by_limits == 0) return;
  // Allow a tenth of slack, to avoid small and frequent trims.
  if (to > log.status.start + (archived != 0 ? 0 : keep / 10)) {
    if (const auto term = storage_.wal().term_at(group, to))
      replica.compacted(to, *term);
    else if (const auto block = archive_.block_upto(group, to))
      replica.compacted(block->last, block->last_term);
    archive_.trim(group, replica.core().status().start);
  }
  trim_on_disk(replica);
  archive_held(log, to, std::min(by_limits, storage_.flushed(group)));
}

void LogRetention::archive_held(const KeptLog& log, raft::Index start, raft::Index upto) {
  std::optional<Micros>& since = groups_[log.group].held_since;
  if (start >= upto || log.room == 0 || !may_archive()) return since.reset();
  if (!since) since = runtime_.now();
  if (runtime_.now() - *since >= kArchivedAfter)
    archive_.extend(log.group, storage_.wal().start(log.group), upto);
}

void LogRetention::follow_followers(const Replica& replica, const KeptLog& log) {
  auto& followers = groups_[log.group].followers;
  std::erase_if(followers, [&log](const auto& follower) {
    return !std::ranges::contains(log.status.peers, follower.first, &raft::PeerStatus::id);
  });
  for (const raft::PeerStatus& peer : log.status.peers) {
    const auto [at, is_new] = followers.try_emplace(peer.id);
    if (is_new) at->second.followed_since = runtime_.now();
    follow(replica, log, peer, at->second);
  }
}

raft::Index LogRetention::applied_by(raft::GroupId group, const raft::PeerStatus& peer) const {
  // Bounds the entries to measure: this many exceed the byte limit below even if they are empty.
  constexpr std::uint64_t kEntriesEnough = 4096;
  const raft::Index applied = positions_.applied(group, peer.id).value_or(peer.match);
  const bool is_near =
      applied >= storage_.wal().start(group) &&
      storage_.wal().bytes_between(group, applied, std::min(peer.match, applied + kEntriesEnough)) <
          2 * MemberPositions::kReportEveryBytes;
  return is_near ? peer.match : std::min(applied, peer.match);
}

void LogRetention::follow(const Replica& replica, const KeptLog& log, const raft::PeerStatus& peer,
                          Follower& follower) {
  const Micros now = runtime_.now();
  const std::uint64_t sent = outbox_.bytes_sent(log.group, peer.id);
  const bool by_snapshot = sent != 0 || peer.state == raft::PeerStatus::State::kSnapshot;
  const raft::Index reached = follower.is_returning ? applied_by(log.group, peer) : peer.match;
  const std::uint64_t lacks = (log.status.last - reached) * log.entry_bytes;
  const Micros lag = replica.behind_since(reached);
  const bool is_behind = lag > kStragglesAfter;
  if (by_snapshot || (!peer.recently_active && !log.status.quiet) ||
      (is_behind && lacks > kPinnedLogFactor * runtime_.options().log_bytes_kept &&
       lacks > partition_bytes(log.group) / kSnapshotDearerFactor))
    follower.is_returning = true;
  else if (lacks < kCaughtUpBytes ||
           (lag < kCaughtUpLag && now - follower.followed_since > kStragglesAfter))
    follower.is_returning = false;
  const raft::Index needed = outbox_.pinned(log.group, peer.id).value_or(peer.match);
  follower.catch_up.see({.at = now,
                         .last = log.status.last,
                         .match = peer.match,
                         .reached = peer.match < log.start ? 0 : reached,
                         .snapshot_bytes = sent,
                         .entry_bytes = log.entry_bytes,
                         .by_snapshot = by_snapshot,
                         .may_slow_writers = follower.is_returning && needed >= log.start,
                         .partition_bytes = sent != 0 ? partition_bytes(log.group) : 0,
                         .room = log.room,
                         .answers = peer.recently_active});
  follower.is_behind = is_behind && peer.recently_active;
  if (!is_behind) follower.lacks_room = false;
}

/// Keeps the entries that followers need, or they would get snapshot after snapshot (hazard Z11).
raft::Index LogRetention::spare_followers(const KeptLog& log, raft::Index to) {
  const bool is_long = log.bytes > kPinnedLogFactor * runtime_.options().log_bytes_kept;
  const raft::GroupId group = log.group;
  raft::Index spared = to;
  for (const raft::PeerStatus& peer : log.status.peers) {
    Follower& follower = groups_[group].followers[peer.id];
    const bool advances = follower.catch_up.advances(runtime_.now());
    const std::optional<raft::Index> served = served_from(peer, log.start);
    // Keep `needed` through a brief silence, so that a trim does not undo a long catch-up.
    if (peer.recently_active || !advances)
      follower.needed = follower.is_behind ? served : std::nullopt;
    const raft::Index needed =
        outbox_.pinned(group, peer.id).value_or(served.value_or(follower.needed.value_or(to)));
    if (needed >= to || (is_long && !advances && outbox_.bytes_sent(group, peer.id) == 0)) continue;
    if (is_long && log.room == 0)
      follower.lacks_room = true;
    else if (needed >= log.start)
      spared = std::min(spared, needed);
  }
  return spared;
}

/// The archive uses at most half of the free space for absent members, which may never return.
raft::Index LogRetention::spare_absent_members(const KeptLog& log, raft::Index to) {
  if (!may_archive()) return to;
  const raft::Index indexed_from = storage_.wal().start(log.group);
  for (const auto& [id, member] : positions_.follow(log.group, log.status)) {
    if (member.stored >= to || member.stored < log.start || log.room <= archive_.bytes() ||
        !has_default(runtime_.options(), &Options::log_entries_kept) ||
        !has_default(runtime_.options(), &Options::log_bytes_kept))
      continue;
    const std::uint64_t has =
        archive_.bytes_between(log.group, 0, std::min(member.stored, indexed_from)) +
        storage_.wal().bytes_between(log.group, 0, member.stored);
    if (log.bytes - has <= partition_bytes(log.group) / kSnapshotDearerFactor) to = member.stored;
  }
  return to;
}

std::vector<LogRetention::Straggler> LogRetention::stragglers() const {
  std::vector<Straggler> all;
  for (const auto& [group, known] : groups_) {
    for (const auto& [member, follower] : known.followers) {
      const CatchUp::Rates& rates = follower.catch_up.rates();
      const auto limit = follower.catch_up.write_limit(runtime_.now());
      if (limit || (follower.is_behind && (follower.lacks_room || rates.taken < rates.written)))
        all.push_back({group, member, rates, follower.lacks_room, limit});
    }
  }
  return all;
}

void LogRetention::trim_on_disk(Replica& replica) {
  const raft::GroupId group = replica.group();
  raft::Index to = std::max(replica.core().status().start, archive_.end(group));
  const raft::Index on_disk = storage_.is_transient() ? to : storage_.flushed(group);
  if (on_disk < to && disk_.low()) storage_.start_flush();
  to = std::min(to, on_disk);
  if (to <= storage_.wal().start(group)) return;
  // The log keeps its first configuration. A trim is durable only with the next checkpoint, and
  // until then a lost database is rebuilt from that configuration and the whole log.
  if (const auto term = storage_.wal().term_at(group, to)) storage_.wal().trim(group, to, *term);
}

}  // namespace cairn::kv
