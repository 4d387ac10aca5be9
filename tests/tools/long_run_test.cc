// What kvbench keeps and says during hours of load.
#include <gtest/gtest.h>
#include <malloc.h>

#include <set>

#include "tools/bench/measure/marks.h"
#include "tools/bench/measure/server_history.h"
#include "tools/bench/report/progress.h"
#include "tools/bench/workloads/values.h"

namespace cairn::tools::bench {
namespace {

using namespace std::chrono_literals;

constexpr Clock::time_point kRunStart{1000s};
constexpr int kDay = 86'400;

/// Returns 0 where the allocator does not tell.
std::size_t heap_in_use() {
#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 33
  const struct mallinfo2 heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
#else
  return 0;
#endif
}

Look look_at_second(int second, double memory, double written, double started = 1) {
  return {kRunStart + std::chrono::seconds(second),
          {{"process_resident_memory_bytes", memory},
           {"process_start_time_seconds", started},
           {"cairn_wal_bytes_total", written}}};
}

TEST(LongRun, ADayOfSamples_TakesNoMoreMemoryThanTwoHours) {
  const Work work;
  Lane lane(work, {}, 0, 1, kRunStart, nullptr);
  ServerHistory history;
  Marks marks;
  std::size_t early = 0, late = 0;
  for (int second = 0; second <= kDay; ++second) {
    const auto now = kRunStart + std::chrono::seconds(second);
    lane.ended(*lane.take(now), {}, now + 1ms);
    history.add(look_at_second(second, second == 50'001 ? 9e9 : 1e6, 10.0 * second + 777));
    marks.add("flush", "memtable flushed by node 1");
    std::size_t& peak = second < 7200 ? early : late;
    if (second % 100 == 99) peak = std::max(peak, heap_in_use());
  }
  EXPECT_LE(late, early + (256u << 10));

  const ServerSeries series{"node 1", history.samples()};
  EXPECT_LE(series.samples.size(), ServerHistory::kSamplesMax);
  EXPECT_GE(series.samples.size(), ServerHistory::kSamplesMax / 2);
  EXPECT_EQ(series.samples.front().at, kRunStart);
  EXPECT_EQ(series.samples.back().at, kRunStart + 24h);
  for (std::size_t i = 1; i < series.samples.size(); ++i)
    ASSERT_LE(series.samples[i].at - series.samples[i - 1].at, 256s) << i;
  EXPECT_EQ(series.peak().bytes[0], 9e9) << "thinning must keep the peak of one second";
  EXPECT_EQ(series.peak().bytes[2], std::nullopt) << "this server tells no merge backlog";
  EXPECT_EQ(series.samples.back().bytes[3], 10.0 * kDay);
  EXPECT_EQ(history.span("node 1")->first.at, kRunStart);

  marks.add("leader", "node 2 leads");
  EXPECT_EQ(marks.take().back().kind, "leader");
}

TEST(LongRun, ARestartedServer_GoesOnCountingItsBytes) {
  ServerHistory history;
  history.add(look_at_second(0, 1, 5000));
  history.add(look_at_second(1, 1, 5100));
  history.add(look_at_second(5, 1, 30, 500));
  EXPECT_FALSE(history.span("node 1"));
  history.add(look_at_second(6, 1, 50, 500));
  EXPECT_EQ(history.samples().back().bytes[3], 150);
  EXPECT_EQ(history.span("node 1")->first.at, kRunStart + 5s);
}

TEST(LongRun, WritesAfterADay_LeaveNoGap) {
  WriteTimes writes;
  for (int minute = 0; minute <= 30 * 60; ++minute)
    writes.acknowledged(std::chrono::minutes(minute));
  EXPECT_EQ(writes.longest_gap(30h).length, 1min);
}

TEST(LongRun, Progress_HasRateP99ErrorsAndTimeLeft) {
  const Work work;
  Phase phase;
  phase.duration = 1h;
  Lane lane(work, phase, 0, 1, kRunStart, nullptr);
  Advance before{kRunStart}, advance{kRunStart};
  lane.ended(*lane.take(kRunStart), {}, kRunStart + 9s);
  lane.add_to(before);
  for (const auto at : {9200ms, 9400ms, 9600ms})
    lane.ended(*lane.take(kRunStart + at), {}, kRunStart + at + 4ms);
  lane.ended(*lane.take(kRunStart), {Outcome::Result::kError, "no_leader"}, kRunStart + 10s);
  lane.add_to(advance);
  const auto line = [&] {
    return progress_line("run", work, phase, before, advance, kRunStart + 9s, kRunStart + 10s);
  };
  EXPECT_EQ(line(), "run 10 s: 5 ops, 3 a second, 1 error, p99 4.00 ms, 59m50s left");
  phase = {.operations = 20};
  EXPECT_TRUE(line().ends_with(", 30s left")) << line();
}

TEST(Fill, Order_HasEachKeyOnce_AndIsNotSorted) {
  for (const std::uint64_t count : {1u, 2u, 3u, 1000u, 1024u, 1025u}) {
    std::set<std::uint64_t> keys;
    std::uint64_t rises = 0;
    for (std::uint64_t place = 0; place < count; ++place) {
      keys.insert(shuffled(place, count, 7));
      if (place > 0 && shuffled(place, count, 7) > shuffled(place - 1, count, 7)) ++rises;
    }
    EXPECT_EQ(keys.size(), count);
    EXPECT_EQ(*keys.rbegin(), count - 1);
    if (count >= 1000) {
      EXPECT_NEAR(static_cast<double>(rises), 500, 70);
    }
  }
}

TEST(Fill, ReadersGoOnWhileWritesHang_AndAFailedWriteIsRepeated) {
  Work work;
  work.fills = true;
  work.keys = 3;
  work.readers = 1;
  Lane lane(work, {}, 0, 1, kRunStart, nullptr);
  const Operation first = *lane.take(kRunStart);
  const Operation hung = *lane.take(kRunStart);
  lane.ended(first, {}, kRunStart);
  for (int i = 0; i < 10; ++i) {
    const Operation get = *lane.take(kRunStart);
    EXPECT_EQ(get.kind, Kind::kGet);
    EXPECT_EQ(get.key, first.key);
    if (i < 9) lane.ended(get, {}, kRunStart);
  }
  lane.ended(*lane.take(kRunStart), {}, kRunStart);
  EXPECT_FALSE(lane.take(kRunStart));
  lane.ended(hung, {Outcome::Result::kError, "overloaded", true}, kRunStart);
  EXPECT_FALSE(lane.spent(kRunStart + 59s));
  EXPECT_TRUE(lane.spent(kRunStart + 60s)) << "it gives up on a server that takes nothing";
  const Operation again = *lane.take(kRunStart + 1s);
  EXPECT_EQ(again.key, hung.key);
  lane.ended(again, {}, kRunStart);
  EXPECT_TRUE(lane.spent(kRunStart));
}

TEST(Fill, FirstWritesThatTimeOut_AreRepeated) {
  Work work;
  work.fills = true;
  Lane lane(work, {}, 0, 1, kRunStart, nullptr);
  const Operation first = *lane.take(kRunStart);
  lane.ended(first, {Outcome::Result::kError, "client_timeout"}, kRunStart + work.timeout);
  ASSERT_FALSE(lane.spent(kRunStart + 59s));
  EXPECT_EQ(lane.take(kRunStart + 59s)->key, first.key);
  EXPECT_TRUE(lane.spent(kRunStart + 60s));
}

TEST(Fill, ARefusedClientPauses_AndTheOthersGoOn) {
  Work work;
  work.fills = true;
  work.keys = 100;
  work.readers = 1;
  const Outcome refusal{Outcome::Result::kError, "overloaded", true};
  Lane lane(work, {}, 0, 1, kRunStart, nullptr);
  lane.ended(*lane.take(kRunStart), {}, kRunStart);
  const Operation get = *lane.take(kRunStart);
  const Operation refused = *lane.take(kRunStart);
  const Operation other = *lane.take(kRunStart);
  lane.ended(refused, refusal, kRunStart);
  lane.ended(get, refusal, kRunStart);
  EXPECT_FALSE(lane.take(kRunStart + 1ms));
  lane.ended(other, {}, kRunStart + 1ms);
  EXPECT_TRUE(lane.take(kRunStart + 1ms));
  EXPECT_FALSE(lane.take(kRunStart + 49ms));
  EXPECT_EQ(lane.take(kRunStart + 50ms)->key, refused.key);
  EXPECT_EQ(lane.take(kRunStart + 50ms)->kind, Kind::kGet);
}

/// Returns a run whose answers take from `first` to `last`, evenly.
Tally run_of(std::uint64_t operations, Clock::duration length, std::chrono::nanoseconds first,
             std::chrono::nanoseconds last) {
  Tally tally;
  tally.operations = operations;
  tally.first = kRunStart;
  tally.last = kRunStart + length;
  for (int i = 0; i <= 100; ++i)
    tally.service.record(static_cast<std::uint64_t>((first + (last - first) * i / 100).count()));
  return tally;
}

TEST(LongRun, ABacklog_MissesTheRate_ButASlowLastAnswerDoesNot) {
  EXPECT_FALSE(run_of(3'600'000, 3750s, 66ms, 66ms).keeps_up_with(1000)) << "960 a second";
  EXPECT_FALSE(run_of(130, 16250ms, 125ms, 6250ms).keeps_up_with(13)) << "it waits in the server";
  EXPECT_FALSE(run_of(13, 1625ms, 125ms, 125ms).keeps_up_with(13));
  EXPECT_TRUE(run_of(3'600'000, 3'600'500ms, 1ms, 500ms).keeps_up_with(1000));
  EXPECT_TRUE(run_of(100, 1070ms, 80ms, 80ms).keeps_up_with(100));
}

}  // namespace
}  // namespace cairn::tools::bench
