// The event log alone, on a disk in memory.
#include "kv/node/watch/event_log.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "kv/node/watch/event_reader.h"
#include "wal/memory_file_system.h"

namespace cairn::kv {
namespace {

using Revisions = std::vector<Revision>;

class EventLogTest : public testing::Test {
 protected:
  static constexpr const char* kFirstFile = "/data/events/events-0000000000000001";

  void SetUp() override {
    ASSERT_TRUE(disk_.create_directories("/data") && disk_.sync_directory("/"));
    open();
  }
  void open(std::uint64_t cluster = 7) {
    log_.emplace(disk_, "/data/events", cluster,
                 EventLog::Limits{std::chrono::minutes{10}, 16u << 20, 4096, summarises_},
                 EventLog::Time());
  }
  /// One batch with a put at each revision behind `after`, whose value is the revision.
  void apply(Revision after, Revision upto, raft::GroupId group = 1) {
    for (Revision revision = after + 1; revision <= upto; ++revision) {
      const std::string value = std::to_string(revision);
      log_->changed(group, {.key = "k", .value = value, .revision = revision});
    }
    log_->settled(group, after, upto);
  }
  /// Returns the revisions that can be read in a row.
  Revisions read(Revision position, Revision head, raft::GroupId group = 1) {
    const EventFilter all{.group = group, .bytes_max = 1u << 30};
    Revisions revisions;
    const auto batch = read_events(*log_, all, position, {head}, {1u << 30, true});
    for (const Event& e : batch.events) {
      EXPECT_EQ(e.item.value, std::to_string(e.item.mod_revision));
      revisions.push_back(e.item.mod_revision);
    }
    return revisions;
  }

