// Owns a node's write-ahead log, engine and event log. It opens them, tracks what has been flushed,
// and reports their errors to the Lifecycle.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/options.h"
#include "cairn/kv/status.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/feature_level.h"
#include "kv/engine/engine.h"
#include "kv/engine/open.h"
#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/log_commits.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/apply_stage.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/time/durations.h"
#include "kv/node/watch/event_log.h"
#include "wal/wal.h"

namespace cairn::kv {

class BackgroundSync;

/// Returns `bytes`, but with Storage::kMemory at most 1/`parts` of the store's size.
[[nodiscard]] std::uint64_t fitted_bytes(const Options& options, std::uint64_t bytes,
                                         unsigned parts);
[[nodiscard]] std::size_t write_buffer_bytes(const Options& options);

class NodeStorage final : public LocalData {
 public:
  struct Events {
    std::function<void(std::vector<ApplyResult>)> applied;
    /// Runs before each commit, so that earlier log writes are committed and called back first.
    std::function<void()> before_commit;
    std::function<void()> database_damaged;
    std::function<void(const std::string& where)> log_damaged;
  };

  NodeStorage(Lifecycle& life, NodeRuntime& runtime, const PartitionMap& map, const DiskGuard& disk)
      : life_(life), runtime_(runtime), map_(map), disk_(disk) {}
  /// Sets the callbacks. Call this before the log is opened.
  void connect(Events events) { events_ = std::move(events); }

  /// Opens the write-ahead log. `recovered` is passed on as wal::WalOptions::recovered.
  [[nodiscard]] Result<void> open_log(std::uint64_t cluster_id,
                                      std::function<void(std::uint64_t)> recovered = {});
  [[nodiscard]] Result<void> open_engine(std::uint64_t cluster_id, FeatureLevel offered);
  /// Writes the clean-shutdown marker. The log accepts no record afterwards.
  void close_log(std::function<void(bool clean)> done);
  /// Delays the callbacks that report durable log writes, for as long as `held`.
  void hold_commits(bool held) { commits_->hold(held); }
  /// Stops the callbacks that report durable log writes.
  void stop_commits();
  /// Stops the callbacks that report durable log writes or applied entries.
  void stop();
  void release();

  /// Says whether this is an in-memory node without peers, whose log is never read back.
  [[nodiscard]] bool is_transient() const {
    return runtime_.options().storage == Storage::kMemory && runtime_.seams().transport == nullptr;
  }
  [[nodiscard]] bool has_log() const { return wal_ != nullptr; }
  [[nodiscard]] bool log_is_closed() const { return log_closed_; }
  [[nodiscard]] wal::Wal& wal() const { return *wal_; }
  [[nodiscard]] const Durations& syncs() const { return syncs_; }
  /// Returns the shortest log sync in the last complete sample of syncs, or 0 if there is none.
  [[nodiscard]] Micros fastest_sync() const { return fastest_sync_; }
  /// Calls `durable` once everything that was added to the log so far is on disk.
  void commit_log(std::function<void()> durable);
  /// Like commit_log(), for callers that commit from within Events::before_commit.
  void add_commit(std::function<void()> durable);
  /// Commits the log synchronously, if no other commit waits and the options let the event loop
  /// write the log. Otherwise returns false, and the caller must use add_commit().
  [[nodiscard]] bool commit_now();
  /// Adds a group's entries to the log.
  void append(raft::GroupId group, std::span<const raft::Entry> entries);
  /// Skips the revisions just above `newest`, which a crash with background syncs may have lost
  /// along with their writes, and durably records the gap in all partitions. Returns the gap's last
  /// revision, or `newest` if there is no gap or the store has passed it.
  [[nodiscard]] Result<Revision> skip_lost_revisions(Revision newest);
  /// Deals with a read of the log that failed for another reason than a trimmed range.
  void log_read_failed(const boost::system::error_code& code);

