#include "kv/node/hosting/disk/node_storage.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <limits>
#include <memory>
#include <optional>

#include "kv/command/types/invariant.h"
#include "kv/engine/core/look.h"
#include "kv/engine/storage/database.h"
#include "kv/node/hosting/disk/background_sync.h"
#include "kv/node/hosting/disk/recovery.h"
#include "kv/node/hosting/runtime/lease_pace.h"
#include "kv/node/replica/member/seams.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kRecordCacheMax = 64u << 20, kHistoryCacheMax = 128u << 20;
constexpr std::uint64_t kUncommittedMax = 24u << 20;
/// What a busy store takes outside the shares at any size: the buffers of its threads and files,
/// and the freed memory that the allocator keeps for each thread.
constexpr std::uint64_t kUnsharedBytes = 28u << 20;
/// The pause after writing each MiB of a spare segment. At this pace the segment is complete before
/// a log that grows by 60 MB/s needs it.
constexpr Micros kSpareRest = std::chrono::milliseconds{8};
/// When the log's files exceed this size, the live entries of quiet groups are copied forward,
/// because a start reads the whole log.
constexpr std::uint64_t kLogFilesBytes = 256ull << 20;

constexpr unsigned kSyncsInSample = 64;

constexpr std::uint64_t kEventMemoryMin = 4u << 10;
constexpr std::uint64_t kEventMemoryMax = 8u << 20;

std::string newer_command_text(std::uint32_t level_limit) {
  if (level_limit == 0 || level_limit >= kNewestLevel)
    return "the log holds a command of a newer version: upgrade this node";
  return "the log holds a command above feature level " + std::to_string(level_limit) +
         ": a level cannot be lowered, so raise or remove --feature-level";
}

/// Under a heavy load about three more write buffers come on top of the shares, since both buffers
/// grow and a flush copies one. Where a store would then exceed 1.5 times `memory`, its caches give
/// up as much as half of their room.
void shrink_caches_to_fit(std::uint64_t memory, EngineOptions& engine) {
  const std::uint64_t on_top = 3 * engine.write_buffer_bytes + kUnsharedBytes;
  const std::uint64_t caches =
      engine.block_cache_bytes + engine.record_cache_bytes + engine.metadata_table_bytes / 4 * 5;
  const std::uint64_t cut = std::min(on_top - std::min(on_top, memory / 2), caches / 2);
  for (std::size_t* const bytes :
       {&engine.block_cache_bytes, &engine.record_cache_bytes, &engine.metadata_table_bytes})
    *bytes -= *bytes * cut / caches;
}

/// The shares sum to `memory_bytes`: the tables get what the other parts leave. The last two of
/// those are set by the event log and the write pacer. Open tables exceed their share only with
/// data of many times `memory_bytes`, which could otherwise hardly be read.
void divide_memory(const Options& options, EngineOptions& engine) {
  const std::uint64_t memory = options.memory_bytes;
  engine.write_buffer_bytes = write_buffer_bytes(options);
  engine.record_cache_bytes = std::min(memory / 32 * 3, kRecordCacheMax);
  engine.history_cache_bytes = std::min(memory / 16, kHistoryCacheMax);
  engine.metadata_table_bytes = memory / 8;  // Its filter takes a quarter as much again.
  const std::uint64_t taken = 2 * engine.write_buffer_bytes + engine.record_cache_bytes +
                              engine.history_cache_bytes + engine.metadata_table_bytes / 4 * 5 +
                              std::min(memory / 32, kEventMemoryMax) +
                              std::min(memory / 8, kUncommittedMax);
  engine.block_cache_bytes = memory - std::min(memory, taken);
  shrink_caches_to_fit(memory, engine);
  engine.open_table_bytes = std::max<std::size_t>(engine.open_table_bytes, memory / 4 * 3);
}

}  // namespace

std::uint64_t fitted_bytes(const Options& options, std::uint64_t bytes, unsigned parts) {
  if (options.storage != Storage::kMemory) return bytes;
  constexpr std::uint64_t kPageBytes = 4096;
  return std::min(bytes, options.storage_bytes_max / parts / kPageBytes * kPageBytes);
}

