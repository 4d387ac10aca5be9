// A story with verbs for watches.
#pragma once

#include <gmock/gmock.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/events.h"
#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {

using Lines = std::vector<std::string>;

/// "key=value" for a put and "-key" for a removal, with " was value" if it has a previous item.
inline Lines lines_of(const std::vector<kv::Event>& events) {
  Lines lines;
  for (const kv::Event& e : events) {
    lines.push_back(e.kind == kv::Event::Kind::kPut ? e.item.key + "=" + e.item.value
                                                    : "-" + e.item.key);
    if (e.previous) lines.back() += " was " + e.previous->value;
  }
  return lines;
}

/// The lines of put_many(at, from, to).
inline Lines many_lines(int from, int to) {
  Lines lines;
  for (int i = from; i < to; ++i)
    lines.push_back("k" + std::to_string(i) + "=" + std::to_string(i));
  return lines;
}

inline WorldOptions with_tiny_limits(WorldOptions options) {
  options.unchecked_options = true;
  return options;
}

template <class Base>
class WithWatches : public Base {
 public:
  using Base::Base;
  using Base::finish;
  using Base::replicas;
  using Base::world;

  Result<EventBatch> poll(NodeId at, const WatchOptions& watch) {
    return finish(world.request(at, EventsRequest{.watch = watch}));
  }
  [[nodiscard]] Errc refusal(NodeId at, const WatchOptions& watch) {
    const auto batch = poll(at, watch);
    EXPECT_FALSE(batch);
    return batch ? Errc::kInternal : batch.error().code;
  }
  /// Returns the watch with a cursor for the present.
  WatchOptions begin(NodeId at, WatchOptions watch = {}) {
    EXPECT_EQ(read_on(at, watch), Lines());
    return watch;
  }
  /// Polls until nothing is left, and moves the watch's cursor along. An error is the last line.
  Lines read_on(NodeId at, WatchOptions& watch) {
    Lines all;
    while (true) {
      const auto batch = poll(at, watch);
      if (!batch) {
        all.push_back(std::string("? ") + name(batch.error().code));
        return all;
      }
      for (const std::string& line : lines_of(batch->events)) all.push_back(line);
      watch.cursor = batch->cursor;
      if (batch->events.empty() && !batch->more) return all;
    }
  }
  Lines read(NodeId at, WatchOptions watch) { return read_on(at, watch); }
  /// Begins a long poll, and lets it arrive.
  CallPtr<EventBatch> await(NodeId at, const WatchOptions& watch, seconds wait = seconds{600},
                            const std::stop_token& stop = {}) {
    auto call = world.request(at, EventsRequest{.watch = watch, .wait = wait, .stop = stop});
    world.run_for(milliseconds{100});
    return call;
  }
  Lines lines(const CallPtr<EventBatch>& call) {
    const auto batch = finish(call);
    return batch ? lines_of(batch->events) : Lines{std::string("? ") + name(batch.error().code)};
  }
  double metric(NodeId at, const std::string& name) {
    for (const Sample& sample : world.node(at).metrics())
      if (sample.name == name) return sample.value;
    ADD_FAILURE() << "no metric " << name;
    return 0;
  }
  /// Returns a node that has no replica of the first partition.
  NodeId without_replica() {
    const std::vector<NodeId> holders = replicas(1);
    for (const NodeId id : world.running())
      if (std::find(holders.begin(), holders.end(), id) == holders.end()) return id;
    ADD_FAILURE() << "every node has a replica";
    return 1;
  }
};

class WatchStory : public WithWatches<MemberStory> {
 public:
  explicit WatchStory(std::uint64_t seed, std::size_t nodes = 3,
                      std::function<void(Options&)> adjust = {})
      : WithWatches(with_tiny_limits(Story::options(seed, nodes, std::move(adjust)))) {}
};

}  // namespace cairn::kv::sim
