// The source of the continuous backup: a watch on all keys, which is read in batches. A restore may
// lack a key's lease and must then give the key a ttl, so the feed adds the lease's ttl to each
// change.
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
    std::vector<SavedChange> changes;  // They point into `events`.
  };

  explicit ChangeFeed(ScheduleSeams& seams) : seams_(seams) {}
  ~ChangeFeed() { cancel(); }

  [[nodiscard]] bool is_running() const { return poll_.is_running() || polled_; }
  /// Returns the revision after which the last batch was asked for.
  [[nodiscard]] Revision after() const { return after_; }
  void begin(Revision after, std::chrono::milliseconds wait);
  void cancel();
  [[nodiscard]] std::optional<Result<Batch>> take();
  /// Empties the cache of ttls, because a lease may end and its id be granted again with another
  /// ttl. The cache stays while a batch is waiting for its ttls.
  void forget_leases() {
    if (!polled_) ttls_.clear();
  }

 private:
  /// Says whether the ttls of all leases of these events are known, and asks for more if not.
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
