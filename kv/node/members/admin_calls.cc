#include "kv/node/members/admin_calls.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "cairn/kv/error.h"
#include "kv/replica/errors.h"
#include "kv/replica/replica.h"
#include "net/wire.h"

namespace cairn::kv {
namespace {

constexpr Micros kAdminRetryAfter = std::chrono::milliseconds{50};
constexpr std::size_t kCallsMax = 256;

Error unknown_outcome() {
  return Error(Errc::kOutcomeUnknown,
               "the connection to the leader was lost: look at the cluster before repeating it",
               Committed::kUnknown);
}

/// encode_change() writes counts and lengths in 16 bits. The leader would read a larger change as
/// another one than was asked for and audited.
bool fits_admin_message(const MemberChange& change) {
  const auto fits = [](const auto& sized) { return sized.size() <= UINT16_MAX; };
  const auto peer_fits = [&fits](const auto& member) { return fits(member.peer); };
  return fits(change.add) && fits(change.remove) && fits(change.update) &&
         std::all_of(change.add.begin(), change.add.end(), peer_fits) &&
         std::all_of(change.update.begin(), change.update.end(), peer_fits);
}

template <class T, class Decode>
Callback<RpcReply> decoded(Callback<T> done, Decode decode) {
  return [done = std::move(done), decode](const Result<RpcReply>& reply) {
    if (!reply) return done(reply.error());
    const auto* admin = std::get_if<AdminReply>(&*reply);
    if (admin == nullptr) return done(unknown_outcome());
    auto value = decode(admin->body);
    if (!value) return done(unknown_outcome());
    done(std::move(*value));
  };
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

void AdminCalls::change_members(const MemberChange& change, Micros deadline,
                                Callback<MemberPlan> done) {
  if (!fits_admin_message(change))
    return done(Error(Errc::kBadRequest, "the change names too many nodes or too long an address"));
  ask(RequestKind::kChange, kMetadataGroup, encode_change(change), deadline,
      decoded<MemberPlan>(std::move(done), decode_plan));
}

void AdminCalls::move_leader(const MoveLeaderRequest& request, Micros deadline,
                             Callback<std::uint64_t> done) {
  ask(RequestKind::kMoveLeader, map_.group_of_partition(request.partition), encode_move(request),
      deadline, decoded<std::uint64_t>(std::move(done), decode_number));
}

void AdminCalls::rejoin(const RejoinRequest& request, Micros deadline) {
  if (refuse_changes(life_, membership_)) return;
  const auto call = std::make_shared<Call>(Call{.group = kMetadataGroup,
                                                .kind = RequestKind::kRejoin,
                                                .body = encode_rejoin(request),
                                                .deadline = deadline,
                                                .done = [](const Result<RpcReply>&) {},
                                                .attempts = rejoins_++});
  if (const NodeNumber to = target(*call); to != raft::kNobody) send(call, to);
}

void AdminCalls::ask(RequestKind kind, raft::GroupId group, std::string body, Micros deadline,
                     Callback<RpcReply> done) {
  if (auto refused = refuse_changes(life_, membership_)) return done(std::move(*refused));
  if (size() >= kCallsMax)
    return done(Error(Errc::kOverloaded, "too many changes of the cluster are under way"));
  start(std::make_shared<Call>(Call{.group = group,
                                    .kind = kind,
                                    .body = std::move(body),
                                    .deadline = deadline,
                                    .done = std::move(done)}));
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
    attempt_ended(*call);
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
    attempt_ended(*call);
  }
}

Error AdminCalls::overdue(const Call& /*call*/) const {
  return no_deciding_leader();
}

Error AdminCalls::given_up(const Call& call, const Error& why) const {
  return call.under_way ? unknown_outcome() : why;
}

}  // namespace cairn::kv
