// The data directory itself: its lock, and the identity files that name its node and cluster.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/cluster/identity/identity.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "wal/wal.h"

namespace cairn::kv {

/// Where a store of one node comes from.
enum class Origin {
  kElsewhere,       // a restore, a recovery, or a release that did not note it
  kEmptyDirectory,  // The node has founded it alone.
  kStopped,         // Likewise, and another cluster has since counted the node as a member.
};

class NodeDirectory {
 public:
  using Change = std::function<Result<void>(Identity&)>;

  using LogLost = std::function<void(const wal::LiveSegment&)>;

  NodeDirectory(Lifecycle& life, NodeRuntime& runtime) : life_(life), runtime_(runtime) {}

  /// Creates and locks the directory. Moves the data aside if an earlier run has marked them for
  /// quarantine.
  [[nodiscard]] Result<void> lock();
  void unlock() { lock_.reset(); }
  /// Fences the node if the directory is gone. Otherwise its open files would still take writes,
  /// which would be lost when the process ends. For the same reason it tells `log_lost` of a
  /// segment that was removed or cut short.
  void check_in_place(const wal::Wal& log, LogLost log_lost);
  /// Returns the newest segment that was removed or cut short, if the directory is in place. It
  /// blocks, and is for the moment before the log's files are closed.
  [[nodiscard]] std::optional<wal::LiveSegment> lost_segment(const wal::Wal& log) const;

  /// Reads the identity, and durably records this boot in it.
  [[nodiscard]] Result<void> open_identity();
  /// Makes up an identity in memory, for a node that is suspended because its own is damaged.
  [[nodiscard]] Result<void> open_stand_in();
  [[nodiscard]] const Identity& identity() const { return *identity_; }
  /// Removes Marker::kUnannouncedBoot, so that no later start can replace this boot, and calls
  /// `then`. Only then may a handshake name the boot to a peer. If the disk fails or hangs, `then`
  /// may be dropped, and the next connection tries again.
  void announce_boot(std::function<void()> then);
  /// Founds a cluster of this node alone. It blocks, so it is called before the node runs.
  [[nodiscard]] Result<void> found_alone() { return founding(lone_record())(*identity_); }
  [[nodiscard]] net::FoundingRecord lone_record() const;
  /// Returns the change that founds this cluster, and notes the origin of one with a sole founder.
  [[nodiscard]] Change founding(net::FoundingRecord record);
  /// Reads the origin, and blocks. Afterwards, or after a founding, origin() has it.
  [[nodiscard]] Result<Origin> read_origin();
  [[nodiscard]] Origin origin() const { return origin_; }
  /// Returns the change after which the origin is read as kStopped.
  [[nodiscard]] Change noting_stop() const;
  /// Runs `work` on the log executor, on a copy of the identity that then replaces the original.
  /// Changes run one at a time.
  void change_identity(Change work, Callback<void> done);

  /// Records in the identity that the cluster is at `level` or about to reach it. After a failure
  /// the next call tries again.
  void note_level(FeatureLevel level);

  void count_quarantines();
  /// The number of folders with data that were set aside.
  [[nodiscard]] std::size_t quarantined() const { return quarantined_; }

 private:
  struct QueuedChange {
    Change work;
    Callback<void> done;
  };
  void begin_change();
  void finish_change(std::shared_ptr<Identity> changed, const Result<void>& result);

  Lifecycle& life_;
  NodeRuntime& runtime_;

  std::shared_ptr<const wal::FileLock> lock_;
  std::unique_ptr<wal::FileSystem> stand_in_files_;
  std::shared_ptr<Identity> identity_;
  std::deque<QueuedChange> changes_;  // the first is running
  std::size_t quarantined_ = 0;
  Origin origin_ = Origin::kElsewhere;
  bool noting_level_ = false;
  bool is_boot_announced_ = true;
  std::vector<std::function<void()>> awaiting_announcement_;
};

}  // namespace cairn::kv
