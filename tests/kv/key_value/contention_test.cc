// What transactions cost each other, and how soon a follower's watch sees a write. The clusters are
// simulated, so the counts and times are the same on every machine.
#include <algorithm>
#include <numeric>
#include <thread>
#include <variant>

#include "cairn/kv/sim/cluster.h"
#include "kv/key_value/retry_turns.h"
#include "tests/kv/key_value/forwarding_driver.h"
#include "tests/kv/key_value/support.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

/// Counts the commits, and the scans by which a transaction pins all partitions.
class CommitCountingDriver final : public ForwardingDriver {
 public:
  using ForwardingDriver::ForwardingDriver;

  void request(Request&& request, Callback<Reply>&& done) override {
    const auto* const txn = std::get_if<Txn>(&request);
    if (txn != nullptr && !txn->then.empty() && txn->then.front().kind != TxnOp::Kind::kGet &&
        txn->then.front().kind != TxnOp::Kind::kList)
      ++commits;
    ForwardingDriver::request(std::move(request), std::move(done));
  }
  void scan(ScanOptions&& options, Callback<ScanResult>&& done) override {
    ++scans;
    ForwardingDriver::scan(std::move(options), std::move(done));
  }
  std::shared_ptr<RetryTurns> retry_turns() override { return turns_; }

  int commits = 0, scans = 0;

 private:
  const std::shared_ptr<RetryTurns> turns_ = std::make_shared<RetryTurns>();
};

struct Drained {
  sim::Duration took{};
  int commits = 0;
  std::vector<int> claims;  // by worker
};

constexpr int kJobs = 320;

/// The workers are spread over so many nodes, beginning with `first_node`.
Drained drain_queue(std::size_t workers, std::size_t nodes = 1, std::uint64_t first_node = 1) {
  sim::Cluster cluster(1);
  EXPECT_TRUE(cluster.start() && takes_transactions(cluster.node(1)));
  WriteBatch jobs;
  for (int i = 0; i < kJobs; ++i) jobs.put("job/" + std::to_string(1000 + i), "");
  cluster.node(1).write(jobs).value();
  std::vector<std::shared_ptr<CommitCountingDriver>> drivers(nodes);
  for (std::size_t i = 0; i < nodes; ++i)
    drivers[i] = std::make_shared<CommitCountingDriver>(cluster.node(first_node + i));
  const auto claim = [](Transaction& t) {
    const std::vector<Item> head = t.list("job/", 1);
    head.empty() ? t.abort() : (void)t.remove(head.front().key);
  };
  Drained drained{.claims = std::vector<int>(workers)};
  const sim::Duration begun = cluster.now();
  std::size_t ended = 0;
  std::function<void(std::size_t)> work = [&](std::size_t worker) {
    KeyValue kv(drivers[worker % nodes]);
    kv.async_transact(claim, {}, [&, worker](const Result<TransactResult>& result) {
      EXPECT_EQ(outcome_of(result), "ok");
      if (!result || !result->committed) return (void)++ended;
      ++drained.claims[worker];
      drained.took = cluster.now() - begun;
      work(worker);
    });
  };
  for (std::size_t worker = 0; worker < workers; ++worker) work(worker);
  EXPECT_TRUE(cluster.run_until([&] { return ended == workers; }, 10min));
  EXPECT_EQ(std::accumulate(drained.claims.begin(), drained.claims.end(), 0), kJobs);
  for (const auto& driver : drivers) drained.commits += driver->commits;
  return drained;
}

TEST(Contention, WorkersOfOneQueue_TakeTurns) {
  const Drained alone = drain_queue(1);
  for (const int workers : {2, 16}) {
    const Drained together = drain_queue(workers);
    EXPECT_LE(together.commits, kJobs + 2 * workers) << workers;
    EXPECT_GT(alone.took.count(), together.took.count() * 8 / 10) << workers;
    EXPECT_GT(std::ranges::min(together.claims), kJobs / workers / 2) << workers;
  }
}

