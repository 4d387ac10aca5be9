// Measures the round-trip time to each peer, with one ping a second. The pings alternate between
// the control and bulk channels, so that a queue on either is not mistaken for network latency.
#pragma once

#include <map>
#include <vector>

#include "cairn/kv/status.h"
#include "kv/cluster/membership.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/round_trip_filter.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/time/durations.h"

namespace cairn::kv {

class RoundTrips {
 public:
  RoundTrips(NodeRuntime& runtime, const Membership& membership, PeerLinks& links, PeerCalls& peers)
      : runtime_(runtime), membership_(membership), links_(links), calls_(peers) {}

  void tick();

  /// Returns the time in which a majority of the cluster's voting nodes answers this node.
  [[nodiscard]] Micros to_quorum() const { return to_quorum_; }
  [[nodiscard]] Micros to_farthest() const { return to_farthest_; }
  /// Returns how long the peer's answers take on the control channel now, with all queues.
  [[nodiscard]] Micros answer_delay(NodeNumber node) const;
  /// Warns of a round trip that is too long for the timeouts, and names timeouts that fit.
  void add_warnings(std::vector<NodeWarning>& warnings) const;
  void add_metrics(Samples& out) const;

 private:
  struct Peer {
    RoundTripFilter filter;
    Durations pings;
    Micros pinged_at{0}, next_ping{0};
    Micros last_delay{0};  // of the last ping on the control channel, even if it was lost
    bool under_way = false;
    bool on_bulk = true;  // the channel of the last ping
  };
  void ping(NodeNumber node, Peer& peer);
  void answered(NodeNumber node, std::optional<Micros> took);
  void sum_up();

  NodeRuntime& runtime_;
  const Membership& membership_;
  PeerLinks& links_;
  PeerCalls& calls_;

  std::map<NodeNumber, Peer> peers_;
  Micros to_quorum_{0}, to_farthest_{0};
};

}  // namespace cairn::kv
