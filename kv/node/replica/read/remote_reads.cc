#include "kv/node/replica/read/remote_reads.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>

#include "kv/command/requests/codec.h"
#include "kv/command/util/bytes.h"
#include "kv/node/replica/read/read_errors.h"
#include "kv/node/replica/routing/request_trace.h"
#include "kv/node/replica/rpc/errors.h"
#include "net/wire/wire.h"

namespace cairn::kv {
namespace {

constexpr Micros kReadRetryAfter = std::chrono::milliseconds{20};
/// The longest wait before a get is also sent to another node. Only a get is sure to be cheap, so
/// other requests may wait longer.
constexpr Micros kGetAttemptTimeoutMax = std::chrono::seconds{1};
constexpr Micros kFinishListWithin = std::chrono::seconds{1};
constexpr std::size_t kRemotesMax = 65'536;

/// Says whether a refusal concerns only the node that gave it, so that another node may do better.
bool concerns_the_node(const Error& refusal) {
  const Errc code = refusal.code;
  return (code >= Errc::kNoLeader && code <= Errc::kFenced && !is_moved(refusal)) ||
         (code >= Errc::kCorrupt && code <= Errc::kInternal);
}

}  // namespace

std::string encode_relayed(raft::GroupId group, const Request& request) {
  std::string body;
  append_le<std::uint32_t>(body, group);
  return body + encode_tagged(request);
}

RemoteReads::RemoteReads(Runtime& runtime, PeerCalls& peers, Leaders& leaders,
                         const LocalReplicas& replicas)
    : LeaderCalls(runtime, kReadRetryAfter),
      runtime_(runtime),
      peers_(peers),
      leaders_(leaders),
      replicas_(replicas) {}

Error RemoteReads::unreadable_answer() {
  return Error(Errc::kTimeout, "a peer gave an answer of another kind");
}

std::optional<Reply> decode_relayed_reply(std::string_view bytes) {
  Result<Reply> reply = reply_from(bytes);
  return reply ? std::optional(std::move(*reply)) : std::nullopt;
}

/// Wraps `done` to check the reply's type.
template <class T>
Callback<RpcReply> RemoteReads::expecting(Callback<T> done) {
  return [done = std::move(done)](Result<RpcReply> reply) {
    if (!reply) return done(reply.error());
    T* const answer = std::get_if<T>(&*reply);
    if (answer == nullptr) return done(unreadable_answer());
    done(std::move(*answer));
  };
}

void RemoteReads::ask(const PartitionRead& read, const ReadRequest& request,
                      Callback<ReadResult> done) {
  begin(read, RequestKind::kRead, encode_request(request), expecting(std::move(done)));
}

void RemoteReads::ask(const PartitionRead& read, const ScanRequest& request,
                      Callback<PageReply> done) {
  begin(read, RequestKind::kScan, encode_request(request), expecting(std::move(done)));
}

void RemoteReads::ask(const PartitionRead& read, PeerTask task, Callback<NodeNumber> done) {
  relay(read, task.kind, std::move(task.body),
        [done = std::move(done)](const Result<AdminReply>& reply) {
          reply ? done(reply->from) : done(reply.error());
        });
}

void RemoteReads::relay_to(NodeNumber node, Micros deadline, RequestKind kind, std::string body,
                           Callback<AdminReply> done) {
  peers_.request(node, net::Channel::kBulk, kind, std::move(body), deadline,
                 [done = std::move(done)](std::optional<RpcReply> reply) {
                   if (!reply)
                     return done(no_leader("no replica of the partition answered in time"));
                   if (auto* bytes = std::get_if<AdminReply>(&*reply))
                     return done(std::move(*bytes));
                   const auto* const refusal = std::get_if<Refusal>(&*reply);
                   done(refusal != nullptr ? refusal->error : unreadable_answer());
                 });
}

void RemoteReads::relay(const PartitionRead& read, RequestKind kind, std::string body,
                        Callback<AdminReply> done) {
  trace_step(runtime_, "relay", read.group, done);
  begin(read, kind, std::move(body),
        [epoch = read.epoch, done = std::move(done)](Result<RpcReply> reply) {
          if (!reply) return done(reply.error());
          auto* const bytes = std::get_if<AdminReply>(&*reply);
          if (bytes == nullptr) return done(unreadable_answer());
          if (epoch != 0 && bytes->epoch != epoch) return done(keys_moved());
          done(std::move(*bytes));
        });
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
                 runtime_.now() + kFinishListWithin, [](const std::optional<RpcReply>&) {});
}

