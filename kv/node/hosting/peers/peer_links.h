// The connections to other nodes, and what those nodes have said about themselves. On a node
// without a network every peer is down and nothing is sent.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/status.h"
#include "kv/cluster/membership.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/hosting/peers/disk_load.h"
#include "kv/node/hosting/peers/fitness.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "net/peer/peer_set.h"
#include "net/wire/wire.h"

namespace cairn::kv {

struct PeerFacts {
  std::string address, http, client, etcd, zone;
  bool refused = false;           // this node refuses the peer's data directory
  std::uint64_t incarnation = 0;  // identifies the data directory that connected last
  bool founded = false;           // the peer already belonged to a cluster at its handshake
  bool too_old = false;           // the peer last advertised a feature level below the cluster's
  bool unready = false;           // The peer tells load balancers to send it no requests.
  bool link_broken = false;       // LinkGraph has confirmed a fault on the link
  Fitness fitness{};
  /// When the peer last sent anything. It is empty for a joining node, which sends no messages.
  std::optional<Micros> heard_at{};
  Micros round_trip{0};  // 0: not known
  LoadReport load{};
  std::optional<LoadReport> load_told{};  // this node's load, as last sent to the peer
  std::uint64_t nonce = 0;                // identifies the peer's process that connected last
  net::LogPosition durable{};             // the furthest position that the peer has reported
  std::uint64_t foreign_cluster = 0;      // the cluster id in the peer's last refusal, if foreign
};

class PeerLinks {
 public:
  PeerLinks(NodeRuntime& runtime, const Membership& membership)
      : runtime_(runtime), membership_(membership) {}

  /// Prepares the connections, so that peers can be added before start(). `durable` supplies the
  /// log's durable position, which is sent along with Raft messages.
  void open(net::PeerEvents& events, std::function<net::LogPosition()> durable);
  /// Begins to listen and to dial.
  [[nodiscard]] Result<void> start();
  void stop() {
    if (set_) set_->stop();
  }
  void release() { set_.reset(); }
  [[nodiscard]] bool networked() const { return set_ != nullptr; }

  void set_cluster_id(std::uint64_t cluster_id) { set_->set_cluster_id(cluster_id); }
  void add(NodeNumber node, const std::string& address);
  /// Closes all connections, so that hellos are exchanged again.
  void reset_all();
  /// Connects to the nodes of the cluster record, and marks all others as departed.
  void follow_record();
  /// Disconnects the removed nodes whose grace period is over. Returns all removed nodes, including
  /// those just disconnected.
  std::vector<NodeNumber> drop_departed();

  /// Records that the sender has dialled this node, at the address in the sender's record.
  void dialled_by(const net::Hello& hello);
  /// Returns this node's last address in the cluster record that is known to lead to it.
  [[nodiscard]] const std::string& reached_at() const { return reached_at_; }
  void connected(NodeNumber peer, const net::Hello& hello);
  void heard(NodeNumber peer, const net::Gossip& word);
  void heard(NodeNumber peer, LoadReport load);
  void heard(NodeNumber peer, const net::LogPosition& durable);
  void set_load_told(NodeNumber peer, std::optional<LoadReport> load);
  /// Records that a message from the peer has just arrived.
  void heard(NodeNumber peer);
  /// Returns true if a known peer is refused now and was not before.
  bool set_refused(NodeNumber peer, bool refused);
  /// Notes whether a known peer is refused for its feature level.
  void set_too_old(NodeNumber peer, bool too_old);
  void set_foreign_cluster(NodeNumber peer, std::uint64_t cluster_id);
  void set_round_trip(NodeNumber peer, Micros round_trip);
  void set_link_broken(NodeNumber peer, bool broken) { facts_.at(peer).link_broken = broken; }

  [[nodiscard]] const std::map<NodeNumber, PeerFacts>& all() const { return facts_; }
  [[nodiscard]] bool up(NodeNumber peer) const {
    return set_ && set_->up(peer, net::Channel::kControl);
  }
  [[nodiscard]] bool any_up() const;
  [[nodiscard]] bool reaches(NodeNumber node) const { return node == runtime_.self() || up(node); }
  /// Says whether the node is connected and has sent something recently. A frozen process and a
  /// link that drops all packets leave their connections open.
  [[nodiscard]] bool answers(NodeNumber node) const;
  /// Says whether a responsive peer reports that it is stalled (StallMonitor).
  [[nodiscard]] bool is_stalled(NodeNumber peer) const {
    return fitness(peer).handicap == Fitness::Handicap::kStalled && answers(peer);
  }
  [[nodiscard]] bool serves_etcd(NodeNumber peer) const;
  [[nodiscard]] Fitness fitness(NodeNumber peer) const;
  [[nodiscard]] LinkFacts link_to(NodeNumber peer) const;
  /// Says whether the node is connected with the incarnation that the cluster record has for it.
  [[nodiscard]] bool is_connected(const ClusterNode& node) const;
  [[nodiscard]] std::vector<PeerStatus> statuses() const;
  [[nodiscard]] net::PeerMetrics metrics() const {
    return set_ ? set_->metrics() : net::PeerMetrics{};
  }

  /// Returns false if the message surely was not sent.
  bool send(NodeNumber to, net::Channel channel, const net::PeerMessage& message) {
    return set_ && set_->send(to, channel, message);
  }
  void send_to_all(const net::PeerMessage& message);
  /// Queues the message until flush().
  void send_raft(raft::GroupId group, raft::Message&& message);
  void flush() {
    if (set_) set_->flush(durable_());
  }
  bool send_bulk(raft::NodeId member, const net::PeerMessage& message);
  [[nodiscard]] bool bulk_has_room(raft::NodeId member) const;

 private:
  void note_own_address();

  NodeRuntime& runtime_;
  const Membership& membership_;

  std::map<NodeNumber, PeerFacts> facts_;
  std::map<NodeNumber, Micros> departed_;  // when each grace period ends
  std::function<net::LogPosition()> durable_;
  std::unique_ptr<net::PeerSet> set_;
  std::string reached_at_;
  std::uint64_t dialled_epoch_ = 0;  // of the newest record by which a peer has dialled this node
};

}  // namespace cairn::kv
