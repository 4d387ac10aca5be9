// Decides when a group moves to a new feature level, and keeps newer commands out of its log until
// then (hazard D1).
//
// Every handshake advertises (offers) the highest level that its sender supports, and a peer that
// offers less than kOldestPeerLevel is refused. A group below that level serves only eventual reads
// until it is raised, which takes a majority of the members. So one node that is started beside
// older peers changes nothing that their version could not read.
//
// A leader proposes a higher level once all nodes of the cluster record are connected and support
// it. A disconnected node does not count, since it may come back with an older build. Raising one
// group is irreversible: the other groups follow, and peers that support less are refused.
//
// The initial members all connect to bootstrap, and then reconnect. The levels that they first
// advertised count for a few seconds, so a leader starts at the right level even if one is late.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/command/codec/command.h"
#include "kv/engine/engine.h"
#include "kv/node/hosting/runtime/node_log.h"
#include "kv/node/replica/member/replica.h"
#include "net/clock.h"
#include "net/wire/wire.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class FeatureLevels {
 public:
  /// Says whether a peer is connected with the incarnation that the cluster record has for it.
  using IsConnected = std::function<bool(const ClusterNode&)>;

  /// `limit` is Options::feature_level. `record` always holds the newest cluster record.
  FeatureLevels(NodeNumber self, std::uint32_t limit, const ClusterRecord& record,
                IsConnected is_connected, const net::Clock& clock, NodeLog& log);

  /// Sets the engine from which the groups' current feature levels are read.
  void attach(const std::shared_ptr<Engine>& engine);
  /// Notes that the directory's identity names kOldestPeerLevel or a higher level.
  void recall_upgrade() { is_upgraded_ = true; }

  [[nodiscard]] FeatureLevel offered() const { return offered_; }
  /// Returns the highest level that a group has reached on this node.
  [[nodiscard]] FeatureLevel reached() const;
  /// Returns the highest level that all members are known to support.
  [[nodiscard]] FeatureLevel agreed() const;
  /// Says whether the group's level is still too low for it to serve.
  [[nodiscard]] bool awaits_raise(const Replica& replica) const {
    return is_below(replica, least_);
  }

  /// Says whether a peer supports too little for this cluster, and if so logs a warning.
  [[nodiscard]] bool refuses(const net::Hello& hello);
  /// Records the feature level that a newly connected peer advertises.
  void connected(const net::Hello& hello);

  /// Raises the groups led here to the level that is due. Runs a few times a second.
  void reconcile(const Replicas& replicas);
  /// Proposes the level that is due, unless the group has it or a proposal of it is in flight.
  void raise(Replica& leader);

  /// Returns an error if the feature level does not allow the command yet. `replica` is its group's
  /// local replica, or null. If the level is due to rise, this proposes that ahead of the command.
  [[nodiscard]] std::optional<Error> admit(const Command& command, Replica* replica) {
    const bool leads = replica != nullptr && replica->leads();
    if (leads && !prepare(*replica, command)) return lacks_majority();
    const FeatureLevel needed = level_of(command);
    return needed <= least_ ? std::nullopt : admit_at(needed, leads);
  }
  /// Registers a hook that runs whenever admit() is called at a leader, as it is for every client's
  /// command.
  void before_proposal(std::function<void(Replica&, const Command&)> hook) {
    before_proposal_ = std::move(hook);
  }

 private:
  /// Proposes what must be in the log ahead of the command. Returns false if the group can neither
  /// serve nor be raised.
  [[nodiscard]] bool prepare(Replica& leader, const Command& command);
  [[nodiscard]] static Error lacks_majority();
  [[nodiscard]] std::optional<Error> admit_at(FeatureLevel needed, bool leads) const;
  /// Returns the level that a leader may propose now.
  [[nodiscard]] FeatureLevel due() const;
  /// Returns the level that a node advertises, or nullopt if it is not connected.
  [[nodiscard]] std::optional<std::uint32_t> offer_of(const ClusterNode& node) const;
  /// Returns the level that all initial members advertised at bootstrap, or kFirstLevel once
  /// kFoundingOffersLast has passed.
  [[nodiscard]] FeatureLevel founders_level() const;
  [[nodiscard]] bool is_below(const Replica& replica, FeatureLevel level) const;

  const NodeNumber self_;
  const FeatureLevel offered_;
  /// This is kOldestPeerLevel, unless the simulator offers less to write the logs of older levels.
  const FeatureLevel least_;
  const ClusterRecord& record_;
  const IsConnected is_connected_;
  const net::Clock& clock_;
  NodeLog& log_;
  std::weak_ptr<const Engine> engine_;
  std::map<NodeNumber, std::uint32_t> offers_;
  /// The lowest level that each initial member has advertised.
  std::map<NodeNumber, std::uint32_t> founding_offers_;
  Micros founding_offers_end_{0};
  std::set<std::tuple<raft::GroupId, raft::Term, FeatureLevel>> raising_;  // raises in flight
  std::function<void(Replica&, const Command&)> before_proposal_;
  FeatureLevel logged_ = kFirstLevel;
  bool is_upgraded_ = false;  // A majority of the members is known to have offered `least_`.
};

}  // namespace cairn::kv
