// A timeline tells how old a revision is, and which revisions a wrong clock has dated.
#include "kv/engine/core/timeline.h"

#include <gtest/gtest.h>

#include <map>

#include "kv/command/codec/limits.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kMinuteMs = 60'000, kDayMs = 1440 * kMinuteMs, kWindowMs = 60 * kMinuteMs;

class TimelineTest : public ::testing::Test {
 protected:
  /// Makes a write after so much time under one leader.
  Revision write_after(std::uint64_t ms) {
    const Timeline::Position before = now_;
    true_ms_ += ms;
    const Revision date = (true_ms_ + ahead_ms_) << kRevisionCounterBits;
    now_ = {std::max(now_.revision + 1, date), now_.lease_ms + ms};
    timeline_.pass({before, now_, date, term_, before.revision, kWindowMs});
    return now_.revision;
  }
  void stay_down_for(std::uint64_t ms) {
    true_ms_ += ms;
    ++term_;
  }
  [[nodiscard]] Revision true_date() const { return true_ms_ << kRevisionCounterBits; }
  [[nodiscard]] Revision window_start() const { return timeline_.revision_ago(kWindowMs, now_); }

  Timeline timeline_;
  Timeline::Position now_{0, 1};
  std::uint64_t true_ms_ = 1000 * kDayMs, ahead_ms_ = 0;
  raft::Term term_ = 1;
};

TEST_F(TimelineTest, RightClocks_TheWindowIsOneOfRevisions) {
  const Revision first = write_after(0);
  write_after(kWindowMs);
  EXPECT_EQ(window_start(), first);
  EXPECT_EQ(timeline_.misdated().until, 0u);
}

TEST_F(TimelineTest, Downtime_DoesNotCount_AndIsNoJump) {
  const Revision first = write_after(0);
  stay_down_for(kDayMs);
  write_after(kMinuteMs);
  EXPECT_LT(window_start(), first);
  write_after(kWindowMs);
  EXPECT_GE(window_start(), first);
  EXPECT_EQ(timeline_.misdated().until, 0u);
}

TEST_F(TimelineTest, RevisionsAYearAhead_TheWindowIsNeverShorterAndLittleLonger) {
  write_after(0);
  ahead_ms_ = 365 * kDayMs;
  write_after(1000);
  ahead_ms_ = 0;
  std::map<Revision, std::uint64_t> made;
  for (int i = 0; i < 2000; ++i) {
    const Revision revision = write_after(10'000);
    made[revision] = true_ms_;
    const auto kept = made.upper_bound(window_start());
    ASSERT_LE(true_ms_ - kept->second, kWindowMs + kWindowMs / 5);
    ASSERT_TRUE(kept == made.begin() || true_ms_ - std::prev(kept)->second >= kWindowMs);
  }
}

TEST_F(TimelineTest, AJumpWhileItIsDown_IsFoundWhenTheClockIsPutRight) {
  const Revision before = write_after(0);
  write_after(kMinuteMs);
  stay_down_for(kMinuteMs);
  ahead_ms_ = kDayMs;
  write_after(1000);
  const Revision during = true_date();
  write_after(kMinuteMs);
  ahead_ms_ = 0;
  write_after(kMinuteMs);
  EXPECT_TRUE(timeline_.misdated().contains(during));
  EXPECT_FALSE(timeline_.misdated().contains(before));

  write_after(2 * kDayMs);
  EXPECT_FALSE(timeline_.misdated().contains(true_date()));
  write_after(2 * kWindowMs);
  EXPECT_EQ(timeline_.misdated().until, 0u) << "the history no longer reaches there";
}

TEST_F(TimelineTest, Bytes_AreReadBack_AndRefusedIfCut) {
  write_after(0);
  ahead_ms_ = kDayMs;
  write_after(1000);
  std::string bytes, again;
  timeline_.append_to(bytes);
  Timeline read;
  ByteReader whole(bytes), cut(std::string_view(bytes).substr(0, bytes.size() - 1));
  ASSERT_TRUE(read.read_from(whole) && whole.done());
  read.append_to(again);
  EXPECT_EQ(again, bytes);
  EXPECT_FALSE(read.read_from(cut));
}

}  // namespace
}  // namespace cairn::kv
