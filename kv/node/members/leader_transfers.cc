#include "kv/node/members/leader_transfers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/replica/member/replica.h"
#include "kv/replica/rpc/errors.h"

namespace cairn::kv {

void LeaderTransfers::begin(const MoveLeaderRequest& request, Micros deadline,
                            Callback<PartitionLeader> done) {
  const raft::GroupId group = map_.group_of_partition(request.partition);
  Replica* leading = replicas_.find(group);
  const raft::NodeId to = membership_.member_of(request.to);
  const std::string who = "node " + std::to_string(request.to);
  if (to == raft::kNobody) return done(Error(Errc::kUnknownNode, who + " is not a member"));
  const raft::Status status = leading->core().status();
  const auto has = [&](const std::vector<raft::NodeId>& list) {
    return std::find(list.begin(), list.end(), to) != list.end();
  };
  if (to != membership_.member() && !links_.up(request.to))
    return done(Error(Errc::kTimeout, who + " is not connected to the leader"));
  if (states_.diverged(group, request.to))
    return done(Error(Errc::kNotCaughtUp,
                      who + "'s state of the partition is not the leader's: kvctl heal"));
  switch (leading->transfer(to)) {
    case raft::TransferOutcome::kStarted:
      under_way_.push_back(
          {group, to, status.term,
           std::min(deadline, runtime_.now() + 4 * runtime_.options().election_timeout), done});
      return;
    case raft::TransferOutcome::kAlready:
      return done(Error(Errc::kUnchanged, who + " leads the partition already"));
    case raft::TransferOutcome::kUnderWay:
      return done(Error(Errc::kChangeUnderWay, "the leadership is being handed over already"));
    case raft::TransferOutcome::kNotVoter:
      if (has(status.config.learners))
        return done(Error(Errc::kNotCaughtUp, who + " has no vote in the partition yet"));
      return done(Error(Errc::kUnknownNode, who + " has no replica of the partition"));
    case raft::TransferOutcome::kNotLeader:
    case raft::TransferOutcome::kFailed:
      return done(no_deciding_leader());
  }
}

void LeaderTransfers::tick() {
  for (auto it = under_way_.begin(); it != under_way_.end();) {
    const Replica* here = replicas_.find(it->group);
    const raft::NodeId leader = here == nullptr ? raft::kNobody : here->core().leader();
    const bool still = here != nullptr && here->leads() && here->core().term() == it->term;
    const bool given_up = still && here->core().status().transferee == raft::kNobody;
    const bool elsewhere = !still && leader != raft::kNobody && leader != it->to;
    if (leader != it->to && !given_up && !elsewhere && runtime_.now() < it->deadline) {
      ++it;
      continue;
    }
    const Transfer transfer = std::move(*it);
    it = under_way_.erase(it);
    if (leader == transfer.to) {
      transfer.done(PartitionLeader{.leader = node_of(transfer.to)});
    } else {
      transfer.done(Error(Errc::kTimeout, "node " + std::to_string(node_of(transfer.to)) +
                                              " did not take over in time: try again"));
    }
  }
}

void LeaderTransfers::end_all(const Error& error) {
  for (Transfer& transfer : std::exchange(under_way_, {})) transfer.done(error);
}

}  // namespace cairn::kv
