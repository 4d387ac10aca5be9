#include "kv/node/hosting/peers/refusals.h"

#include "kv/cluster/placement/cluster_record.h"

namespace cairn::kv {

bool Refusals::heard(NodeNumber peer, const net::PeerRefusal& why) {
  const auto [known, first] = by_peer_.try_emplace(peer, why);
  const bool news = first || known->second != why;
  known->second = why;
  return news;
}

std::optional<Refusals::Refusal> Refusals::any() const {
  if (by_peer_.empty()) return std::nullopt;
  return Refusal{by_peer_.begin()->first, by_peer_.begin()->second};
}

std::string text_of(const Refusals::Refusal& refusal, std::uint64_t mine,
                    const std::string& directory) {
  using Why = Refusals::Verdict;
  const std::string who = "node " + std::to_string(refusal.by);
  switch (refusal.why.verdict) {
    case Why::kWiped:
      return who +
             " refuses this node: its directory is not the one that this id had; it was "
             "lost, copied or rolled back";
    case Why::kForeignCluster:
      return who + " belongs to cluster " + cluster_text(refusal.why.cluster_id) +
             ", and the directory " + directory + " here to cluster " + cluster_text(mine) +
             ": one of the two was started with the wrong directory";
    case Why::kUnknownNode:
      return who +
             " refuses this node: its id is not a member there; it was removed, or never "
             "added";
    case Why::kProtocol:
      return who +
             " refuses this node: they speak no common protocol version or feature level; upgrade "
             "the older one";
    case Why::kAccepted:
    case Why::kBusy:
      break;
  }
  return who + " is busy";
}

}  // namespace cairn::kv
