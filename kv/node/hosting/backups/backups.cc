#include "kv/node/hosting/backups/backups.h"

#include <algorithm>
#include <vector>

#include "kv/engine/core/cut_point.h"
#include "kv/engine/snapshot/backup_source.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kChunkBytes = 256u << 10;
constexpr std::size_t kJobsMax = 2;
constexpr std::size_t kServedMax = 8;
constexpr unsigned kAttemptsMax = 5;
constexpr Micros kFreshWithin = std::chrono::seconds{10};
constexpr Micros kChunkWithin = std::chrono::seconds{20};
constexpr Micros kStandstill = std::chrono::seconds{60};  // holds disk space for nobody
/// How long a caller waits for one piece. Work on the disk cannot be interrupted, so it is left
/// behind. The first limit is generous, because a node that is not stalled may only be busy.
constexpr Micros kPieceWithin = std::chrono::minutes{10};
constexpr Micros kPieceWithinIfStalled = std::chrono::seconds{10};

Error gone() {
  return Error(Errc::kTimeout, "the backup is no longer running: start it again");
}

Error backup_hangs() {
  return Error(Errc::kTimeout,
               "the backup does not advance: check this node's disk, or ask another node");
}

Error no_replica(std::uint32_t partition) {
  return no_leader("no node that holds partition " + std::to_string(partition) +
                   " can be reached: the backup is not complete");
}

}  // namespace

// --- one partition
// --------------------------------------------------------------------------------

void PartitionStream::next(const std::shared_ptr<PartitionStream>& self,
                           Callback<std::optional<std::string>> done) {
  if (self->source_) return read(self, std::move(done));
  if (self->cut_.point && self->cut_.point->is_complete()) return open(self, std::move(done));
  self->reads_.await_here(self->group_, Freshness{}, self->runtime_.now() + kFreshWithin,
                          [self, done = std::move(done)](std::optional<Error> error) {
                            error ? done(std::move(*error)) : open(self, done);
                          });
}

void PartitionStream::open(const std::shared_ptr<PartitionStream>& self,
                           Callback<std::optional<std::string>> done) {
  using Opened = boost::system::result<std::unique_ptr<SnapshotSource>>;
  auto opened = std::make_shared<Opened>(boost::system::error_code(EngineError::kNoGroup));
  self->runtime_.run(
      Worker::kScrub,
      [engine = self->data_.shared_engine(), group = self->group_, opened,
       cut = std::exchange(self->cut_, {})] { *opened = engine->backup(group, cut.point.get()); },
      [self, opened, done = std::move(done)] {
        if (!*opened && opened->error() == EngineError::kSuperseded) return done(gone());
        if (!*opened)
          return done(
              Error(Errc::kIo, "the engine could not be read: " + opened->error().message()));
        self->source_ = std::move(**opened);
        read(self, done);
      });
}

void PartitionStream::read(const std::shared_ptr<PartitionStream>& self,
                           Callback<std::optional<std::string>> done) {
  using Chunk = boost::system::result<std::optional<std::string>>;
  auto chunk = std::make_shared<Chunk>(std::optional<std::string>());
  self->runtime_.run(
      Worker::kScrub, [source = self->source_, chunk] { *chunk = source->next(kChunkBytes); },
      [chunk, done = std::move(done)] {
        if (*chunk)
          done(std::move(**chunk));
        else
          done(Error(Errc::kIo, "the engine could not be read: " + chunk->error().message()));
      });
}

// --- backups
// --------------------------------------------------------------------------------------

Result<std::uint64_t> Backups::begin(const net::FoundingRecord& cluster, std::uint64_t wall_ms) {
  if (jobs_.size() >= kJobsMax) {
    Error e(Errc::kOverloaded, "two backups are already running on this node");
    e.retry_after_ms = 5'000;
    return e;
  }
  auto job = std::make_shared<Job>();
  job->header.cluster = cluster.cluster_id;
  job->header.hash_id = cluster.hash_id;
  job->header.hash_seed = cluster.hash_seed;
  job->header.wall_ms = wall_ms;
  const auto engine = data_.shared_engine();
  job->header.level =
      backup_level_at(std::max(engine ? engine->highest_level() : kNewestLevel, kOldestPeerLevel));
  job->header.id = runtime_.random();
  // A caller may still hold a handle from before the node was opened anew, so it is not counted.
  job->handle = job->header.id;
  job->used = runtime_.now();
  jobs_.emplace(job->handle, job);
  return job->handle;
}

