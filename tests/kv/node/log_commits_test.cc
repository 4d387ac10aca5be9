// Who waits for the log is told in order, whatever the disk does meanwhile.
#include "kv/node/hosting/disk/log_commits.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "wal/manual_executor.h"
#include "wal/memory_file_system.h"

namespace cairn::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// Keeps its timers until they are rung.
class TimerClock final : public net::Clock {
 public:
  std::chrono::microseconds monotonic() const override { return {}; }
  std::uint64_t wall_ms() const override { return 0; }
  void call_after(std::chrono::microseconds, wal::Task task) override {
    timers.push_back(std::move(task));
  }
  void ring() {
    for (wal::Task& timer : std::exchange(timers, {})) timer();
  }
  std::vector<wal::Task> timers;
};

class LogCommitsTest : public ::testing::Test {
 protected:
  LogCommitsTest() {
    wal::WalOptions options;
    options.segment_bytes = 8'192;
    options.spare_segments = 0;
    auto opened = wal::Wal::open(files_, "log", options, home_, disk_, nullptr);
    EXPECT_TRUE(opened);
    log_ = std::move(*opened);
    commits_ = std::make_shared<LogCommits>(
        *log_, clock_,
        LogCommits::Events{[this](bool full) { told_.push_back(full ? "full" : "space"); },
                           [this](boost::system::error_code) { told_.push_back("failed"); }});
    write("begun");
    run();
    told_.clear();
  }
  /// Each needs a segment of its own.
  void write(const std::string& name) {
    log_->append(1, ++index_, 1, 1, std::string(7'000, '.'));
    commits_->add([this, name] { told_.push_back(name); });
  }
  void run() { run_until_idle(home_, disk_); }

  wal::MemoryFileSystem files_;
  wal::ManualExecutor home_, disk_;
  TimerClock clock_;
  std::unique_ptr<wal::Wal> log_;
  std::shared_ptr<LogCommits> commits_;
  std::vector<std::string> told_;
  std::uint64_t index_ = 0;
};

// A replica that retires is gone once its last commits are through: nothing that it wrote before
// may come after them.
TEST_F(LogCommitsTest, RefusedForSpace_ALaterOneGoesThrough_ToldInOrder) {
  files_.set_capacity(files_.used_bytes());
  write("first");
  run();
  ASSERT_THAT(told_, ElementsAre("full"));
  files_.set_capacity(0);
  write("second");  // before the first one is tried again
  run();
  EXPECT_THAT(told_, ElementsAre("full", "space", "first", "second"));
  clock_.ring();
  run();
  EXPECT_EQ(told_.size(), 4u);
}

TEST_F(LogCommitsTest, FullForLong_OneTimer_HoweverManyWait) {
  files_.set_capacity(files_.used_bytes());
  for (int i = 0; i < 100; ++i) {
    write("w");
    run();
    if (i % 10 == 0) clock_.ring();
    run();
    ASSERT_LE(clock_.timers.size(), 1u);
  }
  files_.set_capacity(0);
  clock_.ring();
  run();
  EXPECT_EQ(told_.size(), 102u);
  EXPECT_THAT(clock_.timers, IsEmpty());
}

TEST_F(LogCommitsTest, FailingDisk_IsSaid_AndNobodyIsToldOfSuccess) {
  write("lost");
  files_.fail(wal::MemoryFileSystem::Call::kSync, 1, EIO, true);
  run();
  EXPECT_THAT(told_, ElementsAre("failed"));
  commits_->stop();
  write("ignored");
  run();
  EXPECT_EQ(told_.size(), 1u);
}

}  // namespace
}  // namespace cairn::kv
