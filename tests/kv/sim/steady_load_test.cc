// Splits, expiry and renewals go on under a load that never pauses. Slow tasks and thin links let
// small loads outrun them.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/core/ownership.h"
#include "kv/node/service/write/log_window.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

class SteadyLoad : public Story {
 public:
  struct Writers {
    NodeId at = 1;
    int count = 1;
    int keys = 1;  // in each write
    std::size_t value_bytes = 1;
    Ttl ttl{};
    std::string prefix = "load/";
  };

  explicit SteadyLoad(WorldOptions options) : Story(std::move(options)) {
    EXPECT_TRUE(up() && at_level());
  }
  ~SteadyLoad() { stopped = true; }

  /// Each writer appends new keys to all others, and goes on soon after each answer.
  void start(const Writers& writers) {
    for (int i = 0; i < writers.count; ++i) write(writers);
  }
  void fill(const Writers& writers) {
    for (int i = 0; i < writers.count; ++i) ASSERT_TRUE(ask(writers.at, next_write(writers)));
  }

  /// Runs until the keys have moved and the first partition has removed its copies.
  bool split(std::uint32_t count, Time within) {
    EXPECT_TRUE(ask(1, ReshardRequest{.count = count}));
    for (const Time end = world.now() + within; world.now() < end;) {
      world.run_for(milliseconds{100});
      const ClusterView view = world.node(1).cluster();
      if (view.resharding)
        percents.push_back(view.resharding->percent);
      else if (view.partitions.size() == count && !engine().ownership(1)->has_leftovers)
        return true;
    }
    return false;
  }

  const Engine& engine() { return *world.node(1).engine(); }
  double metric(NodeId at, const std::string& name) {
    double sum = 0;
    for (const Sample& sample : world.node(at).metrics())
      if (sample.name == name) sum += sample.value;
    return sum;
  }

  bool stopped = false;
  std::uint64_t written = 0, unknown = 0;
  std::vector<std::string> refused;
  std::vector<std::uint32_t> percents;

 private:
  Txn next_write(const Writers& writers) {
    Txn txn;
    for (int i = 0; i < writers.keys; ++i) {
      txn.then.push_back(TxnOp::put(writers.prefix + std::to_string(next_key_++),
                                    std::string(writers.value_bytes, 'v')));
      txn.then.back().ttl = writers.ttl;
    }
    return txn;
  }

  void write(const Writers& writers) {
    if (stopped) return;
    const Txn txn = next_write(writers);
    world.request(writers.at, txn)->then = [this, writers, key = txn.then[0].key](auto& call) {
      if (stopped) return;
      world.at(world.now() + milliseconds{10}, [this, writers] { write(writers); });
      if (call.ok())
        ++written;
      else if (call.answer->error().code == Errc::kOverloaded)
        refused.push_back(key);
      else
        ++unknown;
    };
  }

  std::uint64_t next_key_ = 10'000'000;
};

WorldOptions with_slow_copy(Time step) {
  WorldOptions options = Story::options(1, 1);
  options.handover_chunk_bytes = 1024;
  options.read = {step, step};
  return options;
}

TEST(SteadyLoadTest, Split_OvertakesAWriterThatAppendsKeys_WithoutSlowingIt) {
  SteadyLoad story(with_slow_copy(milliseconds{50}));
  story.start({.value_bytes = 1000});
  story.world.run_for(seconds{2});
  EXPECT_TRUE(story.split(2, seconds{10}));
  EXPECT_EQ(story.metric(1, "cairn_paced_writes_total"), 0);
}

TEST(SteadyLoadTest, Split_SlowsWritersThatOutrunIt_AndKeepsItsCopy) {
  WorldOptions options = with_slow_copy(milliseconds{300});
  options.apply = {milliseconds{100}, milliseconds{100}};
  SteadyLoad story(options);
  story.start({.count = 8, .keys = 4, .value_bytes = 64u << 10});
  story.world.run_for(seconds{1});
  EXPECT_TRUE(story.split(2, seconds{60}));
  EXPECT_EQ(story.metric(1, "cairn_handover_failures_total"), 0);
  EXPECT_EQ(story.unknown, 0u);
  EXPECT_GT(story.metric(1, "cairn_paced_writes_total"), 0);
  EXPECT_GT(story.written, 10 * story.refused.size());
}

TEST(SteadyLoadTest, Split_ShowsHowFarItsCopyIs_FromLevel8On) {
  SteadyLoad story(with_slow_copy(milliseconds{250}));
  story.fill({.keys = 500, .value_bytes = 200});
  ASSERT_TRUE(story.split(2, seconds{60}));
  EXPECT_TRUE(std::ranges::is_sorted(story.percents));
  for (const std::size_t quarter : {1, 2, 3})
    EXPECT_NEAR(story.percents[story.percents.size() * quarter / 4], 25.0 * double(quarter), 15);
}

