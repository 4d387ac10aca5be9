// Transactions, watches and locks while nodes die and answers are lost, in virtual time.
#include <cstdint>
#include <stop_token>

#include "cairn/kv/driver.h"
#include "cairn/kv/saga.h"
#include "cairn/kv/sim/cluster.h"
#include "tests/kv/key_value/support.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

sim::Cluster started(std::uint64_t seed) {
  sim::Cluster cluster(seed);
  EXPECT_TRUE(cluster.start());
  EXPECT_TRUE(takes_transactions(cluster.node(1)));
  return cluster;
}

// NOLINTBEGIN(bugprone-use-after-move): that is what this is about.
TEST(SimulatedCluster, ThatWasMovedFrom_RefusesCallsAndSaysWhy) {
  sim::Cluster first = started(1);
  sim::Cluster second = std::move(first);
  EXPECT_FALSE(first.start());
  first.begin_trouble();
  first.stop(3);
  first.run_for(1s);
  EXPECT_TRUE(first.out_of_time());
  EXPECT_EQ(outcome_of(first.put(1, "k", "v")), "shutting_down");
  EXPECT_EQ(outcome_of(first.node(2).get("k")), "shutting_down");
  std::string told;
  first.async_get(1, "k", {}, [&](const Result<ReadResult>& read) { told = outcome_of(read); });
  EXPECT_EQ(told, "shutting_down");
  EXPECT_NE(first.failures().at(0).find("moved from"), std::string::npos);

  first = std::move(second);
  EXPECT_TRUE(first.put(1, "k", "v"));
  EXPECT_TRUE(first.failures().empty());
}
// NOLINTEND(bugprone-use-after-move)

/// Carries out everything, but loses the answers of the first commits or waits for a lock.
class LosingDriver final : public Driver {
 public:
  LosingDriver(const KeyValue& real, int lost) : real_(real.driver()), to_lose_(lost) {}

  void request(Request&& request, Callback<Reply>&& done) override {
    const auto* txn = std::get_if<Txn>(&request);
    if (txn && !txn->then.empty() && txn->then[0].kind == TxnOp::Kind::kPut && to_lose_-- > 0) {
      done = [done](const Result<Reply>&) {
        done(Error(Errc::kOutcomeUnknown, "the test lost it", Committed::kUnknown));
      };
    }
    if (auto* lock = std::get_if<LockRequest>(&request); lock && to_lose_-- > 0) {
      // The claim stays in the queue, as if its node had died.
      real_->after(std::exchange(lock->wait, 1min), [done](const Result<void>&) {
        done(Error(Errc::kOutcomeUnknown, "the test lost it", Committed::kUnknown));
      });
      done = [](const Result<Reply>&) {};
    }
    real_->request(std::move(request), std::move(done));
  }
  void after(std::chrono::microseconds delay, Callback<void>&& done) override {
    real_->after(delay, std::move(done));
  }
  std::chrono::microseconds now() const override { return real_->now(); }
  std::uint64_t random() override { return real_->random(); }
  std::chrono::milliseconds timeout() const override { return real_->timeout(); }
  Result<void> wait(const std::function<void(Wake)>& begin) override { return real_->wait(begin); }

  void put(std::string&&, std::string&&, WriteOptions&&, Callback<PutResult>&&) override { FAIL(); }
  void remove(std::string&&, WriteOptions&&, Callback<RemoveResult>&&) override { FAIL(); }
  void write(WriteBatch&&, WriteOptions&&, Callback<BatchResult>&&) override { FAIL(); }
  void remove_prefix(std::string&&, RemovePrefixOptions&&,
                     Callback<RemovePrefixResult>&&) override {
    FAIL();
  }
  void get(std::string&&, ReadOptions&&, Callback<ReadResult>&&) override { FAIL(); }
  void scan(ScanOptions&&, Callback<ScanResult>&&) override { FAIL(); }

 private:
  std::shared_ptr<Driver> real_;
  int to_lose_;
};

std::string count_up(const Item* was) {
  return std::to_string(was ? std::stoi(was->value) + 1 : 1);
}

TEST(LostAnswer, OfACommit_NeverRunsTheFunctionAgain) {
  sim::Cluster cluster = started(1);
  int runs = 0;
  const auto update = [&](int lost, const std::string& id) {
    return KeyValue(std::make_shared<LosingDriver>(cluster.node(1), lost))
        .update("n", [&](const Item* was) { return ++runs, count_up(was); }, {id});
  };
  const auto without_key = update(1, "");
  ASSERT_EQ(outcome_of(without_key), "outcome_unknown");
  EXPECT_EQ(without_key.error().committed, Committed::kUnknown);
  EXPECT_EQ(update(3, "found out").value().value, "2");
  const auto never_answered = update(1000, "never answered");
  ASSERT_EQ(outcome_of(never_answered), "outcome_unknown");
  EXPECT_EQ(never_answered.error().committed, Committed::kUnknown);
  EXPECT_EQ(runs, 3);
  EXPECT_EQ(value_at(cluster.node(1), "n"), "3");
}

