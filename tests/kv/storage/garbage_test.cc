// Deleted keys cost cursors little, never change what they find, and give their space back.
#include <gtest/gtest.h>

#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "kv/engine/storage/database.h"
#include "tests/kv/engine/stream.h"
#include "wal/manual_executor.h"
#include "wal/memory_file_system.h"
#include "wal/thread_executor.h"

namespace cairn::kv::test {
namespace {

std::string queued_key(const std::string& queue, std::uint64_t number) {
  return queue + std::to_string(1'000'000 + number);
}

class Garbage : public ::testing::Test {
 protected:
  using Keys = std::map<std::string, std::string>;

  void open(wal::Executor* background = nullptr) {
    std::string detail;
    database_.reset();
    database_ = *Database::open(disk_, "d", EngineOptions(), background, &detail);
  }
  /// An empty value deletes the keys.
  void write(const std::string& queue, std::uint64_t from, std::uint64_t to,
             const std::string& value, std::uint64_t stride = 1) {
    RecordBatch batch;
    for (std::uint64_t i = from; i < to; i += stride) {
      const std::string key = queued_key(queue, i);
      value.empty() ? batch.remove(key) : batch.put(key, value);
      if (value.empty()) database_->garbage().note(key, live_[key].size());
      live_[key] = value;
      if (value.empty()) live_.erase(key);
    }
    ASSERT_TRUE(database_->write(batch, {}));
  }
  void flush() {
    std::promise<bool> done;
    database_->flush([&done](const auto& point) { done.set_value(point.has_value()); });
    ASSERT_TRUE(done.get_future().get());
  }
  void collect() {
    while (database_->garbage().has_work(true)) (void)database_->garbage().step(true);
  }
  std::string first_of(const std::string& prefix) {
    const Cursor cursor(*database_, prefix, nullptr, false);
    return cursor.valid() ? prefix + std::string(cursor.key()) : "none";
  }
  /// Returns the blocks and the deleted keys that finding the first key of a prefix passes.
  std::uint64_t work_for(const std::string& prefix, const std::string& expected) {
    const GarbageMetrics before = database_->garbage().metrics();
    EXPECT_EQ(first_of(prefix), expected);
    const GarbageMetrics after = database_->garbage().metrics();
    return after.blocks_read - before.blocks_read + after.marks_passed - before.marks_passed;
  }
  void expect_walk(const Moment& moment, const Keys& keys, const std::string& from, bool up) {
    Cursor cursor(*database_, {}, moment, false, Cursor::Begin::kNowhere);
    up ? cursor.seek(from) : cursor.seek_below(from);
    auto expected = keys.lower_bound(from);
    for (int i = 0; i < 20 && expected != (up ? keys.end() : keys.begin()); ++i) {
      ASSERT_TRUE(cursor.valid()) << from;
      ASSERT_EQ(cursor.key(), (up ? expected++ : --expected)->first) << from;
      up ? cursor.next() : cursor.prev();
    }
    ASSERT_EQ(cursor.valid(), expected != (up ? keys.end() : keys.begin())) << from;
  }
  std::uint64_t stored() { return database_->table_bytes(KeyRange{"", "z"}); }