TEST(SteadyLoadTest, Split_ReadsOnlyTheValuesThatItCopies) {
  SteadyLoad story(Story::options(1, 1));
  raft::Random random = story.world.random("values");
  std::string value(40'000, 0);  // too large to be read ahead
  for (char& c : value) c = static_cast<char>(random.next());
  constexpr std::uint64_t kValues = 64;
  for (std::uint64_t i = 0; i < kValues; ++i) ASSERT_TRUE(story.put(1, std::to_string(i), value));
  ASSERT_TRUE(story.world.stop(1) && story.up());
  const ValueFileMetrics before = story.engine().metrics().value_files;
  ASSERT_GT(before.live_bytes, kValues * value.size());
  ASSERT_TRUE(story.split(8, seconds{60}));
  EXPECT_LE(story.engine().metrics().value_files.reads - before.reads, kValues);
  for (std::uint64_t i = 0; i < kValues; ++i) EXPECT_TRUE(story.get(1, std::to_string(i)) == value);
}

TEST(SteadyLoadTest, Expiry_KeepsUpWithBatchesOfKeysWithATtl) {
  WorldOptions options = Story::options(1, 1);
  options.log = {milliseconds{150}, milliseconds{150}};
  SteadyLoad story(options);
  story.start({.count = 10, .keys = 1000, .ttl = seconds{1}});
  for (int i = 0; i < 60; ++i) {
    story.world.run_for(milliseconds{100});
    ASSERT_LT(story.metric(1, "cairn_lease_expiry_lag_seconds"), 1.75) << i;
  }
  EXPECT_GT(story.written, 20u);
  EXPECT_GT(story.metric(1, "cairn_paced_writes_total"), 0);
  EXPECT_EQ(story.unknown, 0u);
}

TEST(SteadyLoadTest, UploadsThatOutrunTheLog_AreRefused_AndRenewalsGoOn) {
  for (const std::uint64_t seed : seeds(2)) {
    SteadyLoad story(Story::options(seed, 3, [](Options& o) { o.election_timeout = seconds{2}; }));
    story.world.run_for(seconds{5});
    const NodeId leader = story.leader_up();
    for (NodeId to = 1; to <= 3; ++to) story.world.network().set_rate(leader, to, 1u << 20);
    const auto lease =
        story.ask(leader, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = seconds{4}});
    const NodeId at = seed % 2 == 1 ? leader : story.other_than(leader);
    story.start({.at = at, .count = 32, .value_bytes = 256u << 10});
    for (int i = 0; i < 5; ++i) {
      story.world.run_for(seconds{1});
      const Time begun = story.world.now();
      ASSERT_TRUE(story.ask(
          at, LeaseRequest{.action = LeaseRequest::Action::kKeepAlive, .id = lease.value().id}));
      EXPECT_LT(story.world.now() - begun, milliseconds{i == 0 ? 2500 : 1750});
    }
    EXPECT_EQ(story.unknown, 0u);
    EXPECT_GT(story.written, 20u);
    ASSERT_FALSE(story.refused.empty());
    story.stopped = true;
    story.world.run_for(seconds{6});
    for (const std::string& key : story.refused) EXPECT_EQ(story.get(at, key), "-");
  }
}

TEST(SteadyLoadTest, BurstOfUploadsOnASoundDisk_IsNotRefused_AndHardlyWaits) {
  SteadyLoad story(
      Story::options(1, 1, [](Options& o) { o.memory_bytes = Options().memory_bytes; }));
  std::vector<CallPtr<PutResult>> calls(30);
  for (auto& call : calls) call = story.world.put(1, "key", std::string(1'000'000, 'v'));
  story.world.run_for(milliseconds{100});
  for (const auto& call : calls) EXPECT_TRUE(call->ok());
}

TEST(SteadyLoadTest, BurstOfUploads_IsHeldOnlyAsFarAsASmallMemoryAllows) {
  SteadyLoad story(Story::options(1, 1, [](Options& o) { o.memory_bytes = 32u << 20; }));
  std::vector<CallPtr<PutResult>> calls(30);
  for (auto& call : calls) call = story.world.put(1, "key", std::string(1'000'000, 'v'));
  story.world.run_for(seconds{2});
  EXPECT_TRUE(calls[15]->ok());
  EXPECT_FALSE(calls.back()->ok());
}

/// Fills the window and commits it, again and again. Returns the bytes of the last round.
std::uint64_t settled_window(Time sync, std::uint64_t bytes_per_second) {
  constexpr std::uint64_t kWriteBytes = 64u << 10;
  LogWindow window;
  Time now{0};
  raft::Index index = 0;
  std::uint64_t bytes = 0;
  for (int round = 0; round < 40; ++round) {
    for (bytes = 0; window.has_room(1, now); bytes += kWriteBytes)
      window.proposed(1, ++index, kWriteBytes, now);
    now += sync + Time(bytes * 1'000'000 / bytes_per_second);
    window.committed(1, index, now);
  }
  return bytes;
}

TEST(LogWindowTest, FollowsTheBandwidth_AndNotTheLengthOfASync) {
  EXPECT_EQ(settled_window(milliseconds{1}, 2u << 20), 1u << 20);
  EXPECT_EQ(settled_window(milliseconds{1}, 1u << 30), 24u << 20);
  EXPECT_EQ(settled_window(milliseconds{700}, 1u << 30), 24u << 20);
}

TEST(LogWindowTest, GroupThatCannotCommit_HoldsUpOthersOnlyBriefly) {
  LogWindow window;
  window.proposed(1, 1, 24u << 20, seconds{1});
  EXPECT_FALSE(window.has_room(2, milliseconds{1100}));
  ASSERT_TRUE(window.has_room(2, milliseconds{1250}));
  window.proposed(2, 1, 1u << 20, milliseconds{1250});
  window.committed(2, 1, milliseconds{1260});
  EXPECT_TRUE(window.has_room(2, milliseconds{1260}));
  EXPECT_FALSE(window.has_room(1, milliseconds{1260}));
}

}  // namespace
}  // namespace cairn::kv::sim
