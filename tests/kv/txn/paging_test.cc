// The pages of a large transaction: how long its deciding partition keeps them, and how many.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>

#include "kv/command/codec/txn_codec.h"
#include "kv/node/two_phase/coordinator.h"
#include "tests/kv/engine/fixture.h"
#include "tests/kv/txn/random_txn.h"

namespace cairn::kv::test {
namespace {

constexpr raft::GroupId kOtherGroup = kGroup + 1;
constexpr std::size_t kLargeValueBytes = 7u << 20;

Gathered page_with(raft::GroupId group, std::string key, std::string value) {
  const auto bytes = static_cast<std::uint32_t>(value.size());
  return {
      .keys = {{group, {.key = std::move(key), .value = std::move(value), .version = 1}, bytes}}};
}

/// This partition decides a transaction that reads the key "far" of another one.
class StagedPages : public EngineTest {
 protected:
  StagedPages() { run(raise_level()); }

  Answer stage(std::uint64_t nonce, std::string value, std::uint64_t elapsed_ms = 0) {
    const Stage staged{nonce, page_with(kOtherGroup, "far", std::move(value))};
    return run(commit_table_command(staged), elapsed_ms);
  }
  /// Returns the value that the transaction has read, or says which key it asks for.
  std::string decide(std::uint64_t nonce) {
    Command command = command_of(Txn{.then = {TxnOp::get("near"), TxnOp::get("far")}});
    command.decide = encode_decide({.id = {last_revision(), nonce},
                                    .participants = {{kOtherGroup, 2}},
                                    .terms = {.paged = true},
                                    .own_uses = {0}});
    const Answer answer = run(command);
    if (const auto conflict = conflict_in(answer))
      return "asks for " + conflict->missing.value().from;
    return txn_result_of(answer).value().results.at(1).item.value().value;
  }
};

TEST_F(StagedPages, ServeOnlyTheirOwnAttempt_AlsoAfterARestart) {
  EXPECT_EQ(decide(1), "asks for far");
  ASSERT_FALSE(stage(1, "staged").error);
  ASSERT_TRUE(flush());
  reopen();
  EXPECT_EQ(decide(2), "asks for far");
  EXPECT_EQ(decide(1), "staged");
}

TEST_F(StagedPages, OfACoordinatorThatHasDied_GoAfterAMinute) {
  ASSERT_FALSE(stage(1, "old").error);
  ASSERT_FALSE(stage(2, "young", 2'000).error);
  run(put("time", "passes"), 59'000);
  EXPECT_EQ(decide(1), "asks for far");
  EXPECT_EQ(decide(2), "young");
}

TEST_F(StagedPages, BeyondThePartitionsRoom_AreRefusedUntilAnAttemptEnds) {
  const std::string value(kLargeValueBytes, 'v');
  for (std::size_t held = 0; held <= kStagedBytesMax; held += value.size())
    ASSERT_FALSE(stage(1, value).error);
  EXPECT_EQ(stage(2, "small").error, Errc::kOverloaded);
  run(commit_table_command(Finish{.outcomes = {{.nonce = 1}}}));
  EXPECT_FALSE(stage(2, "small").error);
  EXPECT_EQ(decide(2), "small");
}

/// Answers for the partitions. The deciding one asks for the same item again and again.
Answer insatiable_answer(const Command& command, raft::GroupId group, const std::string& key) {
  Answer answer;
  if (is_prepare(command)) answer.record = encode_gathered({});
  if (is_gather(command))
    answer.record = encode_gathered(page_with(group, key, std::string(kLargeValueBytes, 'v')));
  if (command.decide.empty()) return answer;
  return decode_decide(command.decide)
      .value()
      .refusal.value_or(conflict_answer(
          {.kind = Conflict::Kind::kAborted, .missing = MissingItems{.use = 1, .from = key}}));
}

Txn reads_of_two_partitions(const PartitionMap& map) {
  Txn txn{.then = {TxnOp::get("near"), TxnOp::get("far")}};
  while (!spans_partitions(command_of(txn), map)) txn.then[1].key += '+';
  return txn;
}

TEST(PagedCoordinator, ThatWasAbortedAsTooSlow_GetsTheRestOfItsTimeout_AndAMinuteAtMost) {
  using std::chrono::seconds;
  const PartitionMap map = PartitionMap::founding(2, {});
  for (const auto& [timeout, timeout_ms] : {std::pair(50, 45'000u), std::pair(600, 60'000u)}) {
    Coordinator coordinator(command_of(reads_of_two_partitions(map)), map, seconds{timeout}, 1,
                            kCommitPageBytes);
    const auto attempt_until = [&coordinator](const Conflict& conflict, seconds now) {
      const auto send = std::get<Coordinator::Send>(coordinator.begin_attempt(1).at(0));
      (void)coordinator.answered(send.group, insatiable_answer(send.command, send.group, {}), now);
      (void)coordinator.answered(coordinator.decider(), conflict_answer(conflict), now);
      return std::get<Prepare>(commit_command_of(send.command).value()).timeout_ms;
    };
    const Conflict aborted{.kind = Conflict::Kind::kAborted};
    const Conflict needs_pages{.kind = aborted.kind, .terms = AttemptTerms{.paged = true}};
    EXPECT_EQ(attempt_until(needs_pages, seconds{0}), 1'000u);
    EXPECT_EQ(attempt_until(aborted, seconds{5}), 4'000u);
    EXPECT_EQ(attempt_until(aborted, seconds{40}), timeout_ms);
  }
}

TEST(PagedCoordinator, WhoseOwnPagesExceedTheRoom_EndsAsTooLarge_AndReleasesAll) {
  const PartitionMap map = PartitionMap::founding(2, {});
  const Txn txn = reads_of_two_partitions(map);
  Coordinator coordinator(command_of(txn), map, std::chrono::seconds{5}, 1, kCommitPageBytes);

  std::size_t pages = 0;
  Coordinator::Actions actions = coordinator.begin_attempt(1);
  while (const auto* const send = std::get_if<Coordinator::Send>(&actions.at(0))) {
    pages += is_gather(send->command) ? 1 : 0;
    ASSERT_LE(pages, kStagedBytesMax / kLargeValueBytes + 1);
    const Answer answer = insatiable_answer(send->command, send->group, txn.then[1].key);
    actions = coordinator.answered(send->group, answer, {});
  }
  ASSERT_EQ(actions.size(), 3u) << "a release of the locks, one of the pages, and the end";
  EXPECT_EQ(std::get<Coordinator::Release>(actions[1]).group, coordinator.decider());
  EXPECT_EQ(std::get<Coordinator::End>(actions[2]).answer.value().error, Errc::kTooLarge);
}

}  // namespace
}  // namespace cairn::kv::test
