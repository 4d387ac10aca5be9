// The scrub reads everything, and believes what it sees of tables twice: in passing, and while none
// is being written.
#include "kv/node/repair/scrubber.h"

#include <gtest/gtest.h>
#include <leveldb/env.h>
#include <leveldb/table_builder.h>

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "kv/cluster/identity/identity.h"
#include "kv/engine/storage/database.h"
#include "kv/node/repair/state_count.h"
#include "kv/node/repair/states.h"
#include "tests/kv/replica/fake_roles.h"
#include "tests/kv/replica/world.h"
#include "wal/manual_executor.h"
#include "wal/memory_file_system.h"

namespace cairn::kv {
namespace {

class ToString final : public leveldb::WritableFile {
 public:
  leveldb::Status Append(const leveldb::Slice& bytes) override {
    text.append(bytes.data(), bytes.size());
    return {};
  }
  leveldb::Status Close() override { return {}; }
  leveldb::Status Flush() override { return {}; }
  leveldb::Status Sync() override { return {}; }
  std::string text;
};

std::string table() {
  ToString file;
  leveldb::Options options;
  options.compression = leveldb::kNoCompression;
  leveldb::TableBuilder builder(options, &file);
  for (int i = 100; i < 400; ++i) builder.Add("key" + std::to_string(i), std::string(100, 'v'));
  EXPECT_TRUE(builder.Finish().ok());
  return file.text;
}

class ScrubberTest : public ::testing::Test, private test::FakeRoles {
 protected:
  ScrubberTest() {
    begin_again();
    std::uint64_t chance = 0;
    auto identity = Identity::open(disk, "node", 1, [&chance] { return ++chance; });
    EXPECT_TRUE(identity);
    EXPECT_TRUE(disk.create_directories("node/engine"));
    EXPECT_TRUE(identity->record_peer(2, {.incarnation = 7, .boot = 1, .nonce = 3}));
  }

  void write(const std::string& bytes) {
    auto file = disk.open(kTable, wal::OpenMode::kCreate);
    ASSERT_TRUE(file);
    ASSERT_TRUE((*file)->write_at(0, bytes));
  }
  void pass() {
    for (int i = 0; i < 100 && scrubber->counters().passes == 0; ++i)
      scrubber->tick(clock += std::chrono::milliseconds{200});
    ASSERT_EQ(scrubber->counters().passes, 1u);
  }

  static constexpr const char* kTable = "node/engine/000005.ldb";
  wal::MemoryFileSystem disk;
  std::unique_ptr<wal::Wal> log;              // if there is one
  std::function<void()> writer_ends = [] {};  // the table under way, once the scrub has its turn
  std::vector<std::string> found, found_of_identity;
  std::function<void()> beside = [] {};      // each look
  std::unique_ptr<test::SmallEngine> small;  // if there is one
  int looks = 0, second_looks = 0;
  std::chrono::microseconds a_look_takes{0};

 private:
  std::unique_ptr<wal::SegmentCheck> log_segment(std::uint64_t after) const override {
    return log ? log->check_segment(after) : nullptr;
  }
  std::chrono::microseconds now() const override { return clock; }
  void run(Worker worker, std::function<void()> work, std::function<void()> done) override {
    if (worker == Worker::kCompaction) return between_tables(work, done);
    work();
    clock += a_look_takes;
    ++looks;
    beside();
    done();
  }
  void on_engine(std::function<void(Engine&)> work, std::function<void()> done) override {
    work(*small->engine);
    done();
  }
  void between_tables(std::function<void()> work, std::function<void()> done) {
    ++second_looks;
    writer_ends();
    work();
    done();
  }
  std::shared_ptr<Engine> shared_engine() const override { return small ? small->engine : nullptr; }

