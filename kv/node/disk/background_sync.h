// Syncs the log of a store with Storage::kBackgroundSync soon after it was written.
//
// A crash may lose entries whose revisions were answered, and those must never be given again: they
// are also the ids of leases and the tokens of locks. So no entry is applied whose revision is
// kUnsyncedRevisions or more above the durable ones, and after a crash that many are left out.
#pragma once

#include <functional>
#include <span>
#include <utility>

#include "cairn/kv/item.h"
#include "kv/command/limits.h"
#include "kv/node/runtime/node_runtime.h"
#include "raft/types.h"
#include "wal/deferred_syncs.h"

namespace cairn::kv {

/// The revisions of one second.
inline constexpr Revision kUnsyncedRevisions = Revision{1000} << kRevisionCounterBits;

class BackgroundSync {
 public:
  using Failed = std::function<void(boost::system::error_code)>;

  BackgroundSync(NodeRuntime& runtime, wal::DeferredSyncs& syncs, Failed failed)
      : runtime_(runtime), syncs_(syncs), failed_(std::move(failed)) {}

  /// Takes entries that are written to the log, and says whether they may be applied.
  [[nodiscard]] bool admit(std::span<const raft::Entry> entries);

 private:
  void sync_soon();

  NodeRuntime& runtime_;
  wal::DeferredSyncs& syncs_;
  const Failed failed_;
  Revision written_ = 0, durable_ = 0;
  bool is_due_ = false;
};

}  // namespace cairn::kv
