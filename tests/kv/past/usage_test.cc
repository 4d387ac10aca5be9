// Which prefixes have counters, and what is answered for the others.
#include "kv/engine/usage/usage_records.h"
#include "tests/kv/past/past_fixture.h"

namespace cairn::kv::test {
namespace {

class UsageTest : public PastTest {
 protected:
  /// Puts "PREFIX<number>SUFFIX" with a value of one byte; the numbers have five digits.
  void put_numbered(const std::string& prefix, std::uint32_t count, const std::string& suffix) {
    Command batch;
    for (std::uint32_t i = 0; i < count; ++i)
      batch.operations.push_back(
          {Operation::Kind::kPut, prefix + std::to_string(10'000 + i) + suffix, "v"});
    ASSERT_FALSE(run(batch).error);
  }
  std::string from_counters(const std::string& prefix) {
    return usage_text(usage(prefix, 1000, false));
  }
};

TEST_F(UsageTest, Counters_FollowPutsAndRemovals) {
  run_batch({raise_level(), put("a/x/1", "12345"), put("a/y", "1"), put("b/", ""), put("c", "1")});
  EXPECT_EQ(from_counters(""), "4/18 a/=2/14 b/=1/2");
  EXPECT_EQ(from_counters("a/"), "2/14 a/x/=1/10");
  run_batch({put("a/x/1", "1"), remove("b/")});
  EXPECT_EQ(from_counters(""), "3/12 a/=2/10");
  run(remove_prefix("a", 10));
  EXPECT_EQ(from_counters(""), "1/2");
}

TEST_F(UsageTest, PutsAfterARestart_KnowTheSizeThatTheyReplace) {
  run_batch({raise_level(), put("a/k", "12345")});
  ASSERT_TRUE(flush());
  reopen();
  run(put("a/k", "1"));
  EXPECT_EQ(from_counters(""), "1/4 a/=1/4");
}

TEST_F(UsageTest, AnyOtherPrefix_IsAnsweredExactly) {
  run_batch({raise_level(), put("user/1", "1"), put("users/1", "1"), put("usual", "1"),
             put("user", "1"), put("1/2/3/4/5/6/7/8", "1")});
  EXPECT_EQ(usage_text(usage("user")), "3/20 user/=1/7 users/=1/8");
  EXPECT_EQ(usage_text(usage("user", 1)), "3/20 user/=1/7 ...");
  EXPECT_EQ(usage_text(usage("user", 0)), "3/20 ...");
  EXPECT_EQ(usage_text(usage("1/2/3/4/5/6/")), "1/16 1/2/3/4/5/6/7/=1/16");
  EXPECT_EQ(usage_text(usage("1/2/3/4/5/6/7/")), "1/16");
  EXPECT_EQ(usage_text(usage("none/")), "0/0");
}

TEST_F(UsageTest, PrefixThatOverflowed_GetsNoCounterWhileItHasKeys) {
  run(raise_level());
  put_numbered("u/", kUsageChildrenMax + 1, "/a");
  const std::string last = "u/" + std::to_string(10'000 + kUsageChildrenMax) + "/";
  run(remove("u/10000/a"));
  run(put(last + "b", "v"));
  EXPECT_EQ(from_counters(last), "0/0");
  EXPECT_EQ(usage_text(usage(last)), "2/20");
  EXPECT_EQ(usage("u/", 10'000).children.back().keys, 2u);
  EXPECT_EQ(usage("u/", 0, false).total.keys, kUsageChildrenMax + 1);
  run(put("orders/1", "v"));
  EXPECT_EQ(from_counters("orders/"), "1/9") << "other prefixes still get counters";
  run(remove_prefix(last, 10));
  run(put(last + "c", "v"));
  EXPECT_EQ(from_counters(last), "1/10");
  expect_sound_hash(*engine_);
}

TEST_F(UsageTest, ItemsOlderThanTheCounters_AreCountedInSteps_WhileWritesGoOn) {
  put_numbered("a/", 12'000, "");
  EXPECT_EQ(usage_text(usage("")), "12000/96000 a/=12000/96000");
  run_batch({put("0", "v"), raise_level()});
  EXPECT_TRUE(engine_->maintenance(kGroup).usage_incomplete);
  run_batch({remove("a/10000"), remove("a/21999"), put("b/1", "v"), put("a/0", "v")});
  const std::string expected = "12001/95994 a/=11999/95988 b/=1/4";
  EXPECT_EQ(usage_text(usage("")), expected);
  ASSERT_TRUE(flush());
  reopen();
  expect_sound_hash(*engine_);
  EXPECT_FALSE(run(count_usage_command()).more);
  EXPECT_FALSE(engine_->maintenance(kGroup).usage_incomplete);
  EXPECT_EQ(from_counters(""), expected);
  expect_sound_hash(*engine_);
}

}  // namespace
}  // namespace cairn::kv::test
