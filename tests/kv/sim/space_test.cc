// Once a node is calm, it takes a bounded multiple of its live data, and its metrics say how much.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

std::uint64_t metric_of(Story& story, NodeId at, const std::string& name) {
  const std::vector<Sample> samples = story.world.node(at).metrics();
  const auto found = std::ranges::find(samples, name, &Sample::name);
  return found != samples.end() ? static_cast<std::uint64_t>(found->value) : 0;
}

/// Each node has 6 MB in value files of about 400 kB.
class FiledValues : public Story {
 public:
  static constexpr int kKeys = 200;
  static constexpr std::uint64_t kValueBytes = 30'000, kBytes = kKeys * kValueBytes;
  static constexpr std::uint64_t kDiskBytes = 24u << 20;

  FiledValues(std::uint64_t seed, std::size_t nodes) : Story(scaled(seed, nodes)) {
    for (NodeId id = 1; id <= nodes; ++id) world.set_disk_size(id, kDiskBytes);
    EXPECT_TRUE(up() && at_level());
    for (int i = 0; i < kKeys; ++i) put_until_ok(1, key_of(i), std::string(kValueBytes, 'v'));
    world.run_for(seconds{15});
    EXPECT_GT(metric(1, "cairn_value_file_bytes"), kBytes * 9 / 10);
  }

  static std::string key_of(int number) { return std::to_string(1000 + number); }
  std::uint64_t metric(NodeId at, const std::string& name) { return metric_of(*this, at, name); }
  /// Shrinks the disks as another program would, until `lack` bytes are missing for a write.
  void fill_disks(std::uint64_t lack) {
    for (int round = 0; round < 5; ++round, world.run_for(seconds{9}))
      for (const NodeId id : world.running())
        world.set_disk_size(
            id, world.disk(id).used_bytes() + metric(id, "cairn_disk_full_below_bytes") - lack);
    const auto refused = finish(world.put(1, "more", "1"));
    EXPECT_TRUE(!refused && refused.error().code == Errc::kDiskFull);
  }
  void expect_space_for(std::uint64_t live_bytes) {
    world.run_for(seconds{30});
    for (const NodeId id : world.running()) {
      const std::uint64_t used = world.disk(id).used_bytes();
      EXPECT_LT(used, live_bytes * 3 / 2 + (1u << 20));
      EXPECT_LT(metric(id, "cairn_value_file_live_bytes"), live_bytes + 100'000);
      EXPECT_NEAR(metric(id, "cairn_database_bytes") + metric(id, "cairn_wal_file_bytes"), used,
                  20'000);
    }
  }

 private:
  static WorldOptions scaled(std::uint64_t seed, std::size_t nodes) {
    WorldOptions options = Story::options(seed, nodes, [](Options& o) {
      o.memory_bytes = 4u << 20;
      o.segment_bytes = o.log_bytes_kept = 64u << 10;
      o.watch_bytes_max = o.scrub_bytes_per_second = 0;
      o.unflushed_entries_max = 100'000;
    });
    options.unchecked_options = true;
    return options;
  }
};

TEST(Space, DeletingScatteredKeys_IsAWayOutOfAFullDisk) {
  for (const std::uint64_t seed : seeds(4)) {
    FiledValues story(seed, seed % 2 == 0 ? 3 : 1);
    const int tenths = seed % 4 < 2 ? 9 : 2;
    story.fill_disks(FiledValues::kBytes * tenths / 10);
    for (int i = 0; i < FiledValues::kKeys; ++i) {
      if (i % 10 >= tenths) continue;
      ASSERT_TRUE(story.finish(story.world.remove(1, FiledValues::key_of(i))));
    }
    story.expect_space_for(FiledValues::kBytes * (10 - tenths) / 10);
    EXPECT_TRUE(story.put(1, "more", "1"));
    EXPECT_EQ(story.get(1, FiledValues::key_of(9)).size(), FiledValues::kValueBytes);
  }
}

TEST(Space, DeletesWhoseLogTakesTheLastByte_GetThatSpaceBack) {
  for (const std::uint64_t seed : seeds(2)) {
    FiledValues story(seed, 1);
    for (int i = 0; i < 300; ++i) {
      WriteBatch deletes;
      for (char letter = 'a'; letter < 'f'; ++letter) deletes.remove(std::string(4'000, letter));
      ASSERT_TRUE(story.finish(story.world.write(1, deletes)));
    }
    story.world.run_for(seconds{1});
    for (int i = 0; i < 40; ++i) story.put(1, FiledValues::key_of(i), std::string(20'000, 'w'));
    story.world.set_disk_size(1, story.world.disk(1).used_bytes());
    story.world.run_for(seconds{30});
    EXPECT_LT(story.metric(1, "cairn_wal_file_bytes"), 1u << 20);
    EXPECT_TRUE(story.finish(story.world.remove(1, FiledValues::key_of(0))));
  }
}

// While a key may expire, its leader logs the time more than once a second.
TEST(Space, KeyThatExpiresInAnHour_KeepsNoGarbageAndNoDeadLog) {
  for (const std::uint64_t seed : seeds(2)) {
    FiledValues story(seed, seed % 2 == 0 ? 3 : 1);
    story.world.set_disk_size(1, 16 * FiledValues::kDiskBytes);
    ASSERT_TRUE(story.finish(story.world.put(1, "session", "1", {.ttl = std::chrono::hours{1}})));
    for (int i = 0; i < FiledValues::kKeys; ++i)
      if (i % 5 < 2)
        story.put(1, FiledValues::key_of(i), std::string(FiledValues::kValueBytes, 'w'));
    story.world.run_for(seconds{40});
    EXPECT_LT(story.metric(1, "cairn_value_file_bytes"), FiledValues::kBytes * 5 / 4);
    EXPECT_LT(story.metric(1, "cairn_wal_file_bytes"), 1u << 20);
  }
}

TEST(Space, LargeWritesWithoutEffect_DoNotCountAsAPause) {
  Story story(
      Story::options(seeds(1).front(), 1, [](Options& o) { o.unflushed_entries_max = 100'000; }));
  ASSERT_TRUE(story.up() && story.at_level());
  const std::string value(200'000, 'v');
  for (int i = 0; i < 6; ++i) story.put(1, std::to_string(i), value);
  const std::uint64_t flushes = metric_of(story, 1, "cairn_engine_flushes_total");
  for (int second = 0; second < 15; ++second, story.world.run_for(seconds{1}))
    ASSERT_FALSE(story.finish(story.world.put(1, "0", value, {.if_absent = true})));
  EXPECT_EQ(metric_of(story, 1, "cairn_engine_flushes_total"), flushes);
  story.world.run_for(seconds{20});
  EXPECT_GT(metric_of(story, 1, "cairn_engine_flushes_total"), flushes);
}

TEST(Space, LargeValuesThatSmallOnesReplace_AreCountedAndCollected) {
  for (const std::uint64_t seed : seeds(2)) {
    FiledValues story(seed, seed % 2 == 0 ? 3 : 1);
    ScanOptions pages{.limit = FiledValues::kKeys - 1, .keys_only = true};  // as before an import
    pages.cursor = story.finish(story.world.scan(1, pages)).value().next.value();
    ASSERT_FALSE(story.finish(story.world.scan(1, pages)).value().next);
    for (int i = 0; i < FiledValues::kKeys; ++i) story.put(1, FiledValues::key_of(i), "done");
    story.expect_space_for(0);
  }
}

}  // namespace
}  // namespace cairn::kv::sim
