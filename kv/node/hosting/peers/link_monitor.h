// Monitors the traffic from each peer, and combines it with the peers' reports to find broken
// links. The receiving end detects each fault:
//
//   silent               Nothing arrives on the control channel.
//   loses large packets  Gossip arrives, but not the padded pings on the bulk channel.
//   thin                 The stamps of its gossip fall behind, a ping confirms that this is no
//                        wrong clock, and most other peers deliver as many bytes far sooner. So
//                        links that are all thin, or merely full, have no fault.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "kv/cluster/membership.h"
#include "kv/command/codec/plain_form.h"
#include "kv/node/hosting/peers/link_graph.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/roles.h"

namespace cairn::kv {

/// The body of a RequestKind::kPing that tests a link. An older version ignores it.
struct LinkProbe {
  static constexpr std::uint32_t kReplyBytesMax = 2u << 20;

  std::uint32_t reply_bytes = 0;
  std::string padding{};
  friend void plain_fields(auto& f, OfType<LinkProbe> auto& x) { f(x.reply_bytes, x.padding); }
};

class LinkMonitor {
 public:
  LinkMonitor(NodeRuntime& runtime, const Membership& membership, PeerLinks& links,
              PeerCalls& calls)
      : runtime_(runtime), membership_(membership), links_(links), calls_(calls) {}

  /// Runs a few times a second.
  void tick();
  void message_arrived(NodeNumber from, net::Channel channel);
  /// Notes that another net::kProgressBytes have arrived.
  void bytes_arrived(NodeNumber from, net::Channel channel);
  void probe_arrived(NodeNumber from);
  void heard(NodeNumber from, const net::Gossip& word);

  [[nodiscard]] const LinkGraph& graph() const { return graph_; }
  /// Returns the faults of the links to and from this node, for its gossip.
  [[nodiscard]] const LinkGraph::Report& report() const { return report_; }
  /// Says whether many bytes have lately come from the peer on the control channel.
  [[nodiscard]] bool is_busy(NodeNumber peer) const;
  [[nodiscard]] bool reports_links(NodeNumber peer) const;

 private:
  static constexpr Micros kSilentAfter = std::chrono::milliseconds{1'600};

  struct Peer {
    Micros silent_for = kSilentAfter;
    Micros without_gossip = kSilentAfter;
    Micros without_large = Micros{0};  // time since a large packet; grows only while gossip arrives
    Micros behind{0};  // how far the peer's gossip timestamps lag behind this node's clock
    std::uint64_t stamp_ms = 0;
    std::uint64_t bytes = 0;  // received since the last ping was sent
    Micros busy_until{0};
    bool pinged = false;
    bool is_thin = false;
    Micros next_probe{0}, next_comparison{0};
    LinkFault logged = LinkFault::kNone;
    std::optional<LinkGraph::Report> report{};  // An older version sends none.
  };

  [[nodiscard]] Peer* find(NodeNumber node);
  [[nodiscard]] static LinkFault fault_of(const Peer& peer);
  void watch(NodeNumber node, Peer& peer, Micros elapsed);
  void confirm_lag(NodeNumber node, Peer& peer);
  /// Marks the link from `slow` as kThin (low bandwidth) if a majority has much faster links.
  void compare_with_others(NodeNumber slow, std::uint64_t bytes_per_second);

  NodeRuntime& runtime_;
  const Membership& membership_;
  PeerLinks& links_;
  PeerCalls& calls_;

  std::map<NodeNumber, Peer> peers_;
  Micros ticked_at_{0};
  Micros now_{0};  // a clock that stops while this node is paused, so that no link is blamed
  LinkGraph::Report report_;
  LinkGraph graph_;
};

}  // namespace cairn::kv
