#include "kv/node/hosting/replication/member_positions.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "raft/quorum.h"

namespace cairn::kv {
namespace {

constexpr Micros kPositionToldWithin = std::chrono::seconds{2};
constexpr Micros kPositionHoldsFor = std::chrono::seconds{15};

}  // namespace

const MemberPositions::Members& MemberPositions::follow(raft::GroupId group,
                                                        const raft::Status& status) {
  Positions& known = groups_[group];
  const raft::Index counted = std::exchange(known.counted, status.applied);
  known.unreported_bytes += storage_.wal().bytes_between(group, counted, status.applied);
  if (known.unreported_bytes >= kReportEveryBytes || counted < storage_.wal().start(group)) {
    known.own = {group, std::min(status.commit, status.durable), status.applied};
    known.unreported_bytes = 0;
  }
  const raft::Configuration& config = status.config;
  std::erase_if(known.members,
                [&config](const auto& one) { return !raft::is_member(config, one.first); });
  for (const auto* list : {&config.voters, &config.voters_outgoing, &config.learners})
    for (const raft::NodeId member : *list)
      if (member != status.id) known.members.try_emplace(member, Member{.stored = status.start});
  return known.members;
}

void MemberPositions::tell() {
  std::erase_if(groups_, [this](const auto& one) { return !replicas_.find(one.first); });
  std::map<raft::NodeId, std::vector<PositionReport>> due;
  for (auto& [group, known] : groups_) {
    for (auto& [id, member] : known.members) {
      const auto peer = links_.all().find(node_of(id));
      if (peer == links_.all().end()) continue;
      if (std::exchange(member.told_nonce, peer->second.nonce) != peer->second.nonce)
        member.told = 0;
      if (member.told == known.own.applied || !links_.answers(peer->first)) continue;
      member.told = known.own.applied;
      due[id].push_back(known.own);
    }
  }
  for (const auto& [id, reports] : due)
    calls_.request(node_of(id), net::Channel::kControl, RequestKind::kPositions,
                   to_plain_form(reports), runtime_.now() + kPositionToldWithin,
                   [this, to = id](const std::optional<RpcReply>& reply) {
                     if (!reply) tell_again(to);
                   });
}

void MemberPositions::tell_again(raft::NodeId member) {
  for (auto& [group, known] : groups_)
    if (const auto found = known.members.find(member); found != known.members.end())
      found->second.told = 0;
}

void MemberPositions::heard(raft::NodeId from, const std::vector<PositionReport>& reports) {
  for (const PositionReport& report : reports) {
    if (replicas_.find(report.group) == nullptr) continue;
    Member& member = groups_[report.group].members[from];
    // Never lower `stored`: a restart may lower a member's commit index, but loses no entries.
    member.stored = member.heard_at ? std::max(member.stored, report.stored) : report.stored;
    member.applied = report.applied;
    member.heard_at = runtime_.now();
  }
}

std::optional<raft::Index> MemberPositions::applied(raft::GroupId group,
                                                    raft::NodeId member) const {
  const auto known = groups_.find(group);
  if (known == groups_.end()) return std::nullopt;
  const auto found = known->second.members.find(member);
  if (found == known->second.members.end()) return std::nullopt;
  const std::optional<Micros> heard_at = found->second.heard_at;
  if (!heard_at || runtime_.now() - *heard_at > kPositionHoldsFor) return std::nullopt;
  return found->second.applied;
}

}  // namespace cairn::kv
