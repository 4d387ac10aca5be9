#include "kv/node/hosting/peers/router.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "cairn/kv/error.h"
#include "kv/command/codec/command.h"
#include "kv/command/codec/wide_sessions.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/rpc/rpc.h"
#include "net/wire/wire.h"

namespace cairn::kv {

NodeNumber Router::any_member(raft::GroupId group, unsigned attempt) const {
  if (!routes_.known(group)) return raft::kNobody;
  std::vector<NodeNumber> up;
  for (const NodeNumber member : routes_.members(group))
    if (member != membership_.self() && links_.up(member)) up.push_back(member);
  // Also try other nodes: while the group moves, nodes that are no longer wanted may still hold it.
  if (up.empty() || attempt >= 2 * up.size())
    for (const auto& [peer, facts] : links_.all())
      if (links_.up(peer)) up.push_back(peer);
  const auto is_silent = [this](NodeNumber peer) {
    return requests_.is_silent(peer) || links_.all().at(peer).link_broken;
  };
  if (!std::ranges::all_of(up, is_silent)) std::erase_if(up, is_silent);
  return up.empty() ? raft::kNobody : up[attempt % up.size()];
}

void Router::redirected(raft::GroupId group, NodeNumber node, NodeNumber leader) {
  routes_.forget(group, node);
  if (leader != raft::kNobody && leader != node) routes_.leads(group, 0, leader);
}

/// A replica that the cluster record no longer assigns here is left behind once an assigned member
/// leads. That leader may remove the replica at any time, and then stops answering it.
bool Router::left_behind(raft::GroupId group) const {
  const Replica* here = replicas_.find(group);
  if (here == nullptr || here->leads()) return false;
  const raft::NodeId leader = here->core().leader();
  if ((outrun_ || stalled_) && here->caught_up() && leader != raft::kNobody) return true;
  if (membership_.wants(group)) return false;
  return leader == raft::kNobody || membership_.record().wants(group, leader);
}

std::string Router::name_of(raft::GroupId group) const {
  const PartitionMap& map = routes_.map();
  const bool one_of_several = map.size() > 1 && map.partition_of_group(group) != kNoPartition;
  return one_of_several ? map.group_name(group) : std::string();
}

void Router::name_local_cause(Error& error) const {
  if (links_.networked() || error.code == Errc::kOverloaded) return;
  const Error cause =
      refuse_changes(life_, membership_)
          .value_or(
              Error(Errc::kTimeout,
                    "the store did not finish the call in time: allow more, or check its disk"));
  error.detail = cause.detail;
  if (error.code == Errc::kNoLeader) error.code = cause.code;
}

bool Router::send_write(NodeNumber to, raft::GroupId group, const std::string& command,
                        Micros deadline, Written done) {
  if (to == membership_.self()) return propose_here(group, command, deadline, std::move(done));
  auto replied = [this, group, to, done = std::move(done)](std::optional<RpcReply>&& reply) {
    --writes_under_way_;
    if (!reply) {
      done(Error(Errc::kOutcomeUnknown, "the connection to the leader was lost",
                 Committed::kUnknown),
           to);
    } else if (auto* answer = std::get_if<Answer>(&*reply)) {
      done(std::move(*answer), to);
    } else if (auto* refusal = std::get_if<Refusal>(&*reply)) {
      if (refusal->error.code == Errc::kNoLeader) redirected(group, to, refusal->leader);
      done(std::move(refusal->error), to);
    } else {
      done(Error(Errc::kOutcomeUnknown, "a peer gave an answer of another kind",
                 Committed::kUnknown),
           to);
    }
  };
  // A lone write leaves at once, because waiting for the turn's end would cost it another task.
  const bool is_sent =
      writes_under_way_ > 0 && levels_.reached() >= kJoinedWritesLevel
          ? requests_.try_joined_write(to, group, command, deadline, std::move(replied))
          : requests_.try_request(to, net::Channel::kControl, RequestKind::kWrite,
                                  encode_write_request(group, command, requests_.newest_revision()),
                                  deadline, std::move(replied));
  if (is_sent) ++writes_under_way_;
  return is_sent;
}

bool Router::propose_here(raft::GroupId group, const std::string& command, Micros deadline,
                          Written done) {
  Replica* r = replicas_.find(group);
  if (r == nullptr || !r->leads()) return false;
  if (auto refused = levels_.admit(decode_command(command).value(), r)) {
    done(std::move(*refused), membership_.self());
    return true;
  }
  r->propose(command, deadline, [this, done = std::move(done)](ProposeResult result) {
    switch (result.kind) {
      case ProposeResult::Kind::kAnswer:
        done(std::move(result.answer), membership_.self());
        return;
      case ProposeResult::Kind::kNotProposed:
        done(Error(Errc::kNoLeader), membership_.self());
        return;
      case ProposeResult::Kind::kOverloaded:
        done(Error(Errc::kOverloaded, "too many writes are in flight in this partition"),
             membership_.self());
        return;
      case ProposeResult::Kind::kUnknown:
        done(Error(Errc::kOutcomeUnknown, {}, Committed::kUnknown), membership_.self());
        return;
    }
  });
  return true;
}

}  // namespace cairn::kv
