// Makes the log whole again after one of its files was removed or damaged below the running node.
// It flushes the database, trims the log past that file, and copies the remaining entries out of
// the files that are still open. A new segment's checkpoint keeps the terms and votes.
// A small log that was never trimmed is copied whole instead.
//
// The rescue needs no other node, so all nodes may run it at once. Until it ends, the node
// acknowledges nothing, and is not reopened: its memory and open files may be the only copy.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/node_directory.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/replication/log_retention.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/repair/damage.h"
#include "kv/node/replica/member/lifecycle.h"

namespace cairn::kv {

class LogRescue {
 public:
  LogRescue(Lifecycle& life, NodeRuntime& runtime, const DiskGuard& disk,
            const NodeDirectory& directory, NodeStorage& storage, const ReplicaSet& replicas,
            LogRetention& retention, Damage& damage)
      : life_(life),
        runtime_(runtime),
        disk_(disk),
        directory_(directory),
        storage_(storage),
        replicas_(replicas),
        retention_(retention),
        damage_(damage) {}

  void segment_lost(const wal::LiveSegment& segment);
  /// Abandons all segments, since others may be damaged too.
  void log_damaged(const std::string& what);
  /// Looks at the log's files now, and says whether closing them is safe. If not, a rescue runs.
  [[nodiscard]] bool lets_close();
  /// Like lets_close(), but a node with a group's only copy also reads its whole log. It blocks.
  [[nodiscard]] bool lets_reopen();

  [[nodiscard]] bool under_way() const { return state_ == State::kUnderWay; }
  /// Says whether the last step has found no room, and the next has not begun.
  [[nodiscard]] bool awaits_room() const { return awaits_room_; }
  [[nodiscard]] std::uint64_t completed() const { return completed_; }
  void add_warnings(std::vector<NodeWarning>& out) const;
  /// Says what a stop would lose now. It is empty if the log is whole, or Damage has taken over.
  [[nodiscard]] std::string loss_at_stop() const;

 private:
  enum class State {
    kIdle,
    kUnderWay,
    kStranded,  // Neither the log nor the database can save what the node has in memory.
    kGivenUp,   // The database has all that it can take, and the log still lacks something.
  };

  [[nodiscard]] bool may_write() const;
  [[nodiscard]] bool keeps_entries(bool is_database_corrupt) const;
  void begin(std::uint64_t sequence, const std::string& what);
  void step();
  void step_after(Micros delay);
  void flush();
  void await_room();
  void finish();
  void give_up();
  void strand();

  Lifecycle& life_;
  NodeRuntime& runtime_;
  const DiskGuard& disk_;
  const NodeDirectory& directory_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  LogRetention& retention_;
  Damage& damage_;

  State state_ = State::kIdle;
  std::string cause_;
  bool abandons_all_ = false;
  bool lacks_room_ = false;  // at any step so far
  bool awaits_room_ = false;
  bool has_flushed_ = false;  // in the last step
  unsigned failed_copies_ = 0;
  std::uint64_t completed_ = 0;
};

}  // namespace cairn::kv
