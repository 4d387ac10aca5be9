// Keeps the disk tidy: flushes the engine, has the log trimmed, and removes replaced data.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "kv/cluster/membership.h"
#include "kv/engine/engine.h"
#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/disk_monitor.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/disk/write_pause.h"
#include "kv/node/hosting/maintenance/compaction.h"
#include "kv/node/hosting/maintenance/flush_schedule.h"
#include "kv/node/hosting/maintenance/garbage_manager.h"
#include "kv/node/hosting/maintenance/merge_monitor.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/replication/log_archive.h"
#include "kv/node/hosting/replication/log_retention.h"
#include "kv/node/hosting/replication/member_positions.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/snapshot/snapshot_streams.h"

namespace cairn::kv {

class Upkeep {
 public:
  Upkeep(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership, DiskGuard& disk,
         NodeStorage& storage, DiskMonitor& disk_monitor, const ReplicaSet& replicas,
         SnapshotOutbox& outbox, LogArchive& archive, MemberPositions& positions,
         MergeMonitor& merges);

  /// Says whether the storage can be worked on, and handles any failure that it finds.
  [[nodiscard]] bool storage_is_sound();
  void trim_and_flush();
  [[nodiscard]] LogRetention& log() { return log_; }
  [[nodiscard]] const LogRetention& log() const { return log_; }
  /// Supplies the steps of a compaction on demand.
  [[nodiscard]] Compaction::Needs compaction_needs();
  /// Deletes, in bounded steps, replica data that a snapshot replaced or that moved off this node.
  void remove_old_states();

 private:
  void observe_writes(const EngineMetrics& metrics);
  [[nodiscard]] bool is_written_to() const;
  /// Returns the pause before the next step of a removal, or nothing to leave it to the next tick.
  [[nodiscard]] std::optional<Micros> rest_after_removal(Micros took);
  [[nodiscard]] bool flush_is_due(const EngineMetrics& metrics);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  DiskGuard& disk_;
  NodeStorage& storage_;
  DiskMonitor& disk_monitor_;
  const ReplicaSet& replicas_;
  SnapshotOutbox& outbox_;
  MergeMonitor& merges_;

  WritePause pause_;
  FlushSchedule flush_schedule_;
  std::uint64_t logged_at_flush_ = 0;  // the bytes written to the log when a flush was last due
  LogRetention log_;
  std::uint64_t applied_entries_ = 0;
  Micros applied_at_{0};  // when `applied_entries_` last changed
  GarbageManager garbage_{life_, runtime_, disk_, storage_, pause_};
  bool maintenance_under_way_ = false;
  /// When the engine last had nothing to remove, and how much it had written and flushed by then.
  Micros tidy_at_{0};
  std::optional<std::pair<std::uint64_t, std::uint64_t>> tidy_with_;
};

}  // namespace cairn::kv