 protected:
  void begin_again() {
    const Scrubber::Hooks hooks{
        [this](const std::string& what, const std::string&) { found.push_back(what); },
        [this](const std::string& what) { found_of_identity.push_back(what); },
        [this] { return small ? std::vector{test::kGroup} : std::vector<raft::GroupId>(); },
        [](raft::GroupId, const StateView&, const StateBuckets&) {
          ADD_FAILURE() << "they are what was applied";
        }};
    scrubber.reset(new Scrubber(*this, *this, hooks, disk, "node", 10u << 20, kPatience));
  }
  static constexpr int kPatience = 100;
  std::unique_ptr<Scrubber> scrubber;
  std::chrono::microseconds clock{1};
};

TEST_F(ScrubberTest, WholeTable_NothingIsFound_AtOneLook) {
  write(table());
  pass();
  EXPECT_TRUE(found.empty()) << found.front();
  EXPECT_EQ(second_looks, 0);
  EXPECT_GE(scrubber->counters().bytes, table().size());
}

// What it passes over, it reads as well, though it counts for nothing.
TEST_F(ScrubberTest, LooksThatTakeLong_LeaveMostOfTheTimeToOthers) {
  write(table());
  a_look_takes = std::chrono::milliseconds{100};
  const auto began = clock;
  for (int i = 0; i < 1000 && scrubber->counters().passes == 0; ++i)
    scrubber->tick(clock += std::chrono::milliseconds{200});
  ASSERT_EQ(scrubber->counters().passes, 1u);
  EXPECT_GE(looks, 3);
  EXPECT_GE(clock - began, (looks - 1) * 16 * a_look_takes);
}

// What is overwritten beside a count stays on the disk until it ends.
TEST_F(ScrubberTest, ManyWritesBesideACount_ItIsGivenUp_AndTheNextPassCompletesIt) {
  small = std::make_unique<test::SmallEngine>(std::vector<raft::NodeId>{1});
  for (int i = 0; i < 10; ++i) small->put("item" + std::to_string(i), std::string(10'000, 'v'));
  beside = [&] {
    for (int i = 0; i < kPatience * 3; ++i) small->put("busy", "v");
  };
  pass();  // of items: four looks
  EXPECT_EQ(scrubber->counters().given_up, 1u);
  const int looks_before = looks;
  clock += std::chrono::minutes{10};
  for (int i = 0; i < 100 && scrubber->counters().passes == 1; ++i)
    scrubber->tick(clock += std::chrono::milliseconds{200});
  EXPECT_EQ(scrubber->counters().passes, 2u);
  EXPECT_EQ(scrubber->counters().given_up, 1u) << looks - looks_before;
}

TEST_F(ScrubberTest, ManyBytesDeletedBesideACount_ItLetsThemGo_AndTheNextPassCounts) {
  small = std::make_unique<test::SmallEngine>(std::vector<raft::NodeId>{1});
  for (int i = 0; i < 40; ++i) small->put("item" + std::to_string(i), std::string(100'000, 'v'));
  bool deleted = false;
  beside = [&] {
    if (scrubber->counters().bytes == 0 || std::exchange(deleted, true)) return;
    for (int i = 0; i < 30; ++i)
      small->apply({Operation::Kind::kRemove, "item" + std::to_string(i), {}});
  };
  pass();
  EXPECT_EQ(scrubber->counters().given_up, 1u);
  EXPECT_LT(scrubber->counters().bytes, 300'000u) << "it ends at once";
  small->engine->database().flush([](const auto& point) { EXPECT_TRUE(point); });
  clock += std::chrono::minutes{10};
  for (int i = 0; i < 100 && scrubber->counters().passes == 1; ++i)
    scrubber->tick(clock += std::chrono::milliseconds{200});
  EXPECT_EQ(scrubber->counters().passes, 2u);
  EXPECT_EQ(scrubber->counters().given_up, 1u);
  EXPECT_GT(scrubber->counters().bytes, 1'000'000u);
}

TEST_F(ScrubberTest, SecondAttemptAtACount_StillEndsAtItsLimit) {
  small = std::make_unique<test::SmallEngine>(std::vector<raft::NodeId>{1});
  for (int i = 0; i < 20; ++i) small->put("item" + std::to_string(i), std::string(10'000, 'v'));
  save_scrub_place(disk, "node", {.must_count = true});
  beside = [&] {
    if (scrubber->counters().bytes == 0) return;
    for (int i = 0; i < 25; ++i) small->put("busy", std::string(1'000'000, 'v'));
  };
  pass();
  EXPECT_EQ(scrubber->counters().given_up, 1u);
}

TEST_F(ScrubberTest, SecondAttemptAtACount_GivesWayToALowDisk) {
  small = std::make_unique<test::SmallEngine>(std::vector<raft::NodeId>{1});
  for (int i = 0; i < 20; ++i) small->put("item" + std::to_string(i), std::string(10'000, 'v'));
  save_scrub_place(disk, "node", {.must_count = true});
  a_look_takes = std::chrono::milliseconds{100};
  for (int i = 0; i < 1000 && scrubber->counters().passes == 0; ++i)
    scrubber->tick(clock += std::chrono::milliseconds{200}, scrubber->counters().bytes > 0);
  EXPECT_EQ(scrubber->counters().given_up, 1u);
}

TEST(StateCount, RecordsThatAreNewerThanItsView_AreNotReadAtEachStep) {
  test::SmallEngine small({1});
  const std::string value(10'000, 'v');
  for (int i = 0; i < 100; ++i) small.put("a" + std::to_string(i), value);
  StateCount count(small.engine, test::kGroup);
  count.step();
  for (int i = 0; i < 100; ++i) small.put("b" + std::to_string(i), value);
  small.engine->database().flush([](const auto& point) { EXPECT_TRUE(point); });
  while (count.next() == StateCount::Next::kRead) count.step();
  ASSERT_EQ(count.next(), StateCount::Next::kDone);
  EXPECT_EQ(count.difference(), StateBuckets{});
  EXPECT_LT(small.engine->metrics().garbage.blocks_read, 300u);
}

class ComparedLeader : public ::testing::Test, protected test::FakeRoles {
 protected:
  Result<std::string> ask(StateAsk::What what, std::uint64_t token = 0) {
    Result<std::string> answer = Error(Errc::kInternal, "no answer");
    states.serve(2, RequestKind::kStateView,
                 encode_state_ask({what, test::kGroup, 0, token, {}, 0, {}}), Micros::max(),
                 [&answer](Result<std::string> given) { answer = std::move(given); });
    return answer;
  }
  std::uint64_t open_view() {
    return decode_state_opened(ask(StateAsk::What::kOpen).value()).value_or(StateOpened()).token;
  }
  Micros now() const override { return {}; }
  void run(Worker, std::function<void()> work, std::function<void()> done) override {
    work();
    done();
  }
  Replica* find(raft::GroupId) const override { return leader.replica.get(); }
  const Replicas& all() const override { return none; }
  std::shared_ptr<Engine> shared_engine() const override { return small.engine; }

  test::SmallEngine small{{1}};
  test::QuietReplica leader{{1}, 1, small.state()};
  Replicas none;
  PartitionMap map;
  States states{*this, map, *this, *this, *this, 1, nullptr};
};

TEST_F(ComparedLeader, DiskBecomesLow_TheViewGivesWay_AndANewOneIsServed) {
  leader.lead();
  const std::uint64_t first = open_view();
  states.tick(false);
  EXPECT_TRUE(ask(StateAsk::What::kPage, first));
  states.tick(true);
  EXPECT_FALSE(ask(StateAsk::What::kPage, first));
  const std::uint64_t second = open_view();
  states.tick(true);
  EXPECT_TRUE(ask(StateAsk::What::kPage, second));
}

TEST(StateCount, InSlicesUnderWrites_ReadsEachItemOnce_AndConfirmsADifference) {
  constexpr int kItems = 400;
  const std::string value(10'000, 'v');
  const auto key = [](int i) { return "item" + std::to_string(i * 37 % kItems); };
  for (const StateBuckets& wrong : {StateBuckets{}, StateBuckets{7}}) {
    test::SmallEngine small({1});
    for (int i = 0; i < kItems; ++i) small.put(key(i), value);
    small.engine->database().flush([](const auto& point) { EXPECT_TRUE(point); });
    const std::uint64_t generation = small.engine->state_view(test::kGroup).value()->generation();
    ASSERT_TRUE(small.engine->adjust_state(test::kGroup, generation, wrong));
    StateCount count(small.engine, test::kGroup);
    int views = 0;
    for (int i = 0; count.next() != StateCount::Next::kDone; ++i) {
      ASSERT_NE(count.next(), StateCount::Next::kFailed);
      views += count.next() == StateCount::Next::kTakeView ? 1 : 0;
      count.step();
      small.put(key(i), value);
      small.apply({Operation::Kind::kRemove, key(i + 5), {}});
    }
    EXPECT_GE(views, 4);
    EXPECT_EQ(count.difference(), wrong);
    EXPECT_EQ(count.bytes() < kItems * value.size() * 11 / 10, wrong == StateBuckets{});
  }
}

TEST_F(ScrubberTest, TableThatIsBeingWritten_IsNoFind) {
  const std::string whole = table();
  write(whole.substr(0, whole.size() / 2));
  writer_ends = [&] { write(whole); };
  pass();
  EXPECT_EQ(second_looks, 1);
  EXPECT_TRUE(found.empty()) << found.front();
  EXPECT_EQ(scrubber->counters().finds, 0u);
}

TEST_F(ScrubberTest, TableThatIsRemovedMeanwhile_IsNoFind) {
  write(table().substr(0, 1000));
  writer_ends = [&] { ASSERT_TRUE(disk.remove(kTable)); };
  pass();
  EXPECT_EQ(second_looks, 1);
  EXPECT_TRUE(found.empty());
}

TEST_F(ScrubberTest, FlippedBit_IsFound_WithFileAndOffset) {
  write(table());
  disk.flip_bit(kTable, 700, 2);
  pass();
  EXPECT_EQ(second_looks, 1);
  ASSERT_EQ(found.size(), 1u);
  EXPECT_NE(found.front().find("engine/000005.ldb at 0: "), std::string::npos) << found.front();
  EXPECT_EQ(scrubber->counters().finds, 1u);
}

TEST_F(ScrubberTest, CurrentThatNamesNoManifest_IsFound) {
  auto file = disk.open("node/engine/CURRENT", wal::OpenMode::kCreate);
  ASSERT_TRUE((*file)->write_at(0, std::string_view("NANIFEST-000002\n")));
  pass();
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found.front(), "node/engine/CURRENT at 0: it names no manifest");
}

TEST_F(ScrubberTest, IdentityFiles_AreFound_AndNeedNotBeGivenUp) {
  for (const char* name : {"node/identity", "node/peers"}) {
    disk.flip_bit(name, 40, 1);
    begin_again();
    pass();
    ASSERT_FALSE(found_of_identity.empty()) << name;
    EXPECT_EQ(found_of_identity.back().rfind(name, 0), 0u) << found_of_identity.back();
    disk.flip_bit(name, 40, 1);
  }
  EXPECT_TRUE(found.empty());
}

/// Three segments, with records of every kind.
class ScrubbedLog : public ScrubberTest {
 protected:
  ScrubbedLog() {
    wal::WalOptions options;
    options.cluster_id = 1;
    options.node_id = 1;
    options.segment_bytes = 4096;
    options.spare_segments = 0;
    log = wal::Wal::open(disk, "node/wal", options, home, writer, nullptr).value();
    append(9);
  }
  ~ScrubbedLog() override { log.reset(); }

  void append(int entries) {
    for (; entries > 0; --entries) {
      const std::uint64_t i = ++last_index;
      log->set_hard_state(1, {i, 1, i - 1});
      log->set_config(2, "members.");  // nothing is padded
      log->append(1, i, i, 1, std::string(1000, 'x'));
      log->commit([](const wal::Result<void>& done) { EXPECT_TRUE(done); });
      wal::run_until_idle(home, writer);
    }
  }

  std::vector<std::string> segments() {
    std::vector<std::string> paths;
    for (const std::string& name : disk.list("node/wal").value())
      if (name.starts_with("wal-")) paths.push_back("node/wal/" + name);
    return paths;
  }

  wal::ManualExecutor home, writer;
  std::uint64_t last_index = 0;
};

TEST_F(ScrubbedLog, LogThatGrowsFasterThanItIsRead_ThePassStillComesToTheTables) {
  write(table());
  disk.flip_bit(kTable, 700, 2);
  a_look_takes = std::chrono::milliseconds{4};
  beside = [&] { append(4); };
  pass();
  ASSERT_EQ(found.size(), 1u);
  EXPECT_NE(found.front().find("engine/000005.ldb"), std::string::npos) << found.front();
}

TEST_F(ScrubbedLog, Whole_NothingIsFound) {
  pass();
  EXPECT_TRUE(found.empty()) << found.front();
  EXPECT_GT(scrubber->counters().bytes, 6'000u);
}

TEST_F(ScrubbedLog, EveryByteInUse_IsCovered) {
  ASSERT_GT(segments().size(), 2u);
  std::size_t finds = 0;
  for (const std::string& path : segments()) {
    const std::string bytes = disk.read_file(path);
    const std::string entry(1000, 'x');
    const std::size_t end = bytes.rfind(entry) + entry.size();  // behind it a clean stop may stand
    for (std::size_t at = 0; at < end; at += 7) {
      disk.flip_bit(path, at, at % 8);
      begin_again();
      found.clear();
      pass();
      ASSERT_FALSE(found.empty()) << path << " byte " << at;
      ASSERT_EQ(found.front().rfind("node/wal/wal-", 0), 0u) << found.front();
      disk.flip_bit(path, at, at % 8);
      ++finds;
    }
  }
  EXPECT_GT(finds, 800u);
}

}  // namespace
}  // namespace cairn::kv