void Backups::next(std::uint64_t handle, Callback<std::optional<std::string>> done) {
  const auto found = jobs_.find(handle);
  if (found == jobs_.end()) return done(gone());
  const JobPtr job = found->second;
  if (job->waiter) return done(Error(Errc::kBadRequest, "one piece of a backup at a time"));
  job->waiter = std::move(done);
  job->used = runtime_.now();
  advance(job, [this, job](Result<std::optional<std::string>> piece) {
    const auto waiter = std::exchange(job->waiter, nullptr);
    if (!waiter) return;
    job->used = runtime_.now();
    if (!current(job)) return waiter(gone());
    if (!piece || !piece->has_value()) jobs_.erase(job->handle);
    waiter(std::move(piece));
  });
}

void Backups::advance(const JobPtr& job, Callback<std::optional<std::string>> done) {
  if (job->phase == Job::Phase::kEnded) return done(std::optional<std::string>());
  if (job->phase == Job::Phase::kHeader) {
    return cuts_.take([this, job, done = std::move(done)](Result<BackupCuts::CutPtr> cut) {
      if (!cut) return done(cut.error());
      job->cut = std::move(*cut);
      job->header.partitions =
          job->cut ? static_cast<std::uint32_t>(job->cut->holders.size()) : map_.size();
      job->header.moment = job->cut ? job->cut->revision : 0;
      job->phase = Job::Phase::kPartitions;
      done(std::optional(job->writer.begin(job->header)));
    });
  }
  if (job->partition == job->header.partitions) {
    job->phase = Job::Phase::kEnded;
    return done(std::optional(job->writer.finish()));
  }
  const raft::GroupId group = job->group();
  const Replica* const here = replicas_.find(group);
  if (job->cut) job->peer = job->cut->holders.at(group);
  if (job->peer == raft::kNobody &&
      (job->cut || job->stream || (here != nullptr && !here->diverged())))
    return advance_here(job, std::move(done));
  advance_there(job, std::move(done));
}

std::shared_ptr<PartitionStream> Backups::open_stream(raft::GroupId group, std::uint64_t cut) {
  BackupCuts::Kept kept = cuts_.claim(cut, group);
  if (cut != 0 && kept.point == nullptr) return nullptr;
  return std::make_shared<PartitionStream>(runtime_, data_, reads_, group, std::move(kept));
}

void Backups::advance_here(const JobPtr& job, Callback<std::optional<std::string>> done) {
  if (!job->stream) job->stream = open_stream(job->group(), job->cut ? job->cut->name : 0);
  if (!job->stream) return done(gone());
  PartitionStream::next(
      job->stream, [this, job, done = std::move(done)](Result<std::optional<std::string>> chunk) {
        if (!current(job)) return done(gone());
        const bool has_retired = replicas_.find(job->group()) == nullptr;
        if (!chunk && has_retired && !job->cut && job->sequence == 0) {
          job->stream.reset();
          return advance_there(job, done);
        }
        if (!chunk) return done(chunk.error());
        ++job->sequence;
        got_chunk(job, std::move(*chunk), done);
      });
}

