// Tracks which links between running nodes are broken, from the nodes' reports. A node that no
// other node hears is down, and its links are ignored. This class does no I/O.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kv/cluster/placement/member.h"
#include "net/wire/wire.h"

namespace cairn::kv {

/// The ways in which a link can be broken. Gossip carries these numbers.
enum class LinkFault : std::uint8_t { kNone, kSilent, kThin, kLosesLargePackets };

class LinkGraph {
 public:
  using Time = std::chrono::microseconds;
  using Report = std::vector<net::Gossip::BrokenLink>;
  /// Reports of one event arrive at different times, so a link is only suspect at first.
  enum class Certainty : std::uint8_t { kSuspect, kConfirmed };

  /// `reports` are those of this node and of the peers that it hears. A fault is confirmed once it
  /// has been reported for `confirmed_after`.
  void update(const std::map<NodeNumber, Report>& reports, const std::set<NodeNumber>& nodes,
              Time now, Time confirmed_after);

  [[nodiscard]] bool is_running(NodeNumber node) const { return running_.contains(node); }
  /// Says whether either direction is broken.
  [[nodiscard]] bool is_broken(NodeNumber one, NodeNumber other,
                               Certainty least = Certainty::kConfirmed) const;
  [[nodiscard]] std::size_t broken_links(NodeNumber node,
                                         Certainty least = Certainty::kConfirmed) const;
  [[nodiscard]] bool reaches_majority(NodeNumber node, const std::vector<raft::NodeId>& voters,
                                      Certainty least) const;
  /// Returns the voters to leave out so that the rest of `able` all reach each other. At least
  /// `needed` voters remain.
  [[nodiscard]] std::vector<raft::NodeId> partly_linked(std::vector<raft::NodeId> able,
                                                        raft::NodeId leader,
                                                        std::size_t needed) const;
  /// Describes each confirmed fault to an operator.
  [[nodiscard]] std::vector<std::string> descriptions() const;

 private:
  struct Fault {
    LinkFault kind = LinkFault::kNone;
    Time since{0};
    Certainty certainty = Certainty::kSuspect;
  };

  std::set<NodeNumber> running_;
  std::map<std::pair<NodeNumber, NodeNumber>, Fault> faults_;  // by sender and receiver
};

[[nodiscard]] std::string describe_link(NodeNumber from, NodeNumber to, LinkFault fault);

}  // namespace cairn::kv
