// Syncs the log of a store with Storage::kBackgroundSync soon after it was written.
//
// A crash may lose entries that were already answered. Their revisions must never be given again,
// because they are also the ids of leases and the tokens of locks. So a start after a crash skips
// kUnsyncedRevisions, and no entry is committed while its revision is that far above the durable
// revision. Such an entry waits for a sync on the log's thread, while the event loop goes on.
#pragma once

#include <deque>
#include <functional>
#include <span>
#include <utility>

#include "cairn/kv/item.h"
#include "kv/command/codec/limits.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "raft/types.h"
#include "wal/deferred_syncs.h"

namespace cairn::kv {

/// How far commits may run ahead of the durable revision: one second's worth of revisions.
inline constexpr Revision kUnsyncedRevisions = Revision{1000} << kRevisionCounterBits;

class BackgroundSync {
 public:
  using Failed = std::function<void(boost::system::error_code)>;

  BackgroundSync(NodeRuntime& runtime, wal::DeferredSyncs& syncs, Failed failed)
      : runtime_(runtime), syncs_(syncs), failed_(std::move(failed)) {}

  /// Notes entries that are being added to the log.
  void appended(std::span<const raft::Entry> entries);
  /// Returns the callback for a commit of all that was appended. The callback runs `done` as soon
  /// as the entries may count as stored, in the order of the commits.
  [[nodiscard]] std::function<void()> guard(std::function<void()> done);
  /// Says whether a commit of all that was appended would count as stored without a sync.
  [[nodiscard]] bool lets_pass() const {
    return held_.empty() && appended_ < durable_ + kUnsyncedRevisions;
  }
  /// Records a commit that did not have to wait for a sync (see lets_pass()), and schedules a sync.
  void passed();
  /// Drops the commits that wait for a sync, without calling their `done`.
  void stop() { held_.clear(); }

 private:
  struct Held {
    Revision revision = 0;
    std::function<void()> done;
  };

  void written(Held commit);
  void release();
  void sync_soon();
  void sync_now();

  NodeRuntime& runtime_;
  wal::DeferredSyncs& syncs_;
  const Failed failed_;
  Revision appended_ = 0, written_ = 0, durable_ = 0;
  std::deque<Held> held_;
  bool is_owed_ = false;  // Something was written since the last sync began.
  bool has_timer_ = false;
  bool is_syncing_ = false;
};

}  // namespace cairn::kv