std::size_t write_buffer_bytes(const Options& options) {
  return std::clamp<std::size_t>(fitted_bytes(options, options.memory_bytes / 8, 64), 64u << 10,
                                 64u << 20);
}

Result<void> NodeStorage::open_log(std::uint64_t cluster_id,
                                   std::function<void(std::uint64_t)> recovered) {
  const NodeSeams& seams = runtime_.seams();
  const Options& options = runtime_.options();
  std::string detail;
  wal::WalOptions wal_options;
  wal_options.cluster_id = cluster_id;
  wal_options.node_id = runtime_.self();
  wal_options.segment_bytes = fitted_bytes(options, options.segment_bytes, 64);
  // The log starts small. A cluster member's log grows sooner, since it is trimmed later.
  const bool alone = seams.transport == nullptr;
  wal_options.first_segment_share = alone ? 1024 : 64;
  if (alone) wal_options.segments_to_double = 8;
  wal_options.recovered = std::move(recovered);
  wal_options.trimmable = [this, files = seams.files, dir = options.data_dir] {
    runtime_.log(LogLine::Level::kWarning,
                 dir + "/wal lacks files: the node goes on if its database has their entries");
    return look_at_groups(*files, dir + "/engine").value_or(std::map<raft::GroupId, raft::Index>());
  };
  wal_options.deferred_syncs = seams.deferred_syncs;
  wal_options.total_bytes_max =
      fitted_bytes(options, std::max(kLogFilesBytes, 4 * options.segment_bytes), 8);
  wal_options.chores = &runtime_.executor(Worker::kScrub);
  wal_options.now_us = [clock = seams.clock] { return std::uint64_t(clock->monotonic().count()); };
  wal_options.synced = [this](Micros took) { count_sync(took); };
  wal_options.after_rest = [clock = seams.clock](wal::Task task) {
    clock->call_after(kSpareRest, std::move(task));
  };
  // A transient store writes on the loop: files in memory cost less than waking another thread.
  if (is_transient()) wal_options.chores = nullptr;
  wal::Executor& writer = is_transient() ? *seams.loop : *seams.log;
  auto log = wal::Wal::open(*seams.files, options.data_dir + "/wal", wal_options, *seams.loop,
                            writer, &detail);
  if (!log) return data_error(log.error(), detail);
  wal_ = std::move(*log);
  commits_ = std::make_shared<LogCommits>(
      *wal_, *seams.clock,
      LogCommits::Events{[this](bool full) { log_is_full(full); },
                         [this](boost::system::error_code code) { log_failed(code); }});
  if (seams.deferred_syncs != nullptr)
    background_sync_ = std::make_shared<BackgroundSync>(
        runtime_, *seams.deferred_syncs, std::bind_front(&NodeStorage::log_failed, this));
  return {};
}

void NodeStorage::append(raft::GroupId group, std::span<const raft::Entry> entries) {
  CAIRN_INVARIANT(!life_.withdrawn(), "a faulted node appends nothing to its log");
  for (const raft::Entry& entry : entries)
    wal_->append(group, entry.index, entry.term, static_cast<std::uint8_t>(entry.kind),
                 entry.data ? std::string_view(*entry.data) : std::string_view());
  if (background_sync_) background_sync_->appended(entries);
}

Result<Revision> NodeStorage::skip_lost_revisions(Revision newest) {
  const Revision last = newest + kUnsyncedRevisions;
  if (!wal_->may_lack_commits() || newest == 0) {
    // An earlier start may have skipped these revisions, and stopped cleanly before its first
    // write.
    const auto has_gap = [&](raft::GroupId group) {
      return engine_->in_gap(group, last - 1) && !engine_->in_gap(group, last);
    };
    return std::ranges::any_of(map_.groups(), has_gap) ? last : newest;
  }
  for (const raft::GroupId group : map_.groups())
    if (auto noted = engine_->open_gap(group, newest, newest, last); !noted)
      return data_error(noted.error(), "");
  // Flush the record of the skipped revisions now. The log does not hold it, and once the log has
  // grown, no later start could work it out again.
  const auto flushed = std::make_shared<std::promise<boost::system::error_code>>();
  std::future<boost::system::error_code> outcome = flushed->get_future();
  engine_->database().flush([flushed](const boost::system::result<FlushPoint>& point) {
    flushed->set_value(point ? boost::system::error_code() : point.error());
  });
  if (const boost::system::error_code failure = outcome.get())
    return engine_->metrics().disk_full ? Error(Errc::kDiskFull, kShortage)
                                        : data_error(failure, "");
  return last;
}

