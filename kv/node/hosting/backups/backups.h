// Backups under way on a node: each partition as the stream of one snapshot, which has all writes
// that were acknowledged before the backup began. BackupCuts gives all of them one revision.
// Partitions without a replica here are read from a node that has one. Home executor; reading runs
// on the read executor, a bounded chunk at a time and only when the caller asks for it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kv/backup/backup_format.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/lease_id.h"
#include "kv/engine/engine.h"
#include "kv/node/hosting/backups/backup_cuts.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/rpc/rpc.h"
#include "kv/node/replica/snapshot/low_disk_grace.h"
#include "net/wire/wire.h"

namespace cairn::kv {

/// One partition's stream, here; what both a backup and a peer's backup read from.
class PartitionStream {
 public:
  /// Without a point in `cut` it reads the present state.
  PartitionStream(Runtime& runtime, LocalData& data, Reads& reads, raft::GroupId group,
                  BackupCuts::Kept cut)
      : runtime_(runtime), data_(data), reads_(reads), group_(group), cut_(std::move(cut)) {}
  /// The next chunk; nullopt after the last. One call at a time; `self` keeps this alive.
  static void next(const std::shared_ptr<PartitionStream>& self,
                   Callback<std::optional<std::string>> done);
  [[nodiscard]] raft::GroupId group() const { return group_; }

 private:
  static void open(const std::shared_ptr<PartitionStream>& self,
                   Callback<std::optional<std::string>> done);
  static void read(const std::shared_ptr<PartitionStream>& self,
                   Callback<std::optional<std::string>> done);

  Runtime& runtime_;
  LocalData& data_;
  Reads& reads_;
  const raft::GroupId group_;
  BackupCuts::Kept cut_;
  std::shared_ptr<SnapshotSource> source_;  // null: not begun, or at its end
};

class Backups {
 public:
  Backups(Runtime& runtime, const PartitionMap& map, PeerCalls& peers, Leaders& leaders,
          const LocalReplicas& replicas, LocalData& data, Reads& reads, BackupCuts& cuts)
      : runtime_(runtime),
        map_(map),
        peers_(peers),
        leaders_(leaders),
        replicas_(replicas),
        data_(data),
        reads_(reads),
        cuts_(cuts) {}

  /// The handle of a new backup; kOverloaded when there are too many.
  [[nodiscard]] Result<std::uint64_t> begin(const net::FoundingRecord& cluster,
                                            std::uint64_t wall_ms);
  /// The next piece of the backup's bytes; nullopt after the last. One call at a time.
  void next(std::uint64_t handle, Callback<std::optional<std::string>> done);
  void end(std::uint64_t handle) { jobs_.erase(handle); }

  /// A peer's backup asks for a chunk of a partition that has a replica here.
  void serve(raft::NodeId from, const BackupRequest& request, Callback<BackupChunk> done);

  /// Gives up what nobody asks for any more, what keeps the disk low, and what waits for a disk
  /// that hangs.
  void tick(bool disk_is_low, bool is_stalled);
  void stop(const Error& error);
  [[nodiscard]] std::size_t under_way() const { return jobs_.size(); }

 private:
  struct Job {
    std::uint64_t handle = 0;
    BackupHeader header;
    BackupWriter writer;
    enum class Phase { kHeader, kPartitions, kEnded } phase = Phase::kHeader;
    BackupCuts::CutPtr cut;  // null if each partition is read at a moment of its own
    std::uint32_t partition = 0;
    std::shared_ptr<PartitionStream> stream;  // of a partition with a replica here
    raft::NodeId peer = raft::kNobody;        // of another: who is asked
    std::uint64_t remote = 0;                 // that peer's name for its stream
    std::uint32_t sequence = 0;
    unsigned attempts = 0;
    Callback<std::optional<std::string>> waiter;  // the caller of next(), until it is answered
    Micros used{0};
    LowDiskGrace grace;

    /// The partition may have left the map since the backup began.
    [[nodiscard]] raft::GroupId group() const { return partition_group(partition); }
  };
  using JobPtr = std::shared_ptr<Job>;
  /// A stream that a peer reads.
  struct Served {
    std::shared_ptr<PartitionStream> stream;
    std::uint32_t next = 0;
    bool busy = false;
    Micros used{0};
    LowDiskGrace grace;
  };
  using ServedKey = std::pair<raft::NodeId, std::uint64_t>;

  void advance(const JobPtr& job, Callback<std::optional<std::string>> done);
  /// Returns null if the state that `cut` names is no longer kept here.
  [[nodiscard]] std::shared_ptr<PartitionStream> open_stream(raft::GroupId group,
                                                             std::uint64_t cut);
  void advance_here(const JobPtr& job, Callback<std::optional<std::string>> done);
  void advance_there(const JobPtr& job, Callback<std::optional<std::string>> done);
  void got_chunk(const JobPtr& job, std::optional<std::string> chunk,
                 Callback<std::optional<std::string>> done);
  [[nodiscard]] bool current(const JobPtr& job) const { return jobs_.count(job->handle) != 0; }

  Runtime& runtime_;
  const PartitionMap& map_;
  PeerCalls& peers_;
  Leaders& leaders_;
  const LocalReplicas& replicas_;
  LocalData& data_;
  Reads& reads_;
  BackupCuts& cuts_;
  std::map<std::uint64_t, JobPtr> jobs_;  // by handle
  std::map<ServedKey, std::shared_ptr<Served>> served_;
  std::uint64_t last_ = 0;
};

}  // namespace cairn::kv
