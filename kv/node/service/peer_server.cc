#include "kv/node/service/peer_server.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/command/codec/command.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/requests/admin_messages.h"
#include "kv/command/requests/codec.h"
#include "kv/command/requests/peer_message.h"
#include "kv/command/util/bytes.h"
#include "kv/engine/core/ownership.h"
#include "kv/node/access/intent.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/replica/rpc/rpc.h"
#include "kv/node/service/cluster_report.h"
#include "kv/node/service/requests.h"
#include "kv/node/service/write/writes.h"

namespace cairn::kv {
namespace {

constexpr Micros kRequestTimeoutMax = std::chrono::minutes{10};

/// The callback that answers one request. If the connection is gone, the reply is dropped, and the
/// peer learns of the failure from the lost connection.
struct ReplyTo {
  PeerLinks* links;
  NodeNumber peer;
  net::Channel channel;
  std::uint64_t id;
  const TraceContext* trace;
  Micros arrived;
  const PolicyCopy* policy;
  const ClusterClock* clock;
  raft::GroupId group_read = PolicyCopy::kAllGroups;

  [[nodiscard]] ReplyTo after_reading(raft::GroupId group) const {
    ReplyTo narrowed = *this;
    narrowed.group_read = group;
    return narrowed;
  }
  void operator()(const RpcReply& reply) const {
    const PhaseSpans spans = trace->since(arrived);
    std::string body =
        encode_reply(reply, &spans, policy->newest_known(group_read), clock->newest_revision());
    links->send(peer, channel, net::PeerMessage(net::Reply{id, std::move(body)}));
  }
  template <class T>
  void operator()(Result<T> result) const {
    (*this)(result ? RpcReply(std::move(*result)) : RpcReply(Refusal{result.error()}));
  }
  void operator()(Result<std::string> body) const {
    if (!body) return (*this)(RpcReply(Refusal{body.error()}));
    const RpcReply reply = AdminReply{std::move(*body)};
    (*this)(reply);
  }
};

struct PeerRequest {
  RequestKind kind;
  std::string_view body;
  Micros deadline;
  ReplyTo reply;
};

/// If the gate refuses the request, replies with the refusal and returns true.
bool turned_away(Services& parts, const PeerRequest& asked, const Intent& what) {
  auto refused = parts.gate.admit(what, {Caller::Kind::kPeer, asked.reply.peer});
  if (refused) asked.reply(Refusal{*refused});
  return refused.has_value();
}

bool can_read(const Services& parts, raft::GroupId group) {
  return parts.replicas.find(group) != nullptr && parts.life.serves_reads();
}

Micros deadline_after(Micros now, std::uint32_t ms) {
  return now + std::min<Micros>(std::chrono::milliseconds(ms), kRequestTimeoutMax);
}

/// `command` is a buffer. The command is decoded in full before it may enter a log that every
/// replica must apply (hazard Z3).
void serve_write(Services& parts, const PeerRequest& asked, const WriteRequest& write,
                 Command& command) {
  if (!decode_command(write.command, command))
    return asked.reply(Refusal{Error(Errc::kBadRequest, "the forwarded command does not decode")});
  if (turned_away(parts, asked, {.kind = intent_of(command.kind), .command = &command})) return;
  parts.writes.serve_peer(asked.reply.peer, asked.reply.id, write, command, asked.deadline);
}

bool serve_writes(Services& parts, PeerRequest asked) {
  Command command;
  if (asked.kind == RequestKind::kWrite) {
    serve_write(parts, asked, decode_write_request(asked.body).value_or(WriteRequest()), command);
    return true;
  }
  auto joined = decode_joined_writes(asked.body);
  if (!joined) return false;
  for (JoinedWrite& part : joined->parts) {
    asked.reply.id = part.id;
    asked.deadline = deadline_after(asked.reply.arrived, part.deadline_ms);
    serve_write(parts, asked, {part.group, std::move(part.bytes), joined->newest, true}, command);
  }
  return true;
}

void serve_record(Services& parts, const PeerRequest& asked) {
  if (turned_away(parts, asked, {Intent::Kind::kCoordinate})) return;
  if (!parts.life.running()) return asked.reply(Refusal{Error(Errc::kNoLeader)});
  asked.reply(AdminReply{encode_cluster_record(parts.membership.record())});
}

void serve_policy(Services& parts, const PeerRequest& asked) {
  if (turned_away(parts, asked, {Intent::Kind::kCoordinate})) return;
  parts.access.copy.serve(asked.reply.peer, asked.body, asked.reply);
}

// The functions below return false, without a reply, if the peer should ask another node.

bool serve_get(Services& parts, const PeerRequest& asked) {
  auto read = decode_read_request(asked.body);
  if (!read || !can_read(parts, read->group)) return false;
  if (turned_away(parts, asked, {.kind = Intent::Kind::kGet, .key = read->key})) return true;
  parts.reads.get_here(read->group, std::move(read->key), read->fresh, asked.deadline,
                       asked.reply.after_reading(read->group));
  return true;
}

bool serve_scan(Services& parts, const PeerRequest& asked) {
  auto scan = decode_scan_request(asked.body);
  if (!scan || !parts.life.serves_reads()) return false;
  // Serve a pinned scan even without a replica: the answer must say that the pin is gone, so that
  // the scan restarts.
  const bool pinned =
      scan->pin.use == PinRequest::Use::kAdvance || scan->pin.use == PinRequest::Use::kResume;
  if (!pinned && !can_read(parts, scan->group)) return false;
  if (turned_away(parts, asked, {Intent::Kind::kScan})) return true;
  if (scan->pin.use == PinRequest::Use::kAdvance)
    parts.list_cuts.advance(std::move(*scan), asked.deadline, asked.reply);
  else
    parts.reads.page_here(std::move(*scan), asked.deadline, asked.reply);
  return true;
}

bool serve_finish_list(Services& parts, const PeerRequest& asked) {
  const auto list = decode_list_name(asked.body);
  if (!list) return false;
  if (turned_away(parts, asked, {Intent::Kind::kScan})) return true;
  parts.reads.pins().finish(*list);
  asked.reply(AdminReply{});
  return true;
}

bool serve_relayed(Services& parts, const PeerRequest& asked) {
  std::string_view body = asked.body;
  std::optional<PollTerms> terms;
  if (asked.kind == RequestKind::kPoll) {
    ByteReader in(body);
    const Result<PollTerms> read = decode_peer_message<PollTerms>(in.sized());
    if (!read) return false;
    terms = *read;
    body = in.rest();
  }
  auto relayed = decode_relayed(body);
  if (!relayed) {
    if (relayed.error().code != Errc::kUpgradePending) return false;
    asked.reply(Refusal{relayed.error()});
    return true;
  }
  const auto* const events = std::get_if<EventsRequest>(&relayed->request);
  const bool may_have_events =
      events != nullptr && parts.life.serves_reads() && parts.watches.had_replica(relayed->group);
  if (!may_have_events && !can_read(parts, relayed->group)) return false;
  if (turned_away(parts, asked, {.kind = Intent::Kind::kRequest, .request = &relayed->request}))
    return true;
  const auto answered = [&parts, group = relayed->group,
                         reply = asked.reply](const Result<Reply>& answer) {
    if (!answer) return reply(Refusal{answer.error()});
    const auto engine = parts.storage.shared_engine();
    reply(AdminReply{encode_tagged(*answer), engine ? epoch_of(engine->ownership(group)) : 0});
  };
  if (!terms || events == nullptr) {
    dispatch_relayed(parts, std::move(*relayed), asked.deadline, answered);
    return true;
  }
  const auto polled = [answered](Result<EventBatch> batch) {
    batch ? answered(Reply(std::move(*batch))) : answered(batch.error());
  };
  parts.watches.poll(*events, polled, relayed->group, *terms);
  return true;
}

/// Serves the read-only steps of operations that span partitions.
bool serve_across(Services& parts, const PeerRequest& asked) {
  if (!parts.life.serves_reads()) return false;
  if (turned_away(parts, asked, {Intent::Kind::kCoordinate})) return true;
  if (asked.kind == RequestKind::kProgress)
    parts.closed_revisions.serve_peer(asked.body, asked.deadline, asked.reply);
  else if (asked.kind == RequestKind::kRoom)
    asked.reply(parts.resharder.serve_room(asked.body));
  else if (asked.kind == RequestKind::kBackupCut)
    parts.backup_cuts.serve_peer(asked.body, asked.reply);
  else
    parts.lease_branches.serve_peer(asked.body, asked.deadline, asked.reply);
  return true;
}

bool serve_quota(Services& parts, const PeerRequest& asked) {
  const auto ask = decode_quota_ask(asked.body);
  if (!ask || !parts.life.running()) return false;
  if (turned_away(parts, asked, {Intent::Kind::kCoordinate})) return true;
  parts.quota_manager.serve_peer(*ask, asked.deadline,
                                 [reply = asked.reply](const Result<QuotaRecords>& records) {
                                   if (!records) return reply(Refusal{records.error()});
                                   reply(AdminReply{encode_quota_records(*records)});
                                 });
  return true;
}

bool serve_backup(Services& parts, const PeerRequest& asked) {
  const auto backup = decode_backup_request(asked.body);
  if (!backup || !parts.life.serves_reads()) return false;
  // Only a new stream of current state needs the replica: open streams and snapshots outlive it.
  if (backup->cut == 0 && backup->sequence == 0 && !can_read(parts, backup->group)) return false;
  if (turned_away(parts, asked, {Intent::Kind::kBackupPiece})) return true;
  parts.backups.serve(asked.reply.peer, *backup, asked.reply);
  return true;
}

bool serve_partitions(Services& parts, const PeerRequest& asked) {
  const auto ask = AdminCodec<PartitionsRequest>::decode(asked.body);
  if (!ask || ask->partitions.size() > kPartitionsMax || !parts.life.works()) return false;
  if (turned_away(parts, asked, {Intent::Kind::kInspect})) return true;
  asked.reply(AdminReply{
      AdminCodec<PartitionsRequest>::encode_reply({held_partitions(parts, ask->partitions)})});
  return true;
}

bool serve_states(Services& parts, const PeerRequest& asked, Intent::Kind intent) {
  if (!parts.life.works()) return false;
  if (turned_away(parts, asked, {intent})) return true;
  const auto refused =
      intent == Intent::Kind::kAdmin ? refuse_changes(parts.life, parts.membership) : std::nullopt;
  if (refused) asked.reply(Refusal{*refused});
  return refused ||
         parts.states.serve(asked.reply.peer, asked.kind, asked.body, asked.deadline, asked.reply);
}

bool serve_admin(Services& parts, const PeerRequest& asked, Intent::Kind intent) {
  if (turned_away(parts, asked, {intent})) return true;
  return parts.admin_service.serve(asked.kind, asked.body, asked.deadline, asked.reply);
}

bool serve_ping(Services& parts, const PeerRequest& asked) {
  const auto probe = asked.body.empty() ? LinkProbe() : from_plain_form<LinkProbe>(asked.body);
  const bool on_bulk = asked.reply.channel == net::Channel::kBulk;
  if (!probe || probe->reply_bytes > (on_bulk ? LinkProbe::kReplyBytesMax : 0)) return false;
  if (!probe->padding.empty()) parts.link_monitor.probe_arrived(asked.reply.peer);
  asked.reply(AdminReply{std::string(probe->reply_bytes, 'p')});
  return true;
}

bool serve_keep_lead(Services& parts, const PeerRequest& asked) {
  const auto group = from_plain_form<raft::GroupId>(asked.body);
  if (!group) return false;
  if (turned_away(parts, asked, {Intent::Kind::kAdmin})) return true;
  parts.balance.keep_lead(*group);
  asked.reply(AdminReply{});
  return true;
}

bool serve_load(Services& parts, const PeerRequest& asked) {
  auto load = from_plain_form<LoadReport>(asked.body);
  if (!load || load->blocked.size() > kPartitionsMax + 1) return false;
  parts.links.heard(asked.reply.peer, std::move(*load));
  asked.reply(AdminReply{});
  return true;
}

bool serve_write_rate(Services& parts, const PeerRequest& asked) {
  const auto report = from_plain_form<WriteRateReport>(asked.body);
  if (!report) return false;
  parts.merges.heard(asked.reply.peer, *report);
  asked.reply(AdminReply{});
  return true;
}

bool serve_positions(Services& parts, const PeerRequest& asked) {
  const auto reports = from_plain_form<std::vector<PositionReport>>(asked.body);
  if (!reports) return false;
  parts.positions.heard(parts.membership.member_of(asked.reply.peer), *reports);
  asked.reply(AdminReply{});
  return true;
}

bool serve_watched_ranges(Services& parts, const PeerRequest& asked) {
  raft::GroupId group = 0;
  std::vector<KeyRange> ranges;
  if (!read_plain_form(asked.body, group, ranges) || !can_read(parts, group)) return false;
  parts.watches.note_watched_elsewhere(group, ranges);
  asked.reply(AdminReply{});
  return true;
}

bool serve_by_kind(Services& parts, const PeerRequest& asked) {
  switch (asked.kind) {
    case RequestKind::kWrite:
    case RequestKind::kJoinedWrites:
      return serve_writes(parts, asked);
    case RequestKind::kRecord:
      serve_record(parts, asked);
      return true;
    case RequestKind::kPolicy:
      serve_policy(parts, asked);
      return true;
    case RequestKind::kPing:
      return serve_ping(parts, asked);
    case RequestKind::kKeepLead:
      return serve_keep_lead(parts, asked);
    case RequestKind::kLoad:
      return serve_load(parts, asked);
    case RequestKind::kWriteRate:
      return serve_write_rate(parts, asked);
    case RequestKind::kPositions:
      return serve_positions(parts, asked);
    case RequestKind::kWatchedRanges:
      return serve_watched_ranges(parts, asked);
    case RequestKind::kRead:
      return serve_get(parts, asked);
    case RequestKind::kScan:
      return serve_scan(parts, asked);
    case RequestKind::kFinishList:
      return serve_finish_list(parts, asked);
    case RequestKind::kRelayed:
    case RequestKind::kPoll:
      return serve_relayed(parts, asked);
    case RequestKind::kProgress:
    case RequestKind::kBackupCut:
    case RequestKind::kLeaseDetails:
    case RequestKind::kRoom:
      return serve_across(parts, asked);
    case RequestKind::kQuota:
      return serve_quota(parts, asked);
    case RequestKind::kBackup:
      return serve_backup(parts, asked);
    case RequestKind::kPartitions:
      return serve_partitions(parts, asked);
    case RequestKind::kStates:
    case RequestKind::kStateView:
      return serve_states(parts, asked, Intent::Kind::kCoordinate);
    case RequestKind::kCompare:
      return serve_states(parts, asked, Intent::Kind::kAdmin);
    case RequestKind::kRejoin:
      return serve_admin(parts, asked, Intent::Kind::kCoordinate);
    case RequestKind::kChange:
    case RequestKind::kReshard:
    case RequestKind::kMoveLeader:
      return serve_admin(parts, asked, Intent::Kind::kAdmin);
  }
  return false;
}

}  // namespace

void serve_peer_request(Services& parts, NodeNumber from, net::Channel channel,
                        const net::Request& request) {
  const Micros now = parts.runtime.now();
  const ReplyTo reply{&parts.links,
                      from,
                      channel,
                      request.id,
                      &parts.runtime.trace(),
                      now,
                      &parts.access.copy,
                      &parts.runtime.cluster_clock()};
  const PeerRequest asked{static_cast<RequestKind>(request.kind), request.body,
                          deadline_after(now, request.deadline_ms), reply};
  if (!serve_by_kind(parts, asked)) reply(not_leading(raft::kNobody));
}

}  // namespace cairn::kv
