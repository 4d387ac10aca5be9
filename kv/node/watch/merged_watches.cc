#include "kv/node/watch/merged_watches.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "kv/command/codec/moved.h"
#include "kv/command/types/invariant.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/fan_out.h"

namespace cairn::kv {
namespace {

constexpr Micros kLaneWait = std::chrono::seconds{10};
constexpr Micros kUnusedFeedKept = std::chrono::seconds{2};
/// The bytes of events read at once from all partitions together, and the minimum per partition.
constexpr std::size_t kFeedReadBytes = 1u << 20;
constexpr std::size_t kLaneReadBytesMin = 4u << 10;
/// A merged event stream (feed) keeps this many bytes of events. A watcher that lags further behind
/// the feed's other watchers gets a feed of its own.
constexpr std::size_t kMergedBytesKept = 256u << 10;
constexpr std::size_t kLanesPerWatcherMax = 32;
/// If more unused feeds than this hold events, all unused feeds are dropped at the next tick.
constexpr std::size_t kFeedsKeptUnused = 256;
/// Recount the feeds' memory after this many new bytes, because a count visits every feed.
constexpr std::size_t kCountedEveryBytes = 4u << 20;
constexpr std::size_t kHeldBytesMin = 16u << 20;

Revision revision_of_event(const Event& event) {
  return event.item.mod_revision;
}

}  // namespace

void MergedWatches::begin(const PollPtr& poll) {
  if (!poll->position && poll->filter.previous) return note_previous(poll);
  if (poll->is_located || poll->from_oldest || (poll->position && feed_at(*poll)))
    return join(poll);
  locate(poll);
}

/// Polls each partition once before the start revision is chosen, because a replica records
/// replaced items only after a poll has asked for them.
void MergedWatches::note_previous(const PollPtr& poll) {
  const auto ask = [this, poll](std::size_t, raft::GroupId group, Callback<void> asked) {
    const auto first = std::make_shared<Poll>();
    first->filter = poll->filter;
    first->filter.group = group;
    first->terms.epoch = last_handover(routes_.map(), group).epoch;
    first->timeout = poll->timeout;
    first->done = [asked = std::move(asked)](const Result<EventBatch>& batch) {
      batch || is_moved(batch) ? asked({}) : asked(batch.error());
    };
    host_.begin_lane_poll(first);
  };
  visit_partitions(
      routes_.map(), &PartitionMap::groups, ask,
      [this, poll](const Result<void>& all) { all ? locate(poll) : host_.end(poll, all.error()); });
}

/// Waits until every partition has reached `wanted` (by default the current revision), and calls
/// `done` with that revision. A failure ends the poll instead.
void MergedWatches::close_everywhere(const PollPtr& poll, std::optional<Revision> wanted,
                                     Micros deadline, const std::function<void(Revision)>& done) {
  if (poll->ended()) return;
  close_everywhere_(wanted, deadline, [=, this](const Result<Revision>& closed) {
    if (poll->filter.group != kAllPartitions) return;
    closed ? done(*closed) : host_.end(poll, closed.error());
  });
}

void MergedWatches::locate(const PollPtr& poll) {
  const bool from_now = !poll->position;
  close_everywhere(poll, poll->position, runtime_.now() + poll->timeout,
                   [this, poll, from_now](Revision closed) {
                     poll->position = closed;
                     if (from_now && runtime_.now() >= poll->wait_until)
                       return host_.answer(poll, {}, false);
                     join(poll);
                   });
}

MergedWatches::FeedPtr MergedWatches::feed_at(const Poll& poll) const {
  const EventFilter& filter = poll.filter;
  const auto [first, last] =
      feeds_.equal_range({filter.range.start, filter.range.end, filter.only, filter.previous});
  FeedPtr best;  // All watchers pick the same feed, so that the others fall out of use.
  for (auto at = first; at != last; ++at) {
    const Feed& feed = *at->second;
    if (feed.base <= *poll.position && *poll.position <= feed.horizon) best = at->second;
  }
  return best;
}

MergedWatches::FeedPtr MergedWatches::new_feed(const Poll& poll) {
  const std::size_t lanes = routes_.partitions();
  const std::size_t most =
      std::max<std::size_t>(kLanesPerWatcherMax * options_.watchers_max / lanes, 1);
  if (feeds_.size() >= most) drop_unused(runtime_.now());
  if (feeds_.size() >= most) return nullptr;
  auto feed = std::make_shared<Feed>();
  EventFilter& filter = feed->filter = poll.filter;
  filter.latest = false;
  filter.bytes_max = std::max(kFeedReadBytes / lanes, kLaneReadBytesMin);
  feed->base = feed->horizon = *poll.position;
  feeds_.emplace(FeedKey{filter.range.start, filter.range.end, filter.only, filter.previous}, feed);
  return feed;
}

void MergedWatches::join(const PollPtr& poll) {
  if (poll->ended()) return;
  FeedPtr feed = feed_at(*poll);
  if (!feed) feed = new_feed(*poll);
  if (!feed)
    return host_.end(poll, overloaded("too many different watches span partitions (watchers_max)"));
  feed->used = runtime_.now();
  if (serve(feed, poll)) return;
  feed->waiters.push_back(poll);
  if (feed->waiters.size() == 1 || feed->map_epoch != routes_.epoch()) return advance(feed);
  if (!feed->alarm || poll->wait_until < *feed->alarm) set_alarm(feed);
}

/// Merges the partitions' events and answers the waiting polls. A reentrant call only makes the
/// loop repeat, since partition polls and watchers may call back synchronously.
void MergedWatches::advance(const FeedPtr& feed) {
  feed->must_advance = true;
  if (std::exchange(feed->advancing, true)) return;
  while (std::exchange(feed->must_advance, false) && !feed->dropped) {
    std::erase_if(feed->waiters, [](const PollPtr& poll) { return poll->ended(); });
    if (feed->waiters.empty()) continue;
    feed->used = runtime_.now();
    follow_map(feed);
    if (feed->dropped) continue;
    merge(*feed);
    for (const PollPtr& poll : std::exchange(feed->waiters, {})) {
      if (feed->dropped)
        join(poll);
      else if (!serve(feed, poll))
        feed->waiters.push_back(poll);
    }
    if (feed->waiters.empty() || feed->dropped) continue;
    set_alarm(feed);
    drive_lanes(feed);
  }
  feed->advancing = false;
}

void MergedWatches::follow_map(const FeedPtr& feed) {
  const PartitionMap& map = routes_.map();
  if (std::exchange(feed->map_epoch, map.epoch()) == map.epoch()) return;
  // Fail if events are needed from a partition that has left the map. A partition that was emptied
  // while this feed was reading it is still in `feed->lanes`.
  if (map.complete_from() > std::max(feed->horizon, feed->last_handover))
    return fail(feed, events_gone("the events behind that position went with a merged partition",
                                  map.complete_from()));
  feed->lanes.resize(std::max<std::size_t>(feed->lanes.size(), map.size()));
  for (std::size_t i = 0; i < feed->lanes.size(); ++i) {
    Lane& lane = feed->lanes[i];
    if (i >= map.size()) {
      lane.ends_at = std::min(lane.ends_at, map.complete_from());
      continue;
    }
    const PartitionMap::Partition& partition = map.partitions()[i];
    if (lane.finished())
      lane.position = std::max({lane.position, feed->horizon, partition.joined_at});
    lane.group = partition.group;
    lane.epoch = partition.epoch;
    const bool has_keys =
        HashedKeys{map.hash(), partition.intervals}.contains_any(feed->filter.range);
    lane.ends_at = has_keys ? kOpenEnded : partition.changed_at;
    feed->last_handover = std::max(feed->last_handover, partition.changed_at);
  }
}

/// Moves a poll whose keys are now in one partition to that partition, once the poll has passed the
/// partition's last handover. Returns true if it did.
bool MergedWatches::leaves_feed(Feed& feed, const PollPtr& poll) {
  const raft::GroupId owner = group_of_range(routes_.map(), poll->filter.range);
  if (owner == kAllPartitions) return false;
  const Revision changed_at = last_handover(routes_.map(), owner).revision;
  feed.wanted = std::max(feed.wanted, changed_at);
  if (*poll->position < changed_at) return false;
  host_.route(poll, owner);
  return true;
}

/// Merges the events up to the revision that all partitions have reached. Within one revision the
/// events are in partition order, so every node gives the same order.
void MergedWatches::merge(Feed& feed) {
  const Revision horizon = std::ranges::min_element(feed.lanes, {}, &Lane::reached)->reached();
  if (horizon <= feed.horizon) return;
  while (!feed.merged.empty() && (feed.merged_bytes > kMergedBytesKept ||
                                  revision_of_event(feed.merged.front()) == feed.base)) {
    feed.base = revision_of_event(feed.merged.front());
    feed.merged_bytes -= bytes_of_event(feed.merged.front());
    feed.merged.pop_front();
  }
  std::vector<Event> events;
  for (Lane& lane : feed.lanes) {
    for (; !lane.events.empty() && revision_of_event(lane.events.front()) <= horizon;
         lane.events.pop_front()) {
      feed.merged_bytes += bytes_of_event(lane.events.front());
      events.push_back(std::move(lane.events.front()));
    }
  }
  std::ranges::stable_sort(events, {}, revision_of_event);
  CAIRN_INVARIANT(events.empty() || revision_of_event(events.front()) > feed.horizon,
                  "a revision is merged whole, so no event follows for one that was passed");
  std::ranges::move(events, std::back_inserter(feed.merged));
  feed.horizon = horizon;
}

bool MergedWatches::serve(const FeedPtr& feed, const PollPtr& poll) {
  if (poll->ended()) return true;
  auto next = std::ranges::upper_bound(feed->merged, *poll->position, {}, revision_of_event);
  std::vector<Event> events;
  for (std::size_t bytes = 0; next != feed->merged.end(); ++next) {
    const bool within_revision =
        !events.empty() && revision_of_event(*next) == revision_of_event(events.back());
    if (bytes >= poll->filter.bytes_max && !within_revision) break;
    bytes += bytes_of_event(events.emplace_back(*next));
  }
  const bool cut_short = next != feed->merged.end();
  poll->position = cut_short ? revision_of_event(events.back()) : feed->horizon;
  const Micros now = runtime_.now();
  if (events.empty()) {
    if (leaves_feed(*feed, poll)) return true;
    if (now < poll->wait_until) return false;
    if (!poll->confirmed) confirm(feed, poll);
    if (poll->ended()) return true;
    // Wait until answer_by() at most: an undecided transaction or slow partition may stall merging.
    if (!poll->awaited || (*poll->awaited > feed->horizon && now < poll->answer_by())) return false;
  }
  const bool more =
      cut_short || poll->awaited > feed->horizon ||
      std::ranges::any_of(feed->lanes, [](const Lane& l) { return !l.events.empty(); });
  if (poll->filter.latest) keep_latest(events);
  host_.answer(poll, std::move(events), more);
  return true;
}

/// Advances every partition to the current revision, so that a quorum of each confirms an empty
/// answer. This also moves the watcher's position past the changes of other keys, whose events will
/// not be kept for ever.
void MergedWatches::confirm(const FeedPtr& feed, const PollPtr& poll) {
  poll->confirmed = true;
  close_everywhere(poll, std::nullopt, runtime_.now() + poll->timeout,
                   [this, feed, poll](Revision present) {
                     poll->awaited = present;
                     feed->wanted = std::max(feed->wanted, present);
                     advance(feed);
                   });
}

void MergedWatches::drive_lanes(const FeedPtr& feed) {
  std::optional<Revision> next_event;  // the lowest revision at which a partition's queue drains
  for (const Lane& lane : feed->lanes)
    if (!lane.events.empty())
      next_event = std::min(next_event.value_or(UINT64_MAX), revision_of_event(lane.events.back()));
  const Revision target = next_event.value_or(feed->wanted);
  for (std::size_t i = 0; i < feed->lanes.size() && !feed->dropped; ++i) {
    Lane& lane = feed->lanes[i];
    if (!lane.events.empty() || lane.finished()) continue;
    if (lane.ends_at != kOpenEnded) {  // The handover already advanced it to `ends_at`.
      if (!lane.catching_up) poll_lane(feed, i, true);
      continue;
    }
    if (lane.position >= target) {
      if (!lane.waiting && !lane.catching_up) poll_lane(feed, i, false);
      continue;
    }
    if (!lane.catching_up) poll_lane(feed, i, true);
    if (lane.position >= target || lane.closed >= target || feed->dropped) continue;
    lane.closed = target;
    close_(lane.group, target, runtime_.now() + options_.timeout,
           [this, feed, i, target](const Result<void>& closed) {
             if (!closed && feed->lanes[i].reached() < target) fail(feed, closed.error());
           });
  }
}

void MergedWatches::poll_lane(const FeedPtr& feed, std::size_t index, bool catches_up) {
  Lane& lane = feed->lanes[index];
  const auto poll = std::make_shared<Poll>();
  poll->filter = feed->filter;
  poll->filter.group = lane.group;
  // Skip the revisions in which the partition's waiting poll found nothing: they may have expired.
  poll->position = std::max(lane.position, lane.waiting ? host_.passed_by(*lane.waiting) : 0);
  poll->moved = *poll->position > lane.position;
  poll->terms = {.epoch = lane.epoch, .ends_at_progress = catches_up};
  poll->wait_until = runtime_.now() + kLaneWait;
  poll->timeout = options_.timeout;
  // The feed owns the poll, so the poll must not own the feed.
  poll->done = [this, weak = std::weak_ptr(feed), index, catches_up,
                from = lane.position](Result<EventBatch> batch) {
    const FeedPtr owner = weak.lock();
    if (!owner) return;
    Lane& own = owner->lanes[index];
    (catches_up ? own.catching_up : own.waiting).reset();
    if (owner->dropped) return;
    if (!batch && !is_moved(batch) && !own.finished() &&
        (batch.error().code != Errc::kCompacted || from == own.position))
      return fail(owner, batch.error());
    if (batch) {
      for (Event& event : batch->events) {
        event.cursor.clear();  // A peer's cursor is for its partition only.
        uncounted_bytes_ += bytes_of_event(event);
        if (revision_of_event(event) > own.position) own.events.push_back(std::move(event));
      }
      own.position = std::max(own.position, batch->revision);
    }
    advance(owner);
    if (uncounted_bytes_ >= kCountedEveryBytes) bound_memory();
  };
  (catches_up ? lane.catching_up : lane.waiting) = poll;
  host_.begin_lane_poll(poll);
}

void MergedWatches::set_alarm(const FeedPtr& feed) {
  const Micros now = runtime_.now();
  std::optional<Micros> at;
  for (const PollPtr& poll : feed->waiters) {
    const Micros due = poll->confirmed ? poll->answer_by() : poll->wait_until;
    if (due > now || !poll->confirmed) at = std::min(at.value_or(due), due);
  }
  if (!at || (feed->alarm && *feed->alarm <= *at)) return;
  feed->alarm = at;
  runtime_.after(std::max(*at - now, Micros{1}), [this, weak = std::weak_ptr(feed), at] {
    const FeedPtr kept = weak.lock();
    if (!kept || kept->alarm != at) return;
    kept->alarm.reset();
    advance(kept);
  });
}

void MergedWatches::fail(const FeedPtr& feed, const Error& error) {
  if (feed->dropped) return;
  const std::vector<PollPtr> waiters = std::exchange(feed->waiters, {});
  drop(feed);
  for (const PollPtr& poll : waiters) {
    // A watch from the oldest events restarts at the first revision that this partition still has.
    if (error.code == Errc::kCompacted && poll->from_oldest && error.revision > *poll->position) {
      poll->position = error.revision;
      poll->confirmed = false;
      locate(poll);
    } else {
      host_.end(poll, error);
    }
  }
}

void MergedWatches::drop(const FeedPtr& feed) {
  feed->dropped = true;
  const EventFilter& filter = feed->filter;
  auto at =
      feeds_.lower_bound({filter.range.start, filter.range.end, filter.only, filter.previous});
  while (at != feeds_.end() && at->second != feed) ++at;
  if (at != feeds_.end()) feeds_.erase(at);
  for (Lane& lane : feed->lanes)
    for (const PollPtr& poll : {lane.waiting, lane.catching_up})
      if (poll) host_.end(poll, Error(Errc::kCancelled));
}

void MergedWatches::drop_unused(Micros since) {
  std::vector<FeedPtr> unused;
  for (const auto& [key, feed] : feeds_) {
    std::erase_if(feed->waiters, [](const PollPtr& poll) { return poll->ended(); });
    if (feed->waiters.empty() && !feed->advancing && feed->used <= since) unused.push_back(feed);
  }
  for (const FeedPtr& feed : unused) drop(feed);
}

/// Limits events that wait for other partitions, and events cached for the next poll, to a quarter
/// of the memory each. The first feed may exceed the limit, so that one feed always makes progress.
void MergedWatches::bound_memory() {
  uncounted_bytes_ = 0;
  const std::size_t most = std::max<std::uint64_t>(options_.memory_bytes / 4, kHeldBytesMin);
  std::size_t awaited = 0, kept = 0;
  std::vector<FeedPtr> too_many;
  for (const auto& [key, feed] : feeds_) {
    if (feed->advancing) continue;
    std::size_t in_lanes = 0;
    for (const Lane& lane : feed->lanes)
      for (const Event& event : lane.events) in_lanes += bytes_of_event(event);
    if (kept > most) {
      feed->merged.clear();
      feed->merged_bytes = 0;
      feed->base = feed->horizon;
    }
    kept += feed->merged_bytes;
    std::size_t& held = feed->waiters.empty() ? kept : awaited;
    if (held > most && in_lanes > 0) too_many.push_back(feed);
    held += in_lanes;
  }
  for (const FeedPtr& feed : too_many)
    fail(feed, overloaded("too many events wait to be merged across partitions (memory)"));
}

void MergedWatches::tick() {
  const auto holds_events = [](const auto& one) {
    return one.second->waiters.empty() && one.second->merged_bytes > kLaneReadBytesMin;
  };
  const bool too_many =
      static_cast<std::size_t>(std::ranges::count_if(feeds_, holds_events)) > kFeedsKeptUnused;
  drop_unused(too_many ? runtime_.now() : runtime_.now() - kUnusedFeedKept);
}

void MergedWatches::clear() {
  for (const auto& [key, feed] : std::exchange(feeds_, {})) {
    feed->dropped = true;
    feed->waiters.clear();
  }
}

}  // namespace cairn::kv
