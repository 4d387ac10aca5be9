// The notes of former replicas, and the small files in which the event log keeps them and its
// summaries.
#include <utility>

#include "kv/node/watch/event_log.h"

namespace cairn::kv {

void EventLog::note_former_replica(raft::GroupId group, std::optional<FormerReplica> replica) {
  const std::lock_guard lock(mutex_);
  former_replicas_.erase(group);
  if (replica) former_replicas_.emplace(group, std::move(*replica));
  former_replicas_unsaved_ = true;
}

std::optional<FormerReplica> EventLog::former_replica(raft::GroupId group) const {
  const std::lock_guard lock(mutex_);
  const auto found = former_replicas_.find(group);
  return found != former_replicas_.end() ? std::optional(found->second) : std::nullopt;
}

void EventLog::save_former_replicas() {
  std::unique_lock lock(mutex_);
  if (!std::exchange(former_replicas_unsaved_, false)) return;
  const std::string bytes = encode_former_replicas(former_replicas_);
  lock.unlock();
  if (save_whole(EventFiles::kFormerReplicas, bytes)) return;
  lock.lock();
  former_replicas_unsaved_ = true;
  ++metrics_.failures;
}

bool EventLog::save_whole(const char* name, std::string_view bytes) {
  const bool saved = files_.save_whole(name, bytes).has_value();
  const std::uint64_t on_disk = files_.whole_bytes();
  const std::lock_guard lock(mutex_);
  metrics_.whole_file_bytes = on_disk;
  return saved;
}

}  // namespace cairn::kv
