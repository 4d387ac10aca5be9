// The verbs that the stories about leases and locks share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "cairn/kv/lease.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {

template <class T>
std::optional<Errc> code_of(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

class LeaseStory : public Story {
 public:
  explicit LeaseStory(std::uint64_t seed, std::size_t nodes = 3, std::uint32_t partitions = 1)
      : Story(
            Story::options(seed, nodes, [partitions](Options& o) { o.partitions = partitions; })) {}

  bool begin(FeatureLevel level = kNewestLevel) {
    for (NodeId id = 1; id <= world.nodes(); ++id) world.offer_level(id, level);
    return up() && at_level(level);
  }

  LeaseId grant(NodeId at, seconds ttl, const std::string& near = {}) {
    return ask(at, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = ttl, .near = near})
        .value()
        .id;
  }
  Result<Lease> lease(NodeId at, LeaseRequest::Action action, LeaseId id) {
    return ask(at, LeaseRequest{.action = action, .id = id});
  }
  std::optional<Errc> put_with(NodeId at, const std::string& key, const WriteOptions& options) {
    return code_of(finish(world.put(at, key, "v", options)));
  }
  /// Returns a key of that partition.
  std::string key_in(std::uint32_t partition, const std::string& prefix = "k") {
    for (int n = 0;; ++n)
      if (std::string key = prefix + std::to_string(n);
          world.node(1).ring(key).partition == partition)
        return key;
  }
  /// Runs until a running node has applied the key's removal, and returns the time.
  Time removal_of(const std::string& key, seconds within = seconds{60}) {
    const raft::GroupId group = world.node(world.running().front()).ring(key).partition + 1;
    const auto gone = [&] {
      for (const NodeId id : world.running())
        if (const auto item = world.node(id).engine()->get(group, key); item && !*item) return true;
      return false;
    };
    for (const Time end = world.now() + within; world.now() < end && !gone();)
      world.run_for(milliseconds{20});
    return world.now();
  }
  double metric(NodeId at, const std::string& name) {
    for (const Sample& sample : world.node(at).metrics())
      if (sample.name == name) return sample.value;
    return -1;
  }
};

}  // namespace cairn::kv::sim
