// Decides when a group moves to a new feature level, and keeps newer commands out of its log until
// then (hazard D1).
//
// Every hello offers a level. A leader proposes a level once all nodes of the cluster record are
// connected and offer it. A node that is away does not count as agreeing, since it may come back
// with an older build. Once one group has risen there is no way back: the other groups follow, and
// peers that offer less are refused.
//
// The founders of a cluster all meet, and then connect again. Their first offers still count for a
// few seconds, so that a leader begins at the right level even if a founder has not reconnected.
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
#include "kv/command/command.h"
#include "kv/engine/engine.h"
#include "kv/node/runtime/node_log.h"
#include "kv/replica/replica.h"
#include "kv/requests/codec.h"
#include "net/clock.h"
#include "net/wire.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class FeatureLevels {
 public:
  /// Says whether the very directory that the record names for a peer is connected.
  using IsConnected = std::function<bool(const ClusterNode&)>;

  /// `limit` is Options::feature_level. `record` always holds the newest cluster record.
  FeatureLevels(NodeNumber self, std::uint32_t limit, const ClusterRecord& record,
                IsConnected is_connected, const net::Clock& clock, NodeLog& log);

  /// Takes the levels that are in force from this engine.
  void attach(const std::shared_ptr<Engine>& engine);

  [[nodiscard]] FeatureLevel offered() const { return offered_; }
  /// Returns the highest level that a group has reached on this node.
  [[nodiscard]] FeatureLevel reached() const;
  /// Returns the highest level that all members know, which a leader may propose now.
  [[nodiscard]] FeatureLevel agreed() const;
  /// Returns the newest form of admin messages that every peer reads.
  [[nodiscard]] WireForm peer_form() const {
    return reached() >= kTaggedAdminLevel ? WireForm::kTagged : WireForm::kPositional;
  }

  /// Says whether requests may use keys of several partitions. While a member is away, a node
  /// without replicas cannot know the level, and leaves the decision to the leaders.
  [[nodiscard]] bool allows_spanning() const;
  /// Says whether partitions may be at level 5, although this node may not have heard of it.
  [[nodiscard]] bool others_may_span() const;

  /// Says whether a peer is too old for the data here, and logs that.
  [[nodiscard]] bool refuses(const net::Hello& hello);
  /// Notes the offer of a peer that has just connected.
  void connected(const net::Hello& hello);

  /// Raises the groups that this node leads, where that is due. Runs a few times a second.
  void reconcile(const Replicas& replicas);

  /// Returns why a command must not be proposed or forwarded now. `replica` is its group's replica
  /// on this node, or null. If a raise is due, it is proposed here, ahead of the command.
  [[nodiscard]] std::optional<Error> admit(const Command& command, Replica* replica) {
    if (replica != nullptr && replica->leads()) prepare(*replica, command);
    const FeatureLevel needed = level_of(command);
    if (needed == kFirstLevel) return std::nullopt;
    return admit_at(needed, replica);
  }
  /// Registers a hook that runs whenever admit() is called at a leader, as it is for every client's
  /// command.
  void before_proposal(std::function<void(Replica&, const Command&)> hook) {
    before_proposal_ = std::move(hook);
  }

 private:
  /// Proposes what must be in the log ahead of the command.
  void prepare(Replica& leader, const Command& command);
  [[nodiscard]] std::optional<Error> admit_at(FeatureLevel needed, Replica* replica);
  /// Returns nullopt for a peer that is not connected.
  [[nodiscard]] std::optional<std::uint32_t> offer_of(const ClusterNode& node) const;
  /// Returns the level that all founders offered when they met, or the first level once those
  /// offers have expired.
  [[nodiscard]] FeatureLevel founders_level() const;
  [[nodiscard]] bool is_below(const Replica& replica, FeatureLevel level) const;
  /// Proposes the level, unless the group has it or a proposal of it is in flight.
  void raise(Replica& leader, FeatureLevel level);

  const NodeNumber self_;
  const FeatureLevel offered_;
  const ClusterRecord& record_;
  const IsConnected is_connected_;
  const net::Clock& clock_;
  NodeLog& log_;
  std::weak_ptr<const Engine> engine_;
  std::map<NodeNumber, std::uint32_t> offers_;
  std::map<NodeNumber, std::uint32_t> founding_offers_;  // each founder's lowest offer
  Micros founding_offers_end_{0};
  std::set<std::tuple<raft::GroupId, raft::Term, FeatureLevel>> raising_;  // in flight
  std::function<void(Replica&, const Command&)> before_proposal_;
  FeatureLevel logged_ = kFirstLevel;
};

}  // namespace cairn::kv
