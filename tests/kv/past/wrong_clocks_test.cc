// What is left after a clock was far ahead, and what a write may name as its cause (hazards U1-U5).
#include <gmock/gmock.h>

#include "kv/offline/restore/restore.h"
#include "tests/kv/offline/disk_tools.h"

namespace cairn::kv::sim {
namespace {

using testing::HasSubstr;

constexpr std::int64_t kYearMs = 31'536'000'000;

struct ClockStory : Story {
  ClockStory(std::uint64_t seed, std::size_t nodes, seconds history)
      : Story(Story::options(seed, nodes, [history](Options& options) {
          options.history = history;
          options.idempotency_window = seconds{60};
        })) {}

  void run_with_clock(std::int64_t off_ms, seconds time) {
    world.set_wall_offset(1, off_ms);
    world.run_for(time);
  }
  Revision true_date() const {
    return revision_of(
        std::chrono::system_clock::time_point(milliseconds{SimClock::kWallStartMs} + world.now()));
  }
  Result<PutResult> put_with(const WriteOptions& options, NodeId at = 1) {
    return finish(world.put(at, "k", "v", options));
  }
  std::string warnings() {
    std::string all;
    for (const auto& warning : world.node(1).status().warnings) all += warning.text;
    return all;
  }
  Result<Restored> restore(const std::string& backup, Revision at = 0, bool by_time = false) {
    wal::MemoryFileSystem& disk = world.disk(1);
    EXPECT_TRUE(disk.open("backup", wal::OpenMode::kCreateTruncate).value()->write_at(0, backup));
    RestoreOptions options;
    options.backup = "backup";
    options.data_dir = "node";
    options.at = at;
    options.by_time = by_time;
    return restore_backup(
        disk, options, [chance = std::uint64_t{1}]() mutable { return ++chance; }, nullptr);
  }
};

TEST(WrongClock, AfterALongJump_TimesSinceThenAreRefused_AndRevisionsStillServe) {
  ClockStory s(1, 1, seconds{3600});
  s.world.set_wall_offset(1, 0);
  ASSERT_TRUE(s.up() && s.put(1, "k", "first"));
  s.run_with_clock(0, seconds{5});
  ASSERT_TRUE(s.put(1, "k", "before"));
  s.run_with_clock(0, seconds{20});
  const Revision before = s.true_date();
  s.run_with_clock(kYearMs, seconds{15});
  const Revision written = s.finish(s.world.put(1, "k", "during")).value().revision;
  s.run_with_clock(0, seconds{1});
  const Revision after = s.true_date();
  EXPECT_THAT(s.get(1, "k", {.revision = after, .by_time = true}), HasSubstr("clock was wrong"));
  s.world.run_for(seconds{15});
  ASSERT_TRUE(s.put(1, "k", "later"));

  EXPECT_THAT(s.warnings(), HasSubstr("ahead of the cluster's clock"));
  EXPECT_THAT(s.get(1, "k", {.revision = after, .by_time = true}), HasSubstr("clock was wrong"));
  EXPECT_EQ(s.get(1, "k", {.revision = before, .by_time = true}), "before");
  EXPECT_EQ(s.get(1, "k", {.revision = written}), "during");

  const std::string backup = take_backup(s, 1).value();
  ClockStory by_time(2, 1, seconds{3600}), by_revision(3, 1, seconds{3600});
  EXPECT_THAT(by_time.restore(backup, after, true).error().detail, HasSubstr("clock was wrong"));
  ASSERT_TRUE(by_time.restore(backup, before, true) && by_time.up());
  EXPECT_EQ(by_time.get(1, "k"), "before");
  ASSERT_TRUE(by_revision.restore(backup, written) && by_revision.up());
  EXPECT_EQ(by_revision.get(1, "k"), "during");
}

TEST(WrongClock, ABackup_KeepsIdempotencyKeysForTheirTime) {
  ClockStory s(1, 1, seconds{0});
  ASSERT_TRUE(s.up() && s.put(1, "k", "v"));
  s.run_with_clock(kYearMs, seconds{15});
  s.world.node(1).reconfigure([](Options& options) { options.idempotency_window = seconds{200}; });
  ASSERT_TRUE(s.put_with({.idempotency_key = "once"}));

  ClockStory fresh(2, 1, seconds{0});
  ASSERT_TRUE(fresh.restore(take_backup(s, 1).value()) && fresh.up());
  EXPECT_TRUE(fresh.put_with({.idempotency_key = "once"}).value().replayed);
  fresh.world.run_for(seconds{195});
  EXPECT_TRUE(fresh.put_with({.idempotency_key = "once"}).value().replayed);
  fresh.world.run_for(seconds{10});
  EXPECT_FALSE(fresh.put_with({.idempotency_key = "once"}).value().replayed);
}

TEST(NamedRevision, OfTheNearFuture_IsWaitedFor_AndOfTheFarFutureRefused) {
  ClockStory s(1, 3, seconds{0});
  ASSERT_TRUE(s.up() && s.at_level());
  const Revision first = s.put_with({.idempotency_key = "once"}).value().revision;
  EXPECT_TRUE(s.put_with({.idempotency_key = "once", .min_revision = first}, 2).value().replayed);

  const Revision soon = revision_of(time_of(first) + seconds{3});
  EXPECT_GT(s.put_with({.timeout = seconds{10}, .min_revision = soon}, 3).value().revision, soon);
  const Revision far = revision_of(time_of(first) + seconds{3600});
  const Error refused = s.put_with({.min_revision = far}, 2).error();
  EXPECT_EQ(refused.code, Errc::kFutureRevision);
  EXPECT_EQ(refused.committed, Committed::kNo);
  EXPECT_LT(s.put_with({}).value().revision, revision_of(time_of(first) + seconds{10}));
}

}  // namespace
}  // namespace cairn::kv::sim
