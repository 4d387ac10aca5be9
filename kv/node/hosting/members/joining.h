// Brings a node into a cluster. The node founds a cluster with its peers, is added by an operator,
// or comes back after its directory was lost or set aside.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/cluster/identity/founding.h"
#include "kv/cluster/identity/quarantine.h"
#include "kv/cluster/membership.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/hosting/disk/node_directory.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/refusals.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"

namespace cairn::kv {

class Joining {
 public:
  /// Callbacks that run once the node's data directory belongs to a cluster.
  struct Events {
    std::function<Result<void>()> open_data;
    std::function<void()> begin_serving;
  };

  Joining(Lifecycle& life, NodeRuntime& runtime, const Membership& membership, Refusals& refusals,
          NodeDirectory& directory, PeerLinks& links)
      : life_(life),
        runtime_(runtime),
        membership_(membership),
        refusals_(refusals),
        directory_(directory),
        links_(links) {}
  void connect(Events events) { events_ = std::move(events); }

  /// Loads the FormerLife, if any: the membership that this node had before its data were
  /// quarantined.
  [[nodiscard]] Result<void> recall_former_life();
  /// Says whether the node is rejoining after a quarantine. Such a node never bootstraps a cluster.
  [[nodiscard]] bool returns() const { return former_.has_value(); }
  /// Adds the peers from the options and from the node's previous membership.
  void add_peers();
  void start();
  /// Founds a cluster of this node alone, unless it has done so before, and opens the data.
  void found_alone(std::function<void()> done);
  /// Lets a node without a list ask a member that has called it for its place.
  void called_by(const net::Hello& hello);
  /// Returns the nodes of the list or, without one, the members that have called.
  [[nodiscard]] const std::vector<Member>& listed() const {
    return runtime_.options().cluster.empty() ? callers_ : runtime_.options().cluster;
  }
  /// Bootstraps or joins a cluster, once the peers' messages suffice to decide which.
  void try_founding();
  /// Tells all peers which of the new cluster's initial members this node sees.
  void announce();

  void on_up(const net::Hello& hello);
  void on_down(NodeNumber peer) {
    if (founding_) founding_->lost(peer);
  }
  /// Handles a peer's bootstrap message. If it has new information, this replies, which
  /// acknowledges the message.
  void heard(NodeNumber from, const net::FoundingWord& word);
  /// Joins the cluster if `record` names this directory's incarnation. Nothing is written before.
  void join_by(const ClusterRecord& record);
  /// Makes this node rejoin, because a peer knows another data directory under this node's id.
  void ask_to_rejoin() { rejoin_ = true; }

  /// Fills in the fields of the handshake message that describe this node's cluster.
  void describe(net::Hello& hello) const;
  /// The id of the cluster that is being joined, or 0.
  [[nodiscard]] std::uint64_t cluster_id() const { return target_.cluster_id; }
  /// The newest cluster record received from the cluster that is being joined.
  [[nodiscard]] const ClusterRecord& candidate() const { return candidate_; }
  /// Returns the record whose nodes may connect: candidate(), or else the pre-quarantine record.
  [[nodiscard]] const ClusterRecord& known_record() const {
    return candidate_.epoch == 0 && former_ ? former_->record : candidate_;
  }
  /// Tells operators what the node is waiting for.
  [[nodiscard]] std::string reason() const;

 private:
  void say_founding(NodeNumber peer);
  /// Begins to join this cluster. From now on this node's frames carry the cluster's id.
  void begin_join(const net::FoundingRecord& founding);
  void begin_return();
  /// Rejoins the peers' cluster, unless this node's quarantined data belong to another cluster.
  void return_by(const net::FoundingRecord& founding);
  /// Connects to the nodes of a cluster record before this node has joined.
  void meet(const ClusterRecord& record);
  void founded(const Result<void>& recorded, const char* how);

  Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  Refusals& refusals_;
  NodeDirectory& directory_;
  PeerLinks& links_;
  Events events_;

  std::unique_ptr<Founding> founding_;  // null once the node has a cluster
  bool founding_under_way_ = false;     // the identity is being written
  std::vector<Member> callers_;
  net::FoundingRecord target_;
  ClusterRecord candidate_;
  bool rejoin_ = false;
  std::optional<FormerLife> former_;
  bool former_is_whole_ = false;  // an older version quarantined intact data by mistake
};

}  // namespace cairn::kv
