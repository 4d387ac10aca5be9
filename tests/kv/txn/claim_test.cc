// What feature level 12 adds, at its limits: claims, backward lists and long ttls. The simulator's
// profiles `queue` and `partitions` compare ordinary requests with a model.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <format>
#include <string>
#include <vector>

#include "cairn/kv/txn.h"
#include "kv/command/codec/lifetime_word.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

using std::chrono::days;
using testing::HasSubstr;

TxnOp claim_jobs(std::uint32_t limit = 1, std::string start = {}) {
  return TxnOp::claim("{q}/jobs/", "{q}/claims/",
                      {.limit = limit, .ttl = seconds{30}, .start = std::move(start)});
}

std::string last_letters(const std::vector<Item>& items) {
  std::string letters;
  for (const Item& item : items) letters += item.key.back();
  return letters;
}

struct QueueStory : Story {
  explicit QueueStory(std::uint32_t partitions = 1)
      : Story(1, 1, [partitions](Options& o) { o.partitions = partitions; }) {
    EXPECT_TRUE(up() && at_level());
  }
  void add_jobs(const std::string& letters, const std::string& value = "work") {
    for (const char letter : letters) put(1, std::string("{q}/jobs/") + letter, value);
  }
  TxnOpResult last_result(std::vector<TxnOp> branch) {
    return ask(1, Txn{.then = std::move(branch)}).value().results.back();
  }
  std::string claimed_by(std::vector<TxnOp> branch) {
    return last_letters(last_result(std::move(branch)).items);
  }
  std::string refusal_of(const Txn& txn) {
    const auto result = ask(1, txn);
    return result ? "none" : result.error().message();
  }
};

TEST(ClaimStory, JobOfADeadWorker_ComesBack_AndItsOldReceiptIsRefused) {
  QueueStory story(4);
  story.add_jobs("ab");
  const Revision receipt = story.ask(1, Txn{.then = {claim_jobs()}}).value().revision;
  const LeaseId lease =
      story.ask(1, LeaseRequest{LeaseRequest::Action::kGrant, 0, seconds{600}}).value().id;
  const TxnOp leased = TxnOp::claim("{q}/jobs/", "{q}/claims/", {.limit = 9, .lease = lease});
  EXPECT_EQ(story.claimed_by({leased}), "b");
  story.world.run_for(seconds{33});
  EXPECT_EQ(story.claimed_by({claim_jobs(9)}), "a");
  const Compare holds{"{q}/claims/a", Compare::Field::kCreateRevision, {}, receipt};
  EXPECT_FALSE(story.ask(1, Txn{.conditions = {holds}}).value().succeeded);
  ASSERT_TRUE(story.ask(1, LeaseRequest{LeaseRequest::Action::kRevoke, lease}));
  EXPECT_THAT(story.refusal_of({.then = {leased}}), HasSubstr("lease"));
  EXPECT_EQ(story.claimed_by({claim_jobs(9)}), "b");
}

TEST(ClaimStory, OneBranch_FinishesOrReleasesAJob_AndClaimsOthers) {
  QueueStory story;
  story.add_jobs("abcde");
  EXPECT_EQ(story.claimed_by({claim_jobs(2)}), "ab");
  EXPECT_EQ(story.claimed_by({TxnOp::remove("{q}/jobs/a"), TxnOp::remove("{q}/claims/a"),
                              TxnOp::remove("{q}/claims/b"), claim_jobs(), claim_jobs()}),
            "d");
  EXPECT_EQ(story.claimed_by({claim_jobs(9), TxnOp::list("{q}/claims/", 9)}), "bcde");
}

TEST(ClaimStory, RepeatUnderAnIdempotencyKey_GetsTheSameJobs) {
  QueueStory story;
  story.add_jobs("ab");
  const Txn take{.then = {claim_jobs()}, .idempotency_key = "take-1"};
  const TxnResult first = story.ask(1, take).value(), again = story.ask(1, take).value();
  EXPECT_TRUE(again.replayed);
  EXPECT_EQ(again.revision, first.revision);
  EXPECT_EQ(last_letters(again.results[0].items), "a");
}

