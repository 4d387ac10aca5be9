#include "kv/node/hosting/members/leader_transfers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {

void LeaderTransfers::begin(const MoveLeaderRequest& request, Micros deadline,
                            Callback<PartitionLeader> done) {
  const raft::GroupId group = map_.group_of_partition(request.partition);
  const raft::NodeId to = membership_.member_of(request.to);
  const std::string who = "node " + std::to_string(request.to);
  if (to == raft::kNobody) return done(Error(Errc::kUnknownNode, who + " is not a member"));
  if (to != membership_.member() && !links_.up(request.to))
    return done(Error(Errc::kTimeout, who + " is not connected to the leader"));
  if (states_.diverged(group, request.to))
    return done(Error(Errc::kNotCaughtUp,
                      who + "'s state of the partition is not the leader's: kvctl heal"));
  start_or_wait({group, to, 0, deadline, std::move(done),
                 std::min(deadline, runtime_.now() + 4 * runtime_.options().election_timeout)});
}

void LeaderTransfers::start_or_wait(Transfer transfer) {
  const Callback<PartitionLeader> done = transfer.done;
  Replica* const leading = replicas_.find(transfer.group);
  if (leading == nullptr) return done(no_deciding_leader());
  const raft::NodeId to = transfer.to;
  const std::string who = "node " + std::to_string(node_of(to));
  const raft::Status status = leading->core().status();
  const Micros election = runtime_.options().election_timeout;
  const auto peer = std::ranges::find(status.peers, to, &raft::PeerStatus::id);
  if (peer != status.peers.end() && !peer->learner && status.transferee == raft::kNobody &&
      !leading->could_take_over(*peer, election / 2 + links_.link_to(node_of(to)).round_trip)) {
    if (runtime_.now() < transfer.start_by && waiting_.size() < kPartitionsMax)
      return waiting_.push_back(std::move(transfer));
    return done(Error(Errc::kNotCaughtUp,
                      who + " is too far behind to take over: try again once it has caught up"));
  }
  switch (leading->transfer(to)) {
    case raft::TransferOutcome::kStarted:
      transfer.term = status.term;
      transfer.deadline = std::min(transfer.deadline, runtime_.now() + 4 * election);
      return under_way_.push_back(std::move(transfer));
    case raft::TransferOutcome::kAlready:
      return done(Error(Errc::kUnchanged, who + " leads the partition already"));
    case raft::TransferOutcome::kUnderWay:
      return done(Error(Errc::kChangeUnderWay, "the leadership is being handed over already"));
    case raft::TransferOutcome::kNotVoter:
      if (has_member(status.config.learners, to))
        return done(Error(Errc::kNotCaughtUp, who + " has no vote in the partition yet"));
      return done(Error(Errc::kUnknownNode, who + " has no replica of the partition"));
    case raft::TransferOutcome::kNotLeader:
    case raft::TransferOutcome::kFailed:
      return done(no_deciding_leader());
  }
}

void LeaderTransfers::tick() {
  for (Transfer& transfer : std::exchange(waiting_, {})) start_or_wait(std::move(transfer));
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
  under_way_.splice(under_way_.end(), waiting_);
  for (Transfer& transfer : std::exchange(under_way_, {})) transfer.done(error);
}

}  // namespace cairn::kv
