#include "kv/node/hosting/members/admin_service.h"

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "kv/cluster/placement/disk_needs.h"
#include "kv/cluster/placement/resharding.h"
#include "kv/command/requests/health.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

/// Returns a callback that answers with `plan` once the new cluster record is stored. If another
/// change took the epoch first, nothing has changed, so it answers kNoLeader to cause a retry.
template <class Plan>
Callback<std::uint64_t> answering_with(Plan plan, Callback<Plan> done) {
  return
      [plan = std::move(plan), done = std::move(done)](const Result<std::uint64_t>& epoch) mutable {
        if (!epoch)
          return done(epoch.error().code == Errc::kChangeUnderWay ? no_deciding_leader()
                                                                  : epoch.error());
        plan.change = *epoch;
        done(plan);
      };
}

/// Returns the nodes that are down and that the record assigns to a group whose move is blocked.
std::vector<NodeNumber> awaited_nodes(const ClusterRecord& record, const LeaderGossip& gossip,
                                      const PeerLinks& links) {
  std::vector<NodeNumber> awaited;
  for (const ClusterNode& node : record.nodes) {
    if (links.reaches(node.id)) continue;
    raft::GroupId group = 0;
    while (group < record.groups.size() &&
           !(record.wants(group, node.member()) && gossip.is_blocked(group)))
      ++group;
    if (group < record.groups.size()) awaited.push_back(node.id);
  }
  return awaited;
}

/// Returns the members that have joined once, and are not connected now.
std::vector<NodeNumber> down_members(const ClusterRecord& record, const PeerLinks& links) {
  std::vector<NodeNumber> down;
  for (const ClusterNode& node : record.nodes)
    if (node.incarnation != 0 && node.state != ClusterNode::State::kLeaving &&
        !links.reaches(node.id))
      down.push_back(node.id);
  return down;
}

/// Says whether a sole founder that has this list may have added the node by itself.
bool was_added_from(const std::vector<Member>& listed, const ClusterRecord& record,
                    const NewMember& added) {
  const ClusterNode* const node = record.node(added.id);
  return node != nullptr && node->peer == added.peer && node->learner == added.learner &&
         node->state != ClusterNode::State::kLeaving &&
         std::ranges::contains(listed, added.id, &Member::id);
}

}  // namespace

std::vector<NewMember> AdminService::not_added_yet(std::vector<NewMember> added) const {
  const std::vector<net::Founder>& founders = directory_.identity().founding().founders;
  std::erase_if(added, [&](const NewMember& one) {
    return founders.size() == 1 && one.id != founders[0].node &&
           was_added_from(runtime_.options().cluster, records_.applied(), one);
  });
  return added;
}

template <class Asked>
bool AdminService::serve_as(std::string_view body, Micros deadline,
                            const std::function<void(RpcReply)>& done) {
  const Result<Asked> asked = AdminCodec<Asked>::decode(body);
  if (!asked) {
    if (asked.error().code != Errc::kUpgradePending) return false;
    done(Refusal{asked.error()});
    return true;
  }
  raft::GroupId group = kMetadataGroup;
  if constexpr (std::same_as<Asked, MoveLeaderRequest>)
    group = routes_.map().group_of_partition(asked->partition);
  Replica* leading = replicas_.find(group);
  if (leading == nullptr || !leading->serves() || !life_.works()) {
    const bool leads = leading != nullptr && leading->leads();
    const NodeNumber hint = routes_.leader(group);
    done(Refusal{no_deciding_leader(), leads || hint == membership_.self() ? raft::kNobody : hint});
    return true;
  }
  decide(*asked, deadline, encoding_reply<Asked>([done](Result<std::string> reply) {
    reply ? done(AdminReply{std::move(*reply)}) : done(Refusal{reply.error()});
  }));
  return true;
}

bool AdminService::serve(RequestKind kind, std::string_view body, Micros deadline,
                         const std::function<void(RpcReply)>& done) {
  if (kind == RequestKind::kChange) return serve_as<MemberChange>(body, deadline, done);
  if (kind == RequestKind::kReshard) return serve_as<ReshardRequest>(body, deadline, done);
  if (kind == RequestKind::kRejoin) return serve_as<RejoinRequest>(body, deadline, done);
  return kind == RequestKind::kMoveLeader && serve_as<MoveLeaderRequest>(body, deadline, done);
}

