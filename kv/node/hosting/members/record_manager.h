// Manages this node's copy of the cluster record (members and replica placement). It stores and
// acts on newer versions, and on the metadata group's leader proposes the next version.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "kv/cluster/membership.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/hosting/disk/node_directory.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/members/replica_manager.h"
#include "kv/node/hosting/peers/feature_levels.h"
#include "kv/node/hosting/peers/leader_gossip.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/refusals.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/repair/damage.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

class RecordManager {
 public:
  RecordManager(Lifecycle& life, NodeRuntime& runtime, Membership& membership, Routes& routes,
                Refusals& refusals, NodeDirectory& directory, NodeStorage& storage,
                const ReplicaSet& replicas, PeerLinks& links, Damage& damage, LeaderGossip& gossip,
                ReplicaManager& manager, FeatureLevels& levels)
      : life_(life),
        runtime_(runtime),
        membership_(membership),
        routes_(routes),
        refusals_(refusals),
        directory_(directory),
        storage_(storage),
        replicas_(replicas),
        links_(links),
        damage_(damage),
        gossip_(gossip),
        manager_(manager),
        levels_(levels) {}

  /// Loads the cluster record from the data directory, and finds this node's entry in it.
  void load();
  /// Stores a newer record and only then uses it, so that a restarted node never checks its peers
  /// against an older record.
  void learn(const ClusterRecord& record);
  /// Returns the epoch of the newest cluster record that is stored or being stored.
  [[nodiscard]] std::uint64_t learning() const { return learning_; }

  /// Reads the record from the metadata group's replica, if there is one here.
  void refresh();
  /// The record as refresh() last read it. Its epoch is 0 without a replica.
  [[nodiscard]] const ClusterRecord& applied() const { return applied_; }
  /// Clears applied() if the metadata group's replica has been retired.
  void forget_if_retired() {
    if (replicas_.find(kMetadataGroup) == nullptr) applied_ = {};
  }
  /// Says whether the metadata group's record is the record that this node uses. A leader that was
  /// cut off must not move its group back to an earlier record.
  [[nodiscard]] bool is_current() const;

  /// Says whether this node leads the metadata group, and has no proposal in flight.
  [[nodiscard]] bool may_propose() const { return leading_metadata() != nullptr && !proposing_; }
  /// Proposes `next` as the record after applied(). It fails if another change commits first.
  void propose(const ClusterRecord& next, Callback<std::uint64_t> done);
  /// Has the metadata group's first leader store the founding record.
  void propose_founding(Replica& metadata);
  /// Proposes the automatic changes to the cluster record: addresses, zones, the incarnation of a
  /// new node that has connected, and the completion of a membership change.
  void reconcile();
  /// Refuses a record that needs a higher feature level. Proposes raising the level if that is due.
  [[nodiscard]] std::optional<Error> admit(const ClusterRecord& next);
  /// Returns the zones that members were started with and that `record` does not have yet.
  [[nodiscard]] std::vector<MemberZone> new_zones(const ClusterRecord& record) const;

 private:
  /// Returns the cluster's first record. It is cached, because placing all replicas costs more than
  /// the rest of a small node's start.
  const ClusterRecord& first_record();
  void use(const ClusterRecord& record);
  void record_changed(const ClusterRecord& before);
  [[nodiscard]] Replica* leading_metadata() const;

  Lifecycle& life_;
  NodeRuntime& runtime_;
  Membership& membership_;
  Routes& routes_;
  Refusals& refusals_;
  NodeDirectory& directory_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  PeerLinks& links_;
  Damage& damage_;
  LeaderGossip& gossip_;
  ReplicaManager& manager_;
  FeatureLevels& levels_;

  std::uint64_t learning_ = 0;
  ClusterRecord first_record_;
  ClusterRecord applied_;
  Revision applied_revision_ = 0;
  bool proposing_ = false;
  raft::Term founding_proposed_in_ = 0;
};

}  // namespace cairn::kv
