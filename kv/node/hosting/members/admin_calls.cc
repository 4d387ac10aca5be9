#include "kv/node/hosting/members/admin_calls.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "cairn/kv/error.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/rpc/errors.h"
#include "net/wire/wire.h"

namespace cairn::kv {
namespace {

constexpr Micros kAdminRetryAfter = std::chrono::milliseconds{50};
constexpr std::size_t kCallsMax = 256;

Error unknown_outcome() {
  return Error(Errc::kOutcomeUnknown,
               "the connection to the leader was lost: look at the cluster before repeating it",
               Committed::kUnknown);
}

}  // namespace

AdminCalls::AdminCalls(const Runtime& runtime, const Lifecycle& life, const Membership& membership,
                       const PartitionMap& map, const ReplicaSet& replicas, PeerRequests& requests,
                       Router& router, AdminService& service)
    : LeaderCalls(runtime, kAdminRetryAfter),
      life_(life),
      membership_(membership),
      map_(map),
      replicas_(replicas),
      requests_(requests),
      router_(router),
      service_(service) {}

template <class Asked>
void AdminCalls::ask(RequestKind kind, raft::GroupId group, const Asked& asked, Micros deadline,
                     Callback<typename Asked::Reply> done) {
  if (auto refused = refuse_changes(life_, membership_)) return done(std::move(*refused));
  if (size() >= kCallsMax)
    return done(Error(Errc::kOverloaded, "too many changes of the cluster are in progress"));
  auto replied = [done = std::move(done)](const Result<RpcReply>& reply) {
    if (!reply) return done(reply.error());
    if (const auto* admin = std::get_if<AdminReply>(&*reply))
      if (auto value = AdminCodec<Asked>::decode_reply(admin->body)) return done(std::move(value));
    done(unknown_outcome());
  };
  start(std::make_shared<Call>(Call{.group = group,
                                    .kind = kind,
                                    .body = AdminCodec<Asked>::encode(asked),
                                    .deadline = deadline,
                                    .done = std::move(replied)}));
}

void AdminCalls::change_members(const MemberChange& change, Micros deadline,
                                Callback<MemberPlan> done) {
  ask(RequestKind::kChange, kMetadataGroup, change, deadline,
      [this, done = std::move(done)](Result<MemberPlan> plan) {
        if (plan) newest_change_ = std::max(newest_change_, plan->change);
        done(std::move(plan));
      });
}

void AdminCalls::reshard(const ReshardRequest& request, Micros deadline,
                         Callback<ReshardPlan> done) {
  ask(RequestKind::kReshard, kMetadataGroup, request, deadline, std::move(done));
}

void AdminCalls::move_leader(const MoveLeaderRequest& request, Micros deadline,
                             Callback<std::uint64_t> done) {
  ask(RequestKind::kMoveLeader, map_.group_of_partition(request.partition), request, deadline,
      [done = std::move(done)](const Result<PartitionLeader>& moved) {
        moved ? done(moved->leader) : done(moved.error());
      });
}

void AdminCalls::rejoin(const RejoinRequest& request, Micros deadline) {
  if (refuse_changes(life_, membership_)) return;
  const auto call = std::make_shared<Call>(Call{.group = kMetadataGroup,
                                                .kind = RequestKind::kRejoin,
                                                .body = AdminCodec<RejoinRequest>::encode(request),
                                                .deadline = deadline,
                                                .done = [](const Result<RpcReply>&) {},
                                                .attempts = rejoins_++});
  if (const NodeNumber to = target(*call); to != raft::kNobody) send(call, to);
}

NodeNumber AdminCalls::target(const Call& call) const {
  const Replica* here = replicas_.find(call.group);
  if (here != nullptr && here->leads()) return membership_.self();
  const NodeNumber leader = router_.leader_of(call.group);
  if (leader != raft::kNobody && leader != membership_.self()) return leader;
  return router_.any_member(call.group, call.attempts);
}

void AdminCalls::send(const CallPtr& call, NodeNumber to) {
  const auto answered = [this, call, to](std::optional<RpcReply> reply) {
    attempt_ended(*call, to);
    if (!reply) return call->end(unknown_outcome());
    const auto* refusal = std::get_if<Refusal>(&*reply);
    if (refusal == nullptr) return call->end(std::move(*reply));
    if (refusal->error.code != Errc::kNoLeader) return call->end(refusal->error);
    if (to != membership_.self()) router_.redirected(call->group, to, refusal->leader);
  };
  if (to == membership_.self()) {
    if (!service_.serve(call->kind, call->body, call->deadline, answered))
      call->end(Error(Errc::kBadRequest, "the request does not decode"));
  } else if (!requests_.try_request(to, net::Channel::kControl, call->kind, call->body,
                                    call->deadline, answered)) {
    attempt_ended(*call, to);
  }
}

Error AdminCalls::overdue(const Call& /*call*/) const {
  return no_deciding_leader();
}

Error AdminCalls::given_up(const Call& call, const Error& why) const {
  return call.awaited.empty() ? why : unknown_outcome();
}

}  // namespace cairn::kv
