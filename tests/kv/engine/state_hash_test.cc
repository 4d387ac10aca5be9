// The rolling hash of a group's items: kept at each put and delete, it is what counting would give.
#include "kv/engine/core/state_hash.h"

#include "raft/random.h"
#include "tests/kv/engine/fixture.h"

namespace cairn::kv::test {
namespace {

class StateHashTest : public EngineTest {
 protected:
  std::uint64_t newest() {
    const auto marks = engine_->state_marks(kGroup);
    return marks.empty() ? 0 : marks.front().hash;
  }
  void write_at_random(int times, std::uint64_t seed) {
    raft::Random random(seed);
    for (int i = 0; i < times; ++i) {
      const std::string key = "k" + std::to_string(random.between(0, 40));
      const std::uint64_t number = random.between(0, 60);
      switch (random.between(0, 13)) {
        case 10:
          run(open_session(1 + number % 4), number);
          break;
        case 11:  // also unknown, repeated, stale and malformed ones
          run(with_session(put(key, "s"), 1 + number % 5, 1 + number, number / 3));
          break;
        case 12:
        case 13:  // repeated, expired and replaced ones as well
          run(with_key(put(key, "i"), "key" + std::to_string(number % 9), 1 + number), number / 2);
          break;
        case 0:
          run(remove_prefix("k1", 3));
          break;
        case 1:
        case 2:
          run(remove(key));
          break;
        default:
          run(put(key, std::to_string(random.next())));
      }
    }
  }
  /// As a database of an earlier version, which has no hash.
  void count_anew() {
    ASSERT_TRUE(flush());
    const std::uint64_t kept = newest();
    raft::SnapshotMeta meta;
    const auto chunks = chunks_of(*engine_, kGroup, 1'000, &meta);
    const auto sink = engine_->install(kGroup, meta);
    ASSERT_TRUE(sink);
    for (const std::string& chunk : chunks) ASSERT_TRUE((*sink)->add(chunk));
    ASSERT_TRUE((*sink)->finish());
    EXPECT_EQ(newest(), kept) << "an install counts what it writes";
  }
};

TEST_F(StateHashTest, RollingHash_IsWhatCountingGives_AlsoAfterRestarts) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    write_at_random(200, seed);
    count_anew();
    const std::uint64_t before = newest();
    ASSERT_TRUE(flush());
    reopen();
    EXPECT_EQ(newest(), before) << "a restart";
  }
}

TEST_F(StateHashTest, TableOfAnySize_GivesTheSame) {
  write_at_random(150, 9);
  const std::uint64_t with_table = newest();
  const auto log = log_;
  EngineOptions none = small_options();
  none.metadata_table_bytes = 0;
  close();
  disk_.load({});
  open(none);
  for (const raft::Entry& entry : log) {
    const ApplyItem item{kGroup, entry};
    ASSERT_TRUE(engine_->apply(std::span(&item, 1)));
  }
  EXPECT_EQ(newest(), with_table);
}

TEST_F(StateHashTest, ThousandIdempotencyKeys_ThatComeAndGo_AreCountedAll) {
  const auto write = [&](int from, int to) {
    for (int i = from; i < to; ++i)
      run(with_key(put("k", "v"), "key" + std::to_string(i * 7 % 1000), 50'000, 1000), 1);
  };
  write(0, 1000);
  count_anew();
  ASSERT_TRUE(flush());
  reopen();  // they expire by fours from here on, read from the disk by and by
  run(put("k", "v"), 49'500);
  write(1000, 1300);
  count_anew();
  run(put("k", "v"), 100'000);
  for (int i = 0; i < 400; ++i) run(put("k", "v"), 1);
  raft::Index index = 0;
  EXPECT_EQ(engine_->state_buckets(kGroup, &index).back(), 0u) << "nothing is left of them";
}

TEST_F(StateHashTest, AnswerOfASession_ShowsInTheBucketOfItsOwn) {
  raft::Index index = 0;
  run(open_session(7));
  const StateBuckets before = engine_->state_buckets(kGroup, &index);
  Command refused = put("a", "1");
  refused.condition.if_revision = 5;
  run(with_session(refused, 7, 1));
  const StateBuckets after = engine_->state_buckets(kGroup, &index);
  for (std::size_t i = 0; i < kStateBuckets; ++i)
    EXPECT_EQ(before[i] == after[i], i != kItemBuckets) << i;
}

TEST_F(StateHashTest, HashOfAnEarlierVersion_IsCountedAnew_AndTheQuarantineStays) {
  run(open_session(7));
  run(with_session(put("a", "1"), 7, 1));
  ASSERT_TRUE(engine_->mark_odd(kGroup, 2));
  const std::uint64_t kept = newest();
  ASSERT_TRUE(flush());
  close();
  {
    auto database = Database::open(disk_, "data/engine", small_options(), nullptr, &detail_);
    ASSERT_TRUE(database) << detail_;
    std::string bytes;
    ASSERT_TRUE(*(*database)->get(state_hash_key(kGroup), &bytes));
    bytes[0] = 1;  // items alone, in 16 buckets
    bytes.resize(bytes.size() - 8);
    RecordBatch batch;
    batch.put(state_hash_key(kGroup), bytes);
    ASSERT_TRUE((*database)->write(batch, {}));
    (*database)->flush([](const auto&) {});
  }
  open();
  EXPECT_EQ(newest(), kept);
  EXPECT_EQ(group().odd_at, 2u);
}

TEST_F(StateHashTest, OneByteOfOneValue_ShowsInItsBucketAlone) {
  run(put("a", "1"));
  raft::Index index = 0;
  const StateBuckets before = engine_->state_buckets(kGroup, &index);
  EXPECT_EQ(index, log_.size());
  run(put("b", "1"));
  const StateBuckets after = engine_->state_buckets(kGroup, &index);
  for (std::size_t i = 0; i < kStateBuckets; ++i)
    EXPECT_EQ(before[i] == after[i], i != StateHash::bucket_of(StateHash::key_hash("b"))) << i;
}

TEST_F(StateHashTest, MarksOfTheGrid_AreRemembered) {
  for (int i = 0; i < 200; ++i) run(put("k" + std::to_string(i), "v"));
  EXPECT_TRUE(engine_->state_mark_at(kGroup, StateMarks::kGrid));
  for (raft::Index last = log_.size(); last > log_.size() - 64; --last)
    EXPECT_TRUE(engine_->state_mark_at(kGroup, last)) << last;
  EXPECT_FALSE(engine_->state_mark_at(kGroup, StateMarks::kGrid + 1));
  EXPECT_FALSE(engine_->state_mark_at(kGroup, log_.size() + 1));
}

TEST_F(StateHashTest, MarksOfOneBatch_AreThoseOfSingleEntries) {
  std::vector<Command> commands{open_session(7)};
  for (std::uint64_t i = 1; i < 20; ++i) {
    const Command write = put("k" + std::to_string(i % 7), "v");
    commands.push_back(i % 3 == 0 ? with_session(write, 7, i, i / 2) : write);
  }
  run_batch(commands);
  const auto log = log_;
  std::vector<std::uint64_t> batched;
  for (raft::Index i = 1; i <= log.size(); ++i)
    batched.push_back(engine_->state_mark_at(kGroup, i).value_or(0));
  close();
  disk_.load({});
  open();
  for (const raft::Entry& entry : log) {
    const ApplyItem item{kGroup, entry};
    ASSERT_TRUE(engine_->apply(std::span(&item, 1)));
  }
  for (raft::Index i = 1; i <= log.size(); ++i)
    EXPECT_EQ(engine_->state_mark_at(kGroup, i).value_or(1), batched[i - 1]) << i;
}

/// Walks through a view as a comparison does, in small pages: the items alone are counted.
StateBuckets counted(const StateView& view) {
  StateHash hash;
  hash.toggle_other(view.buckets().back());
  StateView::Range range;
  range.bytes_max = 300;
  for (;;) {
    const auto page = view.page(range);
    EXPECT_TRUE(page);
    for (const StateEntry& e : page->entries) hash.toggle(StateHash::key_hash(e.key), e.word);
    if (!page->more) return hash.buckets();
    range.after = page->last_key;
  }
}

TEST_F(StateHashTest, PagesOfAView_AddUpToWhatIsKept) {
  write_at_random(200, 4);
  const auto view = engine_->state_view(kGroup);
  ASSERT_TRUE(view);
  write_at_random(50, 5);  // it stands still
  EXPECT_EQ((*view)->applied(), 200u);
  EXPECT_EQ(counted(**view), (*view)->buckets());
  EXPECT_NE((*view)->buckets(), (*engine_->state_view(kGroup))->buckets());
}

StateBuckets counted_in_steps(const StateView& view) {
  StateView::Count sum;
  do {
    EXPECT_TRUE(view.count(sum, 200));
  } while (!sum.after.empty());
  return sum.buckets;
}

TEST_F(StateHashTest, Count_InSteps_IsWhatIsKept) {
  write_at_random(200, 6);
  const auto view = *engine_->state_view(kGroup);
  write_at_random(50, 7);
  EXPECT_EQ(counted_in_steps(*view), view->buckets());
}

TEST_F(StateHashTest, ValueAlteredUnderItsOwnHash_IsCountedAsItIs) {
  for (int i = 0; i < 30; ++i) run(put("k" + std::to_string(i), "value"));
  std::string record = **(*engine_->state_view(kGroup))->record("k7");
  record[0] ^= 1;  // every checksum of the table is made anew
  ASSERT_TRUE(flush());
  close();
  {
    auto database = Database::open(disk_, "data/engine", small_options(), nullptr, &detail_);
    ASSERT_TRUE(database) << detail_;
    RecordBatch batch;
    batch.put(space_prefix(kGroup, 1, Space::kCurrent) + "k7", record);
    ASSERT_TRUE((*database)->write(batch, {}));
    bool flushed = false;
    (*database)->flush([&](const auto& point) { flushed = point.has_value(); });
    ASSERT_TRUE(flushed);
  }
  open();
  const auto view = *engine_->state_view(kGroup);
  EXPECT_NE(counted_in_steps(*view), view->buckets());
  EXPECT_EQ(counted_in_steps(*view), counted(*view)) << "and a comparison names it";
}

TEST_F(StateHashTest, ItemsAlteredBelow_AreRepaired_AndTheHashSaysSo) {
  for (int i = 0; i < 30; ++i) run(put("k" + std::to_string(i), "v"));
  const raft::Index index = log_.size();
  auto sound = *engine_->state_view(kGroup);
  const auto k3 = *sound->record("k3");
  const auto k4 = *sound->record("k4");
  ASSERT_TRUE(k3 && k4);
  const std::vector<ItemRecord> wrong{{"k3", k4}, {"k4", std::nullopt}, {"new", k4}};
  ASSERT_TRUE(engine_->repair(kGroup, index, wrong));
  EXPECT_EQ(value("k4"), "<none>");
  auto altered = *engine_->state_view(kGroup);
  EXPECT_EQ(altered->buckets(), sound->buckets()) << "it went round the hash";
  EXPECT_NE(counted(*altered), sound->buckets());

  StateBuckets by = counted(*altered);
  for (std::size_t i = 0; i < kStateBuckets; ++i) by[i] ^= altered->buckets()[i];
  ASSERT_TRUE(engine_->adjust_state(kGroup, altered->generation(), by));
  EXPECT_EQ(counted(*altered), (*engine_->state_view(kGroup))->buckets());
  EXPECT_EQ(engine_->adjust_state(kGroup, altered->generation() + 1, by).error(),
            EngineError::kSuperseded);

  ASSERT_TRUE(engine_->mark_odd(kGroup, index));
  EXPECT_EQ(group().odd_at, index);
  ASSERT_TRUE(flush());
  sound.reset();
  altered.reset();
  reopen();
  EXPECT_EQ(group().odd_at, index) << "a restart does not forget it";

  const std::vector<ItemRecord> right{{"k3", k3}, {"k4", k4}, {"new", std::nullopt}};
  ASSERT_TRUE(engine_->repair(kGroup, index, right));
  const StateBuckets buckets = counted(**engine_->state_view(kGroup));
  ASSERT_TRUE(engine_->end_repair(kGroup, index, buckets));
  EXPECT_EQ(group().odd_at, 0u);
  const Answer again = run(put("k3", "w"));
  EXPECT_EQ(again.version, 2u) << "the table of metadata knows nothing of the wrong item";
  EXPECT_EQ(counted(**engine_->state_view(kGroup)), (*engine_->state_view(kGroup))->buckets());
}

TEST_F(StateHashTest, RepairOfAnotherMoment_OrWithDamagedRecords_IsRefused) {
  run(put("a", "1"));
  auto record = **(*engine_->state_view(kGroup))->record("a");
  EXPECT_EQ(engine_->repair(kGroup, 2, std::vector<ItemRecord>{{"a", record}}).error(),
            EngineError::kSuperseded);
  EXPECT_EQ(engine_->end_repair(kGroup, 2, {}).error(), EngineError::kSuperseded);
  record[0] ^= 1;
  EXPECT_EQ(engine_->repair(kGroup, 1, std::vector<ItemRecord>{{"a", record}}).error(),
            EngineError::kBadChunk);
  EXPECT_EQ(value("a"), "1");
}

}  // namespace
}  // namespace cairn::kv::test
