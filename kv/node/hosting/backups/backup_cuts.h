// Gives a backup a consistent snapshot of all partitions at one revision, called a cut. It picks a
// revision slightly ahead of all partitions, and one replica of each keeps its state from just
// before it passes that revision. No write waits for this. Only the event loop uses this class.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/cluster/placement/partition_map.h"
#include "kv/engine/engine.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/snapshot/low_disk_grace.h"

namespace cairn::kv {

class BackupCuts {
 public:
  /// The operations on the whole cluster that this class needs. They are callbacks, because a
  /// higher layer implements them: kv/node/service, whose components can propose writes.
  struct Cluster {
    /// Says whether all partitions are to be read at one common revision. It is false if the
    /// cluster has one partition and is not splitting it.
    std::function<bool()> has_one_moment;
    /// Finds the newest revision.
    std::function<void(Micros deadline, Callback<Revision>)> newest_revision;
    std::function<void(raft::GroupId, Revision, Micros deadline, Callback<void>)> close;
  };
  /// A cluster-wide snapshot. The nodes in `holders` keep their parts while this object lives.
  struct Cut {
    std::uint64_t name = 0;
    Revision revision = 0;
    /// For each group, the node that keeps its part. raft::kNobody stands for this node.
    std::map<raft::GroupId, NodeNumber> holders{};
  };
  using CutPtr = std::shared_ptr<const Cut>;
  struct Kept {
    std::shared_ptr<Engine> engine{};  // must outlive `point`, a view of its data
    std::shared_ptr<CutPoint> point{};
    Micros renewed{0};
    LowDiskGrace grace{};
  };

  BackupCuts(Runtime& runtime, const PartitionMap& map, PeerCalls& peers, const Leaders& leaders,
             const LocalReplicas& replicas, LocalData& data, Reads& reads)
      : runtime_(runtime),
        map_(map),
        peers_(peers),
        leaders_(leaders),
        replicas_(replicas),
        data_(data),
        reads_(reads) {}
  void connect(Cluster cluster) { cluster_ = std::move(cluster); }

  /// Takes a cluster-wide snapshot. Null means that each partition is read at its own revision.
  void take(Callback<CutPtr> done);
  /// Removes and returns the group's part of the cluster-wide snapshot `name`. Kept::point is null
  /// if this node does not have that part.
  [[nodiscard]] Kept claim(std::uint64_t name, raft::GroupId group);
  /// A kept part holds disk space, so on a nearly full disk it is dropped after a grace period.
  /// This returns the state of that period for the group's part of the snapshot `name`, so that the
  /// period goes on, and does not start again, once claim() has handed the part out.
  [[nodiscard]] LowDiskGrace grace_of(std::uint64_t name, raft::GroupId group) const;
  void serve_peer(std::string_view body, Callback<std::string> done);

  /// Runs periodically. For the snapshots that this node's backups still use, it tells the holders
  /// to go on keeping their parts. It drops a part that is kept here if no such renewal has come
  /// for a minute, or if the part has held space on a nearly full disk for too long.
  void tick(bool disk_is_low);
  void end_all(const Error& error);

 private:
  struct Taking;
  using TakingPtr = std::shared_ptr<Taking>;
  struct Owned {
    std::weak_ptr<const Cut> cut;
    Cut copy;
    Micros renewed{0};
  };

  void attempt(const TakingPtr& taking);
  void mark(const TakingPtr& taking, const std::shared_ptr<Cut>& cut);
  void close(const TakingPtr& taking, const CutPtr& cut);
  void complete(const TakingPtr& taking, const CutPtr& cut);
  void confirm(const TakingPtr& taking, const CutPtr& cut);
  void end(const TakingPtr& taking, Result<CutPtr> result);
  void keep_here(std::uint64_t name, raft::GroupId group, Revision revision, Callback<void> done);
  void complete_here(std::uint64_t name, raft::GroupId group, Callback<void> done);
  void renew_here(std::uint64_t name, bool keeps);
  void tell_holders(const Cut& cut, bool keeps);

  Runtime& runtime_;
  const PartitionMap& map_;
  PeerCalls& peers_;
  const Leaders& leaders_;
  const LocalReplicas& replicas_;
  LocalData& data_;
  Reads& reads_;
  Cluster cluster_;
  std::vector<TakingPtr> takings_;
  std::vector<Owned> owned_;
  std::map<std::pair<std::uint64_t, raft::GroupId>, Kept> kept_;
};

}  // namespace cairn::kv
