#include "kv/node/hosting/disk/write_pause.h"

#include <gtest/gtest.h>

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

TEST(WritePause, ChangedKey_BeginsItAnew) {
  WritePause pause;
  pause.observe(1, 100, 5s);
  EXPECT_FALSE(pause.is_long(14s));
  EXPECT_TRUE(pause.is_long(15s));
  pause.observe(2, 101, 20s);
  EXPECT_EQ(pause.length(21s), 1s);
}

TEST(WritePause, WritesThatChangeNoKey_EndItOnlyWhenTheyAddUp) {
  WritePause pause;
  pause.observe(1, 100, 5s);
  pause.observe(1, 99 + WritePause::kTrickleBytesMax, 20s);
  EXPECT_EQ(pause.length(20s), 15s);
  pause.observe(1, 100 + WritePause::kTrickleBytesMax, 21s);
  EXPECT_EQ(pause.length(21s), 0s);
}

}  // namespace
}  // namespace cairn::kv
