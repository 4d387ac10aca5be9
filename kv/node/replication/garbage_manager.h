// Reclaims the space of deleted and expired records in the background. It flushes deletions that
// would otherwise linger in memory, and paces the engine's compactions so that writes keep most of
// the disk and the processor. Only the event loop uses this class.
#pragma once

#include <cstdint>

#include "kv/engine/engine.h"
#include "kv/node/disk/disk_guard.h"
#include "kv/node/disk/node_storage.h"
#include "kv/node/runtime/node_runtime.h"
#include "kv/replica/lifecycle.h"

namespace cairn::kv {

class GarbageManager {
 public:
  GarbageManager(const Lifecycle& life, NodeRuntime& runtime, const DiskGuard& disk,
                 NodeStorage& storage)
      : life_(life), runtime_(runtime), disk_(disk), storage_(storage) {}

  /// Runs a few times a second while the storage is sound.
  void maintain(const EngineMetrics& metrics);

 private:
  [[nodiscard]] bool is_calm() const;
  void step();

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const DiskGuard& disk_;
  NodeStorage& storage_;
  std::uint64_t written_bytes_ = 0, flushes_ = 0;
  Micros written_at_{0}, flushed_at_{0};
  bool busy_ = false;  // a step is running, or the pause after it
};

}  // namespace cairn::kv
