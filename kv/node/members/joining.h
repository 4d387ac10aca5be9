// Brings a node into a cluster. The node founds a cluster with its peers, is added by an operator,
// or comes back after its directory was lost or set aside.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kv/cluster/identity/founding.h"
#include "kv/cluster/identity/quarantine.h"
#include "kv/cluster/membership.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/disk/node_directory.h"
#include "kv/node/peers/peer_links.h"
#include "kv/node/peers/refusals.h"
#include "kv/node/runtime/node_runtime.h"
#include "kv/replica/lifecycle.h"

namespace cairn::kv {

class Joining {
 public:
  /// What the node does once its directory belongs to a cluster.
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

  /// Reads what the directory remembers of its former life: its membership before its data were set
  /// aside.
  [[nodiscard]] Result<void> recall_former_life();
  /// Says whether the node had a former life. Such a node never founds a cluster.
  [[nodiscard]] bool returns() const { return former_.has_value(); }
  /// Adds the peers that the options and the former life name.
  void add_peers();
  void start();
  /// Founds or joins, if enough has been heard for that.
  void try_founding();
  /// Tells all peers which founders this node sees.
  void announce();

  void on_up(const net::Hello& hello);
  void on_down(NodeNumber peer) {
    if (founding_) founding_->lost(peer);
  }
  /// Handles a peer's founding message. If it has news, this replies, so that the sender knows that
  /// it was heard.
  void heard(NodeNumber from, const net::FoundingWord& word);
  /// Joins if the record names this very directory. Nothing is written until a record does.
  void join_by(const ClusterRecord& record);
  /// Notes that a peer knows another directory under this node's id.
  void ask_to_rejoin() { rejoin_ = true; }

  /// Fills in what a hello says about this node's cluster.
  void describe(net::Hello& hello) const;
  /// The id of the cluster that is being joined, or 0.
  [[nodiscard]] std::uint64_t cluster_id() const { return target_.cluster_id; }
  /// The newest record heard from that cluster.
  [[nodiscard]] const ClusterRecord& candidate() const { return candidate_; }
  /// Returns the record whose nodes may connect: the candidate, or until then the former life's.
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
  /// Accepts the peers' founding record, unless the former life belonged to another cluster.
  void return_by(const net::FoundingRecord& founding);
  /// Connects to the nodes of a record in which this node has no place yet.
  void meet(const ClusterRecord& record);
  void founded(const Result<void>& recorded);

  Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  Refusals& refusals_;
  NodeDirectory& directory_;
  PeerLinks& links_;
  Events events_;

  std::unique_ptr<Founding> founding_;  // null once the node has a cluster
  bool founding_under_way_ = false;     // the identity is being written
  net::FoundingRecord target_;
  ClusterRecord candidate_;
  bool rejoin_ = false;
  std::optional<FormerLife> former_;
  bool former_is_whole_ = false;  // an older version has taken its data for damaged
};

}  // namespace cairn::kv
