// What a client knows of the cluster: the nodes' doors, the connections to them, and who leads
// what. Client thread only.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/client.h"
#include "kv/client/breaker.h"
#include "kv/client/link.h"

namespace cairn::kv::client {

/// A node's native door, as configured or as the nodes told it.
struct Door {
  Door(std::string where, const Breaker& fresh) : address(std::move(where)), breaker(fresh) {}

  std::string address;
  Breaker breaker;
  NodeNumber node = 0;  // 0: nobody has answered there yet
  bool configured = false;
  std::vector<std::shared_ptr<Link>> links;
  unsigned failures = 0;     // dials in a row
  Micros dial_after{0};      // backing off
  Micros avoid_until{0};     // it stalls, or stops, or its disk failed
  double answer_us = 0;      // moving average of the time to an answer; 0: none yet
  std::string last_failure;  // for people
};

class ClientRoutes {
 public:
  /// A connection to dial; null: not now.
  using Dial = std::function<std::shared_ptr<Link>(Door&)>;

  ClientRoutes(const ClientOptions& options, std::vector<std::string> endpoints, Dial dial,
               std::function<std::uint64_t()> random);

  [[nodiscard]] bool mapped() const { return !map_.partitions.empty(); }
  [[nodiscard]] std::uint64_t cluster_id() const { return map_.cluster_id; }
  /// Finds the call's partition in the present map, and returns the scope of new sessions there.
  SessionScope locate(Call& call) const;
  [[nodiscard]] std::uint32_t partitions() const {
    return static_cast<std::uint32_t>(map_.partitions.size());
  }

  /// True: something is new.
  bool learn(ClusterMap map);
  void learn_node(Link& link, NodeNumber node);
  /// `node` says that it does not lead this partition, and who does (or nobody).
  void redirected(std::uint32_t partition, NodeNumber node, NodeNumber leader);
  /// The link's node failed to answer: it is not asked for now, nor thought to lead anything.
  void avoid(Link& link, Micros until);
  /// The link's node has served a call after its silence, so it was only slow.
  void trust_again(Link& link);
  /// Says whether another node than the link's could take calls now. If none can, it dials.
  [[nodiscard]] bool find_alternative(const Link& link, Micros now);

  struct Choice {
    Link* link = nullptr;      // null: none has room now, and those that may help are dialled
    bool turned_away = false;  // A breaker is the reason that there is none.
  };
  /// Chooses a connection with room for the call.
  [[nodiscard]] Choice pick(const Call& call, std::size_t bytes, Micros now);
  /// Lets the breakers count the attempt that the call has begun on this link.
  void count_attempt(Call& call, const Link& link);
  /// Calls that fail together share a lane and its breaker. Each partition is a lane. Two more hold
  /// the calls that need every partition, and the reads that need no leader.
  [[nodiscard]] std::size_t lane(const Call& call) const;
  [[nodiscard]] std::size_t breakers_open() const;
  void took(Link& link, Micros duration);

  [[nodiscard]] Door* door_of(const Link& link);
  [[nodiscard]] std::vector<std::unique_ptr<Door>>& doors() { return doors_; }
  /// Dials a door that has no connection, unless it backs off.
  void want(Door& door, Micros now);

 private:
  /// One search for a connection.
  struct Search {
    std::size_t bytes = 0;
    Micros now{0};
    bool passes_breakers = false;
    bool turned_away = false;
  };

  void adopt(const PartitionMap& next);
  [[nodiscard]] Door* door_of_node(NodeNumber node);
  [[nodiscard]] Door& door_at(const std::string& address);
  [[nodiscard]] Link* link_of(Door& door, Search& search);
  [[nodiscard]] Link* any(Search& search);
  [[nodiscard]] Link* replica(const ClusterMap::Partition& partition, Search& search);

  const ClientOptions& options_;
  const Dial dial_;
  const std::function<std::uint64_t()> random_;  // seeds the breakers
  ClusterMap map_;
  std::vector<std::unique_ptr<Door>> doors_;
  std::vector<std::uint32_t> gained_in_;  // by partition: the epoch in which it last got keys
  std::deque<Breaker> lanes_;             // Calls point into it, so it only grows.
  std::size_t turn_ = 0;
};

}  // namespace cairn::kv::client