void NodeStorage::count_sync(Micros took) {
  syncs_.add(took);
  fastest_of_sample_ = sampled_syncs_ == 0 ? took : std::min(fastest_of_sample_, took);
  if (++sampled_syncs_ < kSyncsInSample) return;
  sampled_syncs_ = 0;
  fastest_sync_ = std::max(fastest_of_sample_, Micros{1});
}

Result<void> NodeStorage::open_engine(std::uint64_t cluster_id, FeatureLevel offered) {
  const NodeSeams& seams = runtime_.seams();
  const Options& options = runtime_.options();
  std::string detail;
  EngineOptions engine_options;
  divide_memory(options, engine_options);
  // Value files get a quarter of the descriptors, plus those that the tables lack memory to use.
  engine_options.open_files_max =
      open_tables_within(engine_options.open_table_bytes, seams.table_descriptors / 4 * 3,
                         engine_options.write_buffer_bytes);
  engine_options.open_value_files_max = static_cast<int>(
      seams.table_descriptors - static_cast<std::size_t>(engine_options.open_files_max));
  engine_options.value_file_threshold = options.value_file_threshold;
  engine_options.collects_eagerly = is_transient();
  engine_options.merge_timer = seams.merge_timer;
  engine_options.feature_level = offered;
  engine_options.lease_clock = [clock = seams.clock] { return lease_ms_in(clock->monotonic()); };
  engine_options.lease_time_runs_on = counts_closed_time(options);
  if (may_compress()) engine_options.compression = TableCompression::kOnceAllowed;
  open_event_log(cluster_id);
  const HashKey secret{runtime_.random(), runtime_.random()};
  auto engine = kv::open_engine(*seams.files, options.data_dir + "/engine", cluster_id,
                                runtime_.self(), engine_options, secret, seams.background, &detail,
                                nullptr, event_log_, &runtime_.executor(Worker::kScrub));
  if (!engine) {
    if (engine.error() == EngineError::kCorrupt)
      if (const std::string at = find_engine_damage(*seams.files, options.data_dir + "/engine");
          !at.empty())
        detail = at;
    return data_error(engine.error(), detail);
  }
  engine_ = std::move(*engine);
  engine_->report_changes(seams.witness != nullptr);
  start_apply_stage();
  return {};
}

EventLog::Limits NodeStorage::event_limits() const {
  const Options& options = runtime_.options();
  // A store that keeps no events on disk still has the newest in memory, for watchers that keep up.
  std::uint64_t memory = fitted_bytes(options, options.memory_bytes / 32, 16);
  if (options.watch_bytes_max != 0) memory = std::min(memory, options.watch_bytes_max);
  return {.window = options.watch_window,
          .file_bytes = options.watch_window.count() > 0
                            ? fitted_bytes(options, options.watch_bytes_max, 16)
                            : 0,
          .memory_bytes = std::clamp(memory, kEventMemoryMin, kEventMemoryMax),
          // etcd's clients resume after their last event, however old that event is.
          .keeps_summaries = !options.etcd.empty()};
}

void NodeStorage::open_event_log(std::uint64_t cluster_id) {
  event_log_ =
      std::make_shared<EventLog>(*runtime_.seams().files, runtime_.options().data_dir + "/events",
                                 cluster_id, event_limits(), event_time());
}

void NodeStorage::maintain_events() {
  if (event_log_ == nullptr) return;
  if (may_compress() && has_engine() && engine_->highest_level() >= kCompressionLevel)
    event_log_->start_compressing();
  const EventLog::Metrics metrics = event_log_->metrics();
  if (std::exchange(event_failures_, metrics.failures) != metrics.failures)
    runtime_.log(LogLine::Level::kWarning,
                 "events could not be written or read (" + runtime_.options().data_dir +
                     "/events): watchers that need them ask other replicas");
  // Limit event files to half of the space left for writes, so they never cause a refused write.
  std::uint64_t room = std::numeric_limits<std::uint64_t>::max();
  if (disk_.line() != 0) {
    const std::uint64_t free = disk_.free() + metrics.file_bytes;
    room = disk_.low() ? 0 : (free - std::min(free, disk_.line())) / 2;
  }
  event_log_->maintain(event_time(), room);
  trim_events();
}

