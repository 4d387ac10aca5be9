// The table of quotas on one engine, and the division of a quota into shares.
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "kv/command/codec/quota_command.h"
#include "kv/command/util/hex.h"
#include "kv/node/limits/quota_partitions.h"
#include "kv/node/limits/shares.h"
#include "net/ip_network.h"
#include "tests/kv/engine/fixture.h"

namespace cairn::kv::test {
namespace {

using Step = QuotaCommand::Kind;

class QuotaTableTest : public EngineTest {
 protected:
  QuotaTableTest() {
    Command raise = raise_level();
    raise.level = kAccessLevel;
    run(raise);
  }

  Answer step(Step kind, Revision ballot, Volume volume = {}, const std::string& prefix = "q/") {
    return run(quota_command({kind, prefix, ballot, volume}));
  }
  QuotaRecord stored(const std::string& prefix = "q/") {
    const auto records = engine_->records(kGroup, kQuotaTable, kQuotaKeyLead + prefix).value();
    return decode_quota_record(records.at(0).second).value();
  }
};

TEST_F(QuotaTableTest, ARoundThatWasOvertakenChangesNothing) {
  ASSERT_FALSE(step(Step::kFreeze, 10, {100, kUnlimited}).error);
  ASSERT_FALSE(step(Step::kFreeze, 11, {100, kUnlimited}).error);
  for (const Step late : {Step::kCount, Step::kFreeze, Step::kGrant, Step::kDrop})
    EXPECT_EQ(step(late, 10, {50, 50}).error, Errc::kTxnConflict);
  EXPECT_EQ(step(Step::kGrant, 12, {50, 50}).error, Errc::kTxnConflict);  // It froze nothing here.
  EXPECT_TRUE(is_shortfall(run(put("q/1", "v"))));
  ASSERT_FALSE(step(Step::kGrant, 11, {1, kUnlimited}).error);
  EXPECT_FALSE(run(put("q/1", "v")).error);
  EXPECT_TRUE(is_shortfall(run(put("q/2", "v"))));

  ASSERT_FALSE(step(Step::kDrop, 12).error);
  EXPECT_EQ(run(quota_command({Step::kFreeze, "q/", 11, {1, 1}, true})).error, Errc::kTxnConflict);
  EXPECT_FALSE(run(put("q/2", "v")).error);
}

TEST_F(QuotaTableTest, OlderItemsAreCountedInSteps_WhileWritesGoOnAndTheNodeRestarts) {
  const std::string large(1u << 20, 'v');
  for (char name = 'a'; name <= 'j'; ++name) run(put(std::string("q/") + name, large));
  run(put("r", "outside"));
  step(Step::kCount, 1, {100, kUnlimited});
  EXPECT_EQ(stored().uncounted, "e");
  run_batch({remove("q/a"), remove("q/j"), put("q/e", "small"), put("q/b2", ""), put("q/z", "")});
  ASSERT_TRUE(flush());
  reopen();
  step(Step::kCount, 1, {100, kUnlimited});
  step(Step::kCount, 1, {100, kUnlimited});
  EXPECT_FALSE(stored().uncounted);
  EXPECT_EQ(stored().used, (Volume{10, 7 * (3 + large.size()) + 8 + 4 + 3}));
}

TEST_F(QuotaTableTest, APartitionIsTheHomeOfABoundedNumberOfQuotas) {
  std::vector<Command> commands;
  for (std::size_t i = 0; i < kQuotasMax; ++i)
    commands.push_back(quota_command({Step::kSet, std::to_string(i), 0, {1, 1}}));
  ASSERT_FALSE(run_in_batch_with(commands).error);
  EXPECT_EQ(step(Step::kSet, 0, {1, 1}).error, Errc::kTooLarge);
  EXPECT_FALSE(step(Step::kSet, 0, {2, 2}, "17").error);
}

TEST(QuotaShares, AddUpToTheLimit_AndMeetTheFirstClaimThatFits) {
  for (std::uint64_t seed = 1; seed <= 2000; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    const auto volume = [&](std::uint64_t most) {
      return Volume{random() % most, random() % most};
    };
    std::vector<Volume> used(1 + random() % 6);
    for (Volume& one : used) one = volume(20);
    std::vector<ShareClaim> claims(1 + random() % 4);
    for (ShareClaim& claim : claims) claim = {random() % used.size(), volume(10)};
    const Volume limit = volume(100), total = sum_of(used);
    const std::vector<Volume> shares = divide_quota(limit, used, claims);
    for (const auto measure : kMeasures)
      ASSERT_EQ(sum_of(shares).*measure, total.*measure > limit.*measure ? 0 : limit.*measure);
    const ShareClaim& first = claims.front();
    if (bound_passed(total, first.growth, limit) != nullptr) continue;
    ASSERT_EQ(bound_passed(used[first.partition], first.growth, shares[first.partition]), nullptr);
  }
}

/// Whatever a decoder accepts must encode to the same bytes.
TEST(QuotaBytes, MutatedBytesAreRefusedOrReadExactly) {
  std::string record;
  append_quota_record(record, {.ballot = 7, .uncounted = "key"});
  const std::vector<std::string> samples{
      record, quota_command({Step::kGrant, "q/", 7, {1, 2}}).record,
      encode_quota_ask({QuotaAsk::Kind::kSettle, 2, "q/", {1, 2}}),
      encode_quota_records({{"q/", {}}}), "2001:db8::1%eth0/64"};
  std::mt19937_64 random(1);
  int accepted = 0;
  for (int i = 0; i < 20'000; ++i) {
    std::string bytes = samples[random() % samples.size()];
    bytes[random() % bytes.size()] = static_cast<char>(random());
    if (random() % 4 == 0) bytes.resize(random() % (bytes.size() + 8));
    std::string again;
    if (const auto read = decode_quota_record(bytes)) append_quota_record(again, *read);
    if (const auto read = decode_quota_command(bytes)) again = quota_command(*read).record;
    if (const auto read = decode_quota_ask(bytes)) again = encode_quota_ask(*read);
    if (const auto read = decode_quota_records(bytes)) again = encode_quota_records(*read);
    if (const auto read = net::parse_ip_network(bytes)) {
      ASSERT_TRUE(read->contains(read->first));
    }
    if (again.empty()) continue;
    ASSERT_EQ(again, bytes) << "mutation " << i;
    ++accepted;
  }
  EXPECT_GT(accepted, 1000);
}

TEST(QuotaForms, CommandsAndAsksKeepTheirBytes) {
  EXPECT_EQ(encode_hex(quota_command({Step::kGrant, "q/", 3, {4, 5}, true}).record),
            "060103000000000000000400000000000000050000000000000002000000712f");
  const std::string ask = "02030000000400000000000000050000000000000002000000712f";
  EXPECT_EQ(encode_hex(encode_quota_ask({QuotaAsk::Kind::kSettle, 3, "q/", {4, 5}})), ask);
  EXPECT_EQ(encode_hex(encode_quota_ask({QuotaAsk::Kind::kSettle, 3, "q/", {4, 5}, 6})),
            ask + "06000000");
}

}  // namespace
}  // namespace cairn::kv::test
