#include "kv/node/hosting/peers/feature_levels.h"

#include <algorithm>
#include <string>
#include <utility>

#include "kv/command/types/invariant.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::seconds kRaiseTimeout{5};
constexpr std::chrono::seconds kFoundingOffersLast{5};

Error upgrade_pending(FeatureLevel needed, NodeNumber node, std::optional<std::uint32_t> offer) {
  Error error(Errc::kUpgradePending, "this request needs feature level " + std::to_string(needed) +
                                         " on every member, and node " + std::to_string(node));
  if (offer)
    error.detail +=
        " offers " + std::to_string(*offer) + ": upgrade it, or lift its --feature-level";
  else
    error.detail += " is not connected: start it or remove it";
  error.retry_after_ms = 1000;
  return error;
}

}  // namespace

FeatureLevels::FeatureLevels(NodeNumber self, std::uint32_t limit, const ClusterRecord& record,
                             IsConnected is_connected, const net::Clock& clock, NodeLog& log)
    : self_(self),
      offered_(limit == 0 || limit > kNewestLevel ? kNewestLevel
                                                  : static_cast<FeatureLevel>(limit)),
      least_(std::min(offered_, kOldestPeerLevel)),
      record_(record),
      is_connected_(std::move(is_connected)),
      clock_(clock),
      log_(log) {}

void FeatureLevels::attach(const std::shared_ptr<Engine>& engine) {
  engine_ = engine;
  logged_ = reached();
  founding_offers_end_ = clock_.monotonic() + kFoundingOffersLast;
}

void FeatureLevels::connected(const net::Hello& hello) {
  offers_[hello.node] = hello.feature_level;
  if (hello.founding.cluster_id == 0 && engine_.expired())
    founding_offers_.try_emplace(hello.node, hello.feature_level);
  if (const auto first = founding_offers_.find(hello.node); first != founding_offers_.end())
    first->second = std::min<std::uint32_t>(first->second, hello.feature_level);
}

FeatureLevel FeatureLevels::reached() const {
  const auto engine = engine_.lock();
  return engine ? engine->highest_level() : logged_;
}

bool FeatureLevels::refuses(const net::Hello& hello) {
  if (hello.feature_level >= std::max(least_, reached())) return false;
  const std::string step =
      hello.feature_level >= least_
          ? " and the cluster is at " + std::to_string(reached()) + "; upgrade that node"
          : " and this version needs " + std::to_string(least_) +
                "; stop all nodes for the upgrade, or roll to 0.9.0 first, without "
                "--feature-level, and then to 0.10.0";
  log_.write({LogLine::Level::kWarning, "refuses node " + std::to_string(hello.node) +
                                            ": it offers feature level " +
                                            std::to_string(hello.feature_level) + step});
  return true;
}

void FeatureLevels::reconcile(const Replicas& replicas) {
  CAIRN_INVARIANT(reached() >= logged_, "the feature level never falls");
  if (reached() > logged_) {
    logged_ = reached();
    log_.write(
        {LogLine::Level::kInfo, "feature level " + std::to_string(logged_) + " is in force"});
  }
  is_upgraded_ = due() >= least_;
  for (const auto& [group, replica] : replicas)
    if (replica->serves()) raise(*replica);
}

/// Proposes a due level raise ahead of the command, even for a new cluster's first write, because
/// existing commands do more at a newer level.
bool FeatureLevels::prepare(Replica& leader, const Command& command) {
  if (is_below(leader, offered_)) {
    if (due() < least_) return false;
    raise(leader);
  }
  if (before_proposal_) before_proposal_(leader, command);
  return true;
}

Error FeatureLevels::lacks_majority() {
  Error error(Errc::kUpgradePending,
              "the data are of an older feature level: start a majority of the members with this "
              "version");
  error.retry_after_ms = 1000;
  return error;
}

std::optional<Error> FeatureLevels::admit_at(FeatureLevel needed, bool leads) const {
  if (needed > offered_) return upgrade_pending(needed, self_, offered_);
  if (needed <= founders_level()) return std::nullopt;
  if (needed > reached()) {
    for (const ClusterNode& node : record_.nodes) {
      const auto offer = offer_of(node);
      // Only the leader refuses because of a disconnected node: followers may have missed a raise.
      if (offer ? *offer < needed : leads) return upgrade_pending(needed, node.id, offer);
    }
  }
  return std::nullopt;
}

std::optional<std::uint32_t> FeatureLevels::offer_of(const ClusterNode& node) const {
  if (node.id == self_) return offered_;
  const auto offer = offers_.find(node.id);
  if (offer == offers_.end() || !is_connected_(node)) return std::nullopt;
  return offer->second;
}

FeatureLevel FeatureLevels::agreed() const {
  std::uint32_t lowest = offered_;
  for (const ClusterNode& node : record_.nodes)
    lowest = std::min(lowest, offer_of(node).value_or(kFirstLevel));
  return std::max({reached(), founders_level(), static_cast<FeatureLevel>(lowest)});
}

/// Every connected peer offers `least_`. A group's own majority would not do: it may be one node.
FeatureLevel FeatureLevels::due() const {
  const FeatureLevel level = agreed();
  if (level >= least_) return level;
  int lead = 0;
  for (const ClusterNode& node : record_.nodes)
    if (node.incarnation != 0 && !node.learner) lead += offer_of(node) ? 1 : -1;
  return is_upgraded_ || lead > 0 ? least_ : level;
}

FeatureLevel FeatureLevels::founders_level() const {
  if (founding_offers_.empty() || clock_.monotonic() >= founding_offers_end_) return kFirstLevel;
  std::uint32_t lowest = offered_;
  for (const ClusterNode& node : record_.nodes) {
    if (node.id == self_) continue;
    const auto offer = founding_offers_.find(node.id);
    if (offer == founding_offers_.end()) return kFirstLevel;
    lowest = std::min(lowest, offer->second);
  }
  return static_cast<FeatureLevel>(lowest);
}

bool FeatureLevels::is_below(const Replica& replica, FeatureLevel level) const {
  const auto engine = engine_.lock();
  return engine && engine->level(replica.group()) < level;
}

/// Ignores the result: reconcile() retries a lost raise, and a duplicate raise changes nothing.
void FeatureLevels::raise(Replica& leader) {
  const FeatureLevel level = due();
  const std::tuple proposal{leader.group(), leader.core().term(), level};
  if (level < least_ || !is_below(leader, level) || !raising_.insert(proposal).second) return;
  CAIRN_INVARIANT(level <= offered_, "a node proposes no feature level above its own");
  Command command;
  command.kind = CommandKind::kRaiseLevel;
  command.level = level;
  leader.propose(encode_command(command), clock_.monotonic() + kRaiseTimeout,
                 [this, proposal](const ProposeResult&) { raising_.erase(proposal); });
}

}  // namespace cairn::kv
