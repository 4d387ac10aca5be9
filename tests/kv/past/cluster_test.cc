// History and usage on simulated clusters, through the calls that clients make.
#include <algorithm>
#include <string>

#include "kv/command/codec/limits.h"
#include "kv/node/service/read/all_partition_reads.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

constexpr Revision kOneSecond = Revision{1000} << kRevisionCounterBits;

class PastStory : public Story {
 public:
  PastStory(std::uint64_t seed, std::size_t nodes, std::uint32_t partitions, seconds history)
      : Story(Story::options(seed, nodes, [=](Options& options) {
          options.partitions = partitions;
          options.history = history;
        })) {}

  Revision write(NodeId at, const std::string& key, const std::string& value) {
    return finish(world.put(at, key, value)).value().revision;
  }
  std::string get_at(NodeId at, const std::string& key, Revision revision) {
    const auto read = finish(world.get(at, key, {.revision = revision}));
    if (!read) return read.error().code == Errc::kCompacted ? "compacted" : read.error().message();
    return read->item ? read->item->value : "-";
  }
  /// Returns the values below a prefix, read two at a time.
  std::string list_at(NodeId at, const std::string& prefix, Revision revision) {
    ScanOptions options{.prefix = prefix, .limit = 2, .read = {.revision = revision}};
    for (std::string values;;) {
      const auto page = finish(world.scan(at, options));
      if (!page) return page.error().message();
      for (const Item& item : page->items) values += item.value;
      if (!page->next) return values;
      options.cursor = *page->next;
    }
  }
  HistoryState history(NodeId at) { return ask(at, HistoryRequest()).value(); }
};

TEST(HistoryStory, FromTheOptions_MissesNotEvenTheFirstWrite) {
  PastStory story(1, 1, 1, seconds{600});
  story.world.start_all();
  ASSERT_TRUE(story.ready());
  const Revision first = story.write(1, "k", "1");
  story.write(1, "k", "2");
  EXPECT_EQ(story.get_at(1, "k", first), "1");
  EXPECT_EQ(story.history(1).settings.window, seconds{600});
}

TEST(HistoryStory, ChosenSettings_OutlastOptionsAndRestarts) {
  PastStory story(2, 3, 4, seconds{600});
  ASSERT_TRUE(story.up() && story.at_level());
  const HistorySettings chosen{seconds{30}, 1u << 20};
  EXPECT_EQ(story.ask(2, HistoryRequest{.change = chosen}).value().settings, chosen);
  for (const NodeId id : {1, 2, 3}) story.world.crash(id, CrashKind::kPower);
  ASSERT_TRUE(story.up());
  story.world.run_for(seconds{1});
  EXPECT_EQ(story.history(3).settings, chosen);
  for (const HistorySettings& bad : {HistorySettings{seconds{-1}}, HistorySettings{seconds{1}, 0},
                                     HistorySettings{std::chrono::days{366}}})
    EXPECT_EQ(story.ask(1, HistoryRequest{.change = bad}).error().code, Errc::kBadRequest);
}

TEST(HistoryStory, IdlePartition_LetsItsPastGo) {
  PastStory story(3, 3, 1, seconds{5});
  ASSERT_TRUE(story.up() && story.at_level());
  const Revision first = story.write(1, "k", "1");
  const Revision second = story.write(1, "k", "2");
  EXPECT_GT(story.history(2).bytes, 0u);
  story.world.run_for(seconds{10});
  EXPECT_EQ(story.history(2).bytes, 0u);
  const auto refused = story.finish(story.world.get(3, "k", {.revision = first}));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::kCompacted);
  EXPECT_EQ(refused.error().revision, second);
  const auto applied = story.world.state_of(1, 1)->applied;
  story.world.run_for(seconds{10});
  EXPECT_EQ(story.world.state_of(1, 1)->applied, applied) << "nothing is left to do";
}

TEST(HistoryStory, ReadAtARevision_IsRepeatable_WhenTheLeadersClockIsBehind) {
  PastStory story(4, 3, 1, seconds{600});
  ASSERT_TRUE(story.up() && story.at_level());
  const NodeId leader = story.leader_up(), reader = story.other_than(leader);
  for (const NodeId id : {1, 2, 3})
    story.world.set_wall_offset(id, id == reader ? 3200 : id == leader ? 2800 : 3000);
  story.world.run_for(seconds{15});
  // The reader's clock has passed this revision, and the leader's has not.
  const Revision then = story.write(leader, "k", "before") + kOneSecond / 3;
  EXPECT_EQ(story.get_at(reader, "k", then), "before");
  EXPECT_GT(story.write(leader, "k", "after"), then);
  story.world.crash(leader, CrashKind::kPower);
  ASSERT_TRUE(story.put_until_ok(reader, "k", "later"));
  EXPECT_EQ(story.get_at(reader, "k", then), "before");
}

TEST(HistoryStory, RevisionOfTheFuture_IsRefused_AndMovesNothing) {
  PastStory story(5, 1, 2, seconds{600});
  ASSERT_TRUE(story.up() && story.at_level());
  story.world.run_for(seconds{5});
  const Revision now = story.write(1, "k", "v");
  for (const Revision ahead : {now + kOneSecond, now + 3600 * kOneSecond, ~Revision{0}}) {
    const auto read = story.finish(story.world.get(1, "k", {.revision = ahead}));
    ASSERT_FALSE(read);
    EXPECT_EQ(read.error().code, Errc::kBadRequest);
  }
  EXPECT_EQ(story.history(1).revision, now);
}

