// The log stays within a multiple of its live entries, however the writes are spread.
#include <gtest/gtest.h>

#include <string>

#include "tests/wal/log_fixture.h"

namespace cairn::wal::test {
namespace {

using LogGrowth = LogTest;

TEST_F(LogGrowth, QuietGroupThatFillsItsSegments_DoesNotKeepTheDeadOnesBehindThem) {
  options.segment_bytes = 4096;
  options.total_bytes_max = 8 * options.segment_bytes;
  ASSERT_FALSE(open());
  for (int i = 0; i < 30; ++i) {
    append(2, std::string(1000, 'q'));
    ASSERT_FALSE(commit_and_run());
  }
  for (int i = 0; i < 300; ++i) {
    append(1, std::string(1000, 'b'));
    ASSERT_FALSE(commit_and_run());
    trim(1, model.group(1).last());
    run();
    ASSERT_LE(segments().size() * options.segment_bytes, 4 * wal->live_bytes(2)) << i;
  }
  power_cut();
  ASSERT_FALSE(open()) << detail;
  EXPECT_TRUE(consistent());
}

}  // namespace
}  // namespace cairn::wal::test
