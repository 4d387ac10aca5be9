// What nodes ask each other about the cluster, in bytes.
#include "kv/command/requests/admin_messages.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string>

namespace cairn::kv {
namespace {

using namespace std::string_literals;

MemberChange some_change() {
  MemberChange change;
  change.add = {{4, "a:1", true}, {4'294'967'295, "b:2", false}};
  change.remove = {1, 2};
  change.promote = 9;
  change.dry_run = true;
  return change;
}

MemberPlan some_plan() {
  GroupPlan group;
  group.partition = 7;
  group.voters_before = {1, 2};
  group.voters_after = {2, 3};
  group.learners_after = {4};
  group.bytes_to_ship = 99;
  group.phases = {{"now", {1, 2}, {}, 0}, {"joint", {2, 3}, {1, 2}, -1}};
  MemberPlan plan;
  plan.change = 5;
  plan.bytes_to_ship = 99;
  plan.failures_tolerated = -1;
  plan.groups = {group};
  return plan;
}

/// Returns a number as eight bytes.
std::string u64(char low) {
  return low + std::string(7, '\0');
}

/// Checks that both messages arrive whole, and that no damage makes a decoder throw.
template <class Asked>
void expect_arrival(const Asked& asked, const typename Asked::Reply& reply) {
  using Codec = AdminCodec<Asked>;
  const std::string there = Codec::encode(asked), back = Codec::encode_reply(reply);
  EXPECT_EQ(Codec::encode(Codec::decode(there).value()), there);
  EXPECT_EQ(Codec::encode_reply(Codec::decode_reply(back).value()), back);
  EXPECT_FALSE(Codec::decode(there + 'x'));
  EXPECT_FALSE(Codec::decode(there.substr(0, there.size() - 1)));
  for (std::size_t size = 1; size < back.size(); ++size)
    EXPECT_FALSE(Codec::decode_reply(back.substr(0, size))) << size;
  for (std::size_t at = 0; at < there.size(); ++at)
    EXPECT_NO_THROW((void)Codec::decode(std::string(there).replace(at, 1, "\xF7")));
  for (std::size_t at = 0; at < back.size(); ++at)
    EXPECT_NO_THROW((void)Codec::decode_reply(std::string(back).replace(at, 1, "\xF7")));
}

TEST(AdminMessages, EveryKind_Arrives) {
  const PartitionView view{3, 2, 9, 77, 76, {{4, 12, "snapshot", "learner", true}}, true};
  expect_arrival(some_change(), some_plan());
  expect_arrival(MemberChange{.update = {{3, "c:3"}}, .replicas = 5}, {});
  expect_arrival(MoveLeaderRequest{127, 9}, {.leader = 9});
  expect_arrival(RejoinRequest{4'294'967'295, UINT64_MAX}, {});
  expect_arrival(PartitionsRequest{{127, 4095}}, {{view, view}});
  expect_arrival(StateComparison{.partition = 3, .node = 2, .heal = true},
                 {3, false, 2, 1, 70, {15}, 4, {{"k", 5, 6}}, 1, true, true});
}

TEST(AdminMessages, RequestOfAnEarlierRelease_IsRefusedWithTheUpgradeStep) {
  const Error error = AdminCodec<MoveLeaderRequest>::decode("\3\0\0\0"s + u64(9)).error();
  EXPECT_EQ(error.code, Errc::kUpgradePending);
  EXPECT_TRUE(error.detail.ends_with("stop all nodes for the upgrade, or roll to 0.10.0 first"));
}

TEST(AdminMessages, NewerField_IsRefusedInARequest_AndSkippedInAReply) {
  using Codec = AdminCodec<MoveLeaderRequest>;
  const std::string mark(8, '\xFF');
  EXPECT_EQ(Codec::encode({3, 9}), mark + "\x08\3\x10\x09\0"s);
  EXPECT_EQ(Codec::decode(mark + "\x08\3\x78\1\0"s).error().detail,
            "a node does not know the field 15: upgrade all nodes");
  EXPECT_EQ(Codec::decode_reply(mark + "\x14\x09\x7C\1\0"s).value().leader, 9U);
}

}  // namespace
}  // namespace cairn::kv
