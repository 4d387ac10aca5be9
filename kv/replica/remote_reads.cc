#include "kv/replica/remote_reads.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "kv/replica/errors.h"
#include "kv/replica/read_errors.h"
#include "net/wire.h"

namespace cairn::kv {
namespace {

constexpr Micros kAttemptTimeout = std::chrono::milliseconds{1000};
constexpr Micros kReadRetryAfter = std::chrono::milliseconds{20};
constexpr std::size_t kRemotesMax = 65'536;

/// Refusals that another node, or the same one a little later, would only repeat.
bool final_refusal(const Refusal& refusal) {
  const Errc code = refusal.error.code;
  return code == Errc::kBadRequest || code == Errc::kOverloaded || code == Errc::kCompacted ||
         is_moved(refusal.error);
}

/// A peer of an earlier release does not say how it served a read. It knows neither `max_age`, for
/// which it asks a quorum, nor `revision`, for which its answer is of no use.
template <class T>
Callback<RpcReply> expecting(const Freshness& fresh, Callback<T> done) {
  return [fresh, done = std::move(done)](Result<RpcReply> reply) {
    if (!reply) return done(reply.error());
    T* const answer = std::get_if<T>(&*reply);
    if (answer == nullptr)
      return done(Error(Errc::kTimeout, "a peer gave an answer of another kind"));
    if (fresh.revision != 0 && answer->served.path != ReadPath::kHistory)
      return done(try_again(Errc::kUpgradePending,
                            "the node that has the partition cannot read the past: upgrade it",
                            1000));
    if (answer->served.path == ReadPath::kLocal && !answer->served.age && !fresh.eventual)
      answer->served = {fresh.lease ? ReadPath::kLease : ReadPath::kReadIndex,
                        std::chrono::milliseconds{0}};
    done(std::move(*answer));
  };
}

}  // namespace

RemoteReads::RemoteReads(Runtime& runtime, PeerCalls& peers, Leaders& leaders)
    : LeaderCalls(runtime, kReadRetryAfter), clock_(runtime), peers_(peers), leaders_(leaders) {}

void RemoteReads::get(const ReadRequest& request, Micros deadline, Callback<ReadResult> done) {
  ask({request.group, RequestKind::kRead, encode_request(request), request.fresh.eventual, deadline,
       expecting(request.fresh, std::move(done))});
}

void RemoteReads::page(const ScanRequest& request, Micros deadline, Callback<PageReply> done) {
  ask({request.group, RequestKind::kScan, encode_request(request), request.fresh.eventual, deadline,
       expecting(request.fresh, std::move(done))});
}

void RemoteReads::pinned_page(NodeNumber holder, const ScanRequest& request, Micros deadline,
                              Callback<PageReply> done) {
  peers_.request(holder, net::Channel::kBulk, RequestKind::kScan, encode_request(request), deadline,
                 [done = std::move(done)](std::optional<RpcReply> reply) {
                   auto* const page = reply ? std::get_if<PageReply>(&*reply) : nullptr;
                   if (page != nullptr && page->pinned) return done(std::move(*page));
                   const auto* refusal = reply ? std::get_if<Refusal>(&*reply) : nullptr;
                   done(refusal != nullptr ? refusal->error : pin_is_gone());
                 });
}

void RemoteReads::finish_list(NodeNumber holder, std::uint64_t list) {
  peers_.request(holder, net::Channel::kBulk, RequestKind::kFinishList, encode_list_name(list),
                 clock_.now() + kAttemptTimeout, [](const std::optional<RpcReply>&) {});
}

void RemoteReads::ask(Call call) {
  if (size() >= kRemotesMax) return call.end(error_of(ReadIndexResult::kOverloaded));
  start(std::make_shared<Call>(std::move(call)));
}

NodeNumber RemoteReads::target(const Call& call) const {
  const NodeNumber leader = call.any_replica ? raft::kNobody : leaders_.leader_of(call.group);
  return leader != raft::kNobody ? leader : leaders_.any_member(call.group, call.attempts);
}

void RemoteReads::send(const CallPtr& call, NodeNumber to) {
  const bool scan = call->kind == RequestKind::kScan;
  const net::Channel channel = scan ? net::Channel::kBulk : net::Channel::kControl;
  const Micros deadline =
      scan ? call->deadline : std::min(call->deadline, call->idle_since + kAttemptTimeout);
  peers_.request(to, channel, call->kind, call->body, deadline,
                 [this, call, to](std::optional<RpcReply> reply) {
                   attempt_ended(*call);
                   if (call->ended()) return;
                   if (auto* page = reply ? std::get_if<PageReply>(&*reply) : nullptr)
                     page->from = to;
                   const auto* refusal = reply ? std::get_if<Refusal>(&*reply) : nullptr;
                   if (reply && refusal == nullptr) return call->end(std::move(*reply));
                   if (refusal != nullptr &&
                       (final_refusal(*refusal) || explains_timeout(*call, refusal->error)))
                     return call->end(refusal->error);
                   leaders_.redirected(call->group, to, refusal != nullptr ? refusal->leader : 0);
                 });
}

Error RemoteReads::overdue(const Call& call) const {
  if (leaders_.leader_of(call.group) == raft::kNobody)
    return leaders_.naming(call.group, no_leader());
  // A scan has one attempt for as long as its peer is connected and does not refuse it.
  const bool slow = call.kind == RequestKind::kScan && call.attempts == 1;
  return leaders_.naming(call.group, slow ? read_too_slow() : error_of(ReadIndexResult::kTimeout));
}

}  // namespace cairn::kv
