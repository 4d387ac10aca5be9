#include "kv/node/hosting/peers/peer_requests.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "kv/command/codec/command.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

/// A request waits at least this long even for a silent peer, because all peers seem silent to a
/// node that has just been paused itself.
constexpr Micros kSilentPeerAnswersWithin = std::chrono::milliseconds{250};

bool any_replica_answers(RequestKind kind) {
  using enum RequestKind;
  return kind == kRead || kind == kScan || kind == kRelayed || kind == kPoll || kind == kQuota ||
         kind == kProgress || kind == kLeaseDetails || kind == kBackupCut;
}

std::uint32_t deadline_ms_of(Micros left) {
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(left).count();
  return static_cast<std::uint32_t>(
      std::clamp<long long>(ms, 1, std::numeric_limits<std::uint32_t>::max()));
}

}  // namespace

bool PeerRequests::try_request(NodeNumber to, net::Channel channel, RequestKind kind,
                               std::string body, Micros deadline, Replied done) {
  const Micros now = runtime_.now();
  net::Request message{.id = ++last_request_,
                       .kind = static_cast<std::uint16_t>(kind),
                       .deadline_ms = deadline_ms_of(deadline - now),
                       .body = std::move(body)};
  if (!links_.send(to, channel, net::PeerMessage(std::move(message)))) return false;
  await_reply({to, channel, deadline, std::move(done), now, any_replica_answers(kind)});
  return true;
}

bool PeerRequests::try_joined_write(NodeNumber to, raft::GroupId group, std::string command,
                                    Micros deadline, Replied done) {
  if (!links_.up(to)) return false;
  const Micros now = runtime_.now();
  writes_.add(to, {++last_request_, deadline_ms_of(deadline - now), group, std::move(command)});
  await_reply({to, net::Channel::kControl, deadline, std::move(done), now});
  return true;
}

void PeerRequests::await_reply(Open&& open) {
  open_.emplace_hint(open_.end(), last_request_, std::move(open));
  ticker_.wake_after(1);
}

void PeerRequests::send_joined(NodeNumber to, std::span<const JoinedWrite> writes) {
  net::Request message{.id = ++last_request_,
                       .kind = static_cast<std::uint16_t>(RequestKind::kJoinedWrites),
                       .body = encode_joined(writes, newest_revision())};
  if (links_.send(to, net::Channel::kControl, net::PeerMessage(std::move(message)))) return;
  for (const JoinedWrite& write : writes)
    if (const auto open = take(to, write.id)) end(*open, Refusal{no_leader()}, nullptr);
}

std::optional<PeerRequests::Open> PeerRequests::take(NodeNumber peer, std::uint64_t id) {
  const auto it = open_.find(id);
  if (it == open_.end() || it->second.to != peer) return std::nullopt;
  return std::move(open_.extract(it).mapped());
}

void PeerRequests::on_reply(NodeNumber from, const net::Reply& message) {
  if (message.id == kJoinedAnswersId) return on_joined_answers(from, message.body);
  const auto open = take(from, message.id);
  if (!open) return;
  PhaseSpans there;
  std::uint64_t auth_revision = 0;
  Revision newest = 0;
  std::optional<RpcReply> reply = decode_reply(message.body, &there, &auth_revision, &newest);
  runtime_.cluster_clock().saw(newest);
  if (auth_revision != 0 && heard_) heard_(from, auth_revision);
  end(*open, std::move(reply), &there);
}

void PeerRequests::on_joined_answers(NodeNumber from, std::string_view body) {
  const auto joined = decode_joined_answers(body);
  if (!joined) return;
  runtime_.cluster_clock().saw(joined->newest);
  for (const JoinedAnswer& part : joined->parts) {
    const auto open = take(from, part.id);
    if (!open) continue;
    auto answer = decode_answer(part.bytes);
    end(*open, answer ? std::optional<RpcReply>(std::move(*answer)) : std::nullopt, &part.spans);
  }
}

void PeerRequests::end(const Open& open, std::optional<RpcReply>&& reply, const PhaseSpans* there) {
  const PhaseSpans spans = forwarded_spans(open.to, open.sent, runtime_.now(), there);
  const TraceContext::Scope shown(&runtime_.trace(), &spans);
  open.done(std::move(reply));
}

void PeerRequests::on_down(NodeNumber peer, net::Channel channel) {
  end_if([&](const Open& open) { return open.to == peer && open.channel == channel; });
}

void PeerRequests::tick() {
  end_if([this, now = runtime_.now()](const Open& open) {
    return open.deadline <= now ||
           (open.ends_in_silence && open.sent + kSilentPeerAnswersWithin <= now &&
            beats_.is_silent(open.to, now));
  });
}

void PeerRequests::end_all(const Error& /*error*/) {
  for (auto& [id, open] : std::exchange(open_, {})) open.done(std::nullopt);
}

void PeerRequests::end_if(const std::function<bool(const Open&)>& is_over) {
  std::vector<Open> over;
  for (auto it = open_.begin(); it != open_.end();) {
    const bool ends = is_over(it->second);
    if (ends) over.push_back(std::move(it->second));
    it = ends ? open_.erase(it) : std::next(it);
  }
  for (const Open& open : over) end(open, std::nullopt, nullptr);
}

}  // namespace cairn::kv