TEST(HistoryStory, WhileOff_ThePresentRevisionIsReadable_InAllPartitions) {
  PastStory story(6, 3, 4, seconds{0});
  ASSERT_TRUE(story.up() && story.at_level());
  Revision newest = 0;
  for (const char* key : {"a", "b", "c", "d", "e"})
    newest = std::max(newest, story.write(1, key, key));
  EXPECT_EQ(story.list_at(2, "", newest), "abcde");
  story.write(1, "a", "changed");
  story.converge();
  EXPECT_EQ(story.get_at(2, "a", newest), "compacted");
}

TEST(HistoryStory, EveryKindOfChange_IsKept) {
  PastStory story(7, 3, 1, seconds{600});
  ASSERT_TRUE(story.up() && story.at_level());
  for (const char* key : {"batch", "prefix/1", "txn"}) story.write(1, key, "o");
  const Revision then =
      story.finish(story.world.put(1, "ttl", "o", {.ttl = seconds{1}})).value().revision;
  ASSERT_TRUE(story.finish(story.world.write(2, WriteBatch().remove("batch").put("batch", "n"))));
  ASSERT_TRUE(story.finish(story.world.remove_prefix(2, "prefix/")));
  ASSERT_TRUE(story.ask(3, Txn{.then = {TxnOp::put("txn", "n"), TxnOp::put("new", "n")}}));
  story.world.run_for(seconds{4});
  EXPECT_EQ(story.list_at(1, "", 0), "nnn");
  EXPECT_EQ(story.list_at(1, "", then), "oooo");
  EXPECT_EQ(story.ask(1, UsageRequest()).value().total.bytes, 6u + 4 + 4);
  story.converge();
}

TEST(UsageStory, IsSummedOverPartitions_AlsoByANodeThatLacksReplicas) {
  PastStory story(8, 5, 6, seconds{600});
  ASSERT_TRUE(story.up() && story.at_level());
  Revision then = 0;
  for (int i = 10; i < 40; ++i)
    then =
        std::max(then, story.write(1, "d" + std::to_string(i % 3) + "/" + std::to_string(i), "v"));
  for (NodeId at = 1; at <= 5; ++at) {
    const Usage usage = story.ask(at, UsageRequest{.limit = 2}).value();
    EXPECT_EQ(usage.total.keys, 30u);
    EXPECT_EQ(usage.total.bytes, 180u);
    ASSERT_EQ(usage.children.size(), 2u);
    EXPECT_EQ(usage.children[1].prefix, "d1/");
    EXPECT_EQ(usage.children[1].keys, 10u);
    EXPECT_TRUE(usage.more);
    EXPECT_EQ(story.history(at).settings.window, seconds{600});
    EXPECT_EQ(story.list_at(at, "d0/", then), std::string(10, 'v'));
  }
  EXPECT_EQ(story.ask(1, UsageRequest{.limit = 10'001}).error().code, Errc::kBadRequest);
}

TEST(MergeUsage, ListsNoChild_ThatAShortenedListMayLack) {
  const Usage whole{.children = {{"a/", 1, 1}, {"b/", 1, 1}, {"c/", 1, 1}}};
  const Usage shortened{.children = {{"b/", 2, 2}}, .more = true};
  const Usage merged = merge_usage({whole, shortened}, 10);
  ASSERT_EQ(merged.children.size(), 2u);
  EXPECT_EQ(merged.children[1].keys, 3u);
  EXPECT_TRUE(merged.more);
}

TEST(UsageStory, DataFromBeforeTheUpgrade_IsCountedWithoutAnyWrite) {
  Story story(9, 1);
  story.world.offer_level(1, kFirstLevel);
  ASSERT_TRUE(story.up());
  for (int i = 0; i < 9; ++i)
    ASSERT_TRUE(story.put(1, "old/" + std::to_string(i), std::string(1u << 20, 'v')));
  EXPECT_EQ(story.ask(1, UsageRequest()).value().total.keys, 9u);
  ASSERT_TRUE(story.world.stop(1));
  story.world.offer_level(1, kNewestLevel);
  ASSERT_TRUE(story.up() && story.at_level());
  const Engine& engine = *story.world.node(1).engine();
  ASSERT_TRUE(engine.maintenance(1).usage_incomplete);
  EXPECT_EQ(story.ask(1, UsageRequest()).value().total.keys, 9u);
  EXPECT_TRUE(
      story.world.run_until([&] { return !engine.maintenance(1).usage_incomplete; }, seconds{5}));
  EXPECT_EQ(story.ask(1, UsageRequest()).value().children.at(0).bytes, 9 * (5 + (1u << 20)));
}

// Hazard Z8.
TEST(UsageStory, ReplicaThatLostAnItem_IsRight_AfterItsRepair) {
  PastStory story(10, 3, 1, seconds{600});
  ASSERT_TRUE(story.up() && story.at_level());
  const NodeId leader = story.leader_up(), wrong = story.other_than(leader);
  const Revision then = story.write(leader, "a/k", "old");
  story.converge();
  Engine& engine = *story.world.node(wrong).engine();
  const std::vector<ItemRecord> lost{{"a/k", std::nullopt}};
  ASSERT_TRUE(engine.repair(1, story.world.state_of(wrong, 1)->applied, lost));
  story.write(leader, "a/k", "newer");
  story.world.run_for(seconds{1});
  ASSERT_NE(story.world.digest(wrong), story.world.digest(leader));
  ASSERT_TRUE(story.finish(
      story.world.call<StateReport>(leader, [wrong](Node& node, Callback<StateReport> done) {
        StateComparison comparison;
        comparison.node = wrong;
        comparison.heal = true;
        node.ask(comparison, std::move(done));
      })));
  story.converge();
  EXPECT_EQ(story.ask(wrong, UsageRequest()).value().total.bytes, 8u);
  EXPECT_EQ(story.get_at(wrong, "a/k", then), "old");
}

}  // namespace
}  // namespace cairn::kv::sim
