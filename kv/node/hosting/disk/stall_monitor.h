// Detects that this node has work and makes no progress: its log, its tables, its apply thread or
// its reads hang. Fitness, readiness, status and healing all use this result.
//
// A worker that makes progress is not stalled, however long its backlog is. The monitor posts no
// tasks, so it wakes no idle thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/samples.h"

namespace cairn::kv {

class StallMonitor {
 public:
  StallMonitor(NodeRuntime& runtime, const NodeStorage& storage)
      : runtime_(runtime), storage_(storage) {}

  /// Samples the workers. Call this a few times a second.
  void look();
  [[nodiscard]] bool stalled() const { return stalled_ != nullptr; }
  /// Says whether some work has hung for a second. That is too short to give up leaderships, but
  /// the node should not take on new ones.
  [[nodiscard]] bool is_suspect() const;
  /// Names the work that hangs, for the readiness check. Requires stalled().
  [[nodiscard]] std::string reason() const;
  void add_metrics(Samples& out) const;

 private:
  struct Part {
    const char* label;
    const char* subject;
    wal::Executor::Activity seen{};
    Micros waited{0};  // how long the part has had work without progress
  };

  [[nodiscard]] Micros span() const;
  [[nodiscard]] std::array<wal::Executor::Activity, 4> activities() const;

  NodeRuntime& runtime_;
  const NodeStorage& storage_;

  /// The monitored workers. Each may wait for an earlier one, so the first stalled is the cause.
  std::array<Part, 4> parts_{{{"log", "the writes to its log"},
                              {"tables", "the flushes and compactions of its tables"},
                              {"apply", "the writes to its database"},
                              {"reads", "the reads of its database"}}};
  const Part* stalled_ = nullptr;
  std::optional<Micros> looked_at_;
};

}  // namespace cairn::kv
