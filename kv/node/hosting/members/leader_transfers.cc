#include "kv/node/hosting/members/leader_transfers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/node/hosting/members/leader_balance.h"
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
    if (runtime_.now() < transfer.start_by && transfers_.size() < kPartitionsMax)
      return void(transfers_.add(transfer.end_by, transfer));
    return done(Error(Errc::kNotCaughtUp,
                      who + " is too far behind to take over: try again once it has caught up"));
  }
  switch (leading->transfer(to)) {
    case raft::TransferOutcome::kStarted:
      transfer.term = status.term;
      transfers_.add(std::min(transfer.end_by, runtime_.now() + 4 * election), transfer);
      return;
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

void LeaderTransfers::recheck() {
  transfers_.take_each([](const Transfer& transfer) { return transfer.term == 0; },
                       [this](Transfer& transfer) { start_or_wait(std::move(transfer)); });
  const auto is_over = [this](const Transfer& transfer) {
    const Replica* const here = replicas_.find(transfer.group);
    if (here == nullptr || transfer.term == 0) return false;
    const bool still = here->leads() && here->core().term() == transfer.term;
    return still ? here->core().status().transferee == raft::kNobody
                 : here->core().leader() != raft::kNobody;
  };
  transfers_.take_each(is_over, [this](const Transfer& transfer) {
    if (replicas_.find(transfer.group)->core().leader() != transfer.to)
      return transfer.done(not_taken_over(transfer));
    transfer.done(PartitionLeader{.leader = node_of(transfer.to)});
  });
}

Error LeaderTransfers::not_taken_over(const Transfer& transfer) {
  return {Errc::kTimeout,
          "node " + std::to_string(node_of(transfer.to)) + " did not take over in time: try again"};
}

}  // namespace cairn::kv
