// Long reads take turns with short ones.
#include "kv/node/replica/read/read_queue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>

namespace cairn::kv::test {
namespace {

class ReadQueueTest : public ::testing::Test, private Runtime {
 protected:
  /// Each step adds the read's name to `steps_`, and its end adds it to `ended_`.
  void read(char name, int steps) {
    long_reads_.run(
        [this, name, steps] {
          steps_ += name;
          return std::ranges::count(steps_, name) == steps;
        },
        [this, name] { ended_ += name; });
  }
  void work(int steps) {
    for (; steps > 0 && !queued_.empty(); --steps) {
      const auto [step, done] = std::move(queued_.front());
      queued_.pop_front();
      step();
      done();
    }
  }

  ReadQueue long_reads_{*this};
  std::string steps_, ended_;

 private:
  [[nodiscard]] Micros now() const override { return {}; }
  std::uint64_t random() override { return 0; }
  void log(LogLine::Level /*level*/, std::string /*text*/) override {}
  void after(Micros /*delay*/, std::function<void()> /*done*/) override {}
  void run(Worker /*worker*/, std::function<void()> step, std::function<void()> done) override {
    queued_.emplace_back(std::move(step), std::move(done));
  }

  std::deque<std::pair<std::function<void()>, std::function<void()>>> queued_;
};

TEST_F(ReadQueueTest, ShortRead_WaitsForOneStepOfAllLongOnes) {
  for (const char name : std::string("abcdefgh")) read(name, 100);
  work(20);
  read('S', 1);
  work(2);
  EXPECT_EQ(ended_, "S");
}

TEST_F(ReadQueueTest, ReadOfAFewSteps_EndsBeforeLongOnes_AndTheOldestOfThoseEndsFirst) {
  for (const char name : std::string("abc")) read(name, 100);
  read('M', 3);
  work(1000);
  EXPECT_EQ(ended_.substr(0, 2), "Ma");
  EXPECT_EQ(steps_.size(), 303u);
}

TEST_F(ReadQueueTest, Cleared_NoReadGoesOnOrEnds) {
  read('a', 5);
  read('b', 1);
  long_reads_.clear();
  work(10);
  EXPECT_EQ(steps_, "ab");
  EXPECT_EQ(ended_, "");
}

}  // namespace
}  // namespace cairn::kv::test
