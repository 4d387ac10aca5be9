// Decides which replicas the cluster moves by itself: away from a node that stays down, back to it
// when it has returned, and into an even placement. Pure: the metadata leader proposes the record
// that it returns, and the reconcilers carry that out like any change of members.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kv/cluster/placement/cluster_record.h"

namespace cairn::kv {

struct NodeHealth {
  bool up = true;
  std::chrono::milliseconds for_time{0};  // how long it has been up, or down, without a break
  std::optional<std::chrono::milliseconds> failed_ago{};  // when it last went down
  std::optional<std::uint64_t> room{};                    // free disk bytes for new replicas
  std::optional<std::chrono::milliseconds> stuck_ago{};   // when a move to it last did not advance
};

struct GroupHealth {
  enum class State : std::uint8_t {
    kLeaderless,
    kMoving,   // on its way to the members that the record wants
    kBlocked,  // moving, but a node that is to join it is down or stuck
    kAtRest,
  };
  State state = State::kAtRest;
  std::uint64_t bytes = 0;
  NodeNumber stuck = 0;  // a node that is to join the group and has long not advanced, or 0
};

/// The cluster as one node sees it, with an entry for each node and each group of the record.
struct HealingFacts {
  std::chrono::milliseconds replace_after{0};  // 0: off
  std::map<NodeNumber, NodeHealth> nodes{};
  std::vector<GroupHealth> groups{};
};

/// The healing status of a node that is down, or whose replicas were moved away.
struct Prospect {
  enum class State : std::uint8_t {
    kOff,
    kBlocked,  // Its replicas stay until something else changes.
    kWaiting,
    kMoving,
    kVacated,
    kReturning,
  };
  NodeNumber node = 0;
  State state = State::kOff;
  std::string reason{};  // what healing waits for besides `due_in`, if anything
  std::chrono::milliseconds due_in{0};
};

struct HealingPlan {
  std::vector<Prospect> prospects{};
  std::optional<ClusterRecord> next{};  // the record to propose, which heals one node
  NodeNumber passed_over = 0;           // the stuck node whose moves `next` plans again, or 0
};
[[nodiscard]] HealingPlan plan_healing(const ClusterRecord& now, const HealingFacts& facts);

/// Returns the record that evens out a new cluster's replicas, or that moves idle groups to the
/// nodes of the serving groups. Returns nullopt if neither is needed. A cluster with too many
/// `bytes` of data does not count as new.
[[nodiscard]] std::optional<ClusterRecord> with_even_placement(const ClusterRecord& now,
                                                               std::uint64_t bytes);

}  // namespace cairn::kv
