// How polls follow their keys when partitions change or replicas move. The replica that is read
// decides how far its events are complete, so an outdated map or replica only delays a poll.
#include <algorithm>
#include <utility>

#include "kv/command/codec/moved.h"
#include "kv/engine/core/ownership.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/watch/ownership_interval.h"
#include "kv/node/watch/watches.h"

namespace cairn::kv {

void Watches::route(const PollPtr& poll, raft::GroupId group) {
  poll->filter.group = group;
  poll->map_epoch = needs_.routes.epoch();
  poll->terms.epoch = last_handover(needs_.routes.map(), group).epoch;
  poll->confirmed = false;
  poll->awaited.reset();
  poll->troubled_since.reset();
  group == kAllPartitions ? merged_.begin(poll) : advance(poll);
}

/// Says whether other groups assign revisions too, or did, even if the partition map is outdated.
bool Watches::has_siblings(raft::GroupId group) const {
  return needs_.routes.partitions() > 1 || needs_.data.shared_engine()->ownership(group) != nullptr;
}

bool Watches::is_behind_map(const Poll& poll) const {
  if (poll.terms.epoch == PartitionMap::kFoundingEpoch) return false;
  const OwnershipPtr ownership = needs_.data.shared_engine()->ownership(poll.filter.group);
  return !ownership || ownership->epoch < poll.terms.epoch;
}

/// Returns the revision at which the poll must stop because its keys move, or kOpenEnded. The
/// caller must read `head` first, so that the ownership read here is at least as new.
Revision Watches::limit_of(const Poll& poll, Revision head) const {
  const OwnershipPtr ownership = needs_.data.shared_engine()->ownership(poll.filter.group);
  if (!ownership) return kOpenEnded;
  const Revision position = poll.position.value_or(head);
  if (!poll.terms.is_merged) return owns_all_until(*ownership, poll.filter.range, position);
  if (ownership->epoch <= poll.terms.epoch) return kOpenEnded;
  // Stop at once unless the poll is parked: the requester may not know of an earlier handover.
  if (!poll.parking) return 0;
  const auto next =
      std::ranges::upper_bound(ownership->changes, position, {}, &Ownership::Change::revision);
  return next != ownership->changes.end() ? next->revision : ownership->handover.frozen_at;
}

/// Advances the poll past the revisions at which the group owned none of its keys, where a gap in
/// the event log cannot hide an event. Returns true if the poll advanced.
bool Watches::skips_foreign_time(Poll& poll) const {
  const Revision settled = bounds_of(poll, head_of(poll.filter.group)).settled;
  const OwnershipPtr ownership = needs_.data.shared_engine()->ownership(poll.filter.group);
  if (!ownership) return false;
  const Revision upto =
      std::min(settled, owns_none_until(*ownership, poll.filter.range, *poll.position));
  if (upto <= *poll.position) return false;
  poll.position = upto;
  poll.moved = true;
  return true;
}

/// Handles a poll that can get no further in its group, because its keys have moved.
void Watches::follow_keys(const PollPtr& poll) {
  if (poll->ended()) return;
  // Report the progress first, so that the requester does not reread events that may expire.
  if ((poll->for_peer || poll->is_lane) && poll->moved) return answer(poll, {}, true);
  if (poll->for_peer) return end(poll, keys_moved());
  const PartitionMap& map = needs_.routes.map();
  const bool has_newer_map = map.epoch() != poll->map_epoch;
  if (poll->is_lane && has_newer_map) return end(poll, keys_moved());
  if (!poll->is_lane) {
    const raft::GroupId owner = group_of_range(map, poll->filter.range);
    if (has_newer_map || owner != poll->filter.group) return route(poll, owner);
    if (poll->position && *poll->position < last_handover(map, owner).revision) {
      poll->is_located = true;
      return route(poll, kAllPartitions);
    }
  }
  poll->confirmed = false;
  needs_.map_waits.wait(
      map.epoch(), trouble_ends_by(*poll, poll->timeout), [this, poll](bool again) {
        if (again && needs_.life.works()) return advance(poll);
        end(poll, no_leader("the watched keys have not arrived in their next partition in time"));
      });
}

void Watches::fail(const PollPtr& poll, Error error) {
  is_moved(error) ? follow_keys(poll) : end(poll, std::move(error));
}

/// Wakes the waiting polls when keys move or are frozen for a move, since neither makes an event.
void Watches::offer_handover(raft::GroupId group) {
  const OwnershipPtr ownership = needs_.data.shared_engine()->ownership(group);
  if (!ownership) return;
  const std::pair latest(ownership->epoch, ownership->handover.frozen_at);
  if (std::exchange(partitions_[group].offered_handover, latest) == latest) return;
  for (const PollPtr& poll : unpark_all(group)) advance(poll);
}

void Watches::replica_leaves(raft::GroupId group) {
  if (needs_.log == nullptr) return;
  if (!needs_.replicas.find(group)->may_show()) return needs_.log->note_former_replica(group, {});
  const Revision head = head_of(group);  // Read it first: the ownership must be at least as new.
  const OwnershipPtr ownership = needs_.data.shared_engine()->ownership(group);
  needs_.log->note_former_replica(
      group, FormerReplica{head, ownership ? encode_ownership(*ownership) : std::string()});
}

/// Returns the bounds for reading the poll's events from a replica that has left this node, or
/// nullopt if it has none after the poll's position. The new replicas began with a snapshot, so
/// they lack the earlier events.
std::optional<ReadBounds> Watches::former_bounds_of(const Poll& poll) const {
  const raft::GroupId group = poll.filter.group;
  if (needs_.log == nullptr || !poll.position || reads_here(group)) return std::nullopt;
  const std::optional<FormerReplica> former = needs_.log->former_replica(group);
  if (!former) return std::nullopt;
  const std::optional<Ownership> ownership = decode_ownership(former->ownership);
  const Revision position = *poll.position;
  Revision limit = former->head;
  if (poll.terms.is_merged) {
    if (ownership && ownership->epoch > poll.terms.epoch) return std::nullopt;
  } else if (ownership) {
    limit = std::min(limit, owns_all_until(*ownership, poll.filter.range, position));
  } else if (group_of_range(needs_.routes.founding_map(), poll.filter.range) != group) {
    return std::nullopt;
  }
  if (limit <= position || !needs_.log->find(group, position) ||
      needs_.data.shared_engine()->in_gap(group, position))
    return std::nullopt;
  // An unbounded `head` makes the read stop where the log records an undecided transaction.
  return ReadBounds{.head = kOpenEnded, .settled = limit};
}

/// Answers with the events of a former replica. They are past events, so they need no quorum, and a
/// present replica gives what follows them.
void Watches::was_read_as_former(const PollPtr& poll, EventsRead read) {
  if (read.upto <= *poll->position) return pass_on(poll);
  EventBatch batch{.events = std::move(read.events), .revision = read.upto, .more = true};
  peer_answered(poll, std::move(batch));
}

/// Leaves the poll to other nodes, since this node has no replica that may answer it.
void Watches::pass_on(const PollPtr& poll) {
  const bool has_progress = poll->terms.ends_at_progress && poll->moved;
  if (!poll->for_peer && !has_progress) return ask_peer(poll);
  poll->moved ? answer(poll, {}, true) : end(poll, no_leader());
}

}  // namespace cairn::kv
