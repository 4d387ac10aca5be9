// Queues the transactions of one store or client that conflict over a key, so that they do not undo
// each other's work. This only saves attempts: the commit's conditions still decide. Any thread may
// call it.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <stop_token>
#include <string>

#include "wal/port/mutex.h"

namespace cairn::kv {

class RetryTurns {
 public:
  /// An entry in a key's queue. request_stop() signals that the entry has reached the front.
  using Place = std::stop_source;

  [[nodiscard]] bool has_queue(const std::string& key) const {
    const std::lock_guard lock(mutex_);
    return queues_.contains(key);
  }

  /// Appends the place to the key's queue, and returns the place at the front.
  Place join(const std::string& key, Place place) {
    const std::lock_guard lock(mutex_);
    std::deque<Place>& queue = queues_[key];
    if (queue.empty()) place.request_stop();
    queue.push_back(std::move(place));
    return queue.front();
  }

  /// Removes the place from the key's queue, if it is still there, and wakes the front place.
  void leave(const std::string& key, const Place& place) {
    std::unique_lock lock(mutex_);
    const auto queue = queues_.find(key);
    if (queue == queues_.end()) return;
    std::erase(queue->second, place);
    if (queue->second.empty()) return (void)queues_.erase(queue);
    Place next = queue->second.front();
    lock.unlock();  // The next place's callback may call this object.
    next.request_stop();
  }

 private:
  mutable port::Mutex mutex_;
  std::map<std::string, std::deque<Place>, std::less<>> queues_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
