// Measures the free space, the database and the log on the log executor, and feeds the DiskGuard.
#pragma once

#include <cstdint>
#include <optional>

#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/seams.h"

namespace cairn::kv {

class DiskMonitor {
 public:
  DiskMonitor(const Lifecycle& life, NodeRuntime& runtime, DiskGuard& disk, NodeStorage& storage)
      : life_(life), runtime_(runtime), disk_(disk), storage_(storage) {}

  /// Begins a measurement, unless one is running.
  void look();
  /// Makes the next look() measure the database's size again.
  void forget_size() { measured_at_ = {}; }
  [[nodiscard]] const std::optional<DiskSpace>& space() const { return space_; }
  [[nodiscard]] std::uint64_t database_bytes() const { return database_bytes_; }
  [[nodiscard]] std::uint64_t log_bytes() const { return log_bytes_; }
  [[nodiscard]] std::uint64_t quarantine_bytes() const { return quarantine_bytes_; }

 private:
  void seen(const DiskSpace& space, std::uint64_t table_bytes);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  DiskGuard& disk_;
  NodeStorage& storage_;

  std::optional<DiskSpace> space_;
  std::uint64_t database_bytes_ = 0, log_bytes_ = 0, quarantine_bytes_ = 0;
  Micros measured_at_{0};
  bool looking_ = false;
  bool was_low_ = false;
};

}  // namespace cairn::kv
