// Implements Store::add_listed_members(), which grows a single-node store into a cluster by adding
// the nodes that Options::cluster lists.
#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "cairn/kv/store.h"

namespace cairn::kv {
namespace {

/// Says whether no other node votes, so that this one may have the only copy of the data.
bool is_only_voter(const ClusterView& cluster) {
  bool votes = false;
  for (const PartitionView& partition : cluster.partitions) {
    for (const ReplicaView& replica : partition.replicas) {
      if (replica.role == "learner") continue;
      if (replica.node != cluster.node) return false;
      votes = true;
    }
  }
  return votes;
}

/// Returns the change of members that makes the cluster match `listed`. Nodes are added only while
/// the cluster has just this one. A member that has never joined cannot tell the cluster its
/// address, so a listed address that differs from the recorded one replaces it, which corrects a
/// typing error.
MemberChange change_to(const std::vector<Member>& listed, const ClusterView& cluster) {
  MemberChange change;
  for (const Member& member : listed) {
    if (member.id == cluster.node) continue;
    const auto known = std::ranges::find(cluster.nodes, member.id, &NodeView::id);
    if (cluster.nodes.size() == 1) change.add.push_back({member.id, member.peer});
    if (known != cluster.nodes.end() && known->peer != member.peer) change.update.push_back(member);
  }
  return change;
}

/// Fails with kForeign if a listed peer belongs to another cluster. That happens if its directory
/// was also used as a single-node store: the two would never join, and each would take writes. A
/// node learns a peer's cluster only by connecting to it, so this waits for the peers' first
/// answers.
Result<void> refuse_other_clusters(Store& store) {
  constexpr std::chrono::milliseconds kPeersAnswerWithin{3000}, kLookAgainAfter{20};
  for (const auto deadline = store.now() + kPeersAnswerWithin;;) {
    // The node's status lists a new peer only a little after its addition is recorded, so a peer
    // that is missing from it counts as not having answered yet.
    const std::vector<PeerStatus> peers = store.status().peers;
    const auto has_answered = [&](const Member& member) {
      const auto peer = std::ranges::find(peers, member.id, &PeerStatus::node);
      return member.id == store.node_id() || (peer != peers.end() && peer->up);
    };
    if (const auto other = std::ranges::find_if(peers, &PeerStatus::foreign); other != peers.end())
      return Error(Errc::kForeign,
                   "node " + std::to_string(other->node) + " at " + other->address +
                       " belongs to another cluster: check that address; if it is right, keep the "
                       "one directory that has your data, and give the other nodes empty ones; "
                       "until it joins or is removed, no other change of members is taken");
    if (std::ranges::all_of(store.options().cluster, has_answered) || store.now() >= deadline)
      return {};
    if (auto slept = store.sleep(kLookAgainAfter); !slept) return slept;
  }
}

}  // namespace

Result<void> Store::add_listed_members() {
  if (options().peer.empty() || !is_only_voter(cluster())) return {};
  // Changing the members needs a leader, and this node's own address in the cluster record, so wait
  // until the node is ready. The result is ignored: if the node is not ready for another reason,
  // the change may still succeed, and otherwise its own error says why not.
  (void)wait_ready(options().timeout);
  if (const MemberChange change = change_to(options().cluster, cluster());
      !change.add.empty() || !change.update.empty()) {
    if (const auto recorded = change_members(change); !recorded) return recorded.error();
  }
  return refuse_other_clusters(*this);
}

}  // namespace cairn::kv
