// What the history table keeps, for how long, and what is read from it.
#include "kv/engine/history/history_records.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "raft/random.h"
#include "tests/kv/past/past_fixture.h"

namespace cairn::kv::test {
namespace {

using namespace std::chrono_literals;

class HistoryTest : public PastTest {
 protected:
  HistoryTest() { run(raise_level()); }
};

TEST_F(HistoryTest, WhileOff_ThePresentIsReadable_UntilAnItemChanges) {
  const Revision first = run(put("k", "1")).revision;
  run(open_session(7));
  run(history_command({.kind = HistoryCommand::Kind::kClose}), 500);
  EXPECT_EQ(value_at("k", first), "1");
  const Revision second = run(put("other", "2")).revision;
  EXPECT_EQ(value_at("k", first), "<compacted>");
  EXPECT_EQ(engine_->view()->oldest_revision(kGroup), second);
  EXPECT_EQ(engine_->view()->get_at(kGroup, "k", second + 1).error(), EngineError::kNotReached);
  EXPECT_EQ(history().oldest, 0u);
  EXPECT_EQ(engine_->metrics().recent_records_bytes, 0u);
}

TEST_F(HistoryTest, KeyFromBeforeHistory_KeepsItsOldValue) {
  const Revision old = run(put("k", "old")).revision;
  ASSERT_TRUE(flush());
  reopen();
  run(keep_history(10min), 5);
  const Revision newer = run(put("k", "new")).revision;
  const Revision gone = run(remove("k")).revision;
  run(put("k", "again"));
  EXPECT_EQ(value_at("k", old - 1), "<compacted>");
  EXPECT_EQ(value_at("k", old), "old");
  EXPECT_EQ(value_at("k", newer), "new");
  EXPECT_EQ(value_at("k", gone), "<none>");
}

TEST_F(HistoryTest, ATableCannotBeRead_AListOfThePastFails_AndOmitsNoDeletedKey) {
  constexpr std::size_t kDeleted = 100;
  const auto key = [](std::size_t i) { return std::to_string(i) + std::string(200, 'k'); };
  run(keep_history(1h));
  for (std::size_t i = 0; i < kDeleted; ++i) run(put(key(i), "v"));
  const Revision then = run(put("last", "v")).revision;
  for (std::size_t i = 0; i < kDeleted; ++i) run(remove(key(i)));
  ASSERT_TRUE(flush());
  close();
  const auto image = disk_.image();
  const std::size_t entries = log_.size();
  int failed = 0;
  for (std::uint64_t failing_read = 1; failing_read <= 30; ++failing_read) {
    disk_.load(image);
    log_.resize(entries);
    open();
    run(remove("last"));  // A walk that skips the tables still finds this in the write buffer.
    disk_.fail(wal::MemoryFileSystem::Call::kRead, failing_read, EIO);
    const auto page = engine_->view()->scan(kGroup, {.revision = then});
    if (page) {
      EXPECT_EQ(page->count, kDeleted + 1) << "read " << failing_read;
    } else {
      EXPECT_EQ(page.error(), EngineError::kFailed) << "read " << failing_read;
      ++failed;
    }
    disk_.clear_faults();
    close();
  }
  EXPECT_GT(failed, 0);
}

TEST_F(HistoryTest, EntryThatReplacesTooMuch_BeginsHistoryAnew) {
  close();
  log_.clear();
  open(EngineOptions());
  run(raise_level());
  Command remove_all;
  for (char key = 'a'; key < 'j'; ++key) {
    run(put({key}, std::string(8u << 20, key)));
    remove_all.operations.push_back({Operation::Kind::kRemove, {key}, {}});
  }
  const Revision before = run(keep_history(1h)).revision;
  const Revision removed = run(remove_all).revision;
  run(put("a", "new"));
  EXPECT_EQ(value_at("i", before), "<compacted>");
  EXPECT_EQ(value_at("a", removed), "<none>");
}

TEST_F(HistoryTest, BeyondTheWindow_OldItemsGo_AndALongerWindowDoesNotBringThemBack) {
  run(keep_history(10s));
  const Revision first = run(put("k", "1")).revision;
  const Revision second = run(put("k", "2"), 1000).revision;
  const Revision third = run(put("k", "3"), 5000).revision;
  run(expire_history(), 3000);
  EXPECT_EQ(value_at("k", first), "1");
  run(keep_history(10s), 1500);
  run(keep_history(1h));
  EXPECT_EQ(value_at("k", first), "<compacted>");
  EXPECT_EQ(value_at("k", history().oldest), "1");
  EXPECT_EQ(value_at("k", second), "2");
  run(expire_history(), 3'600'000);
  EXPECT_EQ(history().bytes, 0u);
  EXPECT_EQ(history().oldest, third);
  EXPECT_EQ(engine_->maintenance(kGroup).history_due_ms, 0u);
  expect_sound_hash(*engine_);
}

TEST_F(HistoryTest, Bytes_AreBounded_ByWritesAlone) {
  constexpr std::uint64_t kBound = 20'000, kOneItem = 1100;
  run(keep_history(1h, kBound));
  Revision previous = 0;
  for (int i = 0; i < 100; ++i) {
    previous = last_revision();
    run(put("k", std::string(1000, static_cast<char>('a' + i % 26))));
    ASSERT_LE(history().bytes, kBound + kOneItem);
  }
  EXPECT_GT(history().bytes, kBound / 2);
  EXPECT_EQ(value_at("k", previous), std::string(1000, 'a' + 98 % 26));
  EXPECT_EQ(value_at("k", history().oldest - 1), "<compacted>");
}

TEST_F(HistoryTest, TurnedOff_GoesInBoundedSteps) {
  run(keep_history(1h));
  std::vector<Command> puts;
  for (int i = 0; i < 2500; ++i) puts.push_back(put("k", "v"));
  run_batch(puts);
  EXPECT_TRUE(run(keep_history(0s)).more);
  EXPECT_TRUE(run(expire_history()).more);
  EXPECT_FALSE(run(expire_history()).more);
  EXPECT_EQ(history().bytes, 0u);
}

TEST_F(HistoryTest, SuggestedSettings_YieldToChosenOnes) {
  const auto suggest = [](std::chrono::milliseconds window) {
    return history_command({HistoryCommand::Kind::kSuggest, {window}});
  };
  run(suggest(1min));
  run(suggest(2min));
  EXPECT_EQ(history().settings.window, 2min);
  run(keep_history(0s));
  run(suggest(3min));
  EXPECT_EQ(history().settings.window, 0s);
}

TEST_F(HistoryTest, PageOfThePast_IsBounded_AmongKeysThatDidNotExistYet) {
  run(keep_history(1h));
  const Revision then = run(put("z", "old")).revision;
  for (int i = 0; i < 50; ++i) run(put("new" + std::to_string(i), "v"));
  const auto page = engine_->view()->scan(kGroup, {.bytes_max = 500, .revision = then}).value();
  EXPECT_TRUE(page.more && page.items.empty());
  EXPECT_TRUE(page.last_key.starts_with("new"));
}

// Hazard Z3.
TEST_F(HistoryTest, MalformedCommand_IsRefused) {
  Command command = keep_history(1h);
  command.record.pop_back();
  EXPECT_EQ(run(command).error, Errc::kBadRequest);
  EXPECT_EQ(run(keep_history(kHistoryWindowMax + 1ms)).error, Errc::kBadRequest);
  EXPECT_EQ(history().settings, HistorySettings());
}

TEST_F(HistoryTest, MutatedRecords_AreRefused_OrReadBackAsTheyStand) {
  run(keep_history(1h));
  for (const char* value : {"1", "2"}) run(put(std::string("a/\0b/", 5), value));
  const std::string chunk = chunks_of(*engine_, kGroup, 1u << 20).at(0);
  ChunkReader reader;
  ASSERT_TRUE(reader.read(chunk));
  raft::Random random(1);
  int refused = 0;
  while (reader.next().value()) {
    ASSERT_TRUE(acceptable_record(kNewestLevel, reader.key(), reader.value()));
    for (int i = 0; i < 2000; ++i) {
      std::string key(reader.key()), value(reader.value());
      std::string& victim = i % 2 == 0 ? key : value;
      victim[random.next() % victim.size()] = "\0\1\xff/"[random.next() % 4];
      if (i % 3 == 0) victim.resize(random.next() % (victim.size() + 2));
      refused += acceptable_record(kNewestLevel, key, value) ? 0 : 1;
      if (const auto place = decode_index_key(key)) {
        std::string again;
        append_index_key(again, place->key, place->replaced, place->sequence);
        EXPECT_EQ(again, key);
      }
    }
  }
  EXPECT_GT(refused, 2000);
}

}  // namespace
}  // namespace cairn::kv::test
