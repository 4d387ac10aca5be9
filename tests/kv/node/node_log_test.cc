#include "kv/node/hosting/runtime/node_log.h"

#include <gtest/gtest.h>

#include "tests/kv/replica/manual_clock.h"

namespace cairn::kv {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

class NodeLogTest : public ::testing::Test {
 protected:
  void write(std::string text) { log_.write({LogLine::Level::kInfo, std::move(text), "event"}); }

  ManualClock clock_;
  std::vector<LogLine> lines_;
  NodeLog log_{[this](const LogLine& line) { lines_.push_back(line); }, 7, clock_};
};

TEST_F(NodeLogTest, Line_SaysWhoseItIs) {
  write("starts");
  ASSERT_EQ(lines_.size(), 1u);
  EXPECT_EQ(lines_[0].text, "node 7: starts");
  EXPECT_EQ(lines_[0].node, 7u);
  EXPECT_EQ(lines_[0].event, "event");
}

TEST_F(NodeLogTest, OneSentenceFourTimesASecond_ForAnHour_IsAFewLinesThatCount) {
  for (; clock_.since < hours{1}; clock_.since += milliseconds{250}) write("asks again");
  ASSERT_GT(lines_.size(), 2u);
  EXPECT_LT(lines_.size(), 15u);
  EXPECT_EQ(lines_[0].text, "node 7: asks again");
  EXPECT_EQ(lines_[1].text, "node 7: asks again (39 more times since this was last written)");
}

TEST_F(NodeLogTest, WhatComesSeldom_IsAlwaysWritten) {
  for (int i = 0; i < 5; ++i, clock_.since += seconds{11}) write("the disk has space again");
  EXPECT_EQ(lines_.size(), 5u);
}

TEST_F(NodeLogTest, OtherSentences_AreNotHeldBack_HoweverMany) {
  for (int i = 0; i < 1000; ++i) write("sentence " + std::to_string(i));
  EXPECT_EQ(lines_.size(), 1000u);
}

}  // namespace
}  // namespace cairn::kv
