#include "kv/watch/event_peers.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "kv/api/codec.h"
#include "kv/api/peer_message.h"
#include "kv/command/bytes.h"
#include "kv/command/moved.h"
#include "kv/replica/remote_reads.h"

namespace cairn::kv {
namespace {

std::optional<EventBatch> batch_in(const RpcReply& reply) {
  const auto* bytes = std::get_if<AdminReply>(&reply);
  if (bytes == nullptr) return std::nullopt;
  Result<Reply> answer = reply_from(bytes->body);
  if (!answer || !std::holds_alternative<EventBatch>(*answer)) return std::nullopt;
  return std::get<EventBatch>(std::move(*answer));
}

}  // namespace

bool EventPeers::should_have_replica(raft::GroupId group, NodeNumber node) const {
  if (!routes_.known(group)) return false;
  const auto& members = routes_.members(group);
  return std::find(members.begin(), members.end(), node) != members.end();
}

/// The leader comes first, then the other replicas, then nodes that may still hold the group.
std::vector<NodeNumber> EventPeers::nodes_to_ask(raft::GroupId group) const {
  std::vector<NodeNumber> nodes;
  for (const ClusterNode& node : membership_.record().nodes)
    if (node.id != membership_.self()) nodes.push_back(node.id);
  const auto rank = [&](NodeNumber node) {
    return std::pair(node != routes_.leader(group), !should_have_replica(group, node));
  };
  std::stable_sort(nodes.begin(), nodes.end(),
                   [&](NodeNumber a, NodeNumber b) { return rank(a) < rank(b); });
  return nodes;
}

void EventPeers::ask(raft::GroupId group, const EventsRequest& request, Micros patience,
                     std::function<bool()> wanted, const PollTerms& terms,
                     std::function<void(Outcome)> done) {
  // Other terms than the usual ones arise only from feature level 5 on.
  const bool usual = terms == PollTerms();
  std::string head;
  if (!usual) append_sized(head, encode_peer_message(terms));
  ask_next(std::make_shared<Round>(Round{.group = group,
                                         .kind = usual ? RequestKind::kRelayed : RequestKind::kPoll,
                                         .body = head + encode_relayed(group, request),
                                         .each = request.wait + patience,
                                         .wanted = std::move(wanted),
                                         .done = std::move(done),
                                         .nodes = nodes_to_ask(group),
                                         .next = 0,
                                         .outcome = {}}));
}

void EventPeers::ask_next(const std::shared_ptr<Round>& round) {
  const bool settled = round->outcome.batch || round->outcome.refusal;
  if (settled || round->next == round->nodes.size()) return round->done(std::move(round->outcome));
  if (!round->wanted()) {
    round->outcome.incomplete = true;
    return round->done(std::move(round->outcome));
  }
  const NodeNumber node = round->nodes[round->next++];
  peers_.request(node, net::Channel::kBulk, round->kind, round->body, runtime_.now() + round->each,
                 [this, round, node](const std::optional<RpcReply>& reply) {
                   note_reply(*round, node, reply);
                   ask_next(round);
                 });
}

void EventPeers::note_reply(Round& round, NodeNumber from,
                            const std::optional<RpcReply>& reply) const {
  Outcome& outcome = round.outcome;
  if (reply) outcome.batch = batch_in(*reply);
  if (outcome.batch) return;
  const auto* refusal = reply ? std::get_if<Refusal>(&*reply) : nullptr;
  const Errc code = refusal != nullptr ? refusal->error.code : Errc::kNoLeader;
  if (refusal != nullptr && (code == Errc::kBadRequest || is_moved(refusal->error))) {
    outcome.refusal = refusal->error;
  } else if (code == Errc::kCompacted) {
    if (!outcome.compacted || refusal->error.revision < outcome.compacted->revision)
      outcome.compacted = refusal->error;
  } else if (should_have_replica(round.group, from)) {
    outcome.incomplete = true;
  }
}

void EventPeers::tell_replicas(raft::GroupId group, const EventsRequest& request, Micros patience) {
  for (const NodeNumber node : nodes_to_ask(group)) {
    if (!should_have_replica(group, node)) continue;
    peers_.request(node, net::Channel::kBulk, RequestKind::kRelayed, encode_relayed(group, request),
                   runtime_.now() + patience, [](const std::optional<RpcReply>&) {});
  }
}

}  // namespace cairn::kv
