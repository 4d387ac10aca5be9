// A lease that renews itself.
#include "cairn/kv/store.h"
#include "tests/kv/key_value/contract.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

TEST_P(Contract, HeldLease_EndsWithItsObject_OrWhenItIsRevoked) {
  {
    const HeldLease lease = kv().hold_lease({.ttl = 1h, .near = key("")}).value();
    kv().put(key("k"), "v", {.lease = lease.id()}).value();
    EXPECT_TRUE(lease.held());
  }
  EXPECT_EQ(at("k"), "-");

  Answers<HeldLease> answers;
  kv().async_hold_lease({.ttl = 1h}, answers.callback());
  HeldLease lease = answers.take(kv()).value();
  kv().put(key("k"), "v", {.lease = lease.id()}).value();
  EXPECT_EQ(outcome_of(lease.revoke()), "ok");
  EXPECT_EQ(outcome_of(lease.revoke()), "ok");
  EXPECT_FALSE(lease.held());
  EXPECT_EQ(at("k"), "-");
  EXPECT_EQ(outcome_of(kv().hold_lease({.ttl = 0s})), "bad_request");
}

class HeldLeaseTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.start());
    ASSERT_TRUE(takes_transactions(cluster_.node(1)));
    const auto note = [this](const Error& why) { lost_.push_back(why.code); };
    lease_ = cluster_.node(1).hold_lease({.ttl = 6s, .on_lost = note}).value();
    cluster_.node(1).put("k", "v", {.lease = lease_.id()}).value();
  }

  sim::Cluster cluster_{1};
  std::vector<Errc> lost_;
  HeldLease lease_;
};

TEST_F(HeldLeaseTest, OutlivesItsTtl_AndTheRestartOfEveryNode) {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    cluster_.kill(id);
    cluster_.run_for(1s);
    cluster_.restart(id);
    cluster_.run_for(6s);
  }
  EXPECT_TRUE(lease_.held());
  EXPECT_TRUE(lost_.empty());
  EXPECT_EQ(value_at(cluster_.node(2), "k"), "v");
}

TEST_F(HeldLeaseTest, ThatIsCutOff_IsToldBeforeItsKeysGo) {
  cluster_.isolate(1);
  ASSERT_TRUE(cluster_.run_until([&] { return !lost_.empty(); }, 6s));
  EXPECT_EQ(value_at(cluster_.node(2), "k"), "v");
  EXPECT_FALSE(lease_.held());
  EXPECT_EQ(outcome_of(lease_.revoke()), "lease_not_found");
  EXPECT_TRUE(eventually(cluster_.node(2), [&] { return value_at(cluster_.node(2), "k") == "-"; }));
  EXPECT_EQ(lost_, std::vector{Errc::kLeaseNotFound});
}

TEST_F(HeldLeaseTest, ThatAnotherRevokes_IsLostAtTheNextRenewal) {
  cluster_.node(2).revoke_lease(lease_.id()).value();
  cluster_.run_for(3s);
  EXPECT_EQ(lost_, std::vector{Errc::kLeaseNotFound});
}

TEST_F(HeldLeaseTest, FromAnAsynchronousCall_HoldsUpAnExceptionOnlyBriefly) {
  KeyValue& kv = cluster_.node(1);
  Answers<HeldLease> leases;
  Answers<Lock> locks;
  for (int i = 0; i < 2; ++i) kv.async_hold_lease({.ttl = 1h}, leases.callback());
  kv.async_lock("job", {.ttl = 1h, .timeout = 1min}, locks.callback());
  HeldLease first = leases.take(kv).value(), second = leases.take(kv).value();
  Lock lock = locks.take(kv).value();
  HeldLease blocking = kv.hold_lease({.ttl = 1h}).value();
  const auto time_to_destroy = [&kv](auto handle, bool throws) {
    const auto began = kv.now();
    try {
      const auto scoped = std::move(handle);
      if (throws) throw Exception(Error(Errc::kTimeout));
    } catch (const Exception&) {
      EXPECT_TRUE(throws);
    }
    return kv.now() - began;
  };
  cluster_.isolate(1);
  EXPECT_GT(time_to_destroy(std::move(blocking), true), 1s);
  EXPECT_GT(time_to_destroy(std::move(first), false), 1s);
  EXPECT_LE(time_to_destroy(std::move(second), true), 250ms);
  EXPECT_LE(time_to_destroy(std::move(lock), true), 250ms);
  cluster_.heal_all();
  EXPECT_TRUE(eventually(kv, [&] { return !cluster_.node(2).inspect_lock("job").value().held; }));
}

TEST(HeldLeaseOfAMember, ThatStops_IsRevoked) {
  // A stop waits only briefly for the revocation, so no sync may take long.
  auto cluster = TestCluster::start(3, [](Options& o) { o.storage = Storage::kMemory; }).value();
  std::optional<Errc> lost;
  const auto note = [&lost](const Error& why) { lost = why.code; };
  const HeldLease lease = cluster.node(1).hold_lease({.ttl = 1h, .on_lost = note}).value();
  cluster.node(1).put("k", "v", {.lease = lease.id()}).value();
  cluster.stop(1);
  EXPECT_EQ(lost, Errc::kShuttingDown);
  EXPECT_TRUE(eventually(cluster.node(2), [&] {
    const auto item = cluster.node(2).get("k");
    return item && !*item;
  }));
}

}  // namespace
}  // namespace cairn::kv
