// Logs the changes that matter to operators: one line when a peer is gone or back, when a majority
// is lost or found, when leaders move, or when a clock is off. It compares the present state with
// what it last logged, so nothing is logged twice, and a state that flaps is logged seldom.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cairn/kv/options.h"
#include "cairn/kv/status.h"
#include "kv/cluster/placement/member.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/node/hosting/runtime/debouncer.h"
#include "raft/types.h"

namespace cairn::kv {

/// A sample of a node's peers, leaders and clock.
struct HealthFacts {
  struct Peer {
    NodeNumber node = 0;
    std::string address;
    bool up = false;
    std::string trouble;  // why the peer is not up
  };
  std::vector<Peer> peers;
  std::vector<raft::GroupId> leads;       // groups led here, sorted
  std::vector<raft::GroupId> leaderless;  // groups with a replica here that know no leader, sorted
  std::chrono::milliseconds clock_offset{0};
  bool founded = true;  // this node belongs to a cluster
};

/// Formats groups like "partitions 0-3, 7 and the metadata group". Long lists are cut short.
[[nodiscard]] std::string group_list(const std::vector<raft::GroupId>& groups,
                                     const PartitionMap& map);
/// Names the peers that are not connected: "node 3 (db3:9001): connection refused, node 4 ...".
[[nodiscard]] std::string unreached_text(const std::vector<PeerStatus>& peers);
/// Formats a time span like "3.0 s", "2 min" or "5 h".
[[nodiscard]] std::string span_text(std::chrono::microseconds span);

class HealthLog {
 public:
  using Micros = std::chrono::microseconds;

  HealthLog(const PartitionMap& map, std::function<void(LogLine)> write);

  /// Logs what has changed. Call this a few times a second.
  void look(const HealthFacts& facts, Micros now);

 private:
  enum class Link { kUnknown, kUp, kDown };
  struct Peer {
    Micros met{0};  // when the peer was first seen
    Debouncer<Link> link;
  };
  void look_at_peers(const HealthFacts& facts, Micros now);
  void look_at_leaders(const HealthFacts& facts, Micros now);
  void look_at_clock(std::chrono::milliseconds offset, Micros now);
  void say(LogLine::Level level, const char* event, std::string text) const;

  const PartitionMap& map_;
  const std::function<void(LogLine)> write_;
  std::map<NodeNumber, Peer> peers_;
  Debouncer<std::vector<raft::GroupId>> leaderless_;
  Debouncer<std::vector<raft::GroupId>> leads_;
  Debouncer<bool> clock_off_;
};

}  // namespace cairn::kv