  wal::MemoryFileSystem disk_;
  std::optional<EventLog> log_;
  bool summarises_ = false;
};

TEST_F(EventLogTest, ReplayInOtherBatches_AddsNothingTwice) {
  apply(0, 3);
  apply(0, 2, 2);
  log_->make_durable();
  apply(3, 4);
  disk_.crash(wal::MemoryFileSystem::Crash::kLoseUnsynced);
  open();
  apply(1, 2);
  apply(2, 5);
  EXPECT_EQ(read(0, 5), (Revisions{1, 2, 3, 4, 5}));
  EXPECT_EQ(read(0, 2, 2), (Revisions{1, 2}));
  EXPECT_EQ(read(1, 3), (Revisions{2, 3}));
}

TEST_F(EventLogTest, LargeBatch_OfAWriterThatWasNotBehind_LeavesTheDiskToTheNextOne) {
  const std::string value(5u << 20, 'v');
  ASSERT_FALSE(log_->is_behind());
  log_->changed(1, {.key = "k", .value = value, .revision = 1});
  log_->settled(1, 0, 1);
  EXPECT_FALSE(disk_.exists(kFirstFile).value());
  EXPECT_TRUE(log_->is_behind());
  apply(1, 2);
  EXPECT_TRUE(disk_.exists(kFirstFile).value());
}

TEST_F(EventLogTest, ReplicaIsMadeAnew_AddsNothingTwice) {
  apply(0, 3);
  apply(1, 5);
  EXPECT_EQ(read(0, 5), (Revisions{1, 2, 3, 4, 5}));
}

TEST_F(EventLogTest, SkippedRevisions_AreAGap) {
  apply(0, 2);
  EXPECT_EQ(log_->oldest(1, 5), 5u);
  apply(5, 7);
  EXPECT_EQ(read(0, 7), (Revisions{1, 2}));
  EXPECT_EQ(read(4, 7), Revisions());
  EXPECT_EQ(read(5, 7), (Revisions{6, 7}));
  EXPECT_EQ(log_->oldest(1, 7), 5u);
}

TEST_F(EventLogTest, RevisionsWithoutChanges_AreNoGapAfterARestart) {
  apply(0, 1);
  log_->make_durable();
  log_->settled(1, 1, 4);
  log_->make_durable();
  open();
  apply(4, 5);
  EXPECT_EQ(read(0, 5), (Revisions{1, 5}));
}

TEST_F(EventLogTest, DistrustedChanges_StayUnusedAfterARestart) {
  apply(0, 2);
  log_->make_durable();
  log_->distrust(1);
  EXPECT_EQ(read(0, 2), Revisions());
  log_->make_durable();
  open();
  apply(2, 3);
  EXPECT_EQ(read(1, 3), Revisions());
  EXPECT_EQ(read(2, 3), Revisions{3});
}

TEST_F(EventLogTest, FilesOfAnotherCluster_AreIgnoredAndRemoved) {
  apply(0, 2);
  log_->make_durable();
  open(8);
  EXPECT_EQ(read(0, 2), Revisions());
  ASSERT_TRUE(log_->trim());
  log_->write_files();
  EXPECT_FALSE(*disk_.exists(kFirstFile));
}

TEST_F(EventLogTest, WriteFails_LeavesAGapAndGoesOnInANewFile) {
  apply(0, 1);
  log_->make_durable();
  apply(1, 2);
  disk_.fail(wal::MemoryFileSystem::Call::kSync, 1, EIO);
  log_->make_durable();
  EXPECT_EQ(log_->metrics().failures, 1u);
  apply(2, 3);
  log_->make_durable();
  EXPECT_EQ(read(0, 3), (Revisions{1, 2, 3})) << "memory still has it";
  disk_.crash(wal::MemoryFileSystem::Crash::kLoseUnsynced);
  open();
  EXPECT_EQ(read(0, 3), Revisions{1});
  EXPECT_EQ(read(2, 3), Revisions{3});
}

TEST_F(EventLogTest, NoFileDescriptor_TheBlocksWaitForOne) {
  apply(0, 2);
  disk_.fail(wal::MemoryFileSystem::Call::kOpen, 1, EMFILE);
  log_->make_durable();
  log_->make_durable();
  open();
  EXPECT_EQ(read(0, 2), (Revisions{1, 2}));
}

TEST_F(EventLogTest, NoRoom_NeedsNoBackground_AndKeepsTheNewestInMemory) {
  log_->maintain({}, 0);
  for (Revision revision = 0; revision < 500; ++revision) {
    apply(revision, revision + 1);
    ASSERT_FALSE(log_->trim());
  }
  EXPECT_EQ(read(0, 500), Revisions());
  EXPECT_EQ(read(498, 500), (Revisions{499, 500}));
  EXPECT_EQ(disk_.used_bytes(), 0u);
}

TEST_F(EventLogTest, AnyByteFlippedOrCut_NeverGivesAWrongEvent) {
  for (Revision revision = 0; revision < 6; revision += 2) {
    apply(revision, revision + 2);
    log_->make_durable();
  }
  const std::string sound = disk_.read_file(kFirstFile);
  const Revisions all{1, 2, 3, 4, 5, 6};
  for (std::size_t at = 0; at < sound.size(); ++at) {
    for (const bool cut : {false, true}) {
      disk_.overwrite(kFirstFile, 0, sound);
      cut ? disk_.resize_file(kFirstFile, at) : disk_.flip_bit(kFirstFile, at, at % 8);
      open();
      const Revisions left = read(0, 6);
      ASSERT_EQ(left, Revisions(all.begin(), all.begin() + long(at * 3 / sound.size() * 2))) << at;
    }
  }
}

TEST_F(EventLogTest, LastRunIsTorn_TheReplayFillsItIn) {
  apply(0, 2);
  log_->make_durable();
  apply(2, 4);
  log_->make_durable();
  disk_.flip_bit(kFirstFile, disk_.read_file(kFirstFile).size() - 1, 0);
  open();
  apply(2, 4);
  log_->make_durable();
  open();
  EXPECT_EQ(read(0, 4), (Revisions{1, 2, 3, 4}));
}

class EventSummaryTest : public EventLogTest {
 protected:
  EventSummaryTest() { summarises_ = true; }

