#include "kv/node/members/admin_service.h"

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "kv/replica/errors.h"
#include "kv/replica/replica.h"

namespace cairn::kv {

bool AdminService::serve(RequestKind kind, std::string_view body, Micros deadline,
                         const std::function<void(RpcReply)>& done) {
  const auto move = kind == RequestKind::kMoveLeader ? decode_move(body) : std::nullopt;
  const raft::GroupId group =
      move ? routes_.map().group_of_partition(move->partition) : kMetadataGroup;
  Replica* leading = replicas_.find(group);
  if (leading == nullptr || !leading->serves() || !life_.works()) {
    const bool leads = leading != nullptr && leading->leads();
    const NodeNumber hint = routes_.leader(group);
    done(Refusal{no_deciding_leader(), leads || hint == membership_.self() ? raft::kNobody : hint});
    return true;
  }
  const Callback<std::string> answer = [done](Result<std::string> result) {
    if (result)
      done(AdminReply{std::move(*result)});
    else
      done(Refusal{result.error()});
  };
  const auto change = kind == RequestKind::kChange ? decode_change(body) : std::nullopt;
  const auto rejoin = kind == RequestKind::kRejoin ? decode_rejoin(body) : std::nullopt;
  if (change) change_members(*change, answer);
  if (rejoin) readmit(*rejoin, answer);
  if (move) transfers_.begin(*move, deadline, answer);
  return change || rejoin || move;
}

void AdminService::change_members(const MemberChange& change, Callback<std::string> done) {
  records_.refresh();
  const auto next = with_change(records_.applied(), change);
  if (!next) {
    done(next.error());
    return;
  }
  MemberPlan plan = plan_of(records_.applied(), *next, plan_facts());
  if (const auto fine = check_plan(plan); !fine) {
    done(fine.error());
    return;
  }
  if (change.dry_run) {
    done(encode_plan(plan));
    return;
  }
  records_.propose(*next, [plan = std::move(plan),
                           done = std::move(done)](const Result<std::uint64_t>& epoch) mutable {
    if (!epoch) {
      done(epoch.error());
      return;
    }
    plan.change = *epoch;
    done(encode_plan(plan));
  });
}

void AdminService::readmit(const RejoinRequest& request, Callback<std::string> done) {
  records_.refresh();
  // The request may have outlived the empty directory that made it, as after a restore.
  if (request.node == membership_.self() || links_.up(request.node)) {
    done(Error(Errc::kMemberExists, "the directory that is known under this id is connected"));
    return;
  }
  const auto next = with_rejoined(records_.applied(), request.node, request.incarnation);
  if (!next) {
    done(next.error());
    return;
  }
  records_.propose(*next, [done = std::move(done)](const Result<std::uint64_t>& epoch) {
    if (epoch)
      done(std::string());
    else
      done(epoch.error());
  });
}

PlanFacts AdminService::plan_facts() const {
  return {[this](NodeNumber node) { return links_.reaches(node); },
          [this](raft::GroupId group) {
            const std::uint64_t here = manager_.bytes_of(group);
            return here != 0 ? here : gossip_.reached(group).bytes;
          },
          [this](raft::GroupId group) {
            const Replica* here = replicas_.find(group);
            if (here == nullptr || !here->core().config().voters_outgoing.empty())
              return std::vector<raft::NodeId>();
            return here->core().config().voters;
          }};
}

}  // namespace cairn::kv
