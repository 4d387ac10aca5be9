// Keeps a single-node in-memory store within Options::storage_bytes_max. Its files have no hard
// limit, so no space is reserved. The store is full when its keys and values take half of that
// size, or when its files, not counting dead values, exceed it just after a compaction.
#pragma once

#include <cstdint>

#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/maintenance/compaction.h"
#include "kv/node/hosting/maintenance/upkeep.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"

namespace cairn::kv {

/// Does nothing unless the store is a single node in memory.
class MemoryBudget {
 public:
  MemoryBudget(const Lifecycle& life, NodeRuntime& runtime, DiskGuard& disk, NodeStorage& storage,
               const ReplicaSet& replicas, Upkeep& upkeep, Compaction& compaction)
      : life_(life),
        runtime_(runtime),
        disk_(disk),
        storage_(storage),
        replicas_(replicas),
        upkeep_(upkeep),
        compaction_(compaction) {}

  /// Calls look() after each write buffer's worth of the log, because writers can fill a small
  /// store between two ticks.
  void entries_applied();
  void look();

 private:
  [[nodiscard]] std::uint64_t file_bytes() const;
  [[nodiscard]] bool exceeds_size() const;
  [[nodiscard]] std::uint64_t live_bytes() const;
  void compact();

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  DiskGuard& disk_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  Upkeep& upkeep_;
  Compaction& compaction_;

  /// The total bytes written to the log, as of the last look() and the last compaction.
  std::uint64_t logged_at_look_ = 0, logged_at_compaction_ = 0;
  bool is_overfull_ = false;  // The files have exceeded the size since the last compaction.
  Micros next_attempt_{0};    // when an overfull store is compacted again
};

}  // namespace cairn::kv
