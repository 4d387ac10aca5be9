#include "kv/node/service/peer_dispatch.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/hosting/replication/log_mismatch.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/rpc/rpc.h"
#include "kv/node/service/peer_server.h"

namespace cairn::kv {
namespace {

constexpr Micros kRecordTimeout = std::chrono::seconds{2};
/// A leader suspends itself once a follower has been ahead of its log for this long. The delay lets
/// a follower withdraw first, if it can tell from the terms that its entries differ.
constexpr Micros kOutrunFor = std::chrono::milliseconds{1'500};

/// Says whether a follower has committed entries beyond the end of this leader's log.
bool outruns_leader(const Replica& replica, const raft::Message& message) {
  const auto* ack = std::get_if<raft::AppendReply>(&message.body);
  return ack != nullptr && !ack->rejected && ack->index > replica.last() && replica.leads() &&
         message.term == replica.core().term();
}

}  // namespace

/// Calls announce_boot() before a handshake. A suspended node skips that: no peer stores its boot.
void PeerDispatch::before_hello(const std::function<void()>& go_on) {
  parts_.suspension.active() ? go_on() : parts_.directory.announce_boot(go_on);
}

net::Hello PeerDispatch::make_hello(NodeNumber to, net::Channel channel) {
  net::Hello hello = parts_.admission.make_hello(to, channel);
  hello.access_control = parts_.access.copy.policy().enabled;
  return hello;
}

void PeerDispatch::on_hello(const net::Hello& hello, std::function<void(Verdict)> verdict) {
  parts_.access.stand_in.hear(hello.node, hello.access_control);
  parts_.lone_store.heard(hello);
  parts_.admission.on_hello(hello, verdict);
}

void PeerDispatch::on_dialled(const net::Hello& hello) {
  parts_.lone_store.heard(hello);
  parts_.links.dialled_by(hello);
  parts_.admission.on_dialled(hello);
}

net::HelloReply PeerDispatch::reply_to_refused(const net::Hello& hello, Verdict verdict) {
  net::HelloReply reply = parts_.admission.reply_to_refused(hello, verdict);
  reply.access_control = parts_.access.copy.policy().enabled;
  reply.stranger = !parts_.admission.counts(hello.node);
  return reply;
}

void PeerDispatch::on_refused(NodeNumber peer, const net::PeerRefusal& refusal) {
  // Trust the refusal's access_control flag only if it is set or the verdict is kUnknownNode. Other
  // refusals may omit the flag, and may follow a hello that has stated it.
  if (refusal.access_control || refusal.verdict == Verdict::kUnknownNode)
    parts_.access.stand_in.hear(peer, refusal.access_control);
  parts_.admission.on_refused(peer, refusal);
  parts_.lone_store.refused(peer, refusal);
}

void PeerDispatch::on_up(NodeNumber peer, net::Channel channel, const net::Hello& hello) {
  parts_.links.connected(peer, hello);
  parts_.admission.on_up(peer);
  parts_.beats.heard(peer, parts_.runtime.now());
  parts_.runtime.cluster_clock().heard_vote(peer, hello.wall_ms);
  parts_.adjust_date();
  asked_for_record_.erase(peer);
  if (channel != net::Channel::kControl) return;
  parts_.levels.connected(hello);
  parts_.directory.note_level(parts_.levels.agreed());
  parts_.joining.on_up(hello);
  if (parts_.life.running()) parts_.gossip.send();
  fetch_record(
      peer, std::max<std::uint64_t>(hello.record_epoch, parts_.joining.cluster_id() != 0 ? 1 : 0));
}

void PeerDispatch::on_down(NodeNumber peer, net::Channel channel) {
  parts_.requests.on_down(peer, channel);
  if (channel == net::Channel::kBulk) {
    parts_.outbox.peer_down(parts_.membership.member_of(peer));
    return;
  }
  parts_.joining.on_down(peer);
  parts_.beats.lost(peer);
  parts_.routes.forget(peer);
  if (const raft::NodeId member = parts_.membership.member_of(peer); member != raft::kNobody)
    for (auto& [group, r] : parts_.replicas) r->unreachable(member);
}

void PeerDispatch::on_message(NodeNumber from, net::Channel channel, net::PeerMessage message) {
  if (parts_.life.ended()) return;
  parts_.beats.heard(from, parts_.runtime.now());
  parts_.links.heard(from);
  parts_.link_monitor.message_arrived(from, channel);
  if (auto* batch = std::get_if<net::RaftBatch>(&message)) {
    on_raft(from, *batch);
  } else if (auto* request = std::get_if<net::Request>(&message)) {
    serve_peer_request(parts_, from, channel, *request);
  } else if (auto* answer = std::get_if<net::Reply>(&message)) {
    parts_.requests.on_reply(from, *answer);
  } else if (auto* word = std::get_if<net::Gossip>(&message)) {
    on_gossip(from, *word);
  } else if (auto* chunk = std::get_if<net::SnapshotChunk>(&message)) {
    if (!parts_.life.withdrawn() && parts_.membership.member_of(from) != raft::kNobody)
      parts_.inbox.on_chunk(parts_.membership.member_of(from), std::move(*chunk));
  } else if (auto* ack = std::get_if<net::SnapshotAck>(&message)) {
    parts_.outbox.on_ack(parts_.membership.member_of(from), *ack);
  }
}

void PeerDispatch::on_progress(NodeNumber from, net::Channel channel) {
  if (parts_.life.ended()) return;
  const Micros now = parts_.runtime.now();
  parts_.beats.heard(from, now);
  parts_.links.heard(from);
  parts_.link_monitor.bytes_arrived(from, channel);
  const raft::NodeId member = parts_.membership.member_of(from);
  if (channel != net::Channel::kControl || member == raft::kNobody || parts_.life.withdrawn() ||
      !parts_.beats.is_held_up(from, now, parts_.runtime.options().heartbeat))
    return;
  for (auto& [group, r] : parts_.replicas) r->bytes_arriving(member);
}

void PeerDispatch::on_raft(NodeNumber from, net::RaftBatch& batch) {
  parts_.runtime.cluster_clock().heard_vote(from, batch.wall_ms);
  parts_.beats.stamped(from, batch.wall_ms, parts_.runtime.now(),
                       parts_.runtime.options().heartbeat);
  parts_.links.heard(from, batch.durable);
  const raft::NodeId member = parts_.membership.member_of(from);
  for (net::GroupMessage& m : batch.messages) {
    Replica* r = parts_.replicas.find(m.group);
    if (r == nullptr || m.message.from != from || parts_.life.withdrawn() ||
        member == raft::kNobody)
      continue;
    // Ignore a transfer of leadership while the disk is full: this node could not store its vote,
    // and would only unseat the leader.
    if (parts_.life.lacks_room() && std::holds_alternative<raft::TimeoutNow>(m.message.body))
      continue;
    if (shows_rollback(from, *r, m.message)) return;
    const auto* append = std::get_if<raft::AppendRequest>(&m.message.body);
    if (append != nullptr && !append->entries.empty()) parts_.driver.peer_appends(from);
    m.message.from = member;
    m.message.to = parts_.membership.member();
    r->step(std::move(m.message));
  }
}

bool PeerDispatch::shows_rollback(NodeNumber from, const Replica& replica,
                                  const raft::Message& message) {
  // The leader checks too, because a follower cannot see the rollback if its term has had two
  // leaders, or if no entry of the term reaches it.
  if (outruns_leader(replica, message)) {
    const Micros now = parts_.runtime.now();
    const auto since = outrun_since_.try_emplace({replica.group(), message.term}, now).first;
    if (now - since->second < kOutrunFor) return false;
    parts_.suspension.rolled_back(
        "disks were rolled back: it leads " + parts_.routes.map().group_name(replica.group()) +
        " without entries that are committed at node " + std::to_string(from));
    return true;
  }
  const LogMismatch mismatch = find_log_mismatch(replica, parts_.storage.wal(), message);
  if (mismatch == LogMismatch::kNone) return false;
  const std::string group = parts_.routes.map().group_name(replica.group());
  const std::string leader = "node " + std::to_string(from);
  parts_.suspension.rolled_back(
      mismatch == LogMismatch::kLostEntries
          ? "its directory was rolled back: it lacks entries of " + group +
                " that it has acknowledged to " + leader
          : "disks were rolled back: " + leader + " leads " + group +
                " without entries that are committed here, which this directory alone may have");
  return true;
}

void PeerDispatch::on_gossip(NodeNumber from, const net::Gossip& word) {
  parts_.links.heard(from, word);
  parts_.link_monitor.heard(from, word);
  parts_.gossip.heard(from, word);
  fetch_record(from, word.record_epoch);
  if (parts_.life.running()) {
    parts_.replica_manager.retire_unwanted(
        word, [this](raft::GroupId group) { parts_.watches.replica_leaves(group); });
    parts_.records.forget_if_retired();
  }
  parts_.joining.heard(from, word.founding);
}

void PeerDispatch::fetch_record(NodeNumber peer, std::uint64_t epoch) {
  const ClusterRecord& known =
      parts_.joining.cluster_id() != 0 ? parts_.joining.candidate() : parts_.membership.record();
  if (epoch <= std::max(known.epoch, parts_.records.learning()) || asked_for_record_.contains(peer))
    return;
  const auto replied = [this, peer](const std::optional<RpcReply>& reply) {
    asked_for_record_.erase(peer);
    if (const auto* record = reply ? std::get_if<AdminReply>(&*reply) : nullptr)
      on_record(record->body);
  };
  if (parts_.requests.try_request(peer, net::Channel::kControl, RequestKind::kRecord, {},
                                  parts_.runtime.now() + kRecordTimeout, replied))
    asked_for_record_.insert(peer);
}

void PeerDispatch::on_record(std::string_view bytes) {
  const auto record = decode_cluster_record(bytes);
  if (!record) return;
  if (parts_.life.running())
    parts_.records.learn(*record);
  else
    parts_.joining.join_by(*record);
}

}  // namespace cairn::kv
