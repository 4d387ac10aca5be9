// Makes a write see what reads see while a store removes the keys that expired when it was closed.
// Reads hide such keys, but a log entry finds all that is stored, and must apply as it always has.
// So those that a write uses are deleted first, or waited for if their lease decides.
#pragma once

#include <memory>

#include "kv/command/codec/command.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/leases/lease_calls.h"
#include "kv/node/service/write/writes.h"

namespace cairn::kv {

class OverdueKeys {
 public:
  OverdueKeys(Runtime& runtime, const Routes& routes, NodeStorage& storage, Writes& writes,
              LeaseCalls& calls)
      : runtime_(runtime), routes_(routes), storage_(storage), writes_(writes), calls_(calls) {}

  /// Says whether reads hide keys that are still stored.
  [[nodiscard]] bool exist() const;
  /// Calls `done` once the command uses no hidden key, and no lease that is about to be ended.
  void clear(const std::shared_ptr<const Command>& command, Micros deadline,
             const Callback<void>& done);

 private:
  Runtime& runtime_;
  const Routes& routes_;
  NodeStorage& storage_;
  Writes& writes_;
  LeaseCalls& calls_;
};

}  // namespace cairn::kv
