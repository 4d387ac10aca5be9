// A prefix delete through three partitions whose answers the test gives.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "kv/command/codec/builders.h"
#include "kv/node/replica/read/scans.h"
#include "kv/node/service/write/prefix_delete.h"
#include "tests/kv/node/bench.h"

namespace cairn::kv {
namespace {

class PrefixDeleteTest : public test::Bench {
 protected:
  PrefixDeleteTest() {
    const auto submit = [this](raft::GroupId, const Command& step, Callback<Answer> done) {
      limits.push_back(step.limit);
      waiting = std::move(done);
    };
    RemovePrefixOptions options;
    options.limit = 10;
    std::make_shared<PrefixDelete>(runtime, 3, submit, told.callback())
        ->start(remove_prefix_command("a/", "", options), 0, {}, std::chrono::seconds(1));
  }
  void deleted(std::uint64_t keys) {
    Answer answer;
    answer.deleted = keys;
    std::exchange(waiting, nullptr)(answer);
  }

  std::vector<std::uint32_t> limits;
  Callback<Answer> waiting;
  test::Told<RemovePrefixResult> told;
};

TEST_F(PrefixDeleteTest, ThePartitionsShareOneLimit) {
  for (const std::uint64_t keys : {4u, 0u, 5u}) deleted(keys);
  EXPECT_EQ(limits, (std::vector<std::uint32_t>{10, 6, 6}));
  ASSERT_TRUE(told.result);
  EXPECT_EQ(told.result->deleted, 9u);
}

TEST_F(PrefixDeleteTest, NoStepBeginsAfterHalfOfTheTime) {
  pass(500);
  deleted(1);
  ASSERT_TRUE(told.result);
  EXPECT_EQ(told.result->next, encode_cursor({1, ""}));
}

TEST_F(PrefixDeleteTest, AnUnknownOutcomeAfterADeletionIsPartial) {
  deleted(1);
  waiting(Error(Errc::kOutcomeUnknown, {}, Committed::kUnknown));
  EXPECT_EQ(told.result.error().committed, Committed::kPartial);
}

}  // namespace
}  // namespace cairn::kv
