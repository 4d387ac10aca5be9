// A group's state just before its first entry above some revision. A backup sets a cut point in
// every partition, at the same revision, and so gets a consistent snapshot of the whole cluster.
#pragma once

#include <atomic>
#include <utility>

#include "cairn/kv/item.h"
#include "kv/engine/storage/database.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class CutPoint {
 public:
  explicit CutPoint(Revision revision) : revision_(revision) {}

  [[nodiscard]] Revision revision() const { return revision_; }
  /// Keeps the database snapshot for revision(). The apply thread calls this before a later write.
  void pass(Moment moment) {
    const std::lock_guard lock(mutex_);
    if (!moment_) moment_ = std::move(moment);
  }
  /// Returns the database snapshot for revision(), or null until pass() has been called.
  [[nodiscard]] Moment moment() const {
    const std::lock_guard lock(mutex_);
    return moment_;
  }
  /// Notes that the group has applied all entries up to the revision. Removing the group then calls
  /// pass() too, so that the snapshot outlives the replica.
  void set_complete() { complete_ = true; }
  [[nodiscard]] bool is_complete() const { return complete_; }

 private:
  std::atomic<bool> complete_{false};
  const Revision revision_;
  mutable port::Mutex mutex_;
  Moment moment_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
