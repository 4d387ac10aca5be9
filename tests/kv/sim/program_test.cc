// What a program that runs its own workload on a simulated cluster relies on.
#include "cairn/kv/sim/cluster.h"

#include <gmock/gmock.h>

#include <cmath>

#include "cairn/kv/driver.h"
#include "tests/kv/sim/story.h"

namespace cairn::sim {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;
using testing::HasSubstr;

bool reads(Cluster& cluster, std::uint64_t node, const std::string& key) {
  const auto read = cluster.get(node, key);
  return read && read->item;
}

TEST(SimProgram, TroubleIsOver_EachNodeItBeganWithServes) {
  for (const std::uint64_t seed : kv::sim::seeds(60)) {
    SCOPED_TRACE(kv::sim::replay(seed));
    Cluster cluster(seed);
    ASSERT_TRUE(cluster.start());
    ASSERT_TRUE(cluster.put(1, "k", "v"));
    cluster.begin_trouble();
    for (int i = 0; i < 60; ++i) (void)cluster.put(1 + cluster.random() % 3, "k", "w");
    cluster.end_trouble();
    const Duration healed = cluster.now();
    for (const std::uint64_t node : {1, 2, 3}) {
      while (!reads(cluster, node, "k") && cluster.now() - healed < seconds{30})
        cluster.run_for(std::chrono::milliseconds{100});
    }
    EXPECT_LT(cluster.now() - healed, seconds{30}) << cluster.recent_log();
    EXPECT_THAT(cluster.failures(), testing::IsEmpty());
  }
}

TEST(SimProgram, ListOfSeveralPartitions_LeavesAQuietClusterConverged_AndAPutDoesNot) {
  for (const std::uint64_t seed : kv::sim::seeds(5)) {
    SCOPED_TRACE(kv::sim::replay(seed));
    Cluster cluster(seed, {.adjust = [](kv::Options& options) { options.partitions = 2; }});
    ASSERT_TRUE(cluster.start());
    for (int i = 0; i < 8; ++i) ASSERT_TRUE(cluster.put(1, "k" + std::to_string(i), "v"));
    EXPECT_FALSE(cluster.converged()) << "the followers have not heard of the last commit";
    cluster.run_for(seconds{2});
    for (int list = 0; list < 3; ++list) {
      EXPECT_EQ(cluster.scan(2, {.prefix = "k"}).value().items.size(), 8u);
      EXPECT_TRUE(cluster.converged());
    }
  }
}

/// Sends ten puts a second for `span`, and returns how many of a hundred succeeded within a second.
int percent_served(Cluster& cluster, seconds span) {
  const auto served = std::make_shared<std::int64_t>(0);
  const std::int64_t puts = 10 * span.count();
  for (std::int64_t i = 0; i < puts; ++i) {
    const auto count = [&cluster, served,
                        due = cluster.now() + seconds{1}](const kv::Result<kv::PutResult>& put) {
      if (put && cluster.now() <= due) ++*served;
    };
    cluster.async_put(1 + cluster.random() % 3, "k", "v", {}, count);
    cluster.run_for(milliseconds{100});
  }
  return static_cast<int>(100 * *served / puts);
}

TEST(SimProgram, Trouble_InEverySeed_LeavesTimeToWork) {
  for (const std::uint64_t seed : kv::sim::seeds(20)) {
    SCOPED_TRACE(kv::sim::replay(seed));
    Cluster cluster(seed);
    ASSERT_TRUE(cluster.start());
    cluster.begin_trouble();
    EXPECT_GE(percent_served(cluster, seconds{36}), 33);
    EXPECT_THAT(cluster.failures(), testing::IsEmpty());
  }
}

TEST(SimProgram, Trouble_ThatIsStronger_LeavesLessTimeToWork) {
  const auto served = [](double strength) {
    int sum = 0;
    for (std::uint64_t seed = 1; seed <= 6; ++seed) {
      Cluster cluster(seed);
      EXPECT_TRUE(cluster.start());
      EXPECT_TRUE(cluster.begin_trouble({.strength = strength, .calm = {}}));
      sum += percent_served(cluster, seconds{10});
    }
    return sum / 6;
  };
  EXPECT_GE(served(0.01), 90);
  EXPECT_LE(served(4), 50);
}

TEST(SimProgram, Trouble_ThatHasEnded_StaysAwayAndCanBeginAgain) {
  Cluster cluster(1);
  ASSERT_TRUE(cluster.start());
  ASSERT_TRUE(cluster.begin_trouble({.strength = 4, .spell = seconds{2}, .calm = seconds{1}}));
  cluster.run_for(seconds{1});
  cluster.end_trouble();
  cluster.run_for(seconds{10});
  EXPECT_EQ(percent_served(cluster, seconds{10}), 100);
  ASSERT_TRUE(cluster.begin_trouble({.strength = 4, .calm = {}}));
  EXPECT_LT(percent_served(cluster, seconds{10}), 90);
}

TEST(SimProgram, Trouble_WithAFieldOutOfRange_IsRefused) {
  Cluster cluster(1);
  ASSERT_TRUE(cluster.start());
  for (const Trouble& trouble :
       {Trouble{.strength = 0}, Trouble{.strength = 11}, Trouble{.strength = std::nan("")},
        Trouble{.spell = {}}, Trouble{.spell = Duration::max()}, Trouble{.calm = seconds{-1}},
        Trouble{.wait_max = {}}}) {
    const auto begun = cluster.begin_trouble(trouble);
    ASSERT_FALSE(begun);
    EXPECT_EQ(begun.error().code, kv::Errc::kBadRequest);
  }
  EXPECT_EQ(percent_served(cluster, seconds{5}), 100);
}

TEST(SimProgram, CallThatCanNeverEnd_InTrouble_FailsAtItsBound_AndASleepDoesNot) {
  Cluster cluster(1);
  ASSERT_TRUE(cluster.start());
  ASSERT_TRUE(cluster.begin_trouble({.wait_max = seconds{10}}));
  const Duration begun = cluster.now();
  const auto waited = cluster.node(1).driver()->wait([](const kv::Driver::Wake&) {});
  ASSERT_FALSE(waited);
  EXPECT_EQ(waited.error().code, kv::Errc::kTimeout);
  EXPECT_THAT(waited.error().message(), HasSubstr("wait_max"));
  EXPECT_EQ(cluster.now() - begun, seconds{10});
  EXPECT_TRUE(cluster.node(1).sleep(seconds{20}));
}

TEST(SimProgram, VirtualTime_StopsAtItsBound) {
  Cluster cluster(1, {.time_max = minutes{1}});
  ASSERT_TRUE(cluster.start());
  cluster.run_for(seconds{5});
  const auto held = cluster.node(1).lock("name");
  ASSERT_TRUE(held) << held.error().message();
  EXPECT_FALSE(cluster.out_of_time());
  const auto rival = cluster.node(2).lock("name");
  ASSERT_FALSE(rival);
  EXPECT_EQ(rival.error().code, kv::Errc::kTimeout);
  EXPECT_THAT(rival.error().message(), HasSubstr("time_max"));
  EXPECT_TRUE(cluster.out_of_time());

  cluster.run_for(hours{1});
  EXPECT_FALSE(cluster.run_until([] { return false; }, hours{1}));
  EXPECT_EQ(cluster.put(1, "k", "v").error().code, kv::Errc::kTimeout);
  EXPECT_EQ(cluster.node(1).put("k", "v").error().committed, kv::Committed::kNo);
  cluster.stop(3);
  EXPECT_FALSE(cluster.running(3));
  EXPECT_EQ(cluster.now(), minutes{1});
  EXPECT_THAT(cluster.failures(), testing::IsEmpty());
}

}  // namespace
}  // namespace cairn::sim
