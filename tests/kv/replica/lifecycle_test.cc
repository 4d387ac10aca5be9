// The phases and faults of a node, and what it refuses in each.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "kv/node/replica/member/lifecycle.h"

namespace cairn::kv {
namespace {

class LifecycleTest : public ::testing::Test, private Lifecycle::Observer {
 protected:
  LifecycleTest() { life.attach(*this); }
  std::optional<Errc> refusal() const {
    const auto refused = refuse_changes(life, membership);
    return refused ? std::optional(refused->code) : std::nullopt;
  }

  Lifecycle life;
  Membership membership{1};
  std::string told;

 private:
  void on_withdrawn(const Error&) override { told += "withdrawn "; }
  void on_awaiting_room(const std::string&) override { told += "awaiting "; }
  void on_failed(const Error&) override { told += "failed "; }
  void on_report(const Error&) override { told += "report "; }
};

TEST_F(LifecycleTest, AcceptsChangesOnlyWhileRunningAsAMember) {
  EXPECT_EQ(refusal(), Errc::kNoLeader);
  life.begin_running();
  EXPECT_EQ(refusal(), std::nullopt);
  membership.lose_place();
  EXPECT_EQ(refusal(), Errc::kNoLeader);
  life.begin_stopping();
  life.begin_running();
  EXPECT_EQ(refusal(), Errc::kShuttingDown);
}

TEST_F(LifecycleTest, AFullLogPassesButAFenceStays) {
  life.begin_running();
  life.set_log_full(true);
  EXPECT_EQ(refusal(), Errc::kDiskFull);
  EXPECT_TRUE(life.works());
  life.set_log_full(false);
  EXPECT_EQ(refusal(), std::nullopt);
  life.mark_faulted("first");
  life.mark_faulted("second");
  life.set_log_full(false);
  EXPECT_EQ(refusal(), Errc::kFenced);
  EXPECT_EQ(life.fault_reason(), "first");
  EXPECT_TRUE(life.serves_reads());
}

TEST_F(LifecycleTest, TheProgramHearsOfTheFirstFaultOnly) {
  life.begin_running();
  life.mark_faulted("disk");
  life.fail("bug");
  life.fail("another bug");
  EXPECT_EQ(told, "withdrawn report failed ");
  EXPECT_EQ(refusal(), Errc::kInternal);
  EXPECT_FALSE(life.serves_reads());
}

TEST_F(LifecycleTest, AwaitingRoomIsNotReported) {
  life.begin_running();
  life.await_room("no room");
  EXPECT_EQ(told, "withdrawn awaiting ");
  EXPECT_EQ(refusal(), Errc::kDiskFull);
  EXPECT_FALSE(life.works());
}

TEST_F(LifecycleTest, NoFaultStrikesAfterTheStop) {
  life.finish_stopping();
  life.mark_faulted("disk");
  life.await_room("no room");
  life.fail("bug");
  EXPECT_EQ(told, "");
}

}  // namespace
}  // namespace cairn::kv
