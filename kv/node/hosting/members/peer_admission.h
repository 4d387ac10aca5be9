// The handshake between nodes: builds this node's Hello message, accepts or refuses those of its
// peers, and reacts when a peer refuses this node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cairn/kv/status.h"
#include "kv/cluster/identity/judge.h"
#include "kv/cluster/membership.h"
#include "kv/node/hosting/disk/node_directory.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/members/admin_calls.h"
#include "kv/node/hosting/members/joining.h"
#include "kv/node/hosting/members/suspension.h"
#include "kv/node/hosting/peers/feature_levels.h"
#include "kv/node/hosting/peers/leader_gossip.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/peer_requests.h"
#include "kv/node/hosting/peers/refusals.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/repair/damage.h"
#include "kv/node/replica/member/lifecycle.h"
#include "net/wire/wire.h"

namespace cairn::kv {

class PeerAdmission {
 public:
  using Verdict = net::HelloReply::Verdict;

  PeerAdmission(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
                Refusals& refusals, NodeDirectory& directory, NodeStorage& storage,
                const ReplicaSet& replicas, PeerLinks& links, PeerRequests& requests,
                FeatureLevels& levels, const LeaderGossip& gossip, Damage& damage,
                AdminCalls& admin, Joining& joining, Suspension& suspension)
      : life_(life),
        runtime_(runtime),
        membership_(membership),
        refusals_(refusals),
        directory_(directory),
        storage_(storage),
        replicas_(replicas),
        links_(links),
        requests_(requests),
        levels_(levels),
        gossip_(gossip),
        damage_(damage),
        admin_(admin),
        joining_(joining),
        suspension_(suspension) {}

  [[nodiscard]] net::Hello make_hello(NodeNumber to, net::Channel channel) const;
  void on_dialled(const net::Hello& hello);
  void on_hello(const net::Hello& hello, const std::function<void(Verdict)>& verdict);
  /// Builds the reply to a refused handshake. If this cluster has replaced the sender's cluster
  /// (kvctl recover), the reply says so. Its verdict is then kWiped, so that older releases
  /// quarantine their data too.
  [[nodiscard]] net::HelloReply reply_to_refused(const net::Hello& hello, Verdict verdict) const;
  void on_refused(NodeNumber peer, const net::PeerRefusal& refusal);
  void on_up(NodeNumber peer);

  /// Says whether this node takes part in a cluster that has `node` as a member.
  [[nodiscard]] bool counts(NodeNumber node) const;
  /// Returns the reasons why no peer talks to this node, if an operator can fix them.
  [[nodiscard]] std::vector<std::string> obstacles() const;
  /// If this node has founded a cluster alone, adds the listed nodes that have asked to join.
  void add_listed_nodes();
  /// Warns if this node has founded a cluster alone, and listed nodes do not hold its data yet.
  [[nodiscard]] std::optional<NodeWarning> unused_list_warning() const;

 private:
  [[nodiscard]] bool has_founded_alone() const;
  /// Returns the listed nodes that are no members, and that a sole founder has never met.
  [[nodiscard]] std::vector<Member> listed_strangers() const;
  /// Says whether the sender was added while this node was away. It may be the only one left to
  /// bring this node the newer record.
  [[nodiscard]] bool has_joined_meanwhile(const net::Hello& hello) const;
  [[nodiscard]] Judgement judge_hello(const net::Hello& hello) const;
  /// Handles a duplicate node id: pings the process already connected under the sender's id, and
  /// admits the sender only if that process is gone. Returns false if none is connected.
  bool ask_connected(const net::Hello& hello, const std::function<void(Verdict)>& verdict);
  void store_and_admit(const net::Hello& hello, const std::function<void(Verdict)>& verdict);
  [[nodiscard]] net::Hello::Receiver view_of(NodeNumber node) const;
  /// Says whether the responsive voters form a majority without `member`.
  [[nodiscard]] bool have_majority_without(const std::vector<raft::NodeId>& voters,
                                           raft::NodeId member) const;
  [[nodiscard]] std::vector<KnownMember> known_members() const;
  /// Handles a node that connects with a known id but a new data directory. It is refused while the
  /// old directory is connected; otherwise the metadata group admits it as a replacement member.
  void consider_rejoin(const net::Hello& hello, const std::function<void(Verdict)>& verdict);
  /// Says whether `node` has ever connected to this node with its recorded incarnation.
  [[nodiscard]] bool has_met(const ClusterNode& node) const;
  /// Handles the news that the cluster was recovered without this node. The node must stop serving,
  /// because it could still form a majority with others that were left out.
  void superseded(NodeNumber by, std::uint64_t successor);
  /// Returns a message for operators if this node's listen address differs from the cluster
  /// record's. Peers dial the recorded address, so the node would wait in vain.
  [[nodiscard]] std::string address_reason() const;
  /// Returns a message for operators if a backup was restored on fewer nodes than a majority.
  [[nodiscard]] std::string restored_alone() const;

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  Refusals& refusals_;
  NodeDirectory& directory_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  PeerLinks& links_;
  PeerRequests& requests_;
  FeatureLevels& levels_;
  const LeaderGossip& gossip_;
  Damage& damage_;
  AdminCalls& admin_;
  Joining& joining_;
  Suspension& suspension_;

  /// A node with an empty data directory that asks to rejoin under a member's id.
  struct Applicant {
    std::uint64_t nonce = 0;  // identifies the applicant's process
    Micros next_request{0};
  };

  std::set<NodeNumber> taken_at_;  // peers that have another process under this node's id
  /// For each node id, the nonce of the last duplicate process that was logged.
  std::map<NodeNumber, std::uint64_t> waiting_copies_;
  std::map<NodeNumber, Applicant> applicants_;
  /// When each listed stranger first asked to join with an empty directory.
  std::map<NodeNumber, Micros> newcomers_;
  bool adding_ = false;
};

}  // namespace cairn::kv
