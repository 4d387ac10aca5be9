// Keeps the host's DirectReads (direct_reads.h) supplied with the node's present ReadSource.
#pragma once

#include <atomic>
#include <memory>

#include "kv/node/access/policy_copy.h"
#include "kv/node/hosting/disk/disk_guard.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/timings.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/read/pins.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/admission/gate.h"
#include "kv/node/service/read/direct_reads.h"

namespace cairn::kv {

/// Only the event loop uses this class. It does nothing without NodeSeams::direct_reads.
class ReadPublisher {
 public:
  struct Needs {
    const Lifecycle& life;
    NodeRuntime& runtime;
    const Routes& routes;
    const DiskGuard& disk;
    const NodeStorage& storage;
    const ReplicaSet& replicas;
    const Gate& gate;
    PolicyCopy& policy;
    Pins& pins;
    Timings& timings;
  };

  explicit ReadPublisher(const Needs& needs);

  /// Starts publishing. Call it once the node has started; until then refresh() does nothing.
  void start();
  /// Publishes a new source if the node has changed. Each tick calls this, which is soon enough for
  /// a change that allows more reads. A change that forbids reads, such as keys moving to another
  /// group, must call it at once, or block the group's ReadPermit until it has been called.
  void refresh();

 private:
  [[nodiscard]] ReadSource::Terms terms() const;
  [[nodiscard]] bool is_current(const ReadSource& source) const;
  [[nodiscard]] std::shared_ptr<const ReadSource> make_source();
  void keep_pins(const ReadSource::FirstPage& page);

  const Needs needs_;
  bool started_ = false;
  std::shared_ptr<const ReadSource> published_;
  /// Counts the tasks that readers have posted and the loop has not run yet.
  const std::shared_ptr<std::atomic<unsigned>> posted_ = std::make_shared<std::atomic<unsigned>>(0);
};

}  // namespace cairn::kv
