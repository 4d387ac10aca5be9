// A node learns that its replica has moved away while reads are waiting for that replica.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {
namespace {

constexpr seconds kPatientRead{20};

class RetirementStory : public MemberStory {
 public:
  using MemberStory::MemberStory;

  template <class T>
  void expect_answer(const std::string& what, const CallPtr<T>& call) {
    ++open;
    call->then = [this, what](Call<T>& ended) {
      --open;
      EXPECT_TRUE(ended.ok()) << what << ": " << ended.answer.value().error().message();
    };
  }

  void begin_reads(NodeId at, LeaseId lease) {
    const Timeout timeout = kPatientRead;
    expect_answer("get", world.get(at, "k", {.timeout = timeout}));
    expect_answer("list", world.scan(at, {.read = {.timeout = timeout}}));
    expect_answer("txn", world.request(at, Txn{.then = {TxnOp::get("k")}, .timeout = timeout}));
    expect_answer("usage", world.request(at, UsageRequest{.timeout = timeout}));
    expect_answer("quotas", world.request(at, QuotaRequest{.timeout = timeout}));
    expect_answer("settings", world.request(at, ConfigRequest{.timeout = timeout}));
    expect_answer("lease", world.request(at, LeaseRequest{.id = lease, .timeout = timeout}));
    expect_answer("lock", world.request(at, LockRequest{.name = "k", .timeout = timeout}));
  }

  int open = 0;
};

TEST(RetiredReplicaTest, ReadsThatWaitedForIt_AreAnsweredByAnotherNode) {
  for (const std::uint64_t seed : seeds(2)) {
    RetirementStory s(Story::options(seed));
    ASSERT_TRUE(s.up() && s.at_level() && s.put(1, "k", "v"));
    const auto lease =
        s.ask(1, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = seconds{600}});
    ASSERT_TRUE(lease);
    const std::vector<NodeId> wanted = s.world.node(1).cluster().partitions.at(0).wanted;
    const NodeId staying = wanted.front(), leaving = wanted.back();

    s.world.isolate(leaving);
    s.begin_reads(leaving, lease->id);
    s.change_for_sure(staying, {.replicas = 2});
    s.world.run_for(seconds{3});
    ASSERT_EQ(std::ranges::count(s.replicas(staying), leaving), 0);
    ASSERT_EQ(s.open, 8);

    s.world.rejoin(leaving);
    EXPECT_TRUE(s.world.run_until([&s] { return s.open == 0; }, kPatientRead));
  }
}

TEST(RetiredReplicaTest, NodeStopsMeanwhile_ItsClosedLogGetsNoRecord) {
  for (const std::uint64_t seed : seeds(2)) {
    MemberStory s(seed);
    ASSERT_TRUE(s.up() && s.at_level() && s.put(1, "k", "v"));
    const std::vector<NodeId> wanted = s.world.node(1).cluster().partitions.at(0).wanted;
    const NodeId staying = wanted.front(), leaving = wanted.back();
    const auto groups = [&] { return s.world.node(leaving).groups().size(); };
    s.change_for_sure(staying, {.replicas = 2});
    ASSERT_TRUE(s.world.run_until([&] { return groups() < 2; }, seconds{30}));

    // The stop's flush overtakes that of the retirement, which ends while the log is closing.
    s.world.hang_disk(leaving, milliseconds{600}, World::Io::kApply);
    s.world.slow_down(leaving, World::Part::kLog, 100);
    ASSERT_TRUE(s.world.stop(leaving) && s.up());
    EXPECT_EQ(s.get(leaving, "k"), "v");
  }
}

}  // namespace
}  // namespace cairn::kv::sim
