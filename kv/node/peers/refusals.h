// Which peers refuse this node, and why, by the last word of each.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "kv/cluster/placement/member.h"
#include "net/peer_set.h"

namespace cairn::kv {

class Refusals {
 public:
  using Verdict = net::HelloReply::Verdict;
  struct Refusal {
    NodeNumber by = 0;
    net::PeerRefusal why;
  };

  /// True: this peer had said something else before, or nothing.
  bool heard(NodeNumber peer, const net::PeerRefusal& why);
  /// The peer talks to this node, or has gone.
  void end(NodeNumber peer) { by_peer_.erase(peer); }
  void clear() { by_peer_.clear(); }
  /// Ends those of nodes that `is_known` denies: they would never be taken back.
  template <class IsKnown>
  void keep(IsKnown is_known) {
    std::erase_if(by_peer_, [&](const auto& refusal) { return !is_known(refusal.first); });
  }

  /// Of one of them; nullopt: nobody refuses this node.
  [[nodiscard]] std::optional<Refusal> any() const;

 private:
  std::map<NodeNumber, net::PeerRefusal> by_peer_;
};

/// For people. `mine`: the cluster that this node's `directory` belongs to; 0: none.
[[nodiscard]] std::string text_of(const Refusals::Refusal& refusal, std::uint64_t mine,
                                  const std::string& directory);

}  // namespace cairn::kv
