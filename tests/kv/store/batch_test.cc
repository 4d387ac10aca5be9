// Batches, and partitions.
#include "tests/kv/store/support.h"

namespace cairn::kv {
namespace {

class StoreBatchTest : public StoreFixture {};

TEST_F(StoreBatchTest, Batch_PutsAndRemoves_AreOneRevision) {
  open();
  put("old", "v");
  const auto result = store().write(WriteBatch().put("a", "1").put("b", "2").remove("old"));
  ASSERT_TRUE(result) << result.error().message();
  EXPECT_EQ(result->deleted, 1u);
  EXPECT_EQ(store().get("a").value()->mod_revision, result->revision);
  EXPECT_EQ(store().get("b").value()->mod_revision, result->revision);
  EXPECT_EQ(get("old"), "-");
}

TEST_F(StoreBatchTest, LargeBatch_IsSeenByWhateverFollowsItsAnswer) {
  for (int way = 0; way < 5; ++way) {
    open(options("store" + std::to_string(way)));  // A read that has waited delays later answers.
    WriteBatch batch;
    for (int i = 0; i < 1000; ++i) batch.put(std::to_string(i), std::string(200, 'v'));
    const Revision before = store().put("first", "v").value().revision;
    const Revision revision = store().write(batch).value().revision;
    const auto revision_of = [](const Result<std::optional<Item>>& got) {
      return got.value().value_or(Item()).mod_revision;
    };
    Revision seen = 0;
    if (way == 0) seen = revision_of(store().get("999"));
    if (way == 1) seen = revision_of(store().get("999", {.consistency = Consistency::kEventual}));
    if (way == 2) seen = revision_of(store().snapshot().value().get("999"));
    if (way == 3) seen = store().scan({.prefix = "999"}).value().items.at(0).mod_revision;
    if (way == 4) {
      const EventsRequest poll{.watch = {.prefix = "999", .after = before}, .wait = {}};
      seen = store().ask(poll).value().events.at(0).item.mod_revision;
    }
    EXPECT_EQ(seen, revision) << "way " << way;
  }
}

TEST_F(StoreBatchTest, Batch_OfTooMany_IsRefused) {
  open();
  WriteBatch many;
  for (int i = 0; i < 65'536; ++i) many.put("k" + std::to_string(i), "v");
  EXPECT_TRUE(store().write(many, {.timeout = std::chrono::minutes{1}}));
  EXPECT_EQ(store().write(many.put("one more", "v")).error().code, Errc::kTooLarge);
}

TEST_F(StoreBatchTest, Batch_AcrossPartitions_HasOneRevision) {
  Options o = options();
  o.partitions = 8;
  open(o);
  WriteBatch spread;
  for (int i = 0; i < 20; ++i) spread.put("k" + std::to_string(i), "v");
  const Revision revision = store().write(spread).value().revision;
  for (int i = 0; i < 20; ++i)
    EXPECT_EQ(store().get("k" + std::to_string(i)).value().value().mod_revision, revision);
  WriteBatch tagged;
  for (int i = 0; i < 20; ++i) tagged.put("{tag}k" + std::to_string(i), "v");
  const auto written = store().write(tagged);
  ASSERT_TRUE(written) << written.error().message();
  EXPECT_EQ(get("{tag}k19"), "v");
}

TEST_F(StoreBatchTest, RemovePrefix_CursorLongerThanAnyKey_RefusedAndServesOn) {
  open(options());
  RemovePrefixOptions step;
  step.cursor = "10-612f";  // version 1, partition 0, key "a/..."
  for (int i = 0; i < 5000; ++i) step.cursor += "61";
  EXPECT_EQ(store().remove_prefix("a/", step).error().code, Errc::kBadRequest);
  EXPECT_TRUE(store().put("still", "serving"));
}

TEST_F(StoreBatchTest, RemovePrefix_InSteps_RemovesThatPrefixOnly) {
  Options o = options();
  o.partitions = 3;
  open(o);
  for (int i = 0; i < 50; ++i) {
    put("a/" + std::to_string(i), "v");
    put("b/" + std::to_string(i), "v");
  }
  RemovePrefixOptions step;
  step.limit = 7;
  std::uint64_t deleted = 0;
  int steps = 0;
  for (;;) {
    const auto result = store().remove_prefix("a/", step);
    ASSERT_TRUE(result) << result.error().message();
    EXPECT_LE(result->deleted, 7u);
    deleted += result->deleted;
    ASSERT_LT(++steps, 100);
    if (!result->next) break;
    step.cursor = *result->next;
  }
  EXPECT_EQ(deleted, 50u);
  ScanOptions count;
  count.count_only = true;
  count.prefix = "a/";
  EXPECT_EQ(store().scan(count).value().count, 0u);
  count.prefix = "b/";
  EXPECT_EQ(store().scan(count).value().count, 50u);
}

TEST_F(StoreBatchTest, Partitions_OtherNumberLater_IsAConfigurationError) {
  Options o = options();
  o.partitions = 3;
  open(o);
  close();
  o.partitions = 4;
  const auto refused = Store::open(o);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::kConfiguration) << refused.error().message();
  o.partitions = 0;
  open(o);
  EXPECT_EQ(store().cluster().partitions.size(), 3u);
}

}  // namespace
}  // namespace cairn::kv
