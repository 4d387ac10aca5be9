// The source of the continuous backup: a watch on all keys, which is read in batches.
//
// Change files do not record the grants of leases, so a restore lacks those that were granted after
// its full backup. It gives their keys a ttl instead. For that, the feed looks up the ttl of each
// change's lease, and adds it to the change.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <stop_token>
#include <vector>

#include "kv/offline/backups/change_file.h"
#include "kv/store/scheduled_backups/schedule_context.h"

namespace cairn::kv {

class ChangeFeed {
 public:
  struct Batch {
    EventBatch events;
    std::vector<SavedChange> changes;  // Their keys and values point into `events`.
  };

  explicit ChangeFeed(ScheduleSeams& seams) : seams_(seams) {}
  ~ChangeFeed() { cancel(); }

  [[nodiscard]] bool is_running() const { return poll_.is_running() || polled_; }
  /// Returns the `after` of the last call of begin(): the revision above which that poll reads.
  [[nodiscard]] Revision after() const { return after_; }
  void begin(Revision after, std::chrono::milliseconds wait);
  void cancel();
  [[nodiscard]] std::optional<Result<Batch>> take();
  /// Empties the cache of the leases' ttls, because a lease may end and its id be granted again
  /// with another ttl. It does nothing while a batch is waiting for ttls, since that needs the
  /// cache.
  void forget_leases() {
    if (!polled_) ttls_.clear();
  }

 private:
  /// Says whether the ttls of all leases of these events are cached. If not, it asks the node for
  /// some of the missing ones, and the caller tries again later.
  [[nodiscard]] Result<bool> learn_ttls(const std::vector<Event>& events);

  ScheduleSeams& seams_;
  Revision after_ = 0;
  std::stop_source stop_;
  Awaited<EventBatch> poll_;
  std::optional<EventBatch> polled_;
  std::map<LeaseId, Awaited<Lease>> inspected_;
  std::map<LeaseId, std::chrono::milliseconds> ttls_;
};

}  // namespace cairn::kv
