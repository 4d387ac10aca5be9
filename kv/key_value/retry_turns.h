// Queues the transactions of one store or client that conflict over a key or a list, so that they
// do not undo each other's work. This only saves attempts: the commit's conditions still decide.
// Any thread may call it.
//
// The place at the front has the turn. Waking its thread can take longer than a transaction, so
// until it has taken its turn, one newcomer at a time may pass it. That must be on the thread that
// had the turn last. A passed place sleeps for a while, which wastes the time unless the newcomer
// keeps coming back, and only that thread has shown that it does.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "wal/port/mutex.h"

namespace cairn::kv {

class RetryTurns {
 public:
  /// An entry in a queue. request_stop() signals that the entry has reached the front.
  using Place = std::stop_source;

  /// Says whether a newcomer may commit without waiting. If it passes others, it gets the front in
  /// `place`.
  [[nodiscard]] bool try_pass(const std::string& name, std::optional<Place>& place) {
    const std::lock_guard lock(mutex_);
    const auto found = queues_.find(name);
    if (found == queues_.end()) return true;
    Queue& queue = found->second;
    if (queue.may_pass != std::this_thread::get_id()) return false;
    queue.may_pass.reset();
    queue.places.push_front(place.emplace());
    return true;
  }

  /// Appends the place to the queue, and returns the place at the front.
  Place join(const std::string& name, Place place) {
    const std::lock_guard lock(mutex_);
    std::deque<Place>& places = queues_[name].places;
    if (places.empty()) place.request_stop();
    places.push_back(std::move(place));
    return places.front();
  }

  /// Takes the turn for a place that was signalled. Returns false if a newcomer has it.
  [[nodiscard]] bool try_take(const std::string& name, const Place& place) {
    const std::lock_guard lock(mutex_);
    const auto found = queues_.find(name);
    if (found == queues_.end()) return true;
    Queue& queue = found->second;
    if (queue.places.front() != place) return false;
    queue.may_pass.reset();
    return true;
  }

  /// Lets no further newcomer pass a place that try_take() has refused, and replaces that place
  /// with one that can be signalled again. Returns the place at the front.
  Place insist(const std::string& name, Place& place) {
    const Place passed = std::exchange(place, Place());
    const std::lock_guard lock(mutex_);
    Queue& queue = queues_[name];
    const auto at = std::ranges::find(queue.places, passed);
    if (at != queue.places.end())
      *at = place;
    else  // It was evicted.
      queue.places.push_back(place);
    queue.may_pass.reset();
    queue.next_insists = queue.places.front() != place;
    if (!queue.next_insists) place.request_stop();
    return queue.places.front();
  }

  /// Removes the place from the queue, if it is still there, and signals a new front.
  void leave(const std::string& name, const Place& place) {
    std::unique_lock lock(mutex_);
    const auto found = queues_.find(name);
    if (found == queues_.end()) return;
    Queue& queue = found->second;
    const bool had_turn = queue.places.front() == place;
    std::erase(queue.places, place);
    if (queue.places.empty()) return (void)queues_.erase(found);
    if (!had_turn) return;
    queue.may_pass.reset();
    if (!std::exchange(queue.next_insists, false) && queue.places.size() <= kPassedMax)
      queue.may_pass = std::this_thread::get_id();
    Place next = queue.places.front();
    lock.unlock();  // The next place's callback may call this object.
    next.request_stop();
  }

 private:
  /// Each place may be passed for a while, which would add up to a long wait in a longer queue.
  static constexpr std::size_t kPassedMax = 64;

  struct Queue {
    std::deque<Place> places;  // never empty
    /// It is set while the front was signalled, and has not taken its turn.
    std::optional<std::thread::id> may_pass;
    bool next_insists = false;
  };

  port::Mutex mutex_;
  std::map<std::string, Queue, std::less<>> queues_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
