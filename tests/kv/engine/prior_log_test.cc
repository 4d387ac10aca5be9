// What entries found of their keys, remembered for a restart.
#include "kv/engine/core/prior_log.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>
#include <vector>

#include "tests/kv/engine/fixture.h"
#include "tests/kv/store/hanging_disk.h"
#include "tests/wal/page_cache.h"
#include "wal/memory_file_system.h"

namespace cairn::kv::test {
namespace {

constexpr std::size_t kBufferBytes = 64u << 10;
constexpr raft::Index kAll = 100;    // entries that are noted
constexpr std::size_t kWaiting = 2;  // at most, in a block that is not full

class PriorLogTest : public ::testing::Test {
 protected:
  /// A process: what the one before it noted is loaded.
  PriorLog begin(std::uint64_t cluster = kCluster, raft::Index applied = 0) {
    PriorLog log(disk_, "e", cluster, kBufferBytes);
    const std::pair<raft::GroupId, raft::Index> flushed[] = {{kGroup, applied}};
    log.load(flushed);
    return log;
  }
  static PriorLog::Finder entry(raft::Index index, raft::Term term = 1, std::uint32_t number = 0) {
    return {kGroup, number, index, term};
  }
  static void note(PriorLog& log, raft::Index first, raft::Index last, raft::Term term = 1) {
    for (raft::Index i = first; i <= last; ++i) {
      PriorLog::Found found;
      found.create_revision = i;
      found.word = 1000 * i + term;
      log.note(entry(i, term), found);
    }
  }
  /// How many of the entries up to `last` find what they found before; none finds anything else.
  static std::size_t recalled(PriorLog& log, raft::Index last = kAll, raft::Term term = 1) {
    std::size_t count = 0;
    for (raft::Index i = 1; i <= last; ++i) {
      const auto found = log.recall(entry(i, term));
      if (!found) continue;
      EXPECT_EQ(found->create_revision, i);
      EXPECT_EQ(found->word, 1000 * i + term);
      ++count;
    }
    return count;
  }

  wal::MemoryFileSystem disk_;