TEST(ClaimStory, ManyClaimedJobs_LargeOnes_AndALongName_DoNotStopTheQueue) {
  QueueStory story;
  WriteBatch many;
  for (int i = 0; i < 10'001; ++i) many.put(std::format("{{q}}/jobs/{:05}", i), "");
  ASSERT_TRUE(story.finish(story.world.write(1, many)));
  EXPECT_FALSE(story.last_result({claim_jobs(10'000)}).next);
  const TxnOpResult passed = story.last_result({claim_jobs()});
  EXPECT_TRUE(passed.items.empty());
  EXPECT_EQ(passed.next, "{q}/jobs/10000");
  EXPECT_EQ(story.claimed_by({claim_jobs(1, passed.next.value())}), "0");

  story.put(1, "{q}/jobs/" + std::string(4096 - 9, 'A'), "its claim's key would be too long");
  story.add_jobs("abcde", std::string(1U << 20, 'v'));
  const TxnOpResult large = story.last_result({claim_jobs(9, "{q}/jobs/A")});
  EXPECT_EQ(last_letters(large.items), "abc");
  EXPECT_EQ(story.claimed_by({claim_jobs(9, large.next.value())}), "de");
}

TEST(ClaimStory, WhatCouldLeaveThePartitionOrWriteTwice_IsRefusedWithItsCause) {
  QueueStory story;
  const auto refusal_of_claim = [&story](const char* jobs, const char* under) {
    return story.refusal_of({.then = {TxnOp::claim(jobs, under, {.ttl = seconds{5}})}});
  };
  EXPECT_THAT(refusal_of_claim("jobs/", "claims/"), HasSubstr("the same {tag}"));
  EXPECT_THAT(refusal_of_claim("{a}/jobs/", "{b}/claims/"), HasSubstr("the same {tag}"));
  EXPECT_THAT(refusal_of_claim("{q}/jobs/", ""), HasSubstr("the same {tag}"));
  EXPECT_THAT(refusal_of_claim("{q}/", "{q}/claims/"), HasSubstr("may begin with the other"));
  EXPECT_THAT(refusal_of_claim("{q}/jobs/", "{q}/"), HasSubstr("may begin with the other"));
  EXPECT_THAT(story.refusal_of({.then = {TxnOp::claim("{q}/a", "{q}/b", {})}}),
              HasSubstr("a ttl or a lease"));
  EXPECT_THAT(story.refusal_of({.then = {claim_jobs(0)}}), HasSubstr("from 1 to 10000"));
  EXPECT_THAT(story.refusal_of({.then = {claim_jobs()}, .otherwise = {TxnOp::get("other")}}),
              HasSubstr("else[0]: all keys"));
  EXPECT_THAT(story.refusal_of({{Compare::exists("{r}/paused")}, {claim_jobs()}}),
              HasSubstr("if[0]: all keys"));
  EXPECT_THAT(story.refusal_of({.then = {claim_jobs(), TxnOp::remove_prefix("{q}/")}}),
              HasSubstr("then[1]: it writes below"));
  EXPECT_THAT(story.refusal_of({.then = std::vector(17, claim_jobs())}), HasSubstr("at most 16"));
}

TEST(ClaimStory, BesideAMemberOfLevel11_WhatIsNewWaits_AndTheRestWorks) {
  Story story(1, 3, [](Options& o) { o.partitions = 2; });
  story.world.offer_level(3, kEleventhLevel);
  ASSERT_TRUE(story.up() && story.at_level(kEleventhLevel));
  const auto is_pending = [&story](const auto& call) {
    const auto result = story.finish(call);
    return !result && result.error().code == Errc::kUpgradePending;
  };
  const TxnOp backward = TxnOp::list("{q}/", 1, {.reverse = true});
  EXPECT_TRUE(is_pending(story.world.request(1, Txn{.then = {claim_jobs()}})));
  EXPECT_TRUE(is_pending(story.world.request(1, Txn{.then = {TxnOp::add("n", 1), backward}})));
  EXPECT_TRUE(is_pending(story.world.put(1, "k", "v", {.ttl = days{31}})));
  EXPECT_TRUE(is_pending(story.world.write(1, WriteBatch().put("a", "").put("b", "").put("c", ""),
                                           {.ttl = days{31}})));
  EXPECT_TRUE(story.finish(story.world.put(1, "k", "v", {.ttl = days{30}})));
  EXPECT_TRUE(story.finish(story.world.request(1, Txn{.then = {backward}})));
}

TEST(BackwardListStory, AcrossPartitions_AlsoInSmallPages_IsTheEndOfALongRange) {
  for (const std::size_t page_bytes : {std::size_t{100}, std::size_t{700}, kCommitPageBytes}) {
    WorldOptions options = Story::options(1, 1, [](Options& o) { o.partitions = 4; });
    options.commit_page_bytes = page_bytes;
    Story story(std::move(options));
    ASSERT_TRUE(story.up() && story.at_level());
    const auto name = [](int number) { return std::format("i/{:05}", number); };
    const int count = page_bytes == kCommitPageBytes ? 12'000 : 60;
    WriteBatch index;
    for (int i = 0; i < count; ++i) index.put(name(i), std::string(20, 'v'));
    ASSERT_TRUE(story.finish(story.world.write(1, index)));
    const Txn txn{.then = {TxnOp::remove(name(count - 2)), TxnOp::list("i/", 20, {.reverse = true}),
                           TxnOp::list("i/", 3), TxnOp::list("", 2, {.reverse = true}),
                           TxnOp::list("i/", 9, {.end = name(4), .reverse = true})}};
    const std::vector<TxnOpResult> results = story.ask(1, txn).value().results;
    EXPECT_EQ(last_letters(results[1].items), "97654321098765432109");
    EXPECT_EQ(results[1].items.back().key, name(count - 21));
    EXPECT_EQ(last_letters(results[2].items), "012");
    EXPECT_EQ(last_letters(results[3].items), "97");
    EXPECT_EQ(last_letters(results[4].items), "3210");
    EXPECT_TRUE(results[1].more && !results[4].more);
  }
}

TEST(LongTtl, IsNeverShortened_AndLooksLikeNoLease) {
  for (const milliseconds ttl : {milliseconds{1}, kTtlMax})
    EXPECT_EQ(ttl_word(ttl), kTtlWordBit + ttl.count());
  for (const milliseconds ttl : {kTtlMax + milliseconds{1}, milliseconds(days{90}), kLeaseTtlMax}) {
    EXPECT_EQ(ttl_in_word(ttl_word(ttl)), std::chrono::ceil<seconds>(ttl));
    EXPECT_EQ(lease_in_word(ttl_word(ttl)), 0U);
  }
  EXPECT_GT(milliseconds(ttl_ms_of(milliseconds{-1})), kLeaseTtlMax);
}

TEST(LongTtl, AcrossPartitions_SurvivesAnUpdateAndARestart) {
  QueueStory story(4);
  Txn txn;
  for (const char* key : {"a", "b", "c", "d", "e", "f"})
    txn.then.push_back(TxnOp::add(key, 1, days{90}));
  ASSERT_TRUE(story.ask(1, txn));
  for (TxnOp& op : txn.then) op.ttl = {};
  ASSERT_TRUE(story.ask(1, txn));
  ASSERT_TRUE(story.world.stop(1) && story.up());
  for (const TxnOp& op : txn.then) {
    const Item item = story.finish(story.world.get(1, op.key)).value().item.value();
    EXPECT_EQ(item.value, "2");
    EXPECT_GT(item.ttl, days{90} - seconds{60});
    EXPECT_LE(item.ttl, days{90});
  }
}

}  // namespace
}  // namespace cairn::kv::sim
