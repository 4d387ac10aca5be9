#include "kv/node/peers/feature_levels.h"

#include <algorithm>
#include <string>
#include <utility>

namespace cairn::kv {
namespace {

constexpr std::chrono::seconds kRaiseTimeout{5};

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
      record_(record),
      is_connected_(std::move(is_connected)),
      clock_(clock),
      log_(log) {}

void FeatureLevels::attach(const std::shared_ptr<Engine>& engine) {
  engine_ = engine;
  logged_ = reached();
}

FeatureLevel FeatureLevels::reached() const {
  const auto engine = engine_.lock();
  return engine ? engine->highest_level() : logged_;
}

bool FeatureLevels::refuses(const net::Hello& hello) {
  if (hello.feature_level >= reached()) return false;
  log_.write({LogLine::Level::kWarning,
              "refuses node " + std::to_string(hello.node) + ": it offers feature level " +
                  std::to_string(hello.feature_level) + " and the cluster is at " +
                  std::to_string(reached()) + "; upgrade that node"});
  return true;
}

void FeatureLevels::tend(const Replicas& replicas) {
  if (reached() > logged_) {
    logged_ = reached();
    log_.write(
        {LogLine::Level::kInfo, "feature level " + std::to_string(logged_) + " is in force"});
  }
  const FeatureLevel level = agreed();
  if (level == kFirstLevel) return;
  for (const auto& [group, replica] : replicas)
    if (replica->serves() && is_below(*replica, level) && !raising_.contains(group))
      raise(*replica, level);
}

std::optional<Error> FeatureLevels::admit_at(FeatureLevel needed, Replica* replica) {
  const bool leads = replica != nullptr && replica->leads();
  if (needed > offered_) return upgrade_pending(needed, self_, offered_);
  if (needed > reached()) {
    for (const ClusterNode& node : record_.nodes) {
      const auto offer = offer_of(node);
      // Only the leader refuses for a node that is away: others may not have heard of a raise.
      if (offer ? *offer < needed : leads) return upgrade_pending(needed, node.id, offer);
    }
  }
  // Old commands do more at a newer level, so a new cluster does not stop at the one it needs.
  if (leads && is_below(*replica, needed)) raise(*replica, std::max(needed, agreed()));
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
  return std::max(reached(), static_cast<FeatureLevel>(lowest));
}

bool FeatureLevels::is_below(const Replica& replica, FeatureLevel level) const {
  const auto engine = engine_.lock();
  return engine && engine->level(replica.group()) < level;
}

/// A second raise to the same level changes nothing, and tend() repeats one that was lost.
void FeatureLevels::raise(Replica& leader, FeatureLevel level) {
  Command command;
  command.kind = CommandKind::kRaiseLevel;
  command.level = level;
  raising_.insert(leader.group());
  leader.propose(encode_command(command), clock_.monotonic() + kRaiseTimeout,
                 [this, group = leader.group()](const ProposeResult&) { raising_.erase(group); });
}

}  // namespace cairn::kv