void RemoteReads::begin(const PartitionRead& read, RequestKind kind, std::string body,
                        Callback<RpcReply> done) {
  if (size() >= kRemotesMax) return done(overloaded("too many requests wait for other nodes"));
  Micros quarter = (read.deadline - runtime_.now() - read.wait) / 4;
  if (kind == RequestKind::kRead) quarter = std::min(quarter, kGetAttemptTimeoutMax);
  // Read past revisions at the leader: they may be readable only from a scan's snapshot there.
  const bool any_replica = read.fresh.eventual && read.fresh.revision == 0;
  start(std::make_shared<Call>(Call{.group = read.group,
                                    .kind = kind,
                                    .body = std::move(body),
                                    .any_replica = any_replica,
                                    .deadline = read.deadline,
                                    .overlap_after = read.wait + std::max(quarter, kOverlapPause),
                                    .done = std::move(done)}));
}

NodeNumber RemoteReads::target(const Call& call) const {
  const NodeNumber leader = leaders_.leader_of(call.group);
  const Replica* const here = replicas_.find(call.group);
  const bool peer_leads = leader != raft::kNobody && (here == nullptr || !here->leads());
  const bool needs_leader = !call.any_replica || !call.awaited.empty();
  if (needs_leader && peer_leads && !call.awaits(leader)) return leader;
  for (unsigned skipped = 0; skipped <= call.awaited.size(); ++skipped) {
    const NodeNumber member = leaders_.any_member(call.group, call.attempts + skipped);
    if (!call.awaits(member)) return member;
  }
  return raft::kNobody;
}

void RemoteReads::send(const CallPtr& call, NodeNumber to) {
  const auto channel =
      call->kind == RequestKind::kRead ? net::Channel::kControl : net::Channel::kBulk;
  call->leader = leaders_.leader_of(call->group);
  peers_.request(
      to, channel, call->kind, call->body, call->deadline,
      [this, call, to](std::optional<RpcReply> reply) { answered(*call, to, std::move(reply)); });
}

void RemoteReads::answered(Call& call, NodeNumber from, std::optional<RpcReply> reply) {
  attempt_ended(call, from);
  if (call.ended()) return;
  if (auto* page = reply ? std::get_if<PageReply>(&*reply) : nullptr) page->from = from;
  if (auto* bytes = reply ? std::get_if<AdminReply>(&*reply) : nullptr) bytes->from = from;
  const auto* refusal = reply ? std::get_if<Refusal>(&*reply) : nullptr;
  if (reply && refusal == nullptr) return call.end(std::move(*reply));
  if (refusal != nullptr) {
    const Error& error = refusal->error;
    if (error.code == Errc::kOverloaded && !call.awaited.empty()) return;
    if (!concerns_the_node(error) || explains_timeout(call, error)) return call.end(error);
  }
  leaders_.redirected(call.group, from, refusal != nullptr ? refusal->leader : raft::kNobody);
}

bool RemoteReads::has_better_target(const Call& call) const {
  const NodeNumber leader = leaders_.leader_of(call.group);
  return leader != raft::kNobody && leader != call.leader && !call.awaits(leader);
}

bool RemoteReads::belongs_here(const Call& call) const {
  const Replica* const here = replicas_.find(call.group);
  return here != nullptr && here->serves();
}

Error RemoteReads::overdue(const Call& call) const {
  const NodeNumber leader = leaders_.leader_of(call.group);
  if (call.kind != RequestKind::kRead && call.kind != RequestKind::kScan)
    return leaders_.naming(call.group, no_leader("no replica of the partition answered in time"));
  if (leader == raft::kNobody) return leaders_.naming(call.group, no_leader());
  // A scan was merely slow if the first node that was asked is alive and still reading.
  const bool slow = call.kind == RequestKind::kScan && call.awaits(call.first_asked);
  return leaders_.naming(call.group, slow ? read_too_slow() : error_of(ReadIndexResult::kTimeout));
}

}  // namespace cairn::kv
