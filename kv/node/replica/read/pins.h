// Lets a paginated scan (a list) read all its pages from one snapshot (hazard Q7). A pin keeps the
// view from which the first page read one partition. Pins may be dropped at any time: the scan then
// continues on a new snapshot. Only the event loop uses this class.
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
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

class Pins {
 public:
  /// A pin is dropped after this long without use: a minute, plus time for the request to arrive.
  static constexpr Micros kLife = std::chrono::seconds{65};
  /// The limit on pins. It applies separately to scans that are past their first page and to all
  /// others, so that neither kind evicts the pins of the other.
  static constexpr std::size_t kMost = 4096;

  struct Moment {
    std::shared_ptr<const EngineView> view;
    /// The view has every write that was answered before this time of Replica::clock().
    std::optional<Micros> as_of;
    /// The view has every change to the scanned range up to this revision, at most the view's own.
    Revision settled = UINT64_MAX;
    bool has_all_keys = false;  // The scan reads the current state, and covers all keys.
  };

  Pins(const Runtime& runtime, const LocalReplicas& replicas, const LocalData& data,
       std::size_t bytes_max)
      : runtime_(runtime), replicas_(replicas), data_(data), bytes_max_(bytes_max) {}

  /// Pins a snapshot. Returns false if the scan's next page will not find exactly this snapshot.
  [[nodiscard]] bool keep(std::uint64_t list, raft::GroupId group, Moment moment);
  /// Returns the pinned snapshot for a scan's next page, or nullopt if the pin is gone.
  [[nodiscard]] std::optional<Moment> resume(std::uint64_t list, raft::GroupId group);
  /// Like resume(), but does not mark the pin as used. It serves the re-read of a first page.
  [[nodiscard]] std::optional<Moment> find(std::uint64_t list, raft::GroupId group) const;
  /// Returns a full scan's pinned view that shows the group at `revision`, or null. While that pin
  /// lasts, the revision can be read even without history.
  [[nodiscard]] std::shared_ptr<const EngineView> view_at(raft::GroupId group, Revision revision);
  /// Replaces the pin's view. Returns false if the pin no longer has the view `old`.
  [[nodiscard]] bool replace(std::uint64_t list, raft::GroupId group,
                             const std::weak_ptr<const EngineView>& old,
                             std::shared_ptr<const EngineView> view);
  /// Marks a scan as finished. If it had several pages, its pins stay, as the first to be evicted,
  /// because the last page may be requested again.
  void finish(std::uint64_t list);

  /// Drops the pins that are too old, belong to a state that was replaced, or hold too much memory.
  void maintain();
  void clear();
  /// Drops all pins, except those so new that their scan's first page may still be re-read.
  void shed();

  [[nodiscard]] std::size_t size() const { return by_key_.size(); }
  /// Returns the bytes of write buffers kept alive only by pinned views, as of the last maintain().
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  /// Counts the page requests whose pinned snapshot was gone.
  [[nodiscard]] std::uint64_t missed() const { return missed_; }
  /// Counts the pins that were dropped because they held too much memory.
  [[nodiscard]] std::uint64_t evicted() const { return evicted_; }

 private:
  using Key = std::pair<std::uint64_t, raft::GroupId>;
  struct Pin {
    Key key;
    Moment moment;
    raft::Index installed = 0;  // Replica::installed() when the pin was created
    Micros used{0};
    bool continued = false;
    bool active = false;  // true if the pin is in active_, false if in spare_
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

  Queue active_;  // pins of unfinished scans that are past their first page
  Queue spare_;
  std::map<Key, Queue::iterator> by_key_;
  Micros maintained_{0};
  std::size_t bytes_ = 0;
  std::uint64_t missed_ = 0;
  std::uint64_t evicted_ = 0;
};

}  // namespace cairn::kv
