// The pins that let a list read all its pages at one moment (hazard Q7). A pin keeps the view from
// which a list's first page read one partition. Pins may be dropped at any time: a list whose pin
// is gone goes on at a new moment. Only the event loop uses this class.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "kv/engine/engine.h"
#include "kv/replica/roles.h"

namespace cairn::kv {

class Pins {
 public:
  /// A pin is dropped after this long without use: a minute, plus time for the request to arrive.
  static constexpr Micros kLife = std::chrono::seconds{65};
  /// The limit on pins, counted separately for lists that have been continued and for all others,
  /// so that neither kind evicts the pins of the other.
  static constexpr std::size_t kMost = 4096;

  struct Moment {
    std::shared_ptr<const EngineView> view;
    /// The view has every write that was answered before this time of Replica::clock().
    std::optional<Micros> as_of;
    /// The view has every change of the list's range up to this revision, which is at most its own.
    Revision settled = UINT64_MAX;
    bool has_all_keys = false;  // The list is of the present, and of all keys.
  };

  Pins(const Runtime& runtime, const LocalReplicas& replicas, const LocalData& data,
       std::size_t bytes_max)
      : runtime_(runtime), replicas_(replicas), data_(data), bytes_max_(bytes_max) {}

  /// Pins a moment. Returns false if the list's next page will not find exactly this moment.
  [[nodiscard]] bool keep(std::uint64_t list, raft::GroupId group, Moment moment);
  /// Returns the pinned moment for a list's next page, or nullopt if the pin is gone.
  [[nodiscard]] std::optional<Moment> resume(std::uint64_t list, raft::GroupId group);
  /// Like resume(), but does not continue the list. It serves a first page's second round.
  [[nodiscard]] std::optional<Moment> find(std::uint64_t list, raft::GroupId group) const;
  /// Returns the view of a list of all keys that shows the group at this revision, or null. So a
  /// revision can be read without history for as long as such a list is pinned.
  [[nodiscard]] std::shared_ptr<const EngineView> view_at(raft::GroupId group, Revision revision);
  /// Replaces the pin's view. Returns false if the pin no longer has the view `old`.
  [[nodiscard]] bool replace(std::uint64_t list, raft::GroupId group,
                             const std::weak_ptr<const EngineView>& old,
                             std::shared_ptr<const EngineView> view);
  /// Notes that the list has reached its end. If it had several pages, its pins stay, as the first
  /// to be evicted, because the last page may be asked for again.
  void finish(std::uint64_t list);

  /// Drops the pins that are too old, belong to a state that was replaced, or hold too much memory.
  void maintain();
  void clear();
  /// Drops all pins but those whose first page may still need its second round.
  void shed();

  [[nodiscard]] std::size_t size() const { return by_key_.size(); }
  /// Returns the bytes of the write buffers that only pins keep, as of the last maintain().
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  /// Counts the pages that did not find their pin.
  [[nodiscard]] std::uint64_t missed() const { return missed_; }
  /// Counts the pins that were dropped because they held too much memory.
  [[nodiscard]] std::uint64_t evicted() const { return evicted_; }

 private:
  using Key = std::pair<std::uint64_t, raft::GroupId>;
  struct Pin {
    Key key;
    Moment moment;
    raft::Index installed = 0;  // Replica::installed() when it was taken
    Micros used{0};
    bool continued = false;
    bool active = false;  // whether it is in active_ or in spare_
  };
  using Queue = std::list<Pin>;  // the most recently used come first

  [[nodiscard]] bool usable(const Pin& pin, Micros now) const;
  [[nodiscard]] Queue& queue_of(const Pin& pin) { return pin.active ? active_ : spare_; }
  Queue::iterator drop(Queue::iterator pin);
  void trim();

  const Runtime& runtime_;
  const LocalReplicas& replicas_;
  const LocalData& data_;
  const std::size_t bytes_max_;

  Queue active_;  // of lists that have been continued and have not ended
  Queue spare_;
  std::map<Key, Queue::iterator> by_key_;
  Micros maintained_{0};
  std::size_t bytes_ = 0;
  std::uint64_t missed_ = 0;
  std::uint64_t evicted_ = 0;
};

}  // namespace cairn::kv
