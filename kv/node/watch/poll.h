// The state of one long poll for watch events (EventsRequest) while a node serves it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "cairn/kv/events.h"
#include "kv/command/requests/fields.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/watch/event_reader.h"
#include "kv/node/watch/range_index.h"
#include "kv/node/watch/watch_cursor.h"

namespace cairn::kv {

/// The group of a poll whose keys are in several partitions, and the partition in its cursors.
inline constexpr raft::GroupId kAllPartitions = kNoGroup - 1;

[[nodiscard]] inline std::uint32_t partition_in_cursor(const Routes& routes, raft::GroupId group) {
  return group == kAllPartitions ? kAllPartitions : routes.map().partition_of_group(group);
}

/// Returns the group that has all keys of the range, or kAllPartitions.
[[nodiscard]] raft::GroupId group_of_range(const PartitionMap& map, const KeyRange& range);

/// The parameters of a single-group poll beyond its EventsRequest. They are also sent to peers.
struct PollTerms {
  /// The epoch of the group's last key handover, according to the requester's partition map.
  std::uint32_t epoch = PartitionMap::kFoundingEpoch;
  /// The requester merges the events with those of other groups. So this group need not own all
  /// keys, but must have had no handover after `epoch`.
  bool is_merged = false;
  /// The poll ends as soon as its position has moved, with or without events.
  bool ends_at_progress = false;

  friend bool operator==(const PollTerms&, const PollTerms&) = default;
};

template <>
struct FieldList<PollTerms> : FieldListOf<PollTerms> {
  static void list(auto& f, auto& x) {
    f(1, x.epoch);
    f(2, x.is_merged);
    f(3, x.ends_at_progress);
  }
};

struct Poll;
using PollPtr = std::shared_ptr<Poll>;

struct Poll : std::enable_shared_from_this<Poll> {
  std::uint64_t id = 0;
  EventFilter filter;
  /// The poll wants the events after this revision. Empty until the current revision is known.
  std::optional<Revision> position;
  /// If the poll's cursor points into the middle of a revision, that revision; otherwise 0. `told`
  /// is the last of its events that the watcher has received.
  Revision begun_inside = 0;
  EventName told{};
  bool cursor_per_event = false;
  /// The poll asks for the oldest events, so its position moves past those that are gone.
  bool from_oldest = false;
  /// Set once `position` is known not to be a future revision.
  bool is_located = false;
  /// Set for an internal poll, with no watcher, by which MergedWatches reads one partition.
  bool is_lane = false;
  PollTerms terms;
  std::uint32_t map_epoch = 0;  // of the map that chose its group
  /// Set if the poll cannot read up to the newest revision because its keys move to another group.
  bool keys_leave = false;
  /// An undecided transaction keeps the poll from reading up to the newest revision.
  bool held_back = false;
  /// A poll of one partition begins when the transactions that were prepared up to this revision
  /// are decided. A poll of several ends once it has reached this revision.
  std::optional<Revision> awaited;
  /// The poll came from a peer, so it is not passed on to another node.
  bool for_peer = false;
  /// Set if a read index has shown the local replica current since the poll began or last waited.
  bool confirmed = false;
  /// The position has advanced since the poll began.
  bool moved = false;
  Micros began{0};
  Micros wait_until{0};
  Micros timeout{0};
  /// When the poll first failed to find a replica that can answer.
  std::optional<Micros> troubled_since;
  /// The position from which the poll has already asked every replica for the events.
  std::optional<Revision> searched_from;
  Callback<EventBatch> done;  // empty once it has ended
  /// If set, this is called with each batch of a waiting poll; see EventsRequest::take.
  std::function<bool(const EventBatch&)> take;
  std::optional<std::stop_callback<std::function<void()>>> on_stop;
  /// See EventsRequest::hurry.
  std::optional<std::stop_callback<std::function<void()>>> on_hurry;
  bool hurried = false;

  /// The poll's entries in the indexes of waiting polls, by key range and by deadline.
  struct Parking {
    std::optional<RangeIndex<Poll*>::Place> by_range;  // empty if any progress wakes it
    std::multimap<Micros, Poll*>::iterator by_time;
  };
  std::optional<Parking> parking;
  /// The changes that wake the poll, from their discovery until it is answered.
  std::vector<ChangeView> waking;

  [[nodiscard]] bool ended() const { return !done; }
  /// Returns when a poll that is still reading must answer with what it has, which is well before
  /// its caller gives up.
  [[nodiscard]] Micros answer_by() const { return wait_until + timeout / 4; }
};

/// Checks a request, and fills in the poll's filter and position. Without `group`, the keys decide
/// which partition is watched.
[[nodiscard]] Result<void> prepare_poll(const WatchOptions& watch, const Routes& routes,
                                        std::uint64_t cluster, std::optional<raft::GroupId> group,
                                        Poll& poll);

/// Makes a kCompacted error. `oldest` is the lowest revision after which a watch can begin.
[[nodiscard]] Error events_gone(std::string detail, Revision oldest);

/// Returns the WatchOptions with which another node resumes the poll at its current position.
[[nodiscard]] WatchOptions options_of(const Poll& poll, const Routes& routes,
                                      std::uint64_t cluster);

}  // namespace cairn::kv
