// The polls that wait for a change: what wakes them, and what ends their wait.
#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "kv/node/watch/change_record.h"
#include "kv/node/watch/watches.h"

namespace cairn::kv {
namespace {

/// For one batch of entries, the event loop makes at most this many events, of this many bytes.
/// Beyond that the polls get their events from the read executor, so that many watchers of the same
/// keys do not hold up writes.
constexpr std::size_t kOfferedChangesMax = 4096;
constexpr std::size_t kOfferedBytesMax = 1u << 20;
/// After a batch of this many entries, events are postponed, because the next batch is probably on
/// its way. Sending events now would delay that batch, whereas the event loop has little to do
/// while it is being synced.
constexpr std::size_t kBusyBatchEntries = 8;
constexpr Micros kLullWaitMax = std::chrono::milliseconds{4};
/// For this long after a read index, polls may time out empty without another quorum check.
constexpr Micros kConfirmationLasts = std::chrono::seconds{1};
/// A replica with waiting polls checks for a quorum this often, even if it knows a leader.
constexpr Micros kProbeEvery = std::chrono::seconds{5};
constexpr Micros kFirstCommitWait = std::chrono::milliseconds{3};
constexpr Micros kLastCommitWait = std::chrono::milliseconds{12};

/// Requests a read index if entry `index` is still last and uncommitted after `wait`. Otherwise a
/// follower's watchers would wait for the next entry or heartbeat to bring the commit index.
void ask_for_commit(const Watches::Needs& needs, raft::GroupId group, raft::Index index,
                    Micros wait) {
  needs.runtime.after(wait, [&needs, group, index, wait] {
    Replica* const replica = needs.life.works() ? needs.replicas.find(group) : nullptr;
    if (replica == nullptr || replica->core().last_index() != index ||
        replica->core().commit() == index)
      return;
    replica->apply_promptly();
    replica->confirm_again();
    if (wait < kLastCommitWait) ask_for_commit(needs, group, index, 2 * wait);
  });
}

/// Returns the last entry of a follower that does not know it to be committed, and otherwise 0.
raft::Index uncommitted_entry(const Replica* replica) {
  if (replica == nullptr || replica->leads()) return 0;
  const raft::Index last = replica->core().last_index();
  return replica->core().commit() < last ? last : 0;
}

/// Returns the polls that are far past their deadline. These are stuck on the apply thread or the
/// read executor, because every other wait has a timeout of its own.
std::vector<PollPtr> overdue_polls(const std::map<std::uint64_t, PollPtr>& polls,
                                   std::size_t parked, const Watches::Needs& needs) {
  std::vector<PollPtr> overdue;
  if (polls.size() == parked) return overdue;
  const Micros now = needs.runtime.now();
  for (const auto& [id, poll] : polls)
    if (!poll->parking && poll->filter.group != kAllPartitions &&
        now > poll->wait_until + 2 * std::max<Micros>(poll->timeout, needs.options.timeout))
      overdue.push_back(poll);
  return overdue;
}

}  // namespace

void Watches::park(const PollPtr& poll) {
  if (needs_.life.withdrawn())
    return end(poll, Error(Errc::kFenced, "this node gets no further events: watch at another"));
  Partition& partition = partitions_[poll->filter.group];
  const bool by_range = !poll->terms.ends_at_progress && !poll->held_back;
  if (by_range && (partition.parked.empty() || *poll->position < partition.offered))
    partition.offered = *poll->position;
  Micros wake_at = poll->wait_until;
  if (poll->filter.previous)
    wake_at = std::min(wake_at, needs_.runtime.now() + kRenewPreviousEvery);
  poll->parking = {std::nullopt, wake_times_.emplace_hint(wake_times_.end(), wake_at, poll.get())};
  if (by_range) {
    poll->parking->by_range = partition.parked.add(stem_of(poll->filter.range), poll.get());
  } else {
    partition.awaiting_progress.emplace(poll->id, poll.get());
    if (Replica* const replica = needs_.replicas.find(poll->filter.group))
      replica->apply_promptly();
  }
  // lull() has not asked if the entry was written while no poll waited.
  const raft::Index entry = uncommitted_entry(needs_.replicas.find(poll->filter.group));
  if (entry != 0 && std::exchange(partition.commit_asked, entry) != entry)
    ask_for_commit(needs_, poll->filter.group, entry, kFirstCommitWait);
  poll->confirmed = false;
  poll->troubled_since.reset();
  set_alarm();
}

Revision Watches::passed_by(const Poll& poll) const {
  if (!poll.parking || !poll.parking->by_range || !needs_.data.shared_engine())
    return *poll.position;
  const Revision offered = partitions_.at(poll.filter.group).offered;
  return std::max(*poll.position, bounds_of(poll, offered).settled);
}

void Watches::unpark(Poll& poll) {
  Partition& partition = partitions_[poll.filter.group];
  const Revision passed = passed_by(poll);
  poll.moved = poll.moved || passed > *poll.position;
  poll.position = passed;
  const Poll::Parking parking = *std::exchange(poll.parking, std::nullopt);
  wake_times_.erase(parking.by_time);
  if (!parking.by_range) {
    partition.awaiting_progress.erase(poll.id);
    return;
  }
  partition.parked.remove(stem_of(poll.filter.range), *parking.by_range);
}

/// Makes a poll end soon. A poll that is reading ends when it reaches the newest revision, and a
/// poll that waits at a peer asks again.
void Watches::hurry(std::uint64_t id) {
  const auto found = polls_.find(id);
  if (found == polls_.end()) return;
  const PollPtr poll = found->second;
  poll->hurried = true;
  poll->wait_until = std::min(poll->wait_until, needs_.runtime.now());
  const bool waits = poll->parking || (poll->position && !reads_here(poll->filter.group));
  if (poll->parking) unpark(*poll);
  if (waits) advance(poll);
}

std::vector<PollPtr> Watches::unpark_all(raft::GroupId group) {
  std::vector<PollPtr> woken;
  for (const auto& [id, poll] : polls_) {
    if (!poll->parking || poll->filter.group != group) continue;
    unpark(*poll);
    woken.push_back(poll);
  }
  return woken;
}

void Watches::applied(std::span<const ApplyResult> results) {
  raft::GroupId last = kMetadataGroup;
  for (const ApplyResult& result : results) {
    if (std::exchange(last, result.group) == result.group || needs_.life.ended()) continue;
    const Replica* replica = needs_.replicas.find(result.group);
    if (replica != nullptr && replica->diverged()) needs_.log->distrust(result.group);
    results.size() < kBusyBatchEntries ? offer_changes(result.group) : offer_later(result.group);
  }
}

void Watches::offer_later(raft::GroupId group) {
  const auto known = partitions_.find(group);
  if (known == partitions_.end() || !known->second.has_parked()) return;
  if (postponed_.empty()) postponed_since_ = needs_.runtime.now();
  postponed_.insert(group);
  await_lull(kLullWaitMax);
}

/// Sets the timer that delivers postponed events if no lull() comes. All batches share one timer.
void Watches::await_lull(Micros delay) {
  if (std::exchange(awaits_lull_, true)) return;
  needs_.runtime.after(delay, [this] {
    awaits_lull_ = false;
    if (postponed_.empty()) return;
    const Micros left = postponed_since_ + kLullWaitMax - needs_.runtime.now();
    left > Micros{0} ? await_lull(left) : offer_postponed();
  });
}

/// Delivers postponed events in a later task, so that the log entries go to the peers first, at the
/// end of this turn of the loop.
void Watches::lull() {
  if (!postponed_.empty()) needs_.from_any_thread([this] { offer_postponed(); })();
  for (auto& [group, partition] : partitions_) {
    const raft::Index entry =
        partition.has_parked() ? uncommitted_entry(needs_.replicas.find(group)) : 0;
    if (entry == 0) continue;
    partition.commit_asked = entry;
    ask_for_commit(needs_, group, entry, kFirstCommitWait);
  }
}

void Watches::offer_postponed() {
  for (const raft::GroupId group : std::exchange(postponed_, {}))
    if (!needs_.life.ended()) offer_changes(group);
}

void Watches::offer_progress(raft::GroupId group) {
  const Revision head = head_of(group);
  const bool serves = reads_here(group);
  std::vector<PollPtr> woken;
  for (const auto& [id, poll] : partitions_[group].awaiting_progress) {
    const ReadBounds bounds = bounds_of(*poll, head);
    if (!serves || bounds.settled > *poll->position || (poll->held_back && !bounds.has_writer))
      woken.push_back(poll->shared_from_this());
  }
  for (const PollPtr& poll : woken) unpark(*poll);
  for (const PollPtr& poll : woken) advance(poll);
}

/// Says whether `poll.waking` holds all of the poll's events up to `head`, in revision order.
bool Watches::is_in_order(const Poll& poll, Revision head) const {
  const auto is_late = [](const ChangeView& change) { return change.late_at != 0; };
  if (!has_siblings(poll.filter.group)) return true;
  const ReadBounds bounds = bounds_of(poll, head);
  return std::ranges::none_of(poll.waking, is_late) && !bounds.has_writer && !bounds.keys_leave;
}

void Watches::offer_changes(raft::GroupId group) {
  const auto known = partitions_.find(group);
  if (known == partitions_.end() || !known->second.has_parked()) return;
  offer_handover(group);
  if (!known->second.awaiting_progress.empty()) offer_progress(group);
  if (known->second.parked.empty()) return;
  const Revision head = head_of(group);
  Matches matches;
  if (!reads_here(group) || !find_matches(group, head, matches)) {
    for (const PollPtr& poll : matches.polls) poll->waking.clear();
    for (const PollPtr& poll : unpark_all(group)) advance(poll);
    return;
  }
  std::size_t bytes = 0;
  if (matches.count <= kOfferedChangesMax)
    std::erase_if(matches.polls,
                  [&](const PollPtr& poll) { return hand_over(*poll, head, bytes); });
  // Unpark all remaining polls before answering any, since a callback may start a new poll at once.
  for (const PollPtr& poll : matches.polls)
    if (poll->parking) unpark(*poll);
  known->second.offered = head;
  for (const PollPtr& poll : matches.polls) {
    const bool in_order = is_in_order(*poll, head);
    const std::vector<ChangeView> changes = std::exchange(poll->waking, {});
    if (poll->ended()) continue;
    if (matches.count > kOfferedChangesMax || bytes > kOfferedBytesMax) {
      read_slowly(poll);
      continue;
    }
    if (!in_order) {
      advance(poll);
      continue;
    }
    EventsRead read =
        events_from(*needs_.log, poll->filter, changes, *poll->position, head, kQuickReadBytes);
    bytes += read.bytes;
    was_read(poll, std::move(read));
  }
}

/// Passes a parked poll's events to its `take` callback. Returns true if the callback accepts them,
/// in which case the poll stays parked.
bool Watches::hand_over(Poll& poll, Revision head, std::size_t& bytes) {
  if (!poll.take || poll.ended() || bytes > kOfferedBytesMax || !is_in_order(poll, head))
    return false;
  EventsRead read =
      events_from(*needs_.log, poll.filter, poll.waking, *poll.position, head, kQuickReadBytes);
  if (read.end != EventsRead::End::kHead) return false;
  const EventBatch batch = batch_of(poll, std::move(read.events), head);
  if (!poll.take(batch)) return false;
  bytes += read.bytes;
  counters_.events += batch.events.size();
  poll.position = head;
  poll.from_oldest = false;
  poll.waking = std::vector<ChangeView>();
  return true;
}

/// Finds the parked polls that match the changes after revision Partition::offered. Returns false
/// unless all those changes are in memory.
bool Watches::find_matches(raft::GroupId group, Revision head, Matches& matches) {
  const Partition& partition = partitions_[group];
  ChangeView change;
  const auto offer = [&](Poll* poll) {
    if (change.revision <= *poll->position || !poll->filter.matches(change)) return;
    if (poll->waking.empty()) matches.polls.push_back(poll->shared_from_this());
    if (++matches.count <= kOfferedChangesMax || poll->waking.empty())
      poll->waking.push_back(change);
  };
  for (Revision from = partition.offered; from < head;) {
    std::optional<EventLog::Slice> slice = needs_.log->find(group, from);
    if (!slice || slice->owner == nullptr) return false;
    for (auto rest = slice->bytes; take_change(rest, change) && change.position() <= head;)
      if (change.position() > from) partition.parked.for_each_candidate(change.key, offer);
    from = slice->head.upto;
    if (!matches.polls.empty()) matches.slices.push_back(std::move(*slice));
  }
  return true;
}

void Watches::set_alarm() {
  if (wake_times_.empty()) return;
  const Micros at = wake_times_.begin()->first;
  if (alarm_ && *alarm_ <= at) return;
  alarm_ = at;
  needs_.runtime.after(std::max(at - needs_.runtime.now(), Micros{1}), [this, at] {
    if (alarm_ == at) alarm_rang();
  });
}

void Watches::alarm_rang() {
  alarm_.reset();
  const Micros now = needs_.runtime.now();
  while (!wake_times_.empty() && wake_times_.begin()->first <= now) {
    const PollPtr poll = wake_times_.begin()->second->shared_from_this();
    unpark(*poll);
    const Micros confirmed_at = partitions_[poll->filter.group].confirmed_at;
    poll->confirmed = confirmed_at > poll->began && now - confirmed_at < kConfirmationLasts;
    advance(poll);
  }
  set_alarm();
}

void Watches::tick() {
  if (needs_.log == nullptr) return;
  merged_.tick();
  for (const PollPtr& poll : overdue_polls(polls_, wake_times_.size(), needs_))
    end(poll, Error(Errc::kTimeout, "this node's disk did not answer in time: watch at another"));
  for (const auto& [group, replica] : needs_.replicas.all())
    if (replica->diverged()) needs_.log->distrust(group);
  const Micros kept = std::max<Micros>(needs_.options.watch_window, 3 * kRenewPreviousEvery);
  for (auto& [group, partition] : partitions_) {
    if (partition.previous.expire(needs_.runtime.now() - kept))
      needs_.log->note_previous_of(group, partition.previous.ranges());
    offer_changes(group);
    probe(group);
  }
}

/// Checks that the replica reaches a quorum, and otherwise ends its waiting polls early.
void Watches::probe(raft::GroupId group) {
  Partition& partition = partitions_[group];
  const Replica* replica = needs_.replicas.find(group);
  if (!partition.has_parked() || partition.probing || replica == nullptr) return;
  const Micros now = needs_.runtime.now();
  if (replica->core().leader() != raft::kNobody && now - partition.confirmed_at < kProbeEvery)
    return;
  partition.probing = true;
  const Micros deadline = now + needs_.options.timeout;
  needs_.reads.await(group, {}, deadline,
                     [this, group, &partition, now, deadline](std::optional<Error> error) {
                       partition.probing = false;
                       if (!error) partition.confirmed_at = std::max(partition.confirmed_at, now);
                       if (!error || needs_.runtime.now() < deadline) return;
                       for (const PollPtr& poll : unpark_all(group)) end(poll, *error);
                     });
}

}  // namespace cairn::kv
