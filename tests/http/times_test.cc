#include "http/text/times.h"

#include <gtest/gtest.h>

#include <string>

#include "kv/command/util/plain_text.h"

namespace cairn::http {
namespace {

using namespace std::chrono_literals;

TEST(Times, Durations_HaveUnitsOrAreSeconds) {
  EXPECT_EQ(parse_duration("500ms"), 500ms);
  EXPECT_EQ(parse_duration("30"), 30s);
  EXPECT_EQ(parse_duration("1.5"), 1500ms);
  EXPECT_EQ(parse_duration("0.25h"), 15min);
  EXPECT_EQ(parse_duration("30d"), 720h);
  EXPECT_EQ(parse_duration("0.0001s"), 1ms);
  EXPECT_EQ(parse_duration("9999999999.999999999999d"), 240'000'000'000h);
  EXPECT_EQ(parse_duration("1h30m"), 90min);
  EXPECT_EQ(parse_duration("1 s"), 1s);
  EXPECT_EQ(parse_duration("1500us"), 2ms);
  for (const char* bad :
       {"", "s", "-1", "+1", "1.", ".5", "1x", "1h30", "1.2.3", "1e3", "99999999999999999999"})
    EXPECT_EQ(parse_duration(bad), std::nullopt) << bad;
}

std::string time_in_utc(const char* text) {
  const auto time = parse_time(text, WallTime(1h));
  std::string out;
  if (time) kv::append_utc_time(out, time->time_since_epoch().count());
  return out;
}

TEST(Times, Moments_AreRfc3339OrBeforeNow) {
  for (const char* same : {"2026-12-20T10:00:00Z", "2026-12-20t10:00:00z", "2026-12-20 10:00:00Z",
                           "2026-12-20T11:30:00+01:30", "2026-12-20T11:30:00 01:30",
                           "2026-12-19T23:00:00-11:00", "2026-12-20T10:00:00.000999999999Z"})
    EXPECT_EQ(time_in_utc(same), "2026-12-20T10:00:00.000Z") << same;
  for (const char* same :
       {"2026-12-20T11:00:00+0100", "2026-12-20 11:00:00 +0100", "2026-12-20 11:00:00  0100",
        "2026-12-20 09:00:00-01", "2026-12-20 10:00:00 UTC", "20261220T100000.000Z"})
    EXPECT_EQ(time_in_utc(same), "2026-12-20T10:00:00.000Z") << same;
  for (const char* bad : {"2026-12-20 10:00:00 ", "2026-12-20 10:00:00 CET", "2026-1220T100000Z",
                          "2026-12-20T10:00:00+010", "2026-12-20 10:00:00 UTC+1", "20261220T1000Z"})
    EXPECT_EQ(time_in_utc(bad), "") << bad;
  EXPECT_EQ(time_in_utc("2028-02-29T23:59:59.25Z"), "2028-02-29T23:59:59.250Z");
  EXPECT_EQ(time_in_utc("-10m"), "1970-01-01T00:50:00.000Z");
  for (const char* bad : {"", "-", "10m", "2026-12-20", "2026-12-20T10:00:00",
                          "2026-02-29T10:00:00Z", "2026-13-01T10:00:00Z", "2026-00-01T10:00:00Z",
                          "2026-12-20T24:00:00Z", "2026-12-20T10:00:00Zx",
                          "2026-12-20T10:00:00+1:00", "99999999999999999999-12-20T10:00:00Z"})
    EXPECT_EQ(time_in_utc(bad), "") << bad;
}

TEST(Times, Seconds_HaveOnlyTheDecimalsTheyNeed) {
  std::string out;
  for (const auto time : {10'000ms, 1500ms, 1050ms, 7ms, 0ms, -3ms}) {
    append_seconds(out, time);
    out += ' ';
  }
  EXPECT_EQ(out, "10 1.5 1.05 0.007 0 0 ");
}

}  // namespace
}  // namespace cairn::http