void NodeStorage::trim_events() {
  if (!event_log_->trim() || std::exchange(writing_events_, true)) return;
  runtime_.run(
      Worker::kScrub, [log = event_log_] { log->write_files(); },
      [this] {
        writing_events_ = false;
        if (life_.running()) trim_events();
      });
}

void NodeStorage::close_log(std::function<void(bool clean)> done) {
  log_closed_ = true;
  events_.before_commit();
  wal_->close(runtime_.guard(
      [done = std::move(done)](const wal::Result<void>& closed) { done(closed.has_value()); }));
}

void NodeStorage::stop() {
  stop_commits();
  if (apply_) apply_->stop();
}

void NodeStorage::release() {
  apply_.reset();
  commits_.reset();
  wal_.reset();
  engine_.reset();
  event_log_.reset();
}

void NodeStorage::commit_log(std::function<void()> durable) {
  events_.before_commit();
  add_commit(std::move(durable));
}

void NodeStorage::add_commit(std::function<void()> durable) {
  commits_->add(background_sync_ ? background_sync_->guard(std::move(durable))
                                 : std::move(durable));
}

bool NodeStorage::commit_now() {
  const bool may_write = background_sync_ ? background_sync_->lets_pass()
                                          : is_transient() || runtime_.options().caller_syncs;
  if (!may_write || !commits_->is_idle()) return false;
  const wal::Result<bool> committed = wal_->commit_now();
  if (!committed) log_failed(committed.error());
  if (!committed || !*committed) return false;
  if (background_sync_) background_sync_->passed();
  return true;
}

void NodeStorage::stop_commits() {
  if (commits_) commits_->stop();
  if (background_sync_) background_sync_->stop();
}

void NodeStorage::log_read_failed(const boost::system::error_code& code) {
  // ENOSPC is no fault: the read is queued behind a write that lacks space. Raft retries it.
  if (code == boost::system::errc::no_space_on_device) return;
  if (code == wal::WalError::kCorrupt) return events_.log_damaged(wal_->damage());
  life_.mark_faulted("the log could not be read: " + code.message());
}

bool NodeStorage::engine_damaged() {
  if (!has_engine() || !engine_->metrics().corrupt) return false;
  events_.database_damaged();
  return true;
}

void NodeStorage::engine_failed(const std::string& what) {
  if (engine_damaged()) return;
  if (engine_->metrics().disk_full && runtime_.seams().reopen)
    life_.await_room(std::string(kShortage) + ", and the engine " + what);
  else if (const std::string call = engine_->database().disk_failure(); call.starts_with("read "))
    life_.mark_faulted("the engine could not " + call);
  else
    life_.mark_faulted("the engine " + what);
}

void NodeStorage::add_warnings(std::vector<NodeWarning>& out) const {
  if (has_engine() && !engine_->database().flusher().knows_levels())
    out.push_back(
        {"it cannot parse the statistics of its LevelDB, so heavy writes may stall instead of "
         "being throttled: link LevelDB 1.23"});
}

void NodeStorage::mark_diverged(raft::GroupId group, raft::Index index) {
  using Marked = boost::system::result<void>;
  apply_->run<Marked>([group, index](Engine& engine) { return engine.mark_odd(group, index); },
                      [this](const Marked& marked) {
                        if (marked) start_flush();
                      });
}

void NodeStorage::start_flush() {
  if (flush_under_way_) return;
  // Do not flush to a full disk, which would fail the database. The log keeps what is unflushed,
  // but can be truncated up to what the database has flushed by itself.
  if (disk_.exhausted() || (life_.lacks_room() && !disk_.lets_flush()))
    return note_flushed(engine_->database().flusher().flushed());
  flush([](bool) {}, FlushPace::kSteady);
}

std::uint64_t NodeStorage::table_progress() const {
  const wal::Executor* const background = runtime_.seams().background;
  return engine_->database().table_bytes_written() +
         (background != nullptr ? background->activity().steps : 0);
}