void AdminService::decide(const MemberChange& asked, Micros /*deadline*/,
                          Callback<MemberPlan> done) {
  records_.refresh();
  MemberChange change = asked;
  if (asked.remove.empty() && asked.update.empty() && asked.promote == 0 && asked.replicas == 0)
    change.add = not_added_yet(asked.add);
  if (change.add.empty() && !asked.add.empty() && asked.zones.empty()) {
    MemberPlan plan = plan_of(records_.applied(), records_.applied(), plan_facts());
    if (!asked.dry_run) plan.change = records_.applied().epoch;
    return done(std::move(plan));
  }
  const std::vector<NodeNumber> awaited = awaited_nodes(membership_.record(), gossip_, links_);
  // A node that was used alone may be asked to add others before it has recorded its own address.
  ClusterRecord now = records_.applied();
  for (ClusterNode& node : now.nodes)
    if (node.id == runtime_.self() && node.peer.empty() && !change.add.empty())
      node.peer = runtime_.options().peer;
  const auto next = with_change_around(down_members(now, links_), now, change, awaited);
  if (!next) {
    Error refusal = next.error();
    if (refusal.code == Errc::kChangeUnderWay && !awaited.empty())
      refusal.detail += "; that waits for node " + std::to_string(awaited.front()) +
                        ", which is down: start, remove or replace it";
    return done(std::move(refusal));
  }
  MemberPlan plan = plan_of(records_.applied(), *next, plan_facts());
  if (const auto fine = check_plan(plan); !fine) return done(fine.error());
  plan.warnings = warnings_of(*next);
  if (change.dry_run) return done(std::move(plan));
  records_.propose(*next, answering_with(std::move(plan), std::move(done)));
}

void AdminService::decide(const ReshardRequest& request, Micros /*deadline*/,
                          Callback<ReshardPlan> done) {
  records_.refresh();
  const ClusterRecord& now = records_.applied();
  ReshardPlan plan{.from = now.partition_map().serving(), .to = request.count};
  auto next = with_partitions(now, request.count);
  if (!next && next.error().code == Errc::kUnchanged) {
    // Commit the unchanged record anyway: only that proves that no newer leader has recorded
    // another number of partitions.
    next = now;
    ++next->epoch;
  }
  if (!next) return done(next.error());
  if (auto refused = records_.admit(*next)) return done(std::move(*refused));
  if (request.dry_run) return done(std::move(plan));
  // Put the first key transfer into the same record, which saves a commit and a round of gossip.
  const auto is_up = [this](const ClusterNode& node) {
    return node.id == membership_.self() || links_.is_connected(node);
  };
  if (std::optional<ClusterRecord> begun = with_next_step(*next, is_up)) {
    begun->epoch = next->epoch;
    next = std::move(*begun);
  }
  records_.propose(*next, answering_with(std::move(plan), std::move(done)));
}

void AdminService::decide(const RejoinRequest& request, Micros /*deadline*/,
                          Callback<RejoinRequest::Reply> done) {
  records_.refresh();
  // Refuse if the node is up. The empty directory that asked may be gone, as after a restore.
  if (request.node == membership_.self() || links_.up(request.node)) {
    done(Error(Errc::kMemberExists, "the directory that is known under this id is connected"));
    return;
  }
  const auto next = with_rejoined(records_.applied(), request.node, request.incarnation);
  if (!next) return done(next.error());
  records_.propose(*next, [done = std::move(done)](const Result<std::uint64_t>& epoch) {
    epoch ? done(RejoinRequest::Reply()) : done(epoch.error());
  });
}

std::vector<std::string> AdminService::warnings_of(const ClusterRecord& next) const {
  const PlanFacts facts = plan_facts();
  std::map<NodeNumber, std::uint64_t> shipped;
  for (raft::GroupId group = 0; group < next.groups.size(); ++group)
    for (const auto* members : {&next.groups[group].voters, &next.groups[group].learners})
      for (const raft::NodeId member : *members)
        if (!records_.applied().wants(group, member))
          shipped[node_of(member)] += facts.bytes(group);
  std::vector<std::string> warnings, zones;
  for (const auto& [node, bytes] : shipped) {
    if (const DiskPlan disk{node, disk_needed(bytes), gossip_.disk_load(node).room};
        disk.room_bytes && disk.needed_bytes > *disk.room_bytes)
      warnings.push_back(health::room_warning(disk));
    if (records_.applied().node(node) != nullptr && !facts.alive(node))
      warnings.push_back("node " + std::to_string(node) +
                         " is down, and is to take replicas: the change waits until it is started, "
                         "removed or replaced");
  }
  for (const NodeNumber node : down_members(next, links_))
    if (!shipped.contains(node) && next.groups != records_.applied().groups)
      warnings.push_back("node " + std::to_string(node) +
                         " is down, and stays a member: if it is lost for good, drop it with kvctl "
                         "member replace or kvctl member remove");
  for (const ClusterNode& node : next.nodes)
    if (node.state != ClusterNode::State::kLeaving) zones.push_back(node.zone);
  for (const auto& warning :
       {health::zones_warning(zones),
        health::partitions_warning(next.busy_partitions(), next.replicas, zones.size())})
    if (warning) warnings.push_back(*warning);
  return warnings;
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
