// Gets and lists at a revision, at nodes with and without a replica.
#include <string>

#include "tests/kv/reads/read_story.h"

namespace cairn::kv::sim {
namespace {

class RevisionStory : public ReadStory {
 public:
  RevisionStory(std::uint64_t seed, std::size_t nodes, std::uint32_t partitions)
      : ReadStory(seed, nodes, [partitions](Options& options) {
          options.partitions = partitions;
          options.history = std::chrono::minutes{10};
        }) {}

  /// Returns the values of all pages, each of which is asked at another node.
  std::string listed(Revision revision) {
    ScanOptions options{.limit = 2, .read = {.revision = revision}};
    std::string values;
    for (NodeId at = 1;; at = at % world.nodes() + 1) {
      const ScanResult page = finish(world.scan(at, options)).value();
      EXPECT_EQ(page.revision, revision);
      EXPECT_EQ(page.served.path, ReadPath::kHistory);
      for (const Item& item : page.items) values += item.value;
      if (!page.next) return values;
      options.cursor = *page.next;
      ++options.read.revision;  // as `at=-10m` does: the cursor's revision holds
    }
  }
};

TEST(AtARevision, EveryNodeGetsThePast) {
  RevisionStory story(1, 5, 1);
  ASSERT_TRUE(story.begin());
  const Revision first = story.write(1, "k", "1");
  const Revision second = story.write(1, "k", "2");
  for (const NodeId id : story.world.running()) {
    EXPECT_EQ(story.get(id, "k", {.revision = first - 1}), "-");
    EXPECT_EQ(story.get(id, "k", {.revision = second - 1}), "1");
    EXPECT_EQ(story.finish(story.world.get(id, "k", {.revision = first})).value().revision, first);
    const ReadResult got = story.finish(story.world.get(id, "k", {.revision = second})).value();
    EXPECT_EQ(got.item.value().value, "2");
    EXPECT_EQ(got.served.path, ReadPath::kHistory);

    const Error compacted = story.finish(story.world.get(id, "k", {.revision = 1})).error();
    EXPECT_EQ(compacted.code, Errc::kCompacted);
    EXPECT_EQ(story.get(id, "k", {.revision = compacted.revision}), "-");
    const Revision future = revision_of(time_of(second) + std::chrono::hours{1});
    EXPECT_EQ(story.finish(story.world.get(id, "k", {.revision = future})).error().code,
              Errc::kBadRequest);
  }
}

TEST(AtARevision, AListOverIdlePartitionsIsTheSameEveryTime) {
  for (const std::uint64_t seed : seeds(2)) {
    RevisionStory story(seed, 5, 4);
    ASSERT_TRUE(story.begin());
    Revision newest = 0;
    for (const char* key : {"a", "b", "c", "d", "e", "f"})
      newest = std::max(newest, story.write(1, key, key));
    EXPECT_EQ(story.listed(newest), "abcdef");
    // The leaders' clocks differ by seconds, yet none may stamp at or below what was read.
    for (const char* key : {"a", "b", "c", "d", "e", "f", "g"})
      EXPECT_GT(story.write(2, key, "!"), newest);
    EXPECT_EQ(story.listed(newest), "abcdef");
  }
}

TEST(AtARevision, WithoutHistoryThePresentCanBeRead_AndAListKeepsIt) {
  ReadStory story(3, 1);
  ASSERT_TRUE(story.up() && story.at_level());
  story.write(1, "a", "1");
  const Revision written = story.write(1, "b", "1");
  story.world.run_for(seconds{5});
  const ReadOptions later{.revision = revision_of(time_of(written) + seconds{2})};
  const ScanResult first = story.finish(story.world.scan(1, {.limit = 1, .read = later})).value();
  story.write(1, "b", "2");
  const auto second = story.finish(story.world.scan(1, {.cursor = first.next.value()}));
  EXPECT_EQ(second.value().items.at(0).value, "1");
  EXPECT_EQ(story.finish(story.world.get(1, "b", later)).error().code, Errc::kCompacted);
}

}  // namespace
}  // namespace cairn::kv::sim
