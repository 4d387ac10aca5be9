#include "tools/lib/text/units.h"

#include <gtest/gtest.h>

namespace cairn::tools {
namespace {

using std::chrono::milliseconds;

TEST(Units, Number_WholeNumbersAlone) {
  EXPECT_EQ(parse_number("0"), 0u);
  EXPECT_EQ(parse_number("18446744073709551615"), UINT64_MAX);
  for (const char* bad : {"", "-1", "+1", "1.5", "18446744073709551616", "7 ", " 7", "0x10"}) {
    EXPECT_FALSE(parse_number(bad)) << bad;
  }
}

TEST(Units, Bytes_WithAndWithoutUnit) {
  EXPECT_EQ(parse_bytes("4096"), 4096u);
  EXPECT_EQ(parse_bytes("7B"), 7u);
  EXPECT_EQ(parse_bytes("64MiB"), 64ull << 20);
  EXPECT_EQ(parse_bytes("1TiB"), 1ull << 40);
  EXPECT_EQ(parse_bytes("64 mib"), 64ull << 20);
  EXPECT_EQ(parse_bytes("1GB"), 1'000'000'000u);
  EXPECT_EQ(parse_bytes("1.5GiB"), 3ull << 29);
  EXPECT_EQ(parse_bytes("0.5Ti"), 1ull << 39);
  EXPECT_EQ(parse_bytes("18446744073709551615"), UINT64_MAX);
  for (const char* bad : {"", "MiB", "1G", "64MiB5", "99999999999TiB", "0.1KiB", "1.000", "7 "}) {
    EXPECT_FALSE(parse_bytes(bad)) << bad;
  }
}

TEST(Units, Duration_EveryUnitAndDecimals) {
  EXPECT_EQ(parse_duration("50ms"), milliseconds(50));
  EXPECT_EQ(parse_duration("2s"), milliseconds(2000));
  EXPECT_EQ(parse_duration("1.5s"), milliseconds(1500));
  EXPECT_EQ(parse_duration("3m"), milliseconds(180'000));
  EXPECT_EQ(parse_duration("1h"), milliseconds(3'600'000));
  EXPECT_EQ(parse_duration("0"), milliseconds(0));
  EXPECT_EQ(parse_duration("50 MS"), milliseconds(50));
  EXPECT_EQ(parse_duration("7d"), std::chrono::days(7));
  EXPECT_EQ(parse_duration("1h30m"), std::chrono::minutes(90));
  EXPECT_EQ(parse_duration("1m 0.5s 2ms 3000us"), milliseconds(60'505));
  for (const char* bad : {"", "50", "ms", "-1s", "1.5ms", "0.0001s", "1,5s", "99999999999999h",
                          "1h30", "30m1h", "1s1s", "1s ", "1.0000000001s", "1h-1m"}) {
    EXPECT_FALSE(parse_duration(bad)) << bad;
  }
}

TEST(Units, Format_LargestWholeUnit) {
  EXPECT_EQ(format_bytes(64ull << 20), "64MiB");
  EXPECT_EQ(format_bytes(1025), "1025B");
  EXPECT_EQ(format_duration(milliseconds(1500)), "1500ms");
  EXPECT_EQ(format_duration(milliseconds(60'000)), "1m");
  EXPECT_EQ(format_duration(milliseconds(0)), "0");
}

TEST(Units, RoughDuration_HasTwoUnitsAtMost) {
  EXPECT_EQ(format_rough_duration(milliseconds(3'541'484)), "59m1s");
  EXPECT_EQ(format_rough_duration(milliseconds(183'659'000)), "2d3h");
  EXPECT_EQ(format_rough_duration(milliseconds(3'600'900)), "1h");
  EXPECT_EQ(format_rough_duration(milliseconds(8'499)), "8.4s");
  EXPECT_EQ(format_rough_duration(milliseconds(350)), "350ms");
}

TEST(Units, List_PartsBetweenCommas) {
  EXPECT_EQ(split_list(""), std::vector<std::string>{});
  EXPECT_EQ(split_list("a"), std::vector<std::string>{"a"});
  EXPECT_EQ(split_list("a,,b"), (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(split_list(" a , b b,"), (std::vector<std::string>{"a", "b b"}));
}

}  // namespace
}  // namespace cairn::tools
