#include "kv/node/watch/watches.h"

#include <algorithm>
#include <utility>

#include "kv/command/types/invariant.h"
#include "kv/engine/core/undecided.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/watch/ownership_interval.h"
#include "kv/node/watch/watch_cursor.h"

namespace cairn::kv {
namespace {

using ReadEnd = EventsRead::End;

/// The most bytes that one step reads on the read executor, which scans and slow gets share.
constexpr std::size_t kSlowReadBytes = 4u << 20;
constexpr std::chrono::milliseconds kPollWaitMax = std::chrono::hours{24};
constexpr Micros kPollRetryAfter = std::chrono::milliseconds{50};

}  // namespace

Watches::Watches(Needs needs)
    : needs_(std::move(needs)),
      merged_(*this, needs_.runtime, needs_.routes, needs_.options, needs_.close,
              needs_.close_everywhere) {}

void Watches::poll(const EventsRequest& request, Callback<EventBatch> done,
                   std::optional<raft::GroupId> peers_group, const PollTerms& terms) {
  if (request.wait.count() < 0)
    return done(Error(Errc::kBadRequest, "the time to wait must not be negative"));
  const auto poll = std::make_shared<Poll>();
  const std::uint64_t cluster = needs_.membership.record().cluster_id;
  if (auto valid = prepare_poll(request.watch, needs_.routes, cluster, peers_group, *poll); !valid)
    return done(valid.error());
  if (request.stop.stop_requested()) return done(Error(Errc::kCancelled));
  if (size() >= needs_.options.watchers_max) {
    ++counters_.refused;
    return done(overloaded("too many watchers wait at this node (watchers_max)"));
  }
  poll->id = ++last_id_;
  poll->for_peer = peers_group.has_value();
  poll->terms = terms;
  poll->began = needs_.runtime.now();
  poll->wait_until = poll->began + std::min(request.wait, kPollWaitMax);
  poll->timeout = request.timeout.or_else(needs_.options.timeout);
  poll->done = std::move(done);
  poll->take = request.take;
  polls_.emplace_hint(polls_.end(), poll->id, poll);
  if (request.stop.stop_possible()) {
    poll->on_stop.emplace(request.stop, needs_.from_any_thread([this, id = poll->id] {
      if (const auto found = polls_.find(id); found != polls_.end())
        end(PollPtr(found->second), Error(Errc::kCancelled));
    }));
  }
  poll->hurried = request.hurry.stop_requested() && poll->filter.group != kAllPartitions;
  if (poll->hurried) poll->wait_until = poll->began;
  if (request.hurry.stop_possible() && !poll->hurried && poll->filter.group != kAllPartitions)
    poll->on_hurry.emplace(request.hurry,
                           needs_.from_any_thread([this, id = poll->id] { hurry(id); }));
  note_watched(*poll);
  poll->for_peer ? advance(poll) : route(poll, poll->filter.group);
}

void Watches::begin_lane_poll(const PollPtr& poll) {
  poll->id = ++last_id_;
  poll->is_lane = poll->terms.is_merged = true;
  poll->map_epoch = needs_.routes.epoch();
  poll->began = needs_.runtime.now();
  poll->wait_until = std::max(poll->wait_until, poll->began);
  polls_.emplace_hint(polls_.end(), poll->id, poll);
  ++lane_polls_;
  if (!needs_.life.serves_reads()) return end(poll, Error(Errc::kShuttingDown));
  advance(poll);
}

Revision Watches::head_of(raft::GroupId group) const {
  return needs_.data.shared_engine()->revision(group);
}

ReadBounds Watches::bounds_of(const Poll& poll, Revision head) const {
  const auto writer =
      needs_.data.shared_engine()->undecided(poll.filter.group).writer_of(poll.filter.range, head);
  const Revision decided = writer ? std::min(writer->prepared, head) : head;
  const Revision limit = limit_of(poll, head);
  return {head, std::min(decided, limit), writer.has_value(), limit != kOpenEnded};
}

/// Drives the poll's state machine: chooses and runs the next step from the poll's current state.
void Watches::advance(const PollPtr& poll) {
  if (poll->ended() || poll->filter.group == kAllPartitions) return;
  if (poll->filter.previous && !previous_is_noted(poll)) return;
  const raft::GroupId group = poll->filter.group;
  if (!reads_here(group)) return former_bounds_of(*poll) ? read_slowly(poll) : pass_on(poll);
  if (is_behind_map(*poll)) return poll->confirmed ? follow_keys(poll) : confirm(poll);
  // Catch up by a read index: even a poll that does not wait must see all acknowledged writes.
  if (!poll->confirmed && poll->wait_until <= poll->began &&
      needs_.replicas.find(group)->lacks_answered())
    return confirm(poll);
  const Revision head = head_of(group);
  if (const Revision limit = limit_of(*poll, head);
      limit != kOpenEnded && limit <= poll->position.value_or(limit))
    return follow_keys(poll);
  if (poll->position && needs_.data.shared_engine()->in_gap(group, *poll->position)) {
    if (!poll->confirmed) return confirm(poll);
    ++counters_.compacted;
    return end(poll, events_gone("a restore or recovery has lost that revision", head));
  }
  if ((!poll->position || *poll->position > head) && !find_position(poll, head)) return;
  if (poll->from_oldest && *poll->position == 0 && needs_.log->oldest(group, head) > 0)
    return lacks_events(poll, {.end = ReadEnd::kGap});
  const ReadBounds bounds = bounds_of(*poll, head);
  poll->held_back = bounds.has_writer;
  poll->keys_leave = bounds.keys_leave;
  was_read(poll, read_events(*needs_.log, poll->filter, *poll->position, bounds,
                             {kQuickReadBytes, false}));
}

/// Sets a missing position to the current revision, or checks whether a position above `head`
/// really lies in the future. Returns false if the poll continues asynchronously or has ended.
bool Watches::find_position(const PollPtr& poll, Revision head) {
  if (!poll->confirmed) {
    confirm(poll);
    return false;
  }
  // Wait for prepared transactions, since an acknowledged one may have a revision above `head`.
  if (!poll->awaited) poll->awaited = head;
  if (const ReadBounds now = bounds_of(*poll, head);
      now.has_writer && now.settled <= *poll->awaited) {
    const auto waited = [this, poll](std::optional<Error> error) {
      if (!error || needs_.reads.lost_replica(poll->filter.group, *error)) return advance(poll);
      fail(poll, std::move(*error));
    };
    needs_.reads.writers().await(poll->filter.group, poll->filter.range, *poll->awaited,
                                 needs_.runtime.now() + poll->timeout, waited);
    return false;
  }
  if (poll->position && has_siblings(poll->filter.group)) {
    // The revision may come from another partition, so advance all partitions to it and retry.
    needs_.close_everywhere(poll->position, needs_.runtime.now() + poll->timeout,
                            [this, poll](const Result<Revision>& closed) {
                              closed ? confirm(poll) : fail(poll, closed.error());
                            });
    return false;
  }
  if (poll->position) {
    end(poll, Error(Errc::kBadRequest,
                    "the watch would begin in the future: the partition's revision is " +
                        std::to_string(head)));
    return false;
  }
  poll->position = head;
  return true;
}

/// Moves the poll across a gap in the event log if the partition has not changed since the poll's
/// position, so that no event is missing. A scan of an idle cluster may return a revision that is
/// older than the events that are kept.
bool Watches::skips_quiet_time(Poll& poll) const {
  const raft::GroupId group = poll.filter.group;
  if (!has_siblings(group)) return false;
  const Reads::View view = needs_.reads.freeze();
  const Revision position = *poll.position;
  const Revision settled = bounds_of(poll, view->revision(group)).settled;
  // The scan of an empty range checks that no restore or recovery has lost revision `position`.
  if (view->last_change(group).value_or(UINT64_MAX) > position || settled <= position ||
      !view->scan(group, {.start = "a", .end = "a", .count_only = true, .revision = position}))
    return false;
  poll.position = settled;
  poll.moved = true;
  return true;
}

bool Watches::skips_summarised_time(Poll& poll) const {
  const EventFilter& filter = poll.filter;
  const Revision upto =
      std::min(needs_.log->quiet_upto(filter.group, filter.range, filter.only, *poll.position),
               bounds_of(poll, head_of(filter.group)).settled);
  if (upto <= *poll.position) return false;
  poll.position = upto;
  poll.moved = true;
  return true;
}

/// Marks the range as watched in each replica's EventSummary, since the watch may resume at any.
void Watches::note_watched(const Poll& poll) {
  const EventFilter& filter = poll.filter;
  if (needs_.log == nullptr || filter.group == kAllPartitions ||
      !needs_.log->note_watched(filter.group, filter.range) || poll.for_peer)
    return;
  announce_watched(poll);
}

void Watches::note_watched_elsewhere(raft::GroupId group, const std::vector<KeyRange>& ranges) {
  if (needs_.log == nullptr) return;
  for (const KeyRange& range : ranges) (void)needs_.log->note_watched(group, range);
}

/// Makes this node, and the other replicas where the watch may resume, record the items that
/// changes replace. Returns false if the poll continues asynchronously.
bool Watches::previous_is_noted(const PollPtr& poll) {
  const raft::GroupId group = poll->filter.group;
  const Micros now = needs_.runtime.now();
  PreviousRanges& wanted = partitions_[group].previous;
  PreviousRanges::Entry& entry = wanted.ask_for(poll->filter.range, now);
  if (!poll->for_peer && now >= entry.announce_at) {
    entry.announce_at = now + kRenewPreviousEvery;
    const WatchOptions watch{.start = entry.range.start, .end = entry.range.end, .previous = true};
    tell_replicas(*poll, watch);
  }
  if (entry.in_force || needs_.log == nullptr) return true;
  // Wait for the apply thread before picking a start revision: its batch may miss the new range.
  needs_.log->note_previous_of(group, wanted.ranges());
  needs_.data.on_engine([](Engine&) {},
                        [this, poll, group] {
                          PreviousRanges& ranges = partitions_[group].previous;
                          ranges.ask_for(poll->filter.range, needs_.runtime.now()).in_force = true;
                          advance(poll);
                        });
  return false;
}

void Watches::confirm(const PollPtr& poll) {
  const raft::GroupId group = poll->filter.group;
  const Micros asked_at = needs_.runtime.now();
  const Micros deadline = poll->troubled_since.value_or(asked_at) + poll->timeout;
  needs_.reads.await(group, {}, deadline,
                     [this, poll, group, asked_at](std::optional<Error> error) {
                       if (poll->ended()) return;
                       if (!error) {
                         Micros& confirmed_at = partitions_[group].confirmed_at;
                         confirmed_at = std::max(confirmed_at, asked_at);
                         poll->confirmed = true;
                         return advance(poll);
                       }
                       // Retry on kNoLeader: a replica being removed fails its reads, but another
                       // node can answer.
                       if (!poll->troubled_since) poll->troubled_since = asked_at;
                       if (error->code != Errc::kNoLeader || !retries(poll, poll->timeout))
                         end(poll, std::move(*error));
                     });
}

void Watches::was_read(const PollPtr& poll, EventsRead read) {
  if (read.upto > *poll->position) {
    poll->position = read.upto;
    poll->moved = true;
    poll->troubled_since.reset();
  }
  if (!read.events.empty())
    return answer(poll, std::move(read.events), read.end != ReadEnd::kHead || poll->keys_leave);
  switch (read.end) {
    case ReadEnd::kHead:
      if (poll->keys_leave) return follow_keys(poll);
      if (poll->hurried) return answer(poll, {}, false);
      if (poll->terms.ends_at_progress && poll->moved) return answer(poll, {}, false);
      if (needs_.runtime.now() < poll->wait_until) return park(poll);
      return poll->confirmed ? answer(poll, {}, false) : confirm(poll);
    case ReadEnd::kFull:
    case ReadEnd::kEffort:
      return poll->moved && out_of_time(*poll) ? answer(poll, {}, true) : read_slowly(poll);
    case ReadEnd::kPreviousUnknown:
      if (!read.asked_history && may_ask_history(*poll)) return read_slowly(poll);
      [[fallthrough]];
    case ReadEnd::kGap:
      return lacks_events(poll, read);
    case ReadEnd::kShortage:
      return end(poll, overloaded("too many files are open to read older events"));
  }
}

bool Watches::may_ask_history(const Poll& poll) const {
  return poll.filter.previous &&
         needs_.data.shared_engine()->maintenance(poll.filter.group).history.window.count() > 0;
}

void Watches::read_slowly(const PollPtr& poll) {
  slow_reads_.push_back(poll);
  start_slow_read();
}

void Watches::start_slow_read() {
  while (!slow_reads_.empty() && slow_reads_.front()->ended()) slow_reads_.pop_front();
  if (slow_reads_.empty() || std::exchange(reading_slowly_, true)) return;
  const PollPtr poll = std::move(slow_reads_.front());
  slow_reads_.pop_front();
  ++counters_.slow_reads;
  const std::optional<ReadBounds> former = former_bounds_of(*poll);
  const ReadBounds bounds = former ? *former : bounds_of(*poll, head_of(poll->filter.group));
  const auto read = std::make_shared<EventsRead>();
  needs_.runtime.run(
      Worker::kRead,
      [log = needs_.log, filter = poll->filter, position = *poll->position, bounds, read,
       history = !former && may_ask_history(*poll) ? needs_.reads.freeze() : nullptr] {
        *read = read_events(*log, filter, position, bounds, {kSlowReadBytes, true, history.get()});
      },
      [this, poll, read, is_former = former.has_value()] {
        reading_slowly_ = false;
        start_slow_read();
        if (poll->ended()) return;
        if (is_former) return was_read_as_former(poll, std::move(*read));
        if (read->end != ReadEnd::kHead || !read->events.empty())
          return was_read(poll, std::move(*read));
        // Read again, since the newest revision may have advanced. Only a caught-up poll may wait.
        poll->moved = poll->moved || read->upto > *poll->position;
        poll->position = read->upto;
        advance(poll);
      });
}

void Watches::lacks_events(const PollPtr& poll, const EventsRead& read) {
  if (read.end == ReadEnd::kGap && reads_here(poll->filter.group) &&
      (skips_summarised_time(*poll) || skips_foreign_time(*poll) || skips_quiet_time(*poll)))
    return advance(poll);
  // Report the progress, so that the peer goes on with a replica that has the missing events.
  if (poll->for_peer && poll->moved) return answer(poll, {}, true);
  if (!poll->confirmed) return confirm(poll);
  const raft::GroupId group = poll->filter.group;
  Error gone = read.end == ReadEnd::kPreviousUnknown
                   ? events_gone("the item that an event replaced is no longer kept", read.stuck_at)
                   : events_gone("the events behind that position are no longer kept",
                                 needs_.log->oldest(group, head_of(group)));
  if (poll->for_peer) return end(poll, std::move(gone));
  search_peers(poll, std::move(gone));
}

/// Records the time of the poll's first failure, and returns the deadline for its retries.
Micros Watches::trouble_ends_by(Poll& poll, Micros timeout) const {
  if (!poll.troubled_since) poll.troubled_since = needs_.runtime.now();
  return std::min(*poll.troubled_since + timeout, poll.wait_until + poll.timeout);
}

/// Schedules another attempt. Returns false if the poll has been trying for `timeout`.
bool Watches::retries(const PollPtr& poll, Micros timeout) {
  const Micros limit = trouble_ends_by(*poll, timeout);
  if (needs_.runtime.now() + kPollRetryAfter >= limit || !needs_.life.works()) return false;
  needs_.runtime.after(kPollRetryAfter, [this, poll] { advance(poll); });
  return true;
}

bool Watches::out_of_time(const Poll& poll) const {
  return needs_.runtime.now() >= poll.answer_by();
}

std::string Watches::cursor_at(const Poll& poll, Revision position,
                               std::optional<EventName> told) const {
  if (!told && position + 1 == poll.begun_inside) told = poll.told;
  return encode_watch_cursor({needs_.membership.record().cluster_id,
                              partition_in_cursor(needs_.routes, poll.filter.group), position,
                              told});
}

/// Gives cursors to the events of one revision. Returns how many of them the watcher has already
/// received.
std::size_t Watches::mark_revision(const Poll& poll, std::span<Event> events) const {
  const Revision revision = events.front().item.mod_revision;
  events.back().cursor = cursor_at(poll, revision);
  const bool resumes = revision == poll.begun_inside;
  if (!resumes && (!poll.cursor_per_event || events.size() == 1)) return 0;
  const std::vector<EventName> names = names_of_events(events);
  for (std::size_t i = 0; poll.cursor_per_event && i + 1 < events.size(); ++i)
    events[i].cursor = cursor_at(poll, revision - 1, names[i]);
  // With `latest`, the last received event may be missing now. Then repeat all, to lose none.
  const auto last_told = resumes ? std::ranges::find(names, poll.told) : names.end();
  return last_told == names.end() ? 0 : static_cast<std::size_t>(last_told - names.begin()) + 1;
}

EventBatch Watches::batch_of(const Poll& poll, std::vector<Event> events, Revision upto) const {
  CAIRN_INVARIANT(
      std::ranges::is_sorted(events, {}, [](const Event& e) { return e.item.mod_revision; }),
      "events are in the order of their revisions");
  CAIRN_INVARIANT(events.empty() || events.back().item.mod_revision <= upto,
                  "a batch's position is behind its events");
  std::size_t told = 0;  // events already received; only the first revision can have any
  for (std::size_t first = 0, i = 0; i < events.size(); ++i) {
    if (i + 1 < events.size() && events[i + 1].item.mod_revision == events[i].item.mod_revision)
      continue;
    told += mark_revision(poll, std::span(events).subspan(first, i + 1 - first));
    first = i + 1;
  }
  events.erase(events.begin(), events.begin() + static_cast<std::ptrdiff_t>(told));
  return {.events = std::move(events), .revision = upto, .cursor = cursor_at(poll, upto)};
}

void Watches::answer(const PollPtr& poll, std::vector<Event> events, bool more) {
  CAIRN_INVARIANT(
      !events.empty() || more || poll->confirmed || poll->hurried || poll->terms.ends_at_progress ||
          poll->filter.group == kAllPartitions,
      "a poll is told that nothing has happened only after a quorum has confirmed that");
  if (poll->is_lane)
    return end(poll,
               EventBatch{.events = std::move(events), .revision = *poll->position, .more = more});
  if (!poll->for_peer) counters_.events += events.size();
  EventBatch batch = batch_of(*poll, std::move(events), *poll->position);
  batch.more = more;
  end(poll, std::move(batch));
}

void Watches::end(const PollPtr& poll, Result<EventBatch> result) {
  if (poll->ended()) return;
  if (poll->parking) unpark(*poll);
  poll->on_stop.reset();
  poll->on_hurry.reset();
  const Callback<EventBatch> done = std::exchange(poll->done, nullptr);
  polls_.erase(poll->id);
  lane_polls_ -= poll->is_lane ? 1 : 0;
  done(std::move(result));
}

void Watches::end_all(const Error& error) {
  slow_reads_.clear();
  merged_.clear();
  for (const auto& [id, poll] : std::map(polls_)) end(poll, error);
}

}  // namespace cairn::kv