  void change(const std::string& key, bool removed = false) {
    log_->changed(1, {.key = key, .revision = head_ + 1, .removed = removed});
    log_->settled(1, head_, head_ + 1);
    ++head_;
  }
  /// Lets all blocks be sealed, grow old and go.
  void expire(std::uint64_t room = 16u << 20) {
    for (int i = 0; i < 3; ++i) log_->maintain({now_ += std::chrono::days{3}}, room);
    if (log_->trim()) log_->write_files();
  }
  bool is_quiet(const KeyRange& range, Revision position, std::optional<Event::Kind> only = {}) {
    return log_->quiet_upto(1, range, only, position) == head_;
  }
  void crash() {
    disk_.crash(wal::MemoryFileSystem::Crash::kLoseUnsynced);
    open();
  }

  Revision head_ = 0;
  std::chrono::microseconds now_{0};
};

TEST_F(EventSummaryTest, TellsWhichRangesHadNoEvent_AlsoAfterAPowerCut) {
  change("quiet");
  change("put");
  change("removed", true);
  expire();
  crash();
  EXPECT_FALSE(log_->find(1, 1));
  EXPECT_TRUE(is_quiet(range_of_prefix("q"), 1));
  EXPECT_FALSE(is_quiet(range_of_prefix("q"), 0));
  EXPECT_FALSE(is_quiet(range_of_key("put"), 1));
  EXPECT_TRUE(is_quiet(range_of_key("put"), 1, Event::Kind::kRemove));
  EXPECT_FALSE(is_quiet({"q", ""}, 2));
  EXPECT_TRUE(is_quiet({"q", ""}, 2, Event::Kind::kPut));
}

TEST_F(EventSummaryTest, AGapDistrustOrDamage_ProvesNothing) {
  change("a");
  head_ = 5;  // A snapshot has skipped these.
  change("a");
  expire();
  EXPECT_FALSE(is_quiet(range_of_key("b"), 4));
  EXPECT_TRUE(is_quiet(range_of_key("b"), 5));
  change("a");
  log_->distrust(1);
  change("a");
  expire();
  crash();
  EXPECT_FALSE(is_quiet(range_of_key("b"), 6));
  EXPECT_TRUE(is_quiet(range_of_key("b"), 7));
  disk_.flip_bit("/data/events/summary", 20, 0);
  open();
  EXPECT_FALSE(is_quiet(range_of_key("b"), 7));
}

TEST_F(EventSummaryTest, FilesThatGoForWantOfRoom_AreSummarisedFirst) {
  change("a");
  change("a");
  log_->make_durable();
  crash();
  log_->maintain({}, 1);
  log_->write_files();
  EXPECT_FALSE(*disk_.exists(kFirstFile));
  EXPECT_TRUE(is_quiet(range_of_key("b"), 1));
}

TEST_F(EventSummaryTest, ManyKeys_KeepItSmallAndWatchedRangesExactAndHideNoChange) {
  const auto key = [](Revision i) {
    return "k/" + std::to_string(i * 7919 % 10'007) + std::string(400, '.');
  };
  EXPECT_TRUE(log_->note_watched(1, range_of_key("k/5000/quiet")));
  for (Revision i = 1; i <= 4000; ++i) {
    change(key(i));
    if (i % 1000 == 0) expire();
  }
  crash();
  EXPECT_LT(disk_.read_file("/data/events/summary").size(), EventSummary::kOtherBytesMax + 1000);
  EXPECT_TRUE(is_quiet(range_of_key("k/5000/quiet"), 0));
  EXPECT_TRUE(is_quiet(range_of_prefix("another prefix/"), 0));
  for (Revision i = 1; i <= 4000; ++i) ASSERT_FALSE(is_quiet(range_of_key(key(i)), i - 1)) << i;
}

TEST_F(EventLogTest, OnThreads_AReaderSeesEveryRevisionOnce) {
  constexpr Revision kLast = 3000;
  const std::jthread writer([&] {
    for (Revision revision = 0; revision < kLast; revision += 3) apply(revision, revision + 3);
  });
  const std::jthread background([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) log_->trim() ? log_->write_files() : std::this_thread::yield();
  });
  for (Revision position = 0; position < kLast; std::this_thread::yield())
    for (const Revision revision : read(position, kLast)) ASSERT_EQ(revision, ++position);
}

}  // namespace
}  // namespace cairn::kv
