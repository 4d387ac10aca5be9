// What each level of consistency promises, and the anomaly that sets it apart from the next one.
// docs/consistency.md tells the same stories.
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/kv/reads/read_story.h"

namespace cairn::kv::sim {
namespace {

using enum Consistency;

void with_leases(Options& options) {
  options.lease_drift_ppm = 50'000;
}

bool refused(const std::string& got) {
  return got.starts_with('?');
}

/// Wakes the group, so that its leader holds a lease.
void warm(ReadStory& story, NodeId leader) {
  for (int i = 0; i < 5; ++i) {
    (void)story.get(leader, "k", ReadStory::at(kLease));
    story.world.run_for(milliseconds{30});
  }
}

TEST(Anomaly, LeaseIsStaleAfterAPauseThatNoClockShows_LinearizableIsNot) {
  ReadStory story(1, 3, with_leases);
  ASSERT_TRUE(story.begin());
  const NodeId old = story.leader_up();
  story.write(old, "k", "old");
  warm(story, old);
  story.world.isolate(old);
  ASSERT_TRUE(story.world.freeze(old, seconds{20}, World::WallClock::kStaysBehind));
  story.write(story.other_than(old), "k", "new");

  const auto linearizable = story.world.get(old, "k", ReadStory::at(kLinearizable));
  EXPECT_EQ(story.get(old, "k", ReadStory::at(kLease)), "old");
  EXPECT_FALSE(story.finish(linearizable));
}

TEST(Anomaly, CausalMissesAnotherClientsWrite_LeaseDoesNot) {
  ReadStory story(2, 3, with_leases);
  ASSERT_TRUE(story.begin());
  const NodeId behind = story.follower();
  ReadOptions alice = ReadStory::at(kCausal);
  alice.min_revision = story.write(behind, "k", "alice");
  ASSERT_EQ(story.get(behind, "k", alice), "alice");
  story.world.isolate(behind);
  story.write(story.leader_up(), "k", "bob");

  EXPECT_EQ(story.get(behind, "k", alice), "alice");
  EXPECT_PRED1(refused, story.get(behind, "k", ReadStory::at(kLease)));
  EXPECT_EQ(story.get(story.leader_up(), "k", ReadStory::at(kLease)), "bob");
}

TEST(Anomaly, BoundedMissesTheClientsOwnWrite_CausalDoesNot) {
  ReadStory story(3);
  ASSERT_TRUE(story.begin());
  const NodeId behind = story.follower();
  story.write(behind, "k", "old");
  ASSERT_EQ(story.get(behind, "k"), "old");
  story.world.isolate(behind);
  ReadOptions causal = ReadStory::at(kCausal);
  causal.min_revision = story.write(story.leader_up(), "k", "mine");

  EXPECT_EQ(story.get(behind, "k", ReadStory::at(kBounded, seconds{5})), "old");
  EXPECT_PRED1(refused, story.get(behind, "k", causal));
  story.world.rejoin(behind);
  causal.timeout = seconds{20};
  EXPECT_EQ(story.get(behind, "k", causal), "mine");
}

TEST(Anomaly, EventualIsOldWithoutLimit_BoundedIsNot) {
  ReadStory story(4);
  ASSERT_TRUE(story.begin());
  const NodeId behind = story.follower();
  story.write(behind, "k", "old");
  ASSERT_EQ(story.get(behind, "k"), "old");
  story.world.isolate(behind);
  story.world.set_clock_rate(behind, -45'000);  // slow, but within the bound
  story.write(story.leader_up(), "k", "new");
  story.world.run_for(seconds{30});

  const auto eventual = story.finish(story.world.get(behind, "k", ReadStory::at(kEventual)));
  EXPECT_EQ(eventual.value().item->value, "old");
  EXPECT_GE(eventual->served.age, seconds{30}) << "it says how old it may be";
  EXPECT_PRED1(refused, story.get(behind, "k", ReadStory::at(kBounded, seconds{5})));
}

TEST(Consistency, EveryNodeSaysHowItServedAGetAndAList) {
  ReadStory story(5, 5, with_leases);
  ASSERT_TRUE(story.begin());
  const NodeId leader = story.leader_up();
  story.write(leader, "k", "v");
  const std::map<Consistency, ReadPath> paths{{kLinearizable, ReadPath::kReadIndex},
                                              {kLease, ReadPath::kLease},
                                              {kCausal, ReadPath::kLocal},
                                              {kBounded, ReadPath::kLocal},
                                              {kEventual, ReadPath::kLocal}};
  for (const NodeId id : {leader, story.follower(), story.outsider()}) {
    for (const auto& [level, path] : paths) {
      SCOPED_TRACE("node " + std::to_string(id) + ", level " + std::to_string(int(level)));
      for (const NodeId any : story.world.running()) ASSERT_EQ(story.get(any, "k"), "v");
      warm(story, leader);
      const ReadOptions options = ReadStory::at(level, seconds{level == kBounded ? 2 : 0});
      const Served get = story.finish(story.world.get(id, "k", options)).value().served;
      const Served list = story.finish(story.world.scan(id, {.read = options})).value().served;
      for (const Served& served : {get, list}) {
        EXPECT_STREQ(name_of(served.path), name_of(path));
        ASSERT_TRUE(served.age);
        EXPECT_EQ(served.age->count() > 0, path == ReadPath::kLocal);
        EXPECT_LE(*served.age, seconds{2});
      }
    }
  }
}

TEST(Consistency, ABoundedReaderWaitsForAQuorumOnlyOnce) {
  ReadStory story(6);
  ASSERT_TRUE(story.begin());
  story.write(1, "k", "v");
  for (const NodeId id : {story.leader_up(), story.follower()}) {
    story.world.run_for(seconds{5});  // the group falls quiet
    std::vector<ReadPath> paths;
    for (int i = 0; i < 40; ++i) {
      const auto got = story.world.get(id, "k", ReadStory::at(kBounded, milliseconds{500}));
      paths.push_back(story.finish(got).value().served.path);
      story.world.run_for(milliseconds{100});
    }
    EXPECT_EQ(paths.front(), ReadPath::kReadIndex);
    EXPECT_EQ(std::count(paths.begin(), paths.end(), ReadPath::kLocal), 39);
  }
}

TEST(Consistency, AMaxAgeOfNothingAsksAQuorum_ANegativeOneIsRefused) {
  ReadStory story(7, 1);
  ASSERT_TRUE(story.up());
  const auto read = [&](milliseconds max_age) {
    return story.finish(story.world.get(1, "k", ReadStory::at(kBounded, max_age)));
  };
  EXPECT_EQ(read(milliseconds{0}).value().served.path, ReadPath::kReadIndex);
  EXPECT_EQ(read(milliseconds::max()).value().served.path, ReadPath::kLocal);
  EXPECT_EQ(read(milliseconds{-1}).error().code, Errc::kBadRequest);
}

/// Writes rising numbers, and holds every answer to the age that it claims.
class AgeJudge {
 public:
  explicit AgeJudge(ReadStory& story) : story_(story) {}

  void write(NodeId at) {
    const int number = ++written_;
    WriteOptions options{.timeout = milliseconds{100}};
    story_.world.put(at, "k", std::to_string(number), options)->then = [this](auto& put) {
      if (put.ok()) answered_.emplace_back(put.answered, (*put.answer)->revision);
    };
  }
  void read(NodeId at, const ReadOptions& options) {
    story_.world.get(at, "k", options)->then = [this, options](Call<ReadResult>& get) {
      if (!get.ok()) return;
      const ReadResult& got = **get.answer;
      if (options.consistency == kBounded) {
        ASSERT_LE(got.served.age.value(), options.max_age);
      }
      if (!got.served.age) return;
      const Revision seen = got.item ? got.item->mod_revision : 0;
      for (const auto& [when, revision] : answered_) {
        if (revision <= seen || when >= get.invoked) continue;
        ++stale_;
        ASSERT_GE(when, get.invoked - *got.served.age) << "at node " << get.at;
      }
    };
  }
  [[nodiscard]] int stale() const { return stale_; }

 private:
  ReadStory& story_;
  std::vector<std::pair<Time, Revision>> answered_;
  int written_ = 0, stale_ = 0;
};

TEST(Consistency, NoAnswerIsOlderThanItSays_OnDeposedCutOffAndPausedNodes) {
  for (const std::uint64_t seed : seeds(3)) {
    ReadStory story(seed);
    ASSERT_TRUE(story.up());
    AgeJudge judge(story);
    for (int trouble = 0; trouble < 4; ++trouble) {
      const NodeId victim = trouble % 2 == 0 ? story.leader_up() : story.follower();
      story.world.set_clock_rate(victim, -45'000);
      for (int step = 0; step < 80; ++step) {
        if (step == 10) story.world.isolate(victim);
        if (step == 12 && trouble >= 2) story.world.pause(victim, milliseconds{1200});
        judge.write(story.other_than(victim));
        judge.read(victim, ReadStory::at(kBounded, milliseconds{900}));
        judge.read(victim, ReadStory::at(kEventual));
        story.world.run_for(milliseconds{20});
      }
      story.world.rejoin(victim);
      story.world.run_for(seconds{3});
    }
    EXPECT_GT(judge.stale(), 0) << "no answer was old, so none was put to the test";
  }
}

}  // namespace
}  // namespace cairn::kv::sim
