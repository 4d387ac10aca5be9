// The handshake between nodes: says who this node is, judges the hellos of peers, and acts when
// peers refuse this node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kv/cluster/identity/judge.h"
#include "kv/cluster/membership.h"
#include "kv/node/disk/node_directory.h"
#include "kv/node/disk/node_storage.h"
#include "kv/node/members/admin_calls.h"
#include "kv/node/members/joining.h"
#include "kv/node/peers/feature_levels.h"
#include "kv/node/peers/peer_links.h"
#include "kv/node/peers/refusals.h"
#include "kv/node/runtime/node_runtime.h"
#include "kv/repair/damage.h"
#include "kv/replica/lifecycle.h"
#include "net/wire.h"

namespace cairn::kv {

class PeerAdmission {
 public:
  using Verdict = net::HelloReply::Verdict;

  PeerAdmission(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
                Refusals& refusals, NodeDirectory& directory, NodeStorage& storage,
                PeerLinks& links, FeatureLevels& levels, Damage& damage, AdminCalls& admin,
                Joining& joining)
      : life_(life),
        runtime_(runtime),
        membership_(membership),
        refusals_(refusals),
        directory_(directory),
        storage_(storage),
        links_(links),
        levels_(levels),
        damage_(damage),
        admin_(admin),
        joining_(joining) {}

  [[nodiscard]] net::Hello make_hello(NodeNumber to, net::Channel channel) const;
  void on_hello(const net::Hello& hello, const std::function<void(Verdict)>& verdict);
  /// Tells members of a cluster that this one has replaced (kvctl recover) to stand back. The
  /// verdict is kWiped, which makes older releases set their data aside too.
  [[nodiscard]] net::HelloReply reply_to_refused(const net::Hello& hello, Verdict verdict) const;
  void on_refused(NodeNumber peer, const net::PeerRefusal& refusal);
  void on_up(NodeNumber peer);
  /// Sets the data aside if a peer keeps saying that it knows a newer life of this node.
  void watch_refusal();

  /// Tells operators why no peer talks to this node, where they can do something about it.
  [[nodiscard]] std::vector<std::string> obstacles() const;

 private:
  [[nodiscard]] std::vector<KnownMember> known_members() const;
  /// Handles a new directory under a known node's id. It is refused while the known one is
  /// connected; otherwise the metadata group gives it the node's place, as a new member.
  void consider_rejoin(const net::Hello& hello, const std::function<void(Verdict)>& verdict);
  /// Says whether this node has ever met the directory that the record names.
  [[nodiscard]] bool has_met(const ClusterNode& node) const;
  /// The cluster was recovered without this node. It must stop serving, because it could still form
  /// a majority with others that were left out.
  void superseded(NodeNumber by, std::uint64_t successor);
  /// Peers dial the address in the cluster record, so a node that has moved waits in vain.
  [[nodiscard]] std::string address_reason() const;
  /// Detects a backup that was restored on fewer nodes than a majority.
  [[nodiscard]] std::string restored_alone() const;

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  Refusals& refusals_;
  NodeDirectory& directory_;
  NodeStorage& storage_;
  PeerLinks& links_;
  FeatureLevels& levels_;
  Damage& damage_;
  AdminCalls& admin_;
  Joining& joining_;

  /// An empty directory that asks for a peer's place.
  struct Applicant {
    std::uint64_t nonce = 0;  // names its process
    Micros next_request{0};
  };

  std::map<NodeNumber, Micros> wiped_by_;  // since when each peer has disowned this directory
  std::map<NodeNumber, Applicant> applicants_;
};

}  // namespace cairn::kv
