// What the stories about reads share.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {

class ReadStory : public Story {
 public:
  explicit ReadStory(std::uint64_t seed, std::size_t nodes = 3,
                     std::function<void(Options&)> adjust = {})
      : Story(Story::options(seed, nodes, std::move(adjust))) {}
  explicit ReadStory(WorldOptions options) : Story(std::move(options)) {}

  static ReadOptions at(Consistency level, milliseconds max_age = {}) {
    return {.consistency = level, .timeout = milliseconds{400}, .max_age = max_age};
  }

  /// Starts the nodes, and lets the leaders settle where the ring wants them.
  [[nodiscard]] bool begin() {
    if (!up() || !at_level()) return false;
    world.run_for(seconds{12});
    return true;
  }
  [[nodiscard]] bool holds(NodeId id, raft::GroupId group = 1) {
    const auto groups = world.node(id).groups();
    return std::any_of(groups.begin(), groups.end(),
                       [group](const auto& one) { return one.group == group; });
  }
  /// Returns a node that has no replica of the first partition.
  NodeId outsider() {
    return first([this](NodeId id) { return !holds(id); });
  }
  NodeId follower() {
    return first([this](NodeId id) { return holds(id) && id != world.leader(); });
  }
  Revision write(NodeId at, const std::string& key, const std::string& value) {
    for (int attempt = 0; attempt < 50; ++attempt) {
      if (const auto put = finish(world.put(at, key, value))) return put->revision;
      world.run_for(milliseconds{50});
    }
    ADD_FAILURE() << "no put went through at node " << at;
    return 0;
  }
  double metric(NodeId id, const std::string& name, const std::string& labels = {}) {
    for (const Sample& sample : world.node(id).metrics())
      if (sample.name == name && sample.labels == labels) return sample.value;
    ADD_FAILURE() << "there is no metric " << name;
    return 0;
  }

 private:
  NodeId first(const std::function<bool(NodeId)>& fits) {
    for (const NodeId id : world.running())
      if (fits(id)) return id;
    ADD_FAILURE() << "no node fits\n" << states();
    return 1;
  }
};

}  // namespace cairn::kv::sim
