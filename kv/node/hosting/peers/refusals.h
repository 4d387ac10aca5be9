// Which peers refuse this node and why, according to each peer's last reply.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kv/cluster/placement/member.h"
#include "net/peer/peer_set.h"

namespace cairn::kv {

class Refusals {
 public:
  using Verdict = net::HelloReply::Verdict;
  struct Refusal {
    NodeNumber by = 0;
    net::PeerRefusal why;
  };

  /// Notes a refusal. Returns true if it is the peer's first, or differs from its last.
  bool heard(NodeNumber peer, const net::PeerRefusal& why);
  /// Forgets the refusal of a peer that has admitted this node, or has gone.
  void end(NodeNumber peer) { by_peer_.erase(peer); }
  void clear() { by_peer_.clear(); }
  /// Drops the refusals of nodes for which `is_known` is false, since nothing else would end them.
  template <class IsKnown>
  void keep(IsKnown is_known) {
    std::erase_if(by_peer_, [&](const auto& refusal) { return !is_known(refusal.first); });
  }

  /// Returns any one refusal, or nullopt if no peer refuses this node.
  [[nodiscard]] std::optional<Refusal> any() const;

 private:
  std::map<NodeNumber, net::PeerRefusal> by_peer_;
};

/// Describes a refusal to an operator. `mine` is the cluster that this node's `directory` belongs
/// to, or 0 for none.
[[nodiscard]] std::string text_of(const Refusals::Refusal& refusal, std::uint64_t mine,
                                  const std::string& directory);

}  // namespace cairn::kv