TEST(Contention, WorkersAtAllNodes_TakeTurns) {
  sim::Duration alone{};  // the mean of one worker at each node
  for (const std::uint64_t node : {1, 2, 3}) alone += drain_queue(1, 1, node).took / 3;
  for (const int workers : {3, 16}) {
    const Drained together = drain_queue(workers, 3);
    EXPECT_GT(alone.count(), together.took.count() * 8 / 10) << workers;
    EXPECT_GT(std::ranges::min(together.claims), kJobs / workers / 2) << workers;
  }
}

TEST(Contention, SenderThatAlwaysFails_CostsTheOthersLittle) {
  const auto updates_in_two_seconds = [](sim::Duration between_failures) {
    sim::Cluster cluster(1);
    EXPECT_TRUE(cluster.start() && takes_transactions(cluster.node(1)));
    const Revision outdated = cluster.node(1).put("n", "0").value().revision;
    const Txn too_late{.conditions = {Compare::revision_is("n", outdated - 1)},
                       .then = {TxnOp::put("n", "0")}};
    const sim::Duration end = cluster.now() + 2s;
    int updates = 0;
    for (sim::Duration next = cluster.now(); cluster.now() < end; ++updates) {
      if (cluster.now() >= next) {
        cluster.node(2).async_txn(too_late, nullptr);
        next = cluster.now() + between_failures;
      }
      cluster.node(1).transact([](Transaction& t) { t.put("n", t.number("n") + 1); }).value();
    }
    return updates;
  };
  const int undisturbed = updates_in_two_seconds(1h);
  for (const sim::Duration between_failures : {30ms, 100ms})
    EXPECT_GT(updates_in_two_seconds(between_failures), undisturbed * 3 / 4);
}

TEST(Contention, ConflictAmongReads_InvolvesNoOtherPartition) {
  sim::Cluster cluster(1, {.adjust = [](Options& options) { options.partitions = 4; }});
  KeyValue& kv = cluster.node(1);
  ASSERT_TRUE(cluster.start() && takes_transactions(kv, "{n}"));
  const auto counted = std::make_shared<CommitCountingDriver>(kv);
  int runs = 0;
  const auto count = [&](Transaction& t) {
    const std::int64_t a = t.number("{n}a");
    if (++runs == 1) kv.write(WriteBatch().put("{n}a", "5").put("{n}b", "5")).value();
    t.put("{n}sum", a + t.number("{n}b"));
  };
  EXPECT_EQ(KeyValue(counted).transact(count).value().attempts, 2U);
  EXPECT_EQ(value_at(kv, "{n}sum"), "10");
  EXPECT_EQ(counted->scans, 0);
}

TEST(Contention, KeyThatWasReadAhead_IsCheckedOnlyIfTheFunctionReadsIt) {
  sim::Cluster cluster(1);
  KeyValue& kv = cluster.node(1);
  ASSERT_TRUE(cluster.start() && takes_transactions(kv));
  int runs = 0;
  const auto copy = [&](Transaction& t) {
    const std::int64_t a = t.number("a");
    if (++runs < 3) kv.put("a", std::to_string(runs)).value();
    kv.put("b", std::to_string(runs)).value();
    t.put("copy", a + (runs == 1 ? t.number("b") : 0));
  };
  EXPECT_EQ(kv.transact(copy).value().attempts, 3U);
  EXPECT_EQ(value_at(kv, "copy"), "2");
  runs = 0;
  const auto skips = [&](Transaction& t) {
    const std::int64_t a = t.number("a");
    kv.put(++runs == 1 ? "a" : "b", "7").value();
    t.put("copy", a + (runs == 1 ? t.number("b") : 0));
  };
  EXPECT_EQ(kv.transact(skips).value().attempts, 2U);
  EXPECT_EQ(value_at(kv, "copy"), "7");
}