  const std::string value_ = std::string(100, 'v');
  wal::MemoryFileSystem disk_;
  wal::ThreadExecutor thread_{"background"};
  wal::ThreadExecutor finder_{"finder"};
  wal::ManualExecutor manual_;
  std::unique_ptr<Database> database_;
  Keys live_;
};

TEST_F(Garbage, FlushedDeletes_CostNoListAnything_AlsoBesideTheirRange) {
  open();
  write("q/", 0, 20'000, value_);
  flush();
  write("q/", 0, 19'999, "");
  flush();
  EXPECT_LT(work_for("q/", queued_key("q/", 19'999)), 10u);
  EXPECT_LT(work_for("p/", "none"), 10u);
  write("p/", 0, 1, value_);
  EXPECT_LT(work_for("p/", queued_key("p/", 0)), 10u);
  flush();
  EXPECT_LT(work_for("p/", queued_key("p/", 0)), 10u);
  EXPECT_LT(work_for("p0", "none"), 10u);
}

TEST_F(Garbage, QueuesThatRun_FindTheirHeadsInAFewSteps) {
  open();
  for (const char* queue : {"a/", "b/"}) write(queue, 0, 1000, value_);
  flush();
  for (std::uint64_t head = 0; head < 6000; head += 10) {
    for (const char* queue : {"a/", "b/"}) {
      write(queue, head + 1000, head + 1010, value_);
      write(queue, head, head + 10, "");
      ASSERT_LT(work_for(queue, queued_key(queue, head + 10)), 200u) << head;
    }
    if (head % 2000 == 1990) flush();
  }
}

TEST_F(Garbage, QueueThatLosesOneKeyAtATime_IsPassedInAFewSteps) {
  open();
  write("q/", 0, 300, value_);
  for (std::uint64_t head = 1; head < 300; ++head) {
    write("q/", head - 1, head, "");
    ASSERT_LT(work_for("q/", queued_key("q/", head)), head <= 64 ? 65u : 16u) << head;
  }
}

TEST_F(Garbage, Walk_StopsAtTheEndOfItsRange) {
  open();
  write("q/", 0, 1000, "");
  Cursor cursor(*database_, {}, nullptr, false, Cursor::Begin::kNowhere);
  cursor.stop_at("q");
  cursor.seek("p");
  EXPECT_FALSE(cursor.valid());
  EXPECT_EQ(cursor.marks_passed(), 0u);
}

TEST_F(Garbage, ManySeeksOfAnOldMoment_CrossTheKeysThatCameLaterOnlyAFewTimes) {
  open();
  write("z/", 0, 1, value_);
  const auto old = database_->lasting_moment();
  write("q/", 0, 10'000, value_);
  flush();
  FrozenDatabase counted = *old->get();
  counted.reports = true;
  {
    Cursor cursor(*database_, {}, Moment(old->get(), &counted), false, Cursor::Begin::kNowhere);
    for (std::uint64_t i = 100; i > 0; --i) {
      cursor.seek(queued_key("p/", i));
      ASSERT_EQ(cursor.key(), queued_key("z/", 0));
    }
  }
  EXPECT_LT(database_->garbage().metrics().blocks_read, 3 * stored() / 4096);
}

TEST_F(Garbage, AfterARestart_TheFirstListIsFast_WithTheHintsOrWithout) {
  open();
  write("q/", 0, 20'000, value_);
  flush();
  write("q/", 0, 19'999, "");
  flush();
  const auto expect_fast_after_restart = [this] {
    open();
    EXPECT_LT(work_for("q/", queued_key("q/", 19'999)), 10u);
    EXPECT_LT(work_for("a/", "none"), 10u);
  };
  expect_fast_after_restart();
  ASSERT_TRUE(disk_.remove("d/deleted-ranges"));
  expect_fast_after_restart();
  disk_.flip_bit("d/deleted-ranges", 12, 0);
  expect_fast_after_restart();
}

TEST_F(Garbage, AfterARestart_AGapThatIsTooSmallToBeSampledIsKnownByItsHint) {
  open();
  write("q/", 0, 4000, value_);
  flush();
  write("q/", 0, 4000, "");
  flush();
  open();
  EXPECT_LT(work_for("q/", "none"), 10u);

  ASSERT_TRUE(disk_.remove("d/deleted-ranges"));
  open();
  ASSERT_GT(work_for("q/", "none"), 100u);
  collect();
  EXPECT_LT(work_for("q/", "none"), 10u);
}

TEST_F(Garbage, HintsThatAreOutOfDate_HideNoKey) {
  open();
  write("q/", 0, 1000, "");
  flush();
  const std::string hints = disk_.read_file("d/deleted-ranges");
  write("q/", 500, 501, value_);
  flush();
  disk_.resize_file("d/deleted-ranges", 0);
  disk_.overwrite("d/deleted-ranges", 0, hints);
  open();
  EXPECT_EQ(first_of("q/"), queued_key("q/", 500));
}

TEST_F(Garbage, BurstOfDeletes_IsWalkedInTheBackground_AndNotByTheFirstList) {
  open();
  database_->garbage().runs().run_on(manual_);
  write("q/", 0, 10'000, value_);
  flush();
  for (std::uint64_t from = 0; from < 9000; from += 1000) {
    write("q/", from, from + 1000, "");
    manual_.run_all();
  }
  EXPECT_LT(work_for("q/", queued_key("q/", 9000)), 10u);
}

TEST_F(Garbage, ScatteredDeletesThatEmptyARange_AreWalkedInTheBackground) {
  open();
  database_->garbage().runs().run_on(manual_);
  write("q/", 0, 5000, value_);
  flush();
  for (std::uint64_t first = 0; first < 100; ++first) {
    write("q/", first * 37 % 100, 5000, "", 100);
    manual_.run_all();
  }
  collect();
  // The keys above the last probe are too few to be remembered as a run.
  EXPECT_LT(work_for("q/", "none"), 64u);
}

TEST_F(Garbage, SearchThatIsStillQueued_OutlivesItsDatabase) {
  open();
  database_->garbage().runs().run_on(manual_);
  write("q/", 0, 1000, "");
  open();
  EXPECT_TRUE(manual_.run_one());
  EXPECT_EQ(database_->garbage().metrics().marks_passed, 0u);
}

TEST_F(Garbage, Space_ComesBackForRangesAndForScatteredKeys_OnceNoReaderNeedsIt) {
  open(&thread_);
  Random random(1);
  std::string noise(4000, ' ');
  for (char& c : noise) c = static_cast<char>(random.next());
  for (const char* queue : {"a/", "b/", "c/"}) write(queue, 0, 1000, noise);
  flush();
  const std::uint64_t full = stored();
  Moment reader = database_->moment();
  write("a/", 0, 1000, "");
  write("b/", 0, 1000, "", 2);
  flush();
  collect();
  EXPECT_EQ(database_->garbage().metrics().compactions, 0u);
  reader.reset();
  collect();
  EXPECT_LT(stored(), full * 6 / 10);
  EXPECT_EQ(first_of(""), queued_key("b/", 1));
}

TEST_F(Garbage, AFewDeletesAmongManyKeys_AreNotWorthACompaction) {
  open(&thread_);
  Random random(1);
  std::string noise(4000, ' ');
  for (char& c : noise) c = static_cast<char>(random.next());
  write("a/", 0, 2000, noise);
  flush();
  write("a/", 0, 2000, "", 20);
  flush();
  collect();
  EXPECT_EQ(database_->garbage().metrics().compactions, 0u);
}

TEST_F(Garbage, RandomRunsOfPutsAndDeletes_EveryMomentIsAnOrderedMap) {
  for (std::uint64_t seed = 1; seed <= 4 && !HasFatalFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    open(&manual_);
    std::vector<std::pair<Moment, Keys>> frozen(1, {database_->moment(), live_});
    const auto some_queue = [&random] { return std::string(1, "abc"[random.below(3)]); };
    for (int step = 0; step < 250 && !HasFatalFailure(); ++step) {
      const std::uint64_t from = random.below(600);
      const bool puts = random.one_in(2);
      write(some_queue(), from, from + 1 + random.below(puts && !random.one_in(5) ? 2 : 400),
            puts ? value_ : "");
      if (random.one_in(12)) database_->flush([](const auto& point) { EXPECT_TRUE(point); });
      if (random.one_in(3)) manual_.run_one();
      if (random.one_in(20)) frozen.front() = {database_->moment(), live_};
      for (const bool up : {true, false}) {
        expect_walk(nullptr, live_, queued_key(some_queue(), random.below(1000)), up);
        expect_walk(frozen.front().first, frozen.front().second, some_queue(), up);
      }
    }
    database_->flush([](const auto& point) { EXPECT_TRUE(point); });
    manual_.run_all();
  }
}

TEST_F(Garbage, KeyThatIsPutIntoADeletedRun_IsSeenBesideReadersThatLearnTheRun) {
  open(&thread_);
  database_->garbage().runs().run_on(finder_);
  const std::jthread reader([this](const std::stop_token& stop) {
    while (!stop.stop_requested()) first_of("q/");
  });
  for (std::uint64_t round = 0; round < 200; ++round) {
    write("q/", 0, 200, "");
    write("q/", round, round + 1, value_);
    ASSERT_EQ(first_of("q/"), queued_key("q/", round));
    if (round % 50 == 49) flush();
  }
}

}  // namespace
}  // namespace cairn::kv::test