TEST(LostAnswer, OfAWaitForALock_LeavesNoClaimInTheQueue_AndIsAdmitted) {
  sim::Cluster cluster = started(1);
  KeyValue& kv = cluster.node(1);
  const Lock held = kv.lock("job").value();
  const auto refused = KeyValue(std::make_shared<LosingDriver>(kv, 1)).lock("job", {.wait = 200ms});
  ASSERT_EQ(outcome_of(refused), "lock_held");
  EXPECT_EQ(refused.error().committed, Committed::kUnknown);
  const LockRequest inspect{.action = LockRequest::Action::kInspect, .name = "job"};
  EXPECT_EQ(kv.ask(inspect).value().waiting, 0u);
}

TEST(Conflicts, UntilTheTimeIsOver_EndWithNothingWritten) {
  sim::Cluster cluster = started(1);
  KeyValue& kv = cluster.node(1);
  const auto overtaken = [&](Transaction& t) {
    t.put("copy", t.number("n"));
    kv.put("n", "1").value();
  };
  const auto begun = kv.now();
  const auto result = kv.transact(overtaken, {.timeout = 2s, .attempts_max = 1'000'000});
  EXPECT_EQ(outcome_of(result), "txn_conflict");
  EXPECT_LE(kv.now() - begun, 2s);
  EXPECT_EQ(value_at(kv, "copy"), "-");
}

TEST(Cancelled, Transact_SaysWhetherItMayHaveCommitted) {
  sim::Cluster cluster = started(1);
  KeyValue& kv = cluster.node(1);
  std::stop_source early, late;
  const auto before = [&](Transaction& t) { early.request_stop(), t.put("early", "1"); };
  const auto not_sent = kv.transact(before, {.stop = early.get_token()});
  ASSERT_EQ(outcome_of(not_sent), "cancelled");
  EXPECT_EQ(not_sent.error().committed, Committed::kNo);

  const auto during = [&](Transaction& t) {
    cluster.at(cluster.now() + 1us, [&] { late.request_stop(); });
    t.put("late", "1");
  };
  const auto sent = kv.transact(during, {.stop = late.get_token()});
  ASSERT_EQ(outcome_of(sent), "cancelled");
  EXPECT_EQ(sent.error().committed, Committed::kUnknown);
  cluster.run_for(1s);
  EXPECT_EQ(value_at(kv, "early") + value_at(kv, "late"), "-1");
}

/// Pays one unit after another, each under a key of its own until it is known to be done.
struct Payer {
  sim::Cluster& cluster;
  std::string name;
  int left = 0;

  void pay() {
    if (left == 0) return;
    KeyValue& kv = cluster.node(1 + cluster.random() % 3);
    kv.async_transact(
        [](Transaction& t) {
          const auto from = t.number("bank/from"), to = t.number("bank/to");
          EXPECT_EQ(from + to, 0) << "the function saw two moments";
          t.put("bank/from", from - 1).put("bank/to", to + 1);
        },
        {.idempotency_key = name + std::to_string(left)},
        [this, &kv](const Result<TransactResult>& paid) {
          left -= paid ? 1 : 0;
          kv.async_sleep(300ms, [this](const Result<void>&) { pay(); });
        });
  }
};

TEST(Trouble, EveryTransferHappensOnce_AndAWatchSeesEach) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    sim::Cluster cluster = started(seed);
    int seen = 0;
    const auto count = [&](const Result<EventBatch>& batch) {
      ASSERT_TRUE(batch) << batch.error().message();
      for (const Event& event : batch->events) EXPECT_EQ(event.item.value, std::to_string(++seen));
    };
    const Watch watch = cluster.node(3).watch({.key = "bank/to"}, count).value();
    Payer payers[] = {{cluster, "a", 20}, {cluster, "b", 20}, {cluster, "c", 20}};
    cluster.begin_trouble();
    for (Payer& payer : payers) payer.pay();
    cluster.run_for(8s);
    cluster.end_trouble();
    ASSERT_TRUE(cluster.run_until(
        [&] { return payers[0].left + payers[1].left + payers[2].left == 0 && seen >= 60; }, 2min));
    EXPECT_TRUE(eventually(cluster.node(1), [&] { return cluster.node(1).get("k").has_value(); }));
    EXPECT_EQ(value_at(cluster.node(1), "bank/to"), "60");
    EXPECT_EQ(cluster.failures(), std::vector<std::string>());
  }
}

