// Decides when a group moves to a new feature level, and keeps newer commands out of its log until
// then (hazard D1).
//
// Every handshake advertises (offers) the highest level that its sender supports. A leader proposes
// a level once all nodes of the cluster record are connected and support it. A disconnected node
// does not count, since it may come back with an older build. Raising one group is irreversible:
// the other groups follow, and peers that support less are refused.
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
#include "kv/command/requests/codec.h"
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

  [[nodiscard]] FeatureLevel offered() const { return offered_; }
  /// Returns the highest level that a group has reached on this node.
  [[nodiscard]] FeatureLevel reached() const;
  /// Returns the highest level that all members support, which a leader may propose now.
  [[nodiscard]] FeatureLevel agreed() const;
  /// Says whether a member is known to keep the cluster below this level.
  [[nodiscard]] bool is_held_below(FeatureLevel level) {
    return admit_at(level, nullptr).has_value();
  }
  /// Returns the newest form of admin messages that every peer reads.
  [[nodiscard]] WireForm peer_form() const {
    return reached() >= kTaggedAdminLevel ? WireForm::kTagged : WireForm::kPositional;
  }

  /// Says whether requests may use keys of several partitions. While a member is away, a node
  /// without replicas cannot know the level, and leaves the decision to the leaders.
  [[nodiscard]] bool allows_spanning() const;
  /// Says whether any partition may be at kSpanningLevel, even if this node has not seen that.
  [[nodiscard]] bool others_may_span() const;

  /// Says whether a peer supports less than the level reached here, and if so logs a warning.
  [[nodiscard]] bool refuses(const net::Hello& hello);
  /// Records the feature level that a newly connected peer advertises.
  void connected(const net::Hello& hello);

  /// Raises the groups led here to the agreed() level. Runs a few times a second.
  void reconcile(const Replicas& replicas);

  /// Returns an error if the feature level does not allow the command yet. `replica` is its group's
  /// local replica, or null. If the level is due to rise, this proposes that ahead of the command.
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
  /// Returns the level that a node advertises, or nullopt if it is not connected.
  [[nodiscard]] std::optional<std::uint32_t> offer_of(const ClusterNode& node) const;
  /// Returns the level that all initial members advertised at bootstrap, or kFirstLevel once
  /// kFoundingOffersLast has passed.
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
  /// The lowest level that each initial member has advertised.
  std::map<NodeNumber, std::uint32_t> founding_offers_;
  Micros founding_offers_end_{0};
  std::set<std::tuple<raft::GroupId, raft::Term, FeatureLevel>> raising_;  // raises in flight
  std::function<void(Replica&, const Command&)> before_proposal_;
  FeatureLevel logged_ = kFirstLevel;
};

}  // namespace cairn::kv
