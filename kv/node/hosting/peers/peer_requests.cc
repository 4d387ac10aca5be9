#include "kv/node/hosting/peers/peer_requests.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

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

}  // namespace

bool PeerRequests::try_request(NodeNumber to, net::Channel channel, RequestKind kind,
                               std::string body, Micros deadline, Replied done) {
  net::Request message;
  message.id = ++last_request_;
  message.kind = static_cast<std::uint16_t>(kind);
  const Micros now = runtime_.now();
  const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - now).count();
  message.deadline_ms = static_cast<std::uint32_t>(
      std::clamp<long long>(left, 1, std::numeric_limits<std::uint32_t>::max()));
  message.body = std::move(body);
  if (!links_.send(to, channel, net::PeerMessage(std::move(message)))) return false;
  open_.emplace(last_request_,
                Open{to, channel, deadline, std::move(done), now, any_replica_answers(kind)});
  ticker_.wake_after(1);
  return true;
}

void PeerRequests::on_reply(NodeNumber from, const net::Reply& message) {
  const auto it = open_.find(message.id);
  if (it == open_.end() || it->second.to != from) return;
  const Open open = std::move(it->second);
  open_.erase(it);
  PhaseSpans there;
  std::uint64_t auth_revision = 0;
  Revision newest = 0;
  std::optional<RpcReply> reply = decode_reply(message.body, &there, &auth_revision, &newest);
  runtime_.cluster_clock().saw(newest);
  if (auth_revision != 0 && heard_) heard_(from, auth_revision);
  end(open, std::move(reply), &there);
}

void PeerRequests::end(const Open& open, std::optional<RpcReply> reply, const PhaseSpans* there) {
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
