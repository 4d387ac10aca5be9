// Keeps the disk tidy: trims the log, flushes the engine, and removes replaced data.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "kv/cluster/membership.h"
#include "kv/engine/engine.h"
#include "kv/node/disk/disk_guard.h"
#include "kv/node/disk/disk_monitor.h"
#include "kv/node/disk/node_storage.h"
#include "kv/node/peers/replica_set.h"
#include "kv/node/replication/catch_up.h"
#include "kv/node/replication/compaction.h"
#include "kv/node/replication/flush_turns.h"
#include "kv/node/replication/garbage_manager.h"
#include "kv/node/runtime/node_runtime.h"
#include "kv/replica/lifecycle.h"
#include "kv/replica/replica.h"
#include "kv/replica/snapshot_streams.h"

namespace cairn::kv {

class Upkeep {
 public:
  Upkeep(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership, DiskGuard& disk,
         NodeStorage& storage, DiskMonitor& disk_monitor, const ReplicaSet& replicas,
         SnapshotOutbox& outbox);

  /// Says whether the storage can be worked on, and handles any failure that it finds.
  [[nodiscard]] bool storage_is_sound();
  void trim_and_flush();
  void trim_logs();
  /// Trims all that is flushed from the log of a node whose database has failed for lack of room.
  /// That node applies no deletes, so it would otherwise wait for room that it holds itself.
  void drop_flushed_log();
  /// Supplies the steps of a compaction on demand.
  [[nodiscard]] Compaction::Needs compaction_needs();
  /// Takes one bounded step of removing the states that snapshots have replaced.
  void remove_old_states();

  /// A follower that does not catch up as things stand.
  struct Straggler {
    raft::GroupId group = 0;
    raft::NodeId member = raft::kNobody;
    CatchUp::Rates rates;
    bool lacks_room = false;  // The entries that it needs had to be trimmed.
  };
  [[nodiscard]] std::vector<Straggler> stragglers() const;

 private:
  struct Follower {
    CatchUp catch_up;
    bool is_behind = false;
    bool lacks_room = false;
  };
  using Followers = std::map<raft::NodeId, Follower>;

  void follow_followers(const Replica& replica, const raft::Status& status,
                        std::uint64_t entry_bytes);
  /// Says whether a log that is already long may go on growing.
  [[nodiscard]] bool has_room_for_log(std::uint64_t entries, std::uint64_t bytes) const;
  /// Returns the highest index up to `to` that no follower needs any more. A long log is kept only
  /// for followers that advance, and while there is room.
  [[nodiscard]] raft::Index spare_followers(raft::GroupId group, const raft::Status& status,
                                            raft::Index to, bool is_long, bool has_room);
  [[nodiscard]] bool flush_is_due(const EngineMetrics& metrics);
  /// Trims the core's log to what followers may still ask for.
  void trim(Replica& replica);
  /// Trims the log on disk, which must also keep whatever the engine has not flushed.
  void trim_on_disk(Replica& replica);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  DiskGuard& disk_;
  NodeStorage& storage_;
  DiskMonitor& disk_monitor_;
  const ReplicaSet& replicas_;
  SnapshotOutbox& outbox_;

  FlushTurns flush_turns_;
  std::uint64_t written_at_flush_ = 0;  // the engine's written bytes when a flush was last due
  std::map<raft::GroupId, Followers> followers_;  // of the groups that are led here
  GarbageManager garbage_{life_, runtime_, disk_, storage_};
  bool maintenance_under_way_ = false;
  /// When the engine last had nothing to remove, and how much it had written and flushed by then.
  Micros tidy_at_{0};
  std::optional<std::pair<std::uint64_t, std::uint64_t>> tidy_with_;
};

}  // namespace cairn::kv