 private:
  void SetUp() override { ASSERT_TRUE(disk_.create_directories("e")); }
};

TEST_F(PriorLogTest, Notes_OfAnEarlierProcess_AreFoundByTheSameEntries) {
  auto log = begin();
  note(log, 1, kAll);
  auto next = begin();
  EXPECT_GE(recalled(next), kAll - kWaiting);
}

TEST_F(PriorLogTest, Notes_OfAnotherLog_AreNotTaken) {
  auto log = begin();
  note(log, 1, kAll, 1);
  auto later = begin();
  EXPECT_EQ(recalled(later, kAll, 2), 0u) << "entries of another term at the same indexes";
  auto foreign = begin(kCluster + 1);
  EXPECT_EQ(recalled(foreign), 0u);
}

TEST_F(PriorLogTest, Notes_OfWhatTheDatabaseHas_AreNotLoaded) {
  auto log = begin();
  note(log, 1, kAll);
  auto next = begin(kCluster, 60);
  EXPECT_FALSE(next.recall(entry(60)));
  EXPECT_TRUE(next.recall(entry(61)));
}

TEST_F(PriorLogTest, SecondKeyOfAnEntry_HasItsOwnNote) {
  auto log = begin();
  for (raft::Index i = 1; i <= kAll; ++i)
    for (const std::uint32_t number : {0u, 1u}) {
      PriorLog::Found found;
      found.version = 2 * i + number;
      log.note(entry(i, 1, number), found);
    }
  auto next = begin();
  for (raft::Index i = 1; i < kAll; ++i) {
    EXPECT_EQ(next.recall(entry(i, 1, 1)).value().version, 2 * i + 1);
    EXPECT_FALSE(next.recall(entry(i, 1, 2)));
  }
}

TEST_F(PriorLogTest, DamagedBlock_EndsItsFileAndInventsNothing) {
  auto log = begin();
  note(log, 1, kAll);
  auto undamaged = begin();
  const std::size_t all = recalled(undamaged);
  // Zeros fill the last page.
  const std::size_t size = disk_.read_file("e/priors.1").find_last_not_of('\0') + 1;
  ASSERT_GT(size, 0u);
  for (std::size_t at = 0; at < size; at += 7) {
    disk_.flip_bit("e/priors.1", at, at % 8);
    auto next = begin();
    EXPECT_LT(recalled(next), all) << "bit at " << at;
    disk_.flip_bit("e/priors.1", at, at % 8);
  }
}

TEST_F(PriorLogTest, FlushedEntries_AreWrittenOver) {
  auto log = begin();
  note(log, 1, 40);
  EXPECT_TRUE(log.begun(1));
  EXPECT_FALSE(log.begun(1));
  note(log, 41, 80);
  {
    auto next = begin();
    EXPECT_GE(recalled(next, 80), 80 - kWaiting) << "that flush is not on disk yet";
  }
  EXPECT_TRUE(log.begun(2));
  note(log, 81, kAll);
  auto next = begin();
  for (raft::Index i = 1; i <= 38; ++i) EXPECT_FALSE(next.recall(entry(i))) << i;
  EXPECT_GE(recalled(next), kAll - 40 - kWaiting);
}

TEST_F(PriorLogTest, AllFlushed_NothingIsLeftToRead_AndNotesGoOn) {
  auto log = begin();
  note(log, 1, 40);
  log.begun(1);
  note(log, 41, 60);
  log.drop();
  EXPECT_EQ(disk_.read_file("e/priors.0") + disk_.read_file("e/priors.1"), "");
  note(log, 61, kAll);
  auto next = begin();
  for (raft::Index i = 1; i <= 60; ++i) EXPECT_FALSE(next.recall(entry(i))) << i;
  EXPECT_GE(recalled(next), kAll - 60 - kWaiting);
}

TEST_F(PriorLogTest, CrashDuringReplay_LosesNothingOfWhatWasNotReached) {
  {
    auto log = begin();
    note(log, 1, 50);
    log.begun(1);
    note(log, 51, kAll);
  }
  {
    auto second = begin();
    note(second, 1, 10);  // as it recalls them
  }
  auto third = begin();
  EXPECT_GE(recalled(third), kAll - 50 - kWaiting);
}

TEST_F(PriorLogTest, StateChangedOtherwise_NothingIsNotedUntilThatIsFlushed) {
  auto log = begin();
  log.interrupt();
  note(log, 1, 20);
  log.begun(2);  // the first began before that
  note(log, 21, 40);
  log.begun(3);
  note(log, 41, kAll);
  auto next = begin();
  for (raft::Index i = 1; i <= 40; ++i) EXPECT_FALSE(next.recall(entry(i))) << i;
  EXPECT_GE(recalled(next), kAll - 40 - kWaiting);
}

TEST_F(PriorLogTest, FailingDisk_OnlyCostsTheNotes) {
  auto log = begin();
  note(log, 1, 20);
  disk_.fail(wal::MemoryFileSystem::Call::kWrite, 1, EIO);
  note(log, 21, kAll);
  auto next = begin();
  const std::size_t found = recalled(next);
  EXPECT_GE(found, 20 - kWaiting);
  EXPECT_LE(found, 20u);
}

class RecallTest : public EngineTest {
 protected:
  /// The process ends at once; what it wrote is there, what it had not flushed is applied again.
  void crash_and_replay() {
    disk_.kill_process();
    engine_.reset();
    open();
    const raft::Index applied = group().applied;
    ASSERT_LT(applied, log_.size());
    for (raft::Index i = applied; i < log_.size(); ++i) {
      const ApplyItem item{kGroup, log_[i]};
      ASSERT_TRUE(engine_->apply(std::span(&item, 1)));
    }
  }
  std::uint64_t misses() const { return engine_->metrics().metadata_table_misses; }
};

TEST_F(RecallTest, CleanStop_LeavesNothingToRead) {
  for (int i = 0; i < 20; ++i) run(put("k" + std::to_string(i), "v"));
  EXPECT_NE(disk_.read_file("data/engine/priors.1"), "");
  ASSERT_TRUE(flush());
  close();
  EXPECT_EQ(disk_.read_file("data/engine/priors.1"), "");
}

TEST_F(RecallTest, NewKeys_NeedNoRead_InANewGroupOrAboveAllOthers) {
  for (const char* key : {"m", "a", "x"}) EXPECT_TRUE(run(put(key, "v")).created);
  EXPECT_EQ(misses(), 0u);
  ASSERT_TRUE(flush());
  reopen();
  for (const char* key : {"y", "z"}) EXPECT_TRUE(run(put(key, "v")).created);
  EXPECT_EQ(misses(), 0u);
  for (const char* key : {"x", "a", "z"}) EXPECT_EQ(run(put(key, "again")).version, 2u);
  EXPECT_EQ(misses(), 2u);
}

TEST_F(RecallTest, Replay_AfterACrash_ReadsHardlyAnyMetadata) {
  constexpr int kKeys = 120;
  for (int i = 0; i < kKeys; ++i) run(put("k" + std::to_string(i), "old"));
  ASSERT_TRUE(flush());
  run(put("settles", "the flush was noticed"));
  for (int i = 0; i < kKeys; i += 2) run(put("k" + std::to_string(i), "new"));
  run(remove("k1"));
  const std::string before = digest();
  crash_and_replay();
  EXPECT_LE(misses(), kWaiting);
  EXPECT_EQ(digest(), before);
  EXPECT_EQ(run(put("k2", "again")).version, 3u);
}

TEST_F(RecallTest, MoreKeysThanTheTableHolds_NewOnesNeedNoRead_AndOldOnesKeepTheirVersions) {
  constexpr unsigned kKeys = 3000;  // The table holds 1,024.
  const auto put_all = [this](const std::string& suffix, std::uint64_t version) {
    for (unsigned i = 0; i < kKeys; ++i)
      ASSERT_EQ(run(put(std::to_string(i) + suffix, "v")).version, version) << i << suffix;
  };
  run(raise_level());
  put_all("", 1);
  put_all("-second", 1);
  EXPECT_LT(misses(), kKeys / 100);
  put_all("", 2);

  ASSERT_TRUE(flush());
  reopen();
  put_all("-after-a-start", 1);
  put_all("", 3);
  put_all("-second", 2);
}

TEST_F(PriorLogTest, Notes_MakeTheSystemReadNoPage) {
  HangingDisk disk;
  wal::test::PageCache cache;
  disk.before_write = [&cache](const auto&, auto from, auto to) { cache.write(from, to); };
  ASSERT_TRUE(disk.create_directories("e"));
  PriorLog log(disk, "e", kCluster, kBufferBytes);
  note(log, 1, 500);
  EXPECT_GT(cache.cached.size(), 5u);
  EXPECT_EQ(cache.reads, 0);
}

}  // namespace
}  // namespace cairn::kv::test
