#include "kv/node/replica/member/waiters.h"

#include <gtest/gtest.h>

#include <string>

#include "cairn/kv/item.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

class WaitersTest : public testing::Test {
 protected:
  struct Waiter {
    Callback<void> done;
  };
  Waiter named(const std::string& who) {
    return {[this, who](const Result<void>& end) {
      ends += who + ":" + (end ? "ok" : name(end.error().code)) + " ";
    }};
  }

  std::string ends;
  WaitRegistry registry;
  Waiters<Waiter> on_disk{registry, WaitStage::kCompaction, kNoWaitBound, AtStall::kFails, nullptr};
  Waiters<Waiter> on_peers{
      registry, WaitStage::kQuotaRound, {2, "full"}, AtStall::kWaits, [](const Waiter&) {
        return Error(Errc::kNoLeader);
      }};
};

TEST_F(WaitersTest, ACallEndsOnce_ByItsAnswer_ItsDeadline_OrTheBound) {
  const auto a = on_peers.add(2s, named("a")), b = on_peers.add(1s, named("b"));
  EXPECT_EQ(on_peers.add(1s, named("c")), 0u);
  registry.tick(1s);
  for (const auto id : {a, b, a}) on_peers.answer(id, Result<void>());
  EXPECT_EQ(ends, "c:overloaded b:no_leader a:ok ");
  EXPECT_EQ(registry.refused(), 1u);
  EXPECT_EQ(registry.waiting(), 0u);
}

TEST_F(WaitersTest, OnlyADeadlineKeepsTheNodeAwake) {
  int wakes = 0;
  registry.on_first_deadline([&wakes] { ++wakes; });
  on_disk.add(kNoDeadline, named("a"));
  EXPECT_FALSE(registry.needs_ticks());
  on_peers.add(1s, named("b"));
  EXPECT_TRUE(registry.needs_ticks());
  registry.tick(1s);
  EXPECT_FALSE(registry.needs_ticks());
  EXPECT_EQ(wakes, 1);
}

TEST_F(WaitersTest, AStallEndsAndRefusesOnlyWhatNeedsTheDisk) {
  on_disk.add(kNoDeadline, named("a"));
  on_peers.add(1s, named("b"));
  registry.set_stall(Error(Errc::kTimeout));
  on_disk.add(kNoDeadline, named("c"));
  on_peers.add(1s, named("d"));
  EXPECT_EQ(ends, "a:timeout c:timeout ");
}

TEST_F(WaitersTest, AStopGoesByStages_AndEndsWorkThatIsHandedOn) {
  on_disk.add(kNoDeadline, named("a"));
  on_peers.add(1s, {[this](const Result<void>&) { on_disk.add(kNoDeadline, named("b")); }});
  on_peers.add(1s, named("c"));
  registry.end_all(Error(Errc::kFenced));
  EXPECT_EQ(ends, "c:fenced a:fenced b:fenced ");
}

TEST_F(WaitersTest, ACallbackMayEndAndAddCalls) {
  std::uint64_t next = 0;
  const auto meddle = [&](const Result<void>&) {
    on_peers.answer(next, Result<void>());
    on_peers.add(1s, named("new"));
  };
  on_peers.add(1s, {meddle});
  next = on_peers.add(1s, named("next"));
  registry.tick(1s);
  EXPECT_EQ(ends, "next:ok ");
  EXPECT_EQ(on_peers.size(), 1u);
}

}  // namespace
}  // namespace cairn::kv
