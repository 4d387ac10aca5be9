// The default limit of --wait counts from the last progress of a replica.
#include "tools/lib/status/wait_limit.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

namespace cairn::tools {
namespace {

/// Returns for how many minutes it waits, while a node has the status that `status_at` gives.
int minutes_waited(std::string (*status_at)(int minute), bool is_fixed = false) {
  WaitLimit limit({}, std::chrono::minutes{10}, is_fixed);
  for (int minute = 0;; ++minute) {
    const WaitLimit::Time now(std::chrono::minutes{minute});
    if (limit.is_over(now)) return minute - 1;
    ClusterPage page;
    page.nodes.emplace_back().status = boost::json::parse(status_at(minute)).as_object();
    if (limit.wants_look(now)) limit.look(now, page);
  }
}

std::string status_with_snapshot(int bytes) {
  return R"({"under_way":["takes a snapshot"],"disk":{"database_bytes":")" + std::to_string(bytes) +
         R"("}})";
}

std::string status_with_lag(int entries) {
  return R"({"leads":[{"id":0,"replicas":[{"node":2,"behind_ms":60000,"behind":")" +
         std::to_string(entries) + R"("}]}]})";
}

TEST(WaitLimit, CountsFromTheLastProgress_ForADayAtMost) {
  EXPECT_EQ(minutes_waited([](int m) { return status_with_snapshot(std::min(m, 30)); }), 40);
  EXPECT_EQ(minutes_waited([](int m) { return status_with_lag(99 - std::min(m, 30)); }), 40);
  EXPECT_EQ(minutes_waited(status_with_snapshot), 24 * 60);
}

TEST(WaitLimit, SnapshotsThatStartOver_AGrowingLag_AndAGivenLimit_EndInTime) {
  EXPECT_EQ(minutes_waited([](int m) { return status_with_snapshot(m % 4); }), 13);
  EXPECT_EQ(minutes_waited(status_with_lag), 10);
  EXPECT_EQ(minutes_waited(status_with_snapshot, true), 10);
}

}  // namespace
}  // namespace cairn::tools
