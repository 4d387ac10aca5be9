#include "kv/node/hosting/runtime/debouncer.h"

#include <gtest/gtest.h>

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;
using Micros = std::chrono::microseconds;

TEST(DebouncerTest, AChangeThatStays_IsReportedOnce_WithTheTimeBefore) {
  Debouncer<int> value(0, seconds{1});
  EXPECT_FALSE(value.look(0, seconds{0}));
  EXPECT_FALSE(value.look(1, seconds{20})) << "it may not last";
  const auto lasted = value.look(1, seconds{21});
  ASSERT_TRUE(lasted);
  EXPECT_EQ(*lasted, Micros(seconds{20}));
  EXPECT_FALSE(value.look(1, minutes{5}));
}

TEST(DebouncerTest, AChangeThatGoesBack_IsNotReported) {
  Debouncer<int> value(0, seconds{1});
  EXPECT_FALSE(value.look(0, seconds{0}));
  EXPECT_FALSE(value.look(1, seconds{1}));
  EXPECT_FALSE(value.look(0, milliseconds{1900}));
  EXPECT_FALSE(value.look(1, milliseconds{2100})) << "its second begins anew";
  EXPECT_TRUE(value.look(1, milliseconds{3100}));
}

TEST(DebouncerTest, AnHourOfFlapping_MakesFewReports_AndTheLastIsTrue) {
  Debouncer<bool> value(false, milliseconds{500});
  int reports = 0;
  Micros now{0};
  for (; now < minutes{60}; now += milliseconds{200})  // changes every two seconds
    reports += value.look(now / seconds{2} % 2 == 0, now) ? 1 : 0;
  EXPECT_GT(reports, 0);
  EXPECT_LT(reports, 10);
  for (; now < minutes{63}; now += milliseconds{200}) (void)value.look(true, now);
  EXPECT_TRUE(value.value());
}

}  // namespace
}  // namespace cairn::kv