TEST(Trouble, Lock_OutlivesItsTtl_AndTheRestartOfEveryNode) {
  sim::Cluster cluster = started(2);
  const Lock lock =
      cluster.node(1).lock("name", {.ttl = 6s, .on_lost = [](const Error&) { FAIL(); }}).value();
  Answers<Lock> rival;
  cluster.node(2).async_lock("name", {}, rival.callback());
  for (std::uint64_t id = 1; id <= 3; ++id) {
    cluster.kill(id);
    cluster.run_for(1s);
    cluster.restart(id);
    cluster.run_for(4s);
  }
  EXPECT_TRUE(lock.held());
  EXPECT_EQ(rival.size(), 0u);
  EXPECT_EQ(cluster.node(3).inspect_lock("name").value().token, lock.token());
  EXPECT_EQ(cluster.node(3).inspect_lock("name").value().waiting, 1u);
}

TEST(Trouble, Holder_ThatIsCutOff_GivesUpBeforeTheNextIsGranted) {
  for (std::uint64_t holder = 1; holder <= 3; ++holder) {
    sim::Cluster cluster = started(3);
    std::vector<Errc> lost;
    const auto note = [&](const Error& why) { lost.push_back(why.code); };
    Lock first = cluster.node(holder).lock("name", {.ttl = 2s, .on_lost = note}).value();
    cluster.run_for(3s);
    cluster.isolate(holder);
    const Lock second = cluster.node(holder % 3 + 1).lock("name", {.ttl = 2s}).value();
    EXPECT_FALSE(first.held());
    EXPECT_EQ(lost, std::vector{Errc::kLockLost});
    cluster.heal_all();
    cluster.run_for(3s);
    EXPECT_EQ(outcome_of(first.release()), "lock_lost");
    EXPECT_TRUE(second.held());
    EXPECT_EQ(lost.size(), 1u);
  }
}

TEST(Trouble, Holder_WhoseLockIsTakenAway_HearsOfItAtTheNextRenewal) {
  sim::Cluster cluster = started(4);
  KeyValue& kv = cluster.node(1);
  bool lost = false;
  const Lock lock = kv.lock("name", {.ttl = 9s, .on_lost = [&](auto&) { lost = true; }}).value();
  ASSERT_TRUE(kv.ask(
      LockRequest{.action = LockRequest::Action::kRelease, .name = "name", .token = lock.token()}));
  EXPECT_TRUE(cluster.run_until([&] { return lost; }, 4s));
  EXPECT_FALSE(lock.held());
}

TEST(NoQuorum, WaitsAndReleases_EndWithinTheirTimeout) {
  for (std::uint64_t survivor = 1; survivor <= 3; ++survivor) {
    sim::Cluster cluster = started(6);
    KeyValue& kv = cluster.node(survivor);
    const auto time_of_call = [&](const std::function<void()>& call) {
      const auto begun = kv.now();
      call();
      return std::chrono::ceil<std::chrono::milliseconds>(kv.now() - begun).count();
    };
    Watch watch = kv.watch({.key = "k"}).value();
    Lock held = kv.lock("held", {.ttl = 1min, .timeout = 200ms}).value();
    Answers<Lock> queued;
    kv.async_lock("held", {.wait = 500ms, .timeout = 200ms}, queued.callback());
    cluster.run_for(100ms);
    cluster.isolate(survivor);

    EXPECT_LE(time_of_call([&] { EXPECT_FALSE(queued.take(kv)); }), 700);
    const LockOptions bounded{.wait = 500ms, .timeout = 200ms};
    EXPECT_LE(time_of_call([&] { EXPECT_FALSE(kv.lock("free", bounded)); }), 800);
    EXPECT_LE(time_of_call([&] { EXPECT_FALSE(watch.next({.wait = 500ms, .timeout = 200ms})); }),
              800);
    EXPECT_LE(time_of_call([&] { held = Lock(); }), 300);
    EXPECT_LE(time_of_call([&] { EXPECT_FALSE(kv.lock("free", {.wait = 500ms})); }), 5600);
  }
}

TEST(SimulatedCluster, ASagaPausesInVirtualTime) {
  sim::Cluster cluster = started(1);
  const auto later = [](const SagaCall&) { return SagaAnswer::again("not now"); };
  Saga saga(cluster.node(1), "order", {{"pay", later}}, {.pause_min = 10s, .pause_max = 10s});
  const auto begun = cluster.now();
  EXPECT_EQ(saga.run("7").value().state, SagaState::kUndone);
  EXPECT_GE(cluster.now() - begun, 90s);
}

TEST(SimulatedCluster, MayBeOutlived) {
  auto cluster = std::make_unique<sim::Cluster>(started(5));
  EXPECT_EQ(outcome_of(cluster->node(9).get("k")), "unknown_node");
  KeyValue kv = cluster->node(1);
  const Lock lock = kv.lock("name").value();
  Watch watch = kv.watch({}).value();
  cluster.reset();
  EXPECT_FALSE(lock.held());
  EXPECT_EQ(outcome_of(watch.next()), "shutting_down");
  EXPECT_EQ(outcome_of(kv.put("k", "v")), "shutting_down");
}

}  // namespace
}  // namespace cairn::kv
