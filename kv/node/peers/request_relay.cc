#include "kv/node/peers/request_relay.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "kv/api/codec.h"
#include "kv/api/traits.h"
#include "kv/command/bytes.h"
#include "kv/command/moved.h"
#include "kv/replica/errors.h"
#include "kv/replica/request_trace.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kRelayedMax = 65'536;
constexpr Micros kRelayRetryAfter = std::chrono::milliseconds{20};

/// Says whether a refusal speaks of the node that gave it, so that another may do better.
bool concerns_the_node(Errc code) {
  return code == Errc::kNoLeader || code == Errc::kShuttingDown || code == Errc::kFenced ||
         code == Errc::kTimeout;
}

}  // namespace

std::optional<RelayedRequest> decode_relayed(std::string_view body) {
  ByteReader in(body);
  const auto group = in.le<std::uint32_t>();
  Result<Request> request = request_from(in.rest());
  if (!request || may_write(*request)) return std::nullopt;
  return RelayedRequest{group, std::move(*request), wire_form_of(in.rest())};
}

RequestRelay::RequestRelay(Runtime& runtime, PeerCalls& peers, Leaders& leaders, NodeNumber self)
    : LeaderCalls(runtime, kRelayRetryAfter),
      runtime_(runtime),
      peers_(peers),
      leaders_(leaders),
      self_(self) {}

void RequestRelay::ask(raft::GroupId group, const Request& request, Micros deadline,
                       Callback<Reply> done, std::uint32_t epoch) {
  std::string body;
  append_le<std::uint32_t>(body, group);
  body += encode_for_peer(request);
  ask(
      group, RequestKind::kRelayed, std::move(body), deadline,
      [kind = request.index(), done = std::move(done)](const Result<std::string>& bytes) {
        if (!bytes) return done(bytes.error());
        Result<Reply> answer = reply_from(*bytes);
        if (!answer || answer->index() != kind)
          return done(no_leader("a peer gave an answer of another kind"));
        done(std::move(*answer));
      },
      epoch);
}

void RequestRelay::ask(raft::GroupId group, RequestKind kind, std::string body, Micros deadline,
                       Callback<std::string> done, std::uint32_t epoch) {
  trace_step(runtime_, "relay", group, done);
  if (size() >= kRelayedMax) return done(overloaded("too many requests wait for other nodes"));
  auto replied = [epoch, done = std::move(done)](Result<RpcReply> reply) {
    if (!reply) return done(reply.error());
    auto* const bytes = std::get_if<AdminReply>(&*reply);
    if (bytes == nullptr) return done(no_leader("a peer gave an answer of another kind"));
    if (epoch != 0 && bytes->epoch != epoch) return done(keys_moved());
    done(std::move(bytes->body));
  };
  start(std::make_shared<Call>(Call{.group = group,
                                    .kind = kind,
                                    .body = std::move(body),
                                    .deadline = deadline,
                                    .done = std::move(replied)}));
}

NodeNumber RequestRelay::target(const Call& call) const {
  const NodeNumber leader = leaders_.leader_of(call.group);
  const bool ask_leader = call.attempts == 0 && leader != raft::kNobody && leader != self_;
  return ask_leader ? leader : leaders_.any_member(call.group, call.attempts);
}

void RequestRelay::send(const CallPtr& call, NodeNumber to) {
  peers_.request(to, net::Channel::kBulk, call->kind, call->body, call->deadline,
                 [this, call](std::optional<RpcReply> reply) {
                   attempt_ended(*call);
                   if (!reply) return;
                   const auto* refusal = std::get_if<Refusal>(&*reply);
                   if (refusal == nullptr)
                     call->end(std::move(*reply));
                   else if (is_moved(refusal->error) || !concerns_the_node(refusal->error.code) ||
                            explains_timeout(*call, refusal->error))
                     call->end(refusal->error);
                 });
}

Error RequestRelay::overdue(const Call& call) const {
  return leaders_.naming(call.group, no_leader("no replica of the partition answered in time"));
}

}  // namespace cairn::kv
