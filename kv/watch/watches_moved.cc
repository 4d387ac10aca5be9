// How polls follow their keys when the partitions change. The replica that is read decides how far
// its events are complete, so an outdated map or replica only delays a poll.
#include <algorithm>
#include <utility>

#include "kv/command/moved.h"
#include "kv/engine/core/ownership.h"
#include "kv/replica/errors.h"
#include "kv/replica/read_routing.h"
#include "kv/watch/tenure.h"
#include "kv/watch/watches.h"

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

/// Says whether other groups give out revisions too, or have done so. The map may not know yet.
bool Watches::has_siblings(raft::GroupId group) const {
  return needs_.routes.partitions() > 1 || needs_.data.shared_engine()->ownership(group) != nullptr;
}

bool Watches::is_behind_map(const Poll& poll) const {
  if (poll.terms.epoch == PartitionMap::kFoundingEpoch) return false;
  const OwnershipPtr ownership = needs_.data.shared_engine()->ownership(poll.filter.group);
  return !ownership || ownership->epoch < poll.terms.epoch;
}

/// Returns the revision that the poll must not pass in its group. The caller has read `head`
/// before, so the ownership is at least as new.
Revision Watches::limit_of(const Poll& poll, Revision head) const {
  const OwnershipPtr ownership = needs_.data.shared_engine()->ownership(poll.filter.group);
  if (!ownership) return kOpenEnded;
  const Revision position = poll.position.value_or(head);
  if (!poll.terms.is_merged) return owns_all_until(*ownership, poll.filter.range, position);
  if (ownership->epoch <= poll.terms.epoch) return kOpenEnded;
  // Only of a parked poll is it certain that its asker knows the handovers up to its position.
  if (!poll.parking) return 0;
  const auto next =
      std::ranges::upper_bound(ownership->changes, position, {}, &Ownership::Change::revision);
  return next != ownership->changes.end() ? next->revision : ownership->handover.frozen_at;
}

/// A gap in the event log hides nothing from a time when the group had none of the keys.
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

/// Goes on with a poll that gets no further in its group.
void Watches::follow_keys(const PollPtr& poll) {
  if (poll->ended()) return;
  // The asker must not read again what it has passed, since that may be gone by then.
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
  if (!retries(poll, poll->timeout))
    end(poll, no_leader("the watched keys have not arrived in their next partition in time"));
}

void Watches::fail(const PollPtr& poll, Error error) {
  is_moved(error) ? follow_keys(poll) : end(poll, std::move(error));
}

/// A handover makes no event that would wake the parked polls.
void Watches::offer_handover(raft::GroupId group) {
  const OwnershipPtr ownership = needs_.data.shared_engine()->ownership(group);
  if (!ownership) return;
  const std::pair latest(ownership->epoch, ownership->handover.frozen_at);
  if (std::exchange(partitions_[group].offered_handover, latest) == latest) return;
  for (const PollPtr& poll : unpark_all(group)) advance(poll);
}

}  // namespace cairn::kv
