// A grant whose answer is slower than its ttl does not fail a call that has time left.
#include "cairn/kv/key_value.h"
#include "kv/engine/leases/lease_reader.h"
#include "tests/kv/calls/counting_driver.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

TEST(HoldLease, AsksAgain_IfTheLeaseHasExpiredBeforeItsAnswerCame) {
  Story story(Story::options(seeds(1).front(), 3, [](Options&) {}));
  ASSERT_TRUE(story.up() && story.at_level());
  World& world = story.world;
  const NodeId leader = story.leader_up(), asked = story.other_than(leader);
  const auto driver = std::make_shared<CountingDriver>(world, asked);
  driver->may_wait = false;
  std::string outcome;
  KeyValue(driver).async_hold_lease(
      {.ttl = seconds{1}, .timeout = seconds{20}},
      [&](const Result<HeldLease>& lease) { outcome = lease ? "held" : lease.error().message(); });
  const auto is_granted = [&] { return world.node(leader).engine()->leases().timers(1).count > 0; };
  ASSERT_TRUE(world.run_until(is_granted, seconds{5}));
  world.pause(asked, seconds{3});
  world.run_for(seconds{21});
  EXPECT_EQ(outcome, "held");
  driver->stop();
}

}  // namespace
}  // namespace cairn::kv::sim