  [[nodiscard]] bool has_engine() const { return apply_ != nullptr; }
  [[nodiscard]] Engine& engine() const { return *engine_; }
  [[nodiscard]] ApplyStage& apply() const { return *apply_; }
  /// Says whether the database is corrupt, and if so calls Events::database_damaged.
  bool engine_damaged();
  /// Handles the failure of an engine, which takes no more writes until it is opened again.
  void engine_failed(const std::string& what);
  void add_warnings(std::vector<NodeWarning>& out) const;
  /// Records durably that the group's state has diverged at `index`.
  void mark_diverged(raft::GroupId group, raft::Index index);

  /// Returns null until the engine is opened.
  [[nodiscard]] const std::shared_ptr<EventLog>& event_log() const { return event_log_; }
  [[nodiscard]] EventLog::Limits event_limits() const;
  /// Drops the events that are too old, and those that the disk has no room for.
  void maintain_events();

  /// Starts a flush of the engine, without a completion callback.
  void start_flush();
  [[nodiscard]] bool flush_under_way() const { return flush_under_way_; }
  /// Returns a number that rises while flushes and merges advance.
  [[nodiscard]] std::uint64_t table_progress() const;
  /// Returns the group's applied index that is on disk.
  [[nodiscard]] raft::Index flushed(raft::GroupId group) const;
  void set_flushed(raft::GroupId group, raft::Index index) { flushed_[group] = index; }

  std::shared_ptr<Engine> shared_engine() const override { return engine_; }
  void on_engine(std::function<void(Engine&)> work, std::function<void()> done) override;
  void flush_engine(std::function<void(bool)> done) override {
    flush(std::move(done), FlushPace::kAtOnce);
  }
  raft::Index hold_apply(raft::GroupId group) override { return apply_->hold(group); }
  void raise_apply(raft::GroupId group, raft::Index index) override { apply_->raise(group, index); }
  void release_apply(raft::GroupId group) override { apply_->release(group); }
  void reset_log(raft::GroupId group, const raft::SnapshotMeta& meta,
                 std::function<void()> done) override;
  std::unique_ptr<wal::SegmentCheck> log_segment(std::uint64_t after) const override;
  bool has_room(raft::GroupId group, std::uint64_t bytes) override;

 private:
  void note_flushed(const FlushPoint& point);
  void count_sync(Micros took);
  [[nodiscard]] bool may_compress() const {
    return runtime_.seams().may_compress && runtime_.options().compress;
  }
  void open_event_log(std::uint64_t cluster_id);
  [[nodiscard]] EventLog::Time event_time() const { return {runtime_.now(), runtime_.date_ms()}; }
  void trim_events();
  void start_apply_stage();
  /// Handles a failed write to the log. It may be a full disk, since a copy-on-write file system
  /// needs room even to overwrite. The write is never retried: the log is recovered from its files,
  /// as after a crash.
  void log_failed(boost::system::error_code code);
  void log_is_full(bool full);
  void flush(std::function<void(bool)> done, FlushPace pace);

  Lifecycle& life_;
  NodeRuntime& runtime_;
  const PartitionMap& map_;
  const DiskGuard& disk_;
  Events events_;

  Durations syncs_;
  Micros fastest_sync_{0};
  Micros fastest_of_sample_{0};
  unsigned sampled_syncs_ = 0;
  std::unique_ptr<wal::Wal> wal_;
  std::shared_ptr<LogCommits> commits_;
  std::shared_ptr<BackgroundSync> background_sync_;  // null unless syncs are deferred
  std::shared_ptr<EventLog> event_log_;
  std::shared_ptr<Engine> engine_;
  std::shared_ptr<ApplyStage> apply_;
  bool log_closed_ = false;
  bool flush_under_way_ = false;
  bool writing_events_ = false;
  std::uint64_t event_failures_ = 0;  // the event log's failure count at the last warning
  std::map<raft::GroupId, raft::Index> flushed_;
  std::set<raft::GroupId> lack_room_;  // groups whose snapshot did not fit
};

}  // namespace cairn::kv
