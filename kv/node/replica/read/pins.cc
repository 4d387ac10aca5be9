#include "kv/node/replica/read/pins.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "kv/command/types/invariant.h"
#include "kv/engine/core/ownership.h"

namespace cairn::kv {
namespace {

constexpr Micros kMaintainPinsEvery = std::chrono::milliseconds{100};
/// A finished scan's pins expire after this long if the disk has kPinnedGarbageBytes of garbage.
constexpr Micros kFinishedPinLife = std::chrono::seconds{10};
constexpr std::uint64_t kPinnedGarbageBytes = 4u << 20;
/// One list may take this many times the budget of all pins.
constexpr std::size_t kBudgetsOfOneList = 4;

/// Sums the memory of the write buffers that only pinned views keep alive.
class BufferBudget {
 public:
  BufferBudget(const EngineView& present, std::size_t most) : most_(most) {
    for (const EngineView::Buffer& buffer : present.buffers()) paid_.insert(buffer.id);
  }

  /// Charges the view's buffers to the budget, or returns false if they do not fit.
  ///
  /// One list must keep its snapshot under any load, so the first charge always succeeds. That list
  /// needs a pin in each partition. On a node that is catching up, the partitions become readable
  /// at different times, so those pins keep different buffers alive. They get kBudgetsOfOneList
  /// budgets.
  bool take(std::uint64_t list, const EngineView& view) {
    const auto buffers = view.buffers();
    std::size_t more = 0;
    for (const EngineView::Buffer& buffer : buffers)
      if (!paid_.contains(buffer.id)) more += buffer.bytes;
    if (more == 0) return true;
    if (spent_ == 0) first_list_ = list;
    const std::size_t most = list == first_list_ ? kBudgetsOfOneList * most_ : most_;
    if (spent_ > 0 && spent_ + more > most) return false;
    spent_ += more;
    for (const EngineView::Buffer& buffer : buffers) paid_.insert(buffer.id);
    return true;
  }
  [[nodiscard]] std::size_t spent() const { return spent_; }

