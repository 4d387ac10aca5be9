// Stories in which the number of partitions changes.
#pragma once

#include <string>

#include "kv/cluster/placement/resharding.h"
#include "kv/engine/core/ownership.h"
#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {

class ReshardStory : public MemberStory {
 public:
  /// The cluster is up and at this feature level afterwards.
  explicit ReshardStory(std::uint64_t seed, std::uint32_t partitions = 1, std::size_t nodes = 3,
                        const std::function<void(Options&)>& adjust = {},
                        FeatureLevel level = kNewestLevel)
      : MemberStory(Story::options(seed, nodes, [partitions, adjust](Options& options) {
          options.partitions = partitions;
          if (adjust) adjust(options);
        })) {
    for (NodeId id = 1; id <= nodes; ++id) world.offer_level(id, level);
    EXPECT_TRUE(up() && at_level(level));
  }

  /// Returns once the cluster has recorded the request.
  bool request_partitions(std::uint32_t count, NodeId at = 1) {
    const auto plan = ask(at, ReshardRequest{.count = count});
    EXPECT_TRUE(plan) << plan.error().message();
    return plan.has_value();
  }

  /// Runs until some replica of the partition is in this phase, and returns its node, or 0.
  NodeId run_to(HandoverPhase phase, std::uint32_t partition) {
    NodeId found = 0;
    const auto reached = [&] {
      for (const NodeId id : world.running())
        if (const OwnershipPtr now = ownership(id, partition); now && now->handover.phase == phase)
          found = id;
      return found != 0;
    };
    EXPECT_TRUE(world.run_until(reached, seconds{30})) << states();
    return found;
  }

  /// Runs until all running nodes say that so many partitions serve and no change is under way.
  bool resharded(std::uint32_t count, seconds within = seconds{60}) {
    const auto is_done = [&](NodeId id) {
      const ClusterView view = world.node(id).cluster();
      return !view.resharding && view.partitions.size() == count;
    };
    for (const Time end = world.now() + within; world.now() < end; world.run_for(milliseconds{20}))
      if (std::ranges::all_of(world.running(), is_done)) return true;
    ADD_FAILURE() << "the cluster never had " << count << " partitions\n" << states();
    return false;
  }

  bool reshard(std::uint32_t count, NodeId at = 1) {
    return request_partitions(count, at) && resharded(count);
  }

  OwnershipPtr ownership(NodeId at, std::uint32_t partition) {
    const Engine* const engine = world.node(at).engine();
    return engine != nullptr ? engine->ownership(partition + 1) : nullptr;
  }

  /// Returns a key with this prefix that goes to partition 1, or stays, when one partition splits
  /// in two.
  static std::string key_that(bool moves, const std::string& prefix = "k") {
    const HashedKeys moving{{}, next_move(PartitionMap::founding(1, {}), 2).value().ranges};
    for (int i = 0;; ++i)
      if (std::string key = prefix + std::to_string(i); moving.contains(key) == moves) return key;
  }
};

}  // namespace cairn::kv::sim
