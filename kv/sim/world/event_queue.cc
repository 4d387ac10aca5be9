#include "kv/sim/world/event_queue.h"

#include <algorithm>
#include <stdexcept>
#include <tuple>
#include <utility>

namespace cairn::kv::sim {

// Heap order: the earliest event on top.
bool EventQueue::later(const Key& a, const Key& b) {
  if (a.at != b.at) return a.at > b.at;
  return std::tie(a.tie, a.sequence) > std::tie(b.tie, b.sequence);
}

void EventQueue::at(Time when, LifeId life, const char* kind, wal::Task run) {
  const std::size_t slot = free_.empty() ? events_.size() : free_.back();
  if (free_.empty()) {
    events_.emplace_back();
  } else {
    free_.pop_back();
  }
  const Time due = std::max(when, now_);
  events_[slot] = {due, life, kind, std::move(run)};
  heap_.push_back({due, ties_.next(), ++sequence_, slot});
  std::push_heap(heap_.begin(), heap_.end(), later);
}

void EventQueue::put_back(Time when, Event event) {
  at(when, event.life, event.kind, std::move(event.run));
  std::vector<Key> same;
  for (const Key& key : heap_) {
    const Event& other = events_[key.slot];
    if (other.life == event.life && other.kind == event.kind) same.push_back(key);
  }
  std::sort(same.begin(), same.end(), later);  // the latest one first
  auto own = std::find_if(same.begin(), same.end(),
                          [this](const Key& key) { return key.sequence == sequence_; });
  for (; own + 1 != same.end(); ++own)
    std::swap(events_[own->slot].run, events_[(own + 1)->slot].run);
}

Event EventQueue::pop() {
  if (heap_.empty()) throw std::logic_error("sim: pop from an empty event queue");
  std::pop_heap(heap_.begin(), heap_.end(), later);
  const std::size_t slot = heap_.back().slot;
  heap_.pop_back();
  free_.push_back(slot);
  now_ = events_[slot].at;
  return std::exchange(events_[slot], {});
}

void EventQueue::advance(Time to) {
  if (!heap_.empty() && to > heap_.front().at) throw std::logic_error("sim: time skips an event");
  now_ = std::max(now_, to);
}

void EventQueue::drop(LifeId life) {
  // Moved out first: a dying task may post, and so change the heap.
  std::vector<Event> dying;
  std::erase_if(heap_, [&](const Key& key) {
    if (events_[key.slot].life != life) return false;
    dying.push_back(std::exchange(events_[key.slot], {}));
    free_.push_back(key.slot);
    return true;
  });
  std::make_heap(heap_.begin(), heap_.end(), later);
}

}  // namespace cairn::kv::sim
