// Decides how much of each group's log is kept for its members, and trims or archives the rest.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/disk_monitor.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/disk/write_pause.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/replication/catch_up.h"
#include "kv/node/hosting/replication/log_archive.h"
#include "kv/node/hosting/replication/member_positions.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/snapshot/snapshot_streams.h"

namespace cairn::kv {

class LogRetention {
 public:
  LogRetention(NodeRuntime& runtime, DiskGuard& disk, NodeStorage& storage,
               DiskMonitor& disk_monitor, const ReplicaSet& replicas, const SnapshotOutbox& outbox,
               LogArchive& archive, MemberPositions& positions, const WritePause& pause)
      : runtime_(runtime),
        disk_(disk),
        storage_(storage),
        disk_monitor_(disk_monitor),
        replicas_(replicas),
        outbox_(outbox),
        archive_(archive),
        positions_(positions),
        pause_(pause) {}

  void trim_all();
  /// Trims all flushed entries from the log after the database has failed on a full disk. The node
  /// applies no deletes then, so it would otherwise wait for space that its own log occupies.
  void drop_flushed();
  /// Trims the flushed entries of abandoned segments, whatever followers need. Returns true if a
  /// further flush would let more of them go.
  bool drop_abandoned();

  /// A follower that will not catch up at the unthrottled write rate.
  struct Straggler {
    raft::GroupId group = 0;
    raft::NodeId member = raft::kNobody;
    CatchUp::Rates rates;
    bool lacks_room = false;                   // The entries that it needs had to be trimmed.
    std::optional<std::uint64_t> write_limit;  // the write rate (bytes/s) that lets it catch up
  };
  [[nodiscard]] std::vector<Straggler> stragglers() const;

 private:
  struct Follower {
    CatchUp catch_up;
    Micros followed_since{0};
    /// The follower is catching up after an absence or a long lag. Only then are writers throttled.
    bool is_returning = true;
    bool is_behind = false;
    bool lacks_room = false;
    /// If the follower was behind at its last contact, the index after which it needed entries.
    std::optional<raft::Index> needed;
  };
  struct GroupState {
    std::map<raft::NodeId, Follower> followers;  // while the group is led here
    std::optional<Micros> held_since;  // since when a member has needed entries beyond the limits
    std::optional<Micros> measured_at;
    std::uint64_t partition_bytes = 0;
  };
  /// The extent and size of a group's log and archive, measured at the start of trim().
  struct KeptLog {
    raft::GroupId group = 0;
    raft::Status status;
    raft::Index start = 0;
    std::uint64_t bytes = 0, entry_bytes = 0;
    std::uint64_t room = 0;  // the bytes by which the log may still grow
  };

  [[nodiscard]] bool may_archive() const;
  [[nodiscard]] KeptLog look_at_log(const Replica& replica);
  [[nodiscard]] std::uint64_t partition_bytes(raft::GroupId group);
  [[nodiscard]] std::uint64_t entries_to_keep(const KeptLog& log) const;
  void follow_followers(const Replica& replica, const KeptLog& log);
  void follow(const Replica& replica, const KeptLog& log, const raft::PeerStatus& peer,
              Follower& follower);
  /// Returns the follower's match index, or its applied index if that is much lower.
  [[nodiscard]] raft::Index applied_by(raft::GroupId group, const raft::PeerStatus& peer) const;
  /// Returns the highest index up to `to` that no follower needs any more. A long log is kept only
  /// for followers that advance or get a snapshot, and while there is room.
  [[nodiscard]] raft::Index spare_followers(const KeptLog& log, raft::Index to);
  /// Lowers the trim index `to` to keep the entries that absent members lack, while those are
  /// clearly cheaper than a snapshot. Unlike spare_followers(), it also works on followers.
  [[nodiscard]] raft::Index spare_absent_members(const KeptLog& log, raft::Index to);
  /// Moves the log entries up to `upto` that are kept for a lagging member into the LogArchive.
  void archive_held(const KeptLog& log, raft::Index start, raft::Index upto);
  /// Trims the core's log to what followers may still ask for.
  void trim(Replica& replica);
  /// Trims the log on disk, which must also keep whatever the engine has not flushed.
  void trim_on_disk(Replica& replica);

  NodeRuntime& runtime_;
  DiskGuard& disk_;
  NodeStorage& storage_;
  DiskMonitor& disk_monitor_;
  const ReplicaSet& replicas_;
  const SnapshotOutbox& outbox_;
  LogArchive& archive_;
  MemberPositions& positions_;
  const WritePause& pause_;

  std::map<raft::GroupId, GroupState> groups_;
};

}  // namespace cairn::kv