TEST(Contention, Newcomers_PassAWakingPlace_UntilItInsists) {
  RetryTurns turns;
  RetryTurns::Place first, second;
  std::optional<RetryTurns::Place> passer, other;
  turns.join("k", first);
  turns.join("k", second);
  EXPECT_FALSE(turns.try_pass("k", passer));
  turns.leave("k", first);
  ASSERT_TRUE(second.stop_requested() && turns.try_pass("k", passer));
  EXPECT_FALSE(turns.try_pass("k", other)) << "one at a time";
  EXPECT_FALSE(turns.try_take("k", second));
  turns.leave("k", passer.value());
  ASSERT_TRUE(turns.try_pass("k", passer));
  turns.insist("k", second);
  EXPECT_FALSE(second.stop_requested());
  turns.leave("k", passer.value());
  EXPECT_FALSE(turns.try_pass("k", other));
  EXPECT_TRUE(second.stop_requested() && turns.try_take("k", second));
  turns.leave("k", second);
  EXPECT_TRUE(turns.try_pass("k", other) && !other) << "there is no queue";
}

TEST(Contention, OnlyTheThreadThatHadTheTurn_PassesAWakingPlace) {
  RetryTurns turns;
  RetryTurns::Place first, second;
  std::optional<RetryTurns::Place> passer;
  turns.join("k", first);
  turns.join("k", second);
  turns.leave("k", first);
  std::thread([&] { EXPECT_FALSE(turns.try_pass("k", passer)); }).join();
  EXPECT_TRUE(turns.try_pass("k", passer));
}

/// The thread of a blocking call goes on only `wake_up` after its answer.
class SlowlyWakingDriver final : public ForwardingDriver {
 public:
  using ForwardingDriver::ForwardingDriver;

  Result<void> wait(const std::function<void(Wake)>& begin) override {
    return ForwardingDriver::wait([&](const Wake& wake) {
      begin([this, wake] { after(wake_up, [wake](const Result<void>&) { wake(); }); });
    });
  }
  std::shared_ptr<RetryTurns> retry_turns() override { return turns; }

  sim::Duration wake_up{};
  const std::shared_ptr<RetryTurns> turns = std::make_shared<RetryTurns>();
};

TEST(Contention, BlockingCall_CanBePassedUntilItsThreadRuns_AndThenGetsItsTurn) {
  sim::Cluster cluster(1);
  ASSERT_TRUE(cluster.start() && takes_transactions(cluster.node(1)));
  const auto driver = std::make_shared<SlowlyWakingDriver>(cluster.node(1));
  RetryTurns& turns = *driver->turns;
  const RetryTurns::Place first;
  std::optional<RetryTurns::Place> passer;
  turns.join("n", first);
  KeyValue kv(driver);
  kv.async_sleep(100ms, [&](const Result<void>&) {
    driver->wake_up = 10ms;
    turns.leave("n", first);
  });
  kv.async_sleep(105ms, [&](const Result<void>&) { EXPECT_TRUE(turns.try_pass("n", passer)); });
  kv.async_sleep(200ms, [&](const Result<void>&) {
    if (passer) turns.leave("n", *passer);
  });
  const sim::Duration begun = cluster.now();
  const auto count = [](Transaction& t) { t.put("n", t.number("n") + 1); };
  EXPECT_EQ(kv.transact(count).value().attempts, 2U);
  EXPECT_GT(cluster.now() - begun, 200ms);
  EXPECT_LT(cluster.now() - begun, 400ms);
}

TEST(Contention, NextAfterAPut_WaitsForNoHeartbeat_AtAnyNode) {
  const auto slow_heartbeats = [](Options& options) {
    options.heartbeat = 1s;
    options.election_timeout = 10s;
  };
  sim::Cluster cluster(1, {.adjust = slow_heartbeats});
  ASSERT_TRUE(cluster.start(5min) && takes_transactions(cluster.node(1)));
  for (const std::uint64_t id : {1, 2, 3}) {
    KeyValue& kv = cluster.node(id);
    Watch watch = kv.watch({.prefix = "k"}).value();
    for (int i = 0; i < 5; ++i) {
      cluster.node(1 + i % 3).put("k", "v").value();
      const sim::Duration written = cluster.now();
      EXPECT_EQ(watch.next().value().events.size(), 1U);
      EXPECT_LT((cluster.now() - written).count(), 100'000) << "at node " << id;
    }
  }
}

}  // namespace
}  // namespace cairn::kv