void Backups::advance_there(const JobPtr& job, Callback<std::optional<std::string>> done) {
  const raft::GroupId group = job->group();
  if (job->sequence == 0) {
    if (!job->cut) job->peer = leaders_.any_member(group, job->attempts++);
    job->remote = ++last_;
  }
  if (job->peer == raft::kNobody) return done(no_replica(job->partition));
  peers_.request(job->peer, net::Channel::kBulk, RequestKind::kBackup,
                 encode_request(BackupRequest{group, job->header.id ^ job->remote, job->sequence,
                                              job->cut ? job->cut->name : 0}),
                 runtime_.now() + kChunkWithin,
                 [this, job, done = std::move(done)](std::optional<RpcReply> reply) {
                   if (!current(job)) return done(gone());
                   if (auto* chunk = reply ? std::get_if<BackupChunk>(&*reply) : nullptr) {
                     ++job->sequence;
                     return got_chunk(job, std::move(chunk->bytes), done);
                   }
                   // Another node may be asked as long as nothing of this partition has been given
                   // out.
                   if (!job->cut && job->sequence == 0 && job->attempts < kAttemptsMax)
                     return advance_there(job, done);
                   done(no_replica(job->partition));
                 });
}

void Backups::got_chunk(const JobPtr& job, std::optional<std::string> chunk,
                        Callback<std::optional<std::string>> done) {
  if (chunk) {
    if (chunk->size() > kBackupBlockMax)
      return done(Error(Errc::kInternal, "a chunk is larger than a backup's block"));
    return done(std::optional(job->writer.chunk(job->partition, *chunk)));
  }
  ++job->partition;
  job->stream.reset();
  job->peer = raft::kNobody;
  job->sequence = 0;
  job->attempts = 0;
  advance(job, std::move(done));
}

// --- for peers
// ------------------------------------------------------------------------------------

void Backups::serve(raft::NodeId from, const BackupRequest& request, Callback<BackupChunk> done) {
  const ServedKey key{from, request.stream};
  auto found = served_.find(key);
  if (found == served_.end()) {
    if (request.sequence != 0) return done(gone());
    if (served_.size() >= kServedMax)
      return done(Error(Errc::kOverloaded, "too many backups read from this node"));
    auto fresh = std::make_shared<Served>();
    fresh->grace = cuts_.grace_of(request.cut, request.group);
    fresh->stream = open_stream(request.group, request.cut);
    if (!fresh->stream) return done(gone());
    found = served_.emplace(key, std::move(fresh)).first;
  }
  const std::shared_ptr<Served> served = found->second;
  if (served->busy || request.sequence != served->next ||
      request.group != served->stream->group()) {
    served_.erase(key);
    return done(gone());
  }
  served->busy = true;
  served->used = runtime_.now();
  PartitionStream::next(served->stream, [this, served, key, done = std::move(done)](
                                            Result<std::optional<std::string>> chunk) {
    served->busy = false;
    served->used = runtime_.now();
    ++served->next;
    if (!chunk || !chunk->has_value()) served_.erase(key);
    if (chunk)
      done(BackupChunk{std::move(*chunk)});
    else
      done(chunk.error());
  });
}

void Backups::tick(bool disk_is_low, bool is_stalled) {
  const Micros now = runtime_.now();
  const auto must_end = [&](auto& reader, bool is_busy) {
    if (!reader.grace.is_over(disk_is_low, now, data_))
      return !is_busy && reader.used < now - kStandstill;
    runtime_.log(LogLine::Level::kWarning,
                 "a backup was ended to free space on the nearly full disk: start it again");
    return true;
  };
  std::erase_if(served_, [&](const auto& one) { return must_end(*one.second, one.second->busy); });
  const Micros limit = is_stalled ? kPieceWithinIfStalled : kPieceWithin;
  const auto jobs = jobs_;  // A waiter may begin or end a backup when it is answered.
  for (const auto& [handle, job] : jobs) {
    const bool hangs = job->waiter && job->used < now - limit;
    if (!hangs && !must_end(*job, job->waiter != nullptr)) continue;
    jobs_.erase(handle);
    if (const auto waiter = std::exchange(job->waiter, nullptr))
      waiter(hangs ? backup_hangs() : gone());
  }
}

void Backups::stop(const Error& error) {
  for (const auto& [handle, job] : std::exchange(jobs_, {}))
    if (const auto waiter = std::exchange(job->waiter, nullptr)) waiter(error);
  served_.clear();
}

}  // namespace cairn::kv
