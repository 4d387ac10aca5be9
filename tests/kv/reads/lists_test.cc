// Lists at one moment (hazard Q7): page after page, at any node, and what ends the moment.
#include <cstddef>
#include <string>
#include <vector>

#include "kv/command/codec/list_cursor.h"
#include "kv/node/replica/read/pins.h"
#include "kv/node/replica/read/scans.h"
#include "tests/kv/reads/read_story.h"

namespace cairn::kv::sim {
namespace {

constexpr int kListedKeys = 12;

class ListStory : public ReadStory {
 public:
  using ReadStory::ReadStory;

  void fill(NodeId at, const std::string& value) {
    for (int i = 0; i < kListedKeys; ++i) write(at, "k/" + std::string(1, char('a' + i)), value);
  }
  ScanResult page(NodeId at, const std::string& cursor = {}, ReadOptions read = {}) {
    return finish(world.scan(at, {.prefix = "k/", .limit = 3, .cursor = cursor, .read = read}))
        .value();
  }
  double pins() {
    double all = 0;
    for (const NodeId id : world.running()) all += metric(id, "cairn_list_pins");
    return all;
  }
};

std::string values_of(const ScanResult& page) {
  std::string values;
  for (const Item& item : page.items) values += item.value;
  return values;
}

void four_partitions(Options& options) {
  options.partitions = 4;
}

TEST(Lists, PagesAskedAtOneNodeAfterAnotherShowOneMoment) {
  for (const bool reverse : {false, true}) {
    ListStory story(reverse ? 2 : 1, 5, four_partitions);
    ASSERT_TRUE(story.begin());
    story.fill(1, "1");
    ScanOptions options{.prefix = "k/", .limit = 3, .reverse = reverse};
    const NodeId start = story.outsider();
    const ScanResult first = story.finish(story.world.scan(start, options)).value();
    std::string values = values_of(first);
    NodeId at = start;
    for (auto next = first.next; next;) {
      story.fill(2, "2");
      story.write(2, "k/g" + values, "n");
      ASSERT_TRUE(story.finish(story.world.remove(2, "k/f")));
      at = at % 5 + 1;
      options.cursor = *next;
      const ScanResult later = story.finish(story.world.scan(at, options)).value();
      EXPECT_EQ(later.revision, first.revision);
      EXPECT_EQ(later.served.path, ReadPath::kPinned);
      EXPECT_GT(later.served.age, milliseconds{0});
      values += values_of(later);
      next = later.next;
    }
    EXPECT_EQ(values, std::string(kListedKeys, '1'));
  }
}

TEST(Lists, AMomentLastsWhileItIsUsedOnceAMinute) {
  ListStory story(3, 1);
  ASSERT_TRUE(story.up());
  story.fill(1, "1");
  const ScanResult first = story.page(1);
  story.fill(1, "2");
  story.world.run_for(seconds{60});
  const ScanResult second = story.page(1, *first.next);
  story.world.run_for(seconds{60});
  const ScanResult third = story.page(1, *second.next);
  EXPECT_EQ(values_of(second) + values_of(third), "111111");

  story.world.run_for(seconds{70});
  EXPECT_EQ(story.pins(), 0);
  const ScanResult fourth = story.page(1, *third.next);
  EXPECT_EQ(values_of(fourth), "222");
  EXPECT_EQ(fourth.items.front().key, "k/j");
  EXPECT_GT(fourth.revision, first.revision);
  EXPECT_EQ(fourth.served.path, ReadPath::kReadIndex);
  EXPECT_EQ(story.metric(1, "cairn_list_pins_missed_total"), 1);
}

TEST(Lists, WhenTheHolderIsGoneTheListGoesOnAtANewMomentAndKeepsThat) {
  for (const bool silent : {false, true}) {
    ListStory story(4, 3, four_partitions);
    ASSERT_TRUE(story.begin());
    story.fill(1, "1");
    const ScanResult first = story.page(1);
    if (silent)
      story.world.isolate(1);
    else
      ASSERT_TRUE(story.world.stop(1));
    story.fill(2, "2");
    const ScanResult second = story.page(2, *first.next);
    EXPECT_GT(second.revision, first.revision);
    story.fill(2, "3");
    EXPECT_EQ(values_of(second) + values_of(story.page(3, *second.next)), "222222");
  }
}

TEST(Lists, AListOfOnePageLeavesNoPin_AndTheLastPageCanBeAskedAgain) {
  ListStory story(5, 5, four_partitions);
  ASSERT_TRUE(story.begin());
  story.fill(1, "1");
  const NodeId at = story.outsider();
  ASSERT_FALSE(story.finish(story.world.scan(at, {})).value().next);
  ASSERT_TRUE(story.finish(story.world.scan(at, {.limit = 1, .count_only = true})));
  story.world.run_for(milliseconds{200});
  EXPECT_EQ(story.pins(), 0);

  ScanOptions options{.limit = kListedKeys - 1};
  options.cursor = *story.finish(story.world.scan(at, options)).value().next;
  EXPECT_EQ(story.pins(), 4);
  story.fill(1, "2");
  for (const NodeId id : story.world.running())
    EXPECT_EQ(values_of(story.finish(story.world.scan(id, options)).value()), "1");
}

TEST(Lists, ACallerThatHasSeenSomethingNewerGetsANewMoment) {
  ListStory story(6, 1);
  ASSERT_TRUE(story.up());
  story.fill(1, "1");
  const ScanResult first = story.page(1);
  const Revision mine = story.write(1, "k/d", "2");
  EXPECT_EQ(values_of(story.page(1, *first.next, {.min_revision = first.revision})), "111");
  EXPECT_EQ(values_of(story.page(1, *first.next, {.min_revision = mine})), "211");
}

TEST(Lists, AListWithinATagHasItsPartitionsRevision) {
  ListStory story(7, 1, four_partitions);
  ASSERT_TRUE(story.up());
  const Revision tagged = story.write(1, "{a}/1", "v");
  const std::uint32_t partition = story.world.node(1).ring("{a}").partition;
  for (int i = 0; i < 20; ++i) {
    const std::string key = std::to_string(i);
    if (story.world.node(1).ring(key).partition != partition) story.write(1, key, "v");
  }
  const ScanResult list = story.finish(story.world.scan(1, {.prefix = "{a}/"})).value();
  EXPECT_EQ(list.items.size(), 1u);
  EXPECT_EQ(list.revision, tagged);
}

TEST(Lists, ListsThatNobodyContinuesAreBounded_AndEvictNoOther) {
  ListStory story(8, 1);
  ASSERT_TRUE(story.up());
  story.fill(1, "1");
  const std::string abandoned = *story.page(1).next;
  const std::string continued = *story.page(1, *story.page(1).next).next;
  story.fill(1, "2");
  for (std::size_t i = 0; i < Pins::kMost; ++i) (void)story.page(1);
  EXPECT_EQ(story.pins(), Pins::kMost + 1);
  EXPECT_EQ(values_of(story.page(1, continued)), "111");
  EXPECT_EQ(values_of(story.page(1, abandoned)), "222");
}

TEST(Lists, ListsThatHaveEnded_DoNotEvictOneThatHasJustBegun) {
  ListStory story(8, 1);
  ASSERT_TRUE(story.up());
  story.fill(1, "1");
  const std::string begun = *story.page(1).next;
  story.fill(1, "2");
  for (std::size_t i = 0; i < Pins::kMost; ++i) {
    const ScanOptions rest{.prefix = "k/", .cursor = *story.page(1).next};
    ASSERT_FALSE(story.finish(story.world.scan(1, rest)).value().next);
  }
  EXPECT_EQ(values_of(story.page(1, begun)), "111");
}

TEST(Lists, PinsKeepAQuarterOfTheMemoryAtMost) {
  static constexpr std::size_t kMemory = 8u << 20;
  WorldOptions small =
      Story::options(9, 1, [](Options& options) { options.memory_bytes = kMemory; });
  small.unchecked_options = true;
  ListStory story(small);
  ASSERT_TRUE(story.up());
  story.fill(1, "1");
  const std::string continued = *story.page(1, *story.page(1).next).next;
  story.fill(1, "2");
  double most = 0;
  constexpr int kLists = 24;
  for (int i = 0; i < kLists; ++i) {
    story.write(1, "large" + std::to_string(i), std::string(300u << 10, 'x'));
    (void)story.page(1);
    story.world.run_for(milliseconds{300});
    most = std::max(most, story.metric(1, "cairn_memory_bytes", "part=\"list_pins\""));
  }
  EXPECT_GT(most, 0);
  EXPECT_LE(most, kMemory / 4);
  EXPECT_LT(story.pins(), kLists);
  EXPECT_EQ(values_of(story.page(1, continued)), "111");
}

/// The partitions of a node that catches up become readable one after another, so the list's pins
/// keep many different write buffers alive.
TEST(Lists, TheOnlyListOfARestartedNodeKeepsItsSnapshotInAllPartitions) {
  static constexpr std::size_t kMemory = 2u << 20;
  for (const std::uint64_t seed : seeds(4)) {
    WorldOptions small = Story::options(seed, 3, [](Options& options) {
      options.memory_bytes = kMemory;
      options.partitions = 6;
    });
    small.unchecked_options = true;
    ListStory story(small);
    ASSERT_TRUE(story.begin());
    story.fill(1, "1");
    story.world.crash(3, CrashKind::kProcess);
    for (int i = 0; i < 120; ++i)
      story.write(1, "large" + std::to_string(i), std::string(20'000, 'x'));
    ASSERT_TRUE(story.world.start(3));
    const ScanResult first = story.page(3);
    story.fill(1, "2");
    story.world.run_for(seconds{1});
    EXPECT_LE(story.metric(3, "cairn_memory_bytes", "part=\"list_pins\""), kMemory);
    EXPECT_EQ(values_of(story.page(3, first.next.value())), "111");
  }
}

TEST(Lists, ASnapshotReleasesThePinsOfItsPartition) {
  ListStory story(10, 3, [](Options& options) { options.log_entries_kept = 100; });
  ASSERT_TRUE(story.begin());
  story.fill(1, "1");
  const NodeId behind = story.follower(), leader = story.leader_up();
  (void)story.page(behind);
  story.world.isolate(behind);
  for (int i = 0; i < 20; ++i) {
    story.fill(leader, "2");
    story.world.run_for(seconds{2});
  }
  EXPECT_EQ(story.pins(), 1);
  story.world.rejoin(behind);
  story.converge();
  story.world.run_for(seconds{1});
  ASSERT_GT(story.metric(behind, "cairn_snapshots_installed_total"), 0);
  EXPECT_EQ(story.pins(), 0);
}

TEST(Lists, AReplicaThatLeavesTakesItsPinsAlong) {
  ListStory story(11, 4);
  ASSERT_TRUE(story.begin());
  story.fill(1, "1");
  const NodeId leaving = story.follower(), leader = story.leader_up();
  const ScanResult first = story.page(leaving);
  EXPECT_EQ(story.pins(), 1);
  ASSERT_TRUE(story.finish(story.world.call<MemberPlan>(leader, [&](Node& node, auto done) {
    node.change_members({.remove = {leaving}}, std::move(done));
  })));
  ASSERT_TRUE(story.world.run_until([&] { return !story.holds(leaving); }, seconds{30}));
  story.world.run_for(seconds{1});
  EXPECT_EQ(story.pins(), 0);
  EXPECT_EQ(story.page(leader, *first.next).items.front().key, "k/d");
}

TEST(Lists, PlainCursorOfAnOlderRelease_GoesOnWorking) {
  ListStory story(Story::options(12));
  ASSERT_TRUE(story.up());
  story.fill(1, "1");
  const ScanResult second = story.page(1, encode_cursor({0, "k/c"}));
  EXPECT_EQ(second.items.front().key, "k/d");
  story.fill(1, "2");
  EXPECT_EQ(values_of(story.page(3, *second.next)), "111");
}

TEST(Lists, ForgedCursorsAreRefusedOrReadThePresent) {
  ListStory story(13, 3, four_partitions);
  ASSERT_TRUE(story.begin());
  story.fill(1, "1");
  const std::string position = encode_cursor({0, "k/c"});
  const auto scan = [&](const std::string& cursor) {
    return story.finish(story.world.scan(1, {.prefix = "k/", .cursor = cursor}));
  };
  for (const std::string& cursor :
       {encode_list_cursor({7, 1, false, {1, 2}}, position),              // too few partitions
        encode_list_cursor({7, 1, false, {1}}, encode_cursor({0, "z"})),  // another range
        encode_list_cursor({0, ~Revision{0}, true}, position),            // the future
        std::string("2"), "27.1.n.1.." + position + "0"})
    EXPECT_EQ(scan(cursor).error().code, Errc::kBadRequest) << cursor;
  for (const NodeId holder : {NodeId{1}, NodeId{2}, NodeId{99}, ~NodeId{0}})
    EXPECT_EQ(scan(encode_list_cursor({7, 1, false, {holder}}, position)).value().items.size(), 9u);
  const auto removed = story.world.remove_prefix(1, "k/", {.cursor = *story.page(1).next});
  EXPECT_EQ(story.finish(removed).error().code, Errc::kBadRequest);
}

}  // namespace
}  // namespace cairn::kv::sim
