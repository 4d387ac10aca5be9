// Stories about damaged data: bytes of a disk are changed, and a node comes back, or says why not.
#pragma once

#include <string>
#include <vector>

#include "kv/cluster/placement/member.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {

class DamageStory : public Story {
 public:
  using Story::Story;

  /// In order: what it holds is in tables afterwards.
  bool restart(NodeId id) { return world.stop(id) && world.start(id) && ready(); }
  void put_many(NodeId at, int from, int to) {
    for (int i = from; i < to; ++i) put_until_ok(at, key(i), value(i));
  }
  void expect_all(NodeId at, int count) {
    for (int i = 0; i < count; ++i) ASSERT_EQ(get(at, key(i)), value(i)) << "at " << at;
  }
  std::vector<std::string> files(NodeId id, const std::string& part) {
    std::vector<std::string> found;
    for (const auto& [path, bytes] : world.disk(id).image().files)
      if (path.starts_with("node/" + part)) found.push_back(path);
    return found;
  }
  /// Returns the first of these files that holds `text`.
  std::string file_with(NodeId id, const std::string& part, const std::string& text) {
    for (const std::string& path : files(id, part))
      if (world.disk(id).read_file(path).find(text) != std::string::npos) return path;
    return {};
  }
  /// Flips bits all over these files.
  void flip(NodeId id, const std::string& part) {
    const auto image = world.disk(id).image();
    const auto paths = files(id, part);
    ASSERT_FALSE(paths.empty()) << part;
    for (const std::string& path : paths) {
      const std::size_t size = image.files.at(path).size();
      for (std::size_t at = size < 512 ? size / 2 : 256; at < size; at += 512)
        world.disk(id).flip_bit(path, at, 3);
    }
  }
  /// In the first record of the oldest segment.
  void flip_log(NodeId id) { world.disk(id).flip_bit(files(id, "wal/wal-").front(), 192, 0); }

  bool set_aside(NodeId id) { return !files(id, "quarantine/").empty(); }
  std::string note(NodeId id) {
    const auto image = world.disk(id).image();
    const auto at = image.files.find("node/quarantine/1/note");
    return at == image.files.end() ? "" : at->second;
  }
  raft::Index log_start(NodeId id) {
    for (const auto& g : world.node(id).groups())
      if (g.group == 1) return g.start;
    return 0;
  }
  /// With a log that is kept short, its beginning is gone afterwards, and the disk says so.
  void fill_until_cut(NodeId id) {
    const auto write = [&](int times) {
      for (int i = 0; i < times; ++i) put_until_ok(1, "k", std::string(1'000, 'v'));
    };
    for (int i = 0; i < 20 && log_start(id) < 100; ++i) {
      write(50);
      world.run_for(milliseconds{500});
    }
    ASSERT_GE(log_start(id), 100u);
    write(100);  // the next segment
  }
  raft::NodeId member(NodeId id) {
    const auto groups = world.node(id).groups();
    return groups.empty() ? 0 : groups.front().member;
  }
  /// No change is under way any more, at an epoch as late as this.
  bool settled(NodeId id, std::uint64_t epoch = 0) {
    for (int i = 0; i < 600; ++i) {
      const ClusterView view = world.node(id).cluster();
      if (view.epoch >= epoch && !view.change_under_way) return true;
      world.run_for(milliseconds{100});
    }
    return false;
  }
  /// It is ready again, as another member, with all data.
  void back_with_all(NodeId id, int count) {
    ASSERT_TRUE(world.run_until([&] { return member(id) != 0; }, seconds{30})) << reasons();
    ASSERT_TRUE(ready(seconds{30}));
    EXPECT_TRUE(settled(id));
    EXPECT_GT(generation_of(member(id)), 0u) << "as the member that it was, it must not speak";
    expect_all(id, count);
    converge();
    EXPECT_TRUE(set_aside(id));
  }

 private:
  static std::string key(int i) { return "k" + std::to_string(i); }
  static std::string value(int i) { return "value-" + std::to_string(i); }
};

}  // namespace cairn::kv::sim
