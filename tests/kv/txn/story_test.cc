// Transactions through the nodes of a simulated cluster.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "cairn/kv/txn.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

Txn transfer_of(std::int64_t amount, std::string idempotency_key = {}) {
  return {.then = {TxnOp::add("{bank}alice", -amount), TxnOp::add("{bank}bob", amount)},
          .idempotency_key = std::move(idempotency_key)};
}

raft::Index entries_in(Story& story, NodeId node) {
  raft::Index sum = 0;
  for (const auto& group : story.world.node(node).groups()) sum += group.last;
  return sum;
}

TEST(TxnStory, AnyNode_WritesAndReadsAnyPartitionAndAReadTakesNoEntry) {
  Story story(Story::options(1, 5, [](Options& options) { options.partitions = 4; }));
  ASSERT_TRUE(story.up() && story.at_level());
  for (NodeId node = 1; node <= 5; ++node) {  // two of them have no replica of the partition
    const auto paid = story.ask(node, transfer_of(10));
    ASSERT_TRUE(paid) << paid.error().message();
    story.converge();
    const NodeId reader = node % 5 + 1;
    const raft::Index entries = entries_in(story, reader);
    const auto read = story.ask(reader, Txn{.then = {TxnOp::list("{bank}")}});
    ASSERT_TRUE(read) << read.error().message();
    EXPECT_EQ(read->results.at(0).items.at(1).value, std::to_string(10 * node));
    EXPECT_GE(read->revision, paid->revision);
    story.converge();
    EXPECT_EQ(entries_in(story, reader), entries);
  }
  EXPECT_EQ(story.ask(1, Txn{.then = {TxnOp::list("")}}).value().results.at(0).items.size(), 2u);
}

/// Hazard Q1.
TEST(TxnStory, LeaderThatIsCutOff_AnswersNoReadingTransaction) {
  Story story(Story::options(1));
  ASSERT_TRUE(story.up() && story.at_level());
  const NodeId leader = story.leader_up();
  story.world.isolate(leader);
  EXPECT_FALSE(story.ask(leader, Txn{.then = {TxnOp::get("k")}, .timeout = seconds{1}}));
}

/// Hazards C1, C2 and Q7.
TEST(TxnStory, TransfersRepeatedAcrossCrashesOfTheLeader_ArePaidOnceAndSeenWhole) {
  for (const std::uint64_t seed : seeds(4)) {
    Story story(Story::options(seed));
    ASSERT_TRUE(story.up() && story.at_level());
    raft::Random random = story.world.random("crashes");
    constexpr std::int64_t kTransfers = 6;
    for (std::int64_t i = 0; i < kTransfers; ++i) {
      const NodeId leader = story.leader_up();
      const NodeId other = story.other_than(leader);
      const Txn transfer = transfer_of(1, "transfer " + std::to_string(i));
      const auto first = story.world.request(i % 2 == 0 ? leader : other, transfer);
      const auto audit = story.world.request(other, Txn{.then = {TxnOp::list("{bank}")}});
      story.world.run_for(Time(static_cast<std::int64_t>(random.between(0, 3000))));
      story.world.crash(leader, CrashKind::kPower);
      bool paid = story.finish(first).has_value();
      for (int attempt = 0; !paid && attempt < 20; ++attempt)
        paid = story.ask(other, transfer).has_value();
      ASSERT_TRUE(paid);
      if (const auto seen = story.finish(audit)) {
        std::int64_t total = 0;
        for (const Item& account : seen->results.at(0).items) total += std::stoll(account.value);
        EXPECT_EQ(total, 0);
      }
      ASSERT_TRUE(story.world.start(leader));
      ASSERT_TRUE(story.ready());
    }
    EXPECT_EQ(story.get(1, "{bank}bob"), std::to_string(kTransfers));
    story.converge();
  }
}

}  // namespace
}  // namespace cairn::kv::sim
