// Throttles a partition's writes to the rate at which a returning replica catches up
// (kv/node/hosting/replication/catch_up.h).
#pragma once

#include <map>
#include <memory>

#include "kv/node/hosting/replication/log_retention.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/service/write/write_pacer.h"

namespace cairn::kv {

class CatchUpPacer {
 public:
  CatchUpPacer(const NodeRuntime& runtime, const LogRetention& log, WritePacer& pacer)
      : runtime_(runtime), log_(log), pacer_(pacer) {}

  /// Gives each throttled group a write budget for the time since the last call.
  void tick();

 private:
  const NodeRuntime& runtime_;
  const LogRetention& log_;
  WritePacer& pacer_;
  std::map<raft::GroupId, std::shared_ptr<WriteAllowance>> allowances_;
  Micros ticked_at_{0};
};

}  // namespace cairn::kv