void NodeStorage::note_flushed(const FlushPoint& point) {
  for (const auto& [group, index] : point.applied)
    flushed_[group] = std::max(flushed_[group], index);
}

raft::Index NodeStorage::flushed(raft::GroupId group) const {
  const auto found = flushed_.find(group);
  return found == flushed_.end() ? 0 : found->second;
}

void NodeStorage::on_engine(std::function<void(Engine&)> work, std::function<void()> done) {
  apply_->run<bool>(
      [work = std::move(work)](Engine& engine) {
        work(engine);
        return true;
      },
      [done = std::move(done)](bool) { done(); });
}

void NodeStorage::reset_log(raft::GroupId group, const raft::SnapshotMeta& meta,
                            std::function<void()> done) {
  CAIRN_INVARIANT(flushed(group) >= meta.index,
                  "the log is reset only to a snapshot that the engine has flushed");
  wal_->reset(group, meta.index, meta.term, raft::encode_configuration(meta.config));
  commit_log([this, group, meta, done = std::move(done)] {
    if (runtime_.seams().witness != nullptr) runtime_.seams().witness->installed(group, meta);
    done();
  });
}

std::unique_ptr<wal::SegmentCheck> NodeStorage::log_segment(std::uint64_t after) const {
  return wal_->check_segment(after);
}

bool NodeStorage::has_room(raft::GroupId group, std::uint64_t bytes) {
  if (disk_.lets_install(bytes)) {
    lack_room_.erase(group);
    return true;
  }
  if (lack_room_.insert(group).second)
    runtime_.log(LogLine::Level::kError, "the disk has too little free space for a snapshot of " +
                                             map_.group_name(group) +
                                             ": the snapshot is sent once there is enough");
  return false;
}

void NodeStorage::start_apply_stage() {
  const NodeSeams& seams = runtime_.seams();
  // A full write buffer is replaced at once, unless the flush before it has yet to end.
  const auto disk_keeps_up = [this, most = write_buffer_bytes(runtime_.options())] {
    return engine_->database().flusher().buffered_bytes() < most && !event_log_->is_behind();
  };
  const bool has_peers = seams.transport != nullptr;
  std::optional<ApplyStage::OnHome> on_home;
  if (!has_peers || seams.member_applies_on_loop)
    on_home.emplace(ApplyStage::OnHome{*seams.clock, disk_keeps_up, has_peers});
  const auto applied = [this](std::vector<ApplyResult> results) {
    events_.applied(std::move(results));
    if (life_.running() && event_log_->has_grown()) trim_events();
  };
  apply_ = std::make_shared<ApplyStage>(
      engine_, *seams.loop, *seams.apply, std::move(on_home),
      ApplyStage::Events{applied, [this](boost::system::error_code code) {
                           if (code == EngineError::kUnknownCommand)
                             life_.fail(newer_command_text(runtime_.options().feature_level));
                           else
                             engine_failed("could not be written: " + code.message());
                         }});
}

void NodeStorage::log_failed(boost::system::error_code code) {
  const std::string why = "the log could not be written: " + code.message() + " (" +
                          runtime_.options().data_dir + "/wal)";
  wal::is_disk_full(code) && runtime_.seams().reopen ? life_.await_room(why)
                                                     : life_.mark_faulted(why);
}

void NodeStorage::log_is_full(bool full) {
  life_.set_log_full(full);
  if (full)
    runtime_.log(LogLine::Level::kError, std::string(kShortage) + ": writes wait");
  else
    runtime_.log(LogLine::Level::kInfo, "the log grows again");
}

void NodeStorage::flush(std::function<void(bool)> done, FlushPace pace) {
  flush_under_way_ = true;
  using Point = boost::system::result<FlushPoint>;
  auto finish = runtime_.back_home([this, done = std::move(done)](const Point& point) {
    if (life_.stopped()) return;
    flush_under_way_ = false;
    if (point) {
      note_flushed(*point);
    } else {
      engine_failed("could not be flushed: " + point.error().message());
    }
    done(point.has_value());
  });
  apply_->post([engine = engine_, finish, pace] { engine->database().flush(finish, pace); });
}

}  // namespace cairn::kv
