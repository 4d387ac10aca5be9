// Reclaims the space of deleted and expired records in the background. It flushes deletions that
// would otherwise linger in memory, and paces the engine's compactions so that writes keep most of
// the disk and the processor. Only the event loop uses this class.
//
// The engine's garbage counter misses most overwrites, and everything before the last restart. So
// the tables are also scanned (Database::sweep): after startup, and after enough changes.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "kv/engine/engine.h"
#include "kv/engine/storage/values/value_placement.h"
#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/disk/write_pause.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"

namespace cairn::kv {

class GarbageManager {
 public:
  GarbageManager(const Lifecycle& life, NodeRuntime& runtime, const DiskGuard& disk,
                 NodeStorage& storage, const WritePause& pause)
      : life_(life), runtime_(runtime), disk_(disk), storage_(storage), pause_(pause) {}

  /// Runs a few times a second while the storage is sound.
  void maintain(const EngineMetrics& metrics);

 private:
  [[nodiscard]] bool is_calm() const;
  [[nodiscard]] bool is_quiet() const;
  void plan_sweep(const EngineMetrics& metrics);
  void step();
  void sweep(const std::string& from);
  /// Runs `work` in the background and `then` on the loop. If `work` returns true, step() follows.
  void run(std::function<bool(Database&)> work, std::function<void()> then = nullptr);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const DiskGuard& disk_;
  NodeStorage& storage_;
  const WritePause& pause_;
  std::uint64_t flushes_ = 0;
  Micros flushed_at_{0};
  bool busy_ = false;  // a step is running, or the pause after it

  std::optional<Micros> started_at_;
  Micros loaded_at_{0};  // when the writes last exceeded a trickle
  std::uint64_t written_when_loaded_ = 0;
  std::optional<std::string> sweep_from_;  // where the table scan resumes; empty if none runs
  bool seeks_garbage_ = false;
  PlacementRule swept_rule_;
  /// The count of changed bytes when the tables were last scanned for garbage; empty if never.
  std::optional<std::uint64_t> changed_when_swept_;
};

}  // namespace cairn::kv
