// How polls get their events from other nodes, because this node has no replica or its event log
// lacks them.
#include <algorithm>
#include <chrono>
#include <utility>

#include "kv/command/codec/moved.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/requests/peer_message.h"
#include "kv/command/util/bytes.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/watch/watches.h"

namespace cairn::kv {
namespace {

/// A peer holds a poll no longer than this, since it does not hear of a cancellation.
constexpr Micros kRelayedWaitMax = std::chrono::seconds{10};
constexpr Micros kAnnounceWatchedAfter = std::chrono::milliseconds{100};
constexpr std::size_t kWatchedRangesPerMessage = 128;

/// Says whether a peer's result is final, so that no other node need be asked.
bool settles_poll(const Result<EventBatch>& batch) {
  return batch || batch.error().code == Errc::kBadRequest || is_moved(batch);
}

}  // namespace

PeerQuery<EventBatch> Watches::query_of(const Poll& poll, Micros wait) const {
  const EventsRequest request{
      .watch = options_of(poll, needs_.routes, needs_.membership.record().cluster_id),
      .wait = std::chrono::ceil<std::chrono::milliseconds>(wait),
      .timeout = poll.timeout / 2};
  PeerQuery<EventBatch> query = relayed_query(poll.filter.group, request);
  // Omit default PollTerms, which a peer assumes.
  if (poll.terms == PollTerms()) return query;
  std::string terms;
  append_sized(terms, encode_peer_message(poll.terms));
  return {RequestKind::kPoll, terms + query.body, query.decode};
}

/// Forwards the poll to a peer, where it normally waits. It asks without waiting if it has no
/// position, so that its start revision is known even if the peer fails, and after a failure, to
/// learn at once that the peers answer again.
void Watches::ask_peer(const PollPtr& poll) {
  ++counters_.relayed;
  const raft::GroupId group = poll->filter.group;
  const Micros now = needs_.runtime.now();
  const Micros wait = std::min(poll->wait_until - now, kRelayedWaitMax);
  const bool waits = poll->position && !poll->troubled_since && wait.count() > 0;
  Callback<EventBatch> answered = [this, poll, group, waits](Result<EventBatch> batch) {
    if (poll->ended() || poll->filter.group != group) return;
    if (settles_poll(batch)) return peer_answered(poll, std::move(batch));
    const Errc code = batch.error().code;
    if (code == Errc::kCompacted || (code == Errc::kOverloaded && poll->position))
      return search_peers(poll, batch.error());
    if ((waits || reads_here(group)) && retries(poll, poll->timeout)) return;
    end(poll, std::move(batch));
  };
  RemoteReads& remote = needs_.reads.remote();
  if (!waits) {
    const Micros deadline = std::min(poll->troubled_since.value_or(now), poll->wait_until);
    return remote.ask({group, deadline + poll->timeout}, query_of(*poll, {}), std::move(answered));
  }
  NodeNumber node = needs_.leaders.leader_of(group);
  if (node == raft::kNobody) node = needs_.leaders.any_member(group, 0);
  remote.ask_node(node, now + wait + poll->timeout / 2, query_of(*poll, wait), std::move(answered));
}

/// Asks the other nodes one by one for the missing events. Replicas keep different events, and so
/// do nodes that once had a replica.
void Watches::search_peers(const PollPtr& poll, Error refusal) {
  ++counters_.relayed;
  std::vector<NodeNumber> nodes;
  for (const ClusterNode& node : needs_.membership.record().nodes)
    if (node.id != needs_.membership.self()) nodes.push_back(node.id);
  std::stable_partition(nodes.begin(), nodes.end(), [&](NodeNumber node) {
    return !should_have_replica(poll->filter.group, node);
  });
  ask_next(poll, {poll->filter.group, std::move(nodes), std::move(refusal)});
}

bool Watches::should_have_replica(raft::GroupId group, NodeNumber node) const {
  return needs_.routes.known(group) && std::ranges::count(needs_.routes.members(group), node) != 0;
}

void Watches::ask_next(const PollPtr& poll, Search search) {
  const Micros now = needs_.runtime.now();
  // A further node is asked only while its answer can still come before the poll's deadline.
  if (search.nodes.empty() || now >= poll->wait_until + poll->timeout * 3 / 4)
    return search_failed(poll, std::move(search));
  const NodeNumber node = search.nodes.back();
  search.nodes.pop_back();
  Callback<EventBatch> answered = [this, poll, node, search](Result<EventBatch> batch) mutable {
    if (poll->ended() || poll->filter.group != search.group) return;
    if (settles_poll(batch)) return peer_answered(poll, std::move(batch));
    if (batch.error().code != Errc::kCompacted)
      search.incomplete = search.incomplete || should_have_replica(search.group, node);
    else if (search.refusal.code != Errc::kCompacted ||
             batch.error().revision < search.refusal.revision)
      search.refusal = batch.error();
    ask_next(poll, std::move(search));
  };
  needs_.reads.remote().ask_node(node, now + poll->timeout / 2, query_of(*poll, {}),
                                 std::move(answered));
}

void Watches::search_failed(const PollPtr& poll, Search search) {
  const bool gone = search.refusal.code == Errc::kCompacted;
  if (gone && poll->from_oldest && search.refusal.revision > *poll->position) {
    poll->position = search.refusal.revision;
    poll->confirmed = false;
    return advance(poll);
  }
  const auto is_replica = [&](NodeNumber node) { return should_have_replica(search.group, node); };
  if (std::none_of(search.nodes.begin(), search.nodes.end(), is_replica))
    poll->searched_from = poll->position;
  // Retry for a while if a replica did not answer or was not asked, since it may have the events.
  if ((search.incomplete || !search.nodes.empty()) && retries(poll, poll->timeout / 2)) return;
  if (gone && poll->searched_from != poll->position)
    return end(poll, Error(Errc::kTimeout,
                           "this node lacks the events, and had no time left to ask the other "
                           "replicas: watch again from the same position"));
  counters_.compacted += gone ? 1 : 0;
  end(poll, std::move(search.refusal));
}

void Watches::peer_answered(const PollPtr& poll, Result<EventBatch> batch) {
  if (!batch) return fail(poll, std::move(batch).error());
  poll->confirmed = false;  // the peer may be ahead of the replica here
  const bool progress = batch->revision > poll->position;
  poll->position = std::max(poll->position.value_or(0), batch->revision);
  poll->moved = true;
  poll->troubled_since.reset();
  const bool over = batch->more ? out_of_time(*poll) : needs_.runtime.now() >= poll->wait_until;
  if (batch->events.empty() && !over && !(progress && poll->terms.ends_at_progress))
    return advance(poll);
  poll->confirmed = true;  // by the peer
  answer(poll, std::move(batch->events), batch->more);
}

void Watches::tell_replicas(const Poll& poll, const WatchOptions& watch) {
  const raft::GroupId group = poll.filter.group;
  for (const ClusterNode& node : needs_.membership.record().nodes)
    if (node.id != needs_.membership.self() && should_have_replica(group, node.id))
      needs_.reads.remote().ask_node<EventBatch>(
          node.id, needs_.runtime.now() + poll.timeout,
          relayed_query(group, EventsRequest{.watch = watch}), [](const Result<EventBatch>&) {});
}

void Watches::announce_watched(const Poll& poll) {
  const raft::GroupId group = poll.filter.group;
  const KeyRange& range = poll.filter.range;
  std::vector<KeyRange>& waiting = partitions_[group].unannounced;
  waiting.push_back(range);
  if (waiting.size() == kWatchedRangesPerMessage) return send_unannounced(group);
  if (waiting.size() == 1)
    needs_.runtime.after(kAnnounceWatchedAfter, [this, group] { send_unannounced(group); });
}

void Watches::send_unannounced(raft::GroupId group) {
  const std::vector<KeyRange> ranges = std::exchange(partitions_[group].unannounced, {});
  if (ranges.empty() || !needs_.life.serves_reads()) return;
  const PeerQuery<bool> query{RequestKind::kWatchedRanges, to_plain_form(group, ranges),
                              [](std::string_view) { return std::optional(true); }};
  for (const ClusterNode& node : needs_.membership.record().nodes)
    if (node.id != needs_.membership.self() && should_have_replica(group, node.id))
      needs_.reads.remote().ask_node<bool>(node.id, needs_.runtime.now() + needs_.options.timeout,
                                           query, [](const Result<bool>&) {});
}

}  // namespace cairn::kv