 private:
  const std::size_t most_;
  std::size_t spent_ = 0;
  std::uint64_t first_list_ = 0;
  std::set<const void*> paid_;
};

}  // namespace

bool Pins::keep(std::uint64_t list, raft::GroupId group, Moment moment) {
  const Replica* replica = replicas_.find(group);
  if (replica == nullptr) return false;
  const Key key{list, group};
  if (const auto known = by_key_.find(key); known != by_key_.end()) {
    // The first page was asked for twice, and the client may have used either answer. So the pin
    // stays valid only if both views are the same.
    std::shared_ptr<const EngineView>& first = known->second->moment.view;
    if (first && first->applied(group) != moment.view->applied(group)) first = nullptr;
    return first != nullptr;
  }
  spare_.push_front({key, std::move(moment), replica->installed(), runtime_.now()});
  by_key_.emplace(key, spare_.begin());
  trim();
  return true;
}

std::optional<Pins::Moment> Pins::resume(std::uint64_t list, raft::GroupId group) {
  const Micros now = runtime_.now();
  const auto found = by_key_.find({list, group});
  if (found == by_key_.end() || !found->second->moment.view || !usable(*found->second, now)) {
    ++missed_;
    return std::nullopt;
  }
  const Queue::iterator pin = found->second;
  pin->used = now;
  pin->continued = true;
  active_.splice(active_.begin(), queue_of(*pin), pin);
  pin->active = true;
  trim();
  return pin->moment;
}

std::optional<Pins::Moment> Pins::find(std::uint64_t list, raft::GroupId group) const {
  const auto found = by_key_.find({list, group});
  if (found == by_key_.end() || !found->second->moment.view ||
      !usable(*found->second, runtime_.now()))
    return std::nullopt;
  return found->second->moment;
}

std::shared_ptr<const EngineView> Pins::view_at(raft::GroupId group, Revision revision) {
  const auto shows = [&](const Pin& pin) {
    const auto& [view, as_of, settled, has_all_keys] = pin.moment;
    return pin.key.second == group && has_all_keys && view && revision <= settled &&
           view->last_change(group).value_or(settled) <= revision && usable(pin, runtime_.now());
  };
  for (const Queue* queue : {&active_, &spare_}) {
    const auto pin = std::ranges::find_if(*queue, shows);
    if (pin == queue->end()) continue;
    // Refuse during or after a handover: the keys may have changed at their new owner.
    const OwnershipPtr now = data_.shared_engine()->ownership(group);
    if ((now && now->frozen()) || epoch_of(now) != pin->moment.view->epoch(group)) return nullptr;
    return resume(pin->key.first, group).value_or(Moment()).view;
  }
  return nullptr;
}

bool Pins::replace(std::uint64_t list, raft::GroupId group,
                   const std::weak_ptr<const EngineView>& old,
                   std::shared_ptr<const EngineView> view) {
  const std::optional<Moment> pinned = find(list, group);
  if (!pinned || pinned->view != old.lock()) return false;
  Moment& moment = by_key_.at({list, group})->moment;
  moment.settled = view->revision(group);
  moment.view = std::move(view);
  return true;
}

void Pins::finish(std::uint64_t list) {
  for (auto it = by_key_.lower_bound({list, 0}); it != by_key_.end() && it->first.first == list;) {
    const Queue::iterator pin = (it++)->second;
    if (pin->continued) {
      spare_.splice(spare_.end(), queue_of(*pin), pin);
      pin->active = false;
    } else {
      drop(pin);
    }
  }
  trim();
}

void Pins::maintain() {
  CAIRN_INVARIANT(by_key_.size() == active_.size() + spare_.size(),
                  "each pin is in one queue, from which it expires");
  if (by_key_.empty()) return clear();
  const Micros now = runtime_.now();
  if (now < maintained_ + kMaintainPinsEvery) return;
  maintained_ = now;
  BufferBudget budget(*data_.shared_engine()->view(), bytes_max_);
  const EngineMetrics engine = data_.shared_engine()->metrics();
  const bool keeps_garbage =
      std::max(engine.value_files.retired_bytes, engine.garbage.bytes) >= kPinnedGarbageBytes;
  for (Queue* queue : {&active_, &spare_}) {
    for (auto pin = queue->begin(); pin != queue->end();) {
      const bool is_long_finished =
          pin->continued && !pin->active && now - pin->used >= kFinishedPinLife;
      const bool is_usable = usable(*pin, now) && !(keeps_garbage && is_long_finished);
      const bool stays =
          is_usable && (!pin->moment.view || budget.take(pin->key.first, *pin->moment.view));
      if (is_usable && !stays) ++evicted_;
      pin = stays ? std::next(pin) : drop(pin);
    }
  }
  bytes_ = budget.spent();
}

void Pins::clear() {
  by_key_.clear();
  active_.clear();
  spare_.clear();
  bytes_ = 0;
}

void Pins::shed() {
  constexpr Micros kSecondRoundWithin = std::chrono::seconds{1};
  for (Queue* queue : {&active_, &spare_}) {
    for (auto pin = queue->begin(); pin != queue->end();) {
      const bool is_new = !pin->continued && runtime_.now() < pin->used + kSecondRoundWithin;
      pin = is_new ? std::next(pin) : drop(pin);
    }
  }
}

bool Pins::usable(const Pin& pin, Micros now) const {
  const Replica* replica = replicas_.find(pin.key.second);
  return now < pin.used + kLife && replica != nullptr && replica->may_show() &&
         replica->installed() == pin.installed;
}

Pins::Queue::iterator Pins::drop(Queue::iterator pin) {
  by_key_.erase(pin->key);
  return queue_of(*pin).erase(pin);
}

void Pins::trim() {
  for (Queue* queue : {&active_, &spare_})
    while (queue->size() > kMost) drop(std::prev(queue->end()));
}

}  // namespace cairn::kv
