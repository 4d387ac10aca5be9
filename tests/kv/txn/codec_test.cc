// The byte forms of level 3: transactions, extended writes, and answers with a record.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "kv/command/codec/txn_codec.h"
#include "tests/kv/txn/random_txn.h"

namespace cairn::kv::test {
namespace {

Command extended_batch() {
  WriteBatch batch;
  batch.require("n", 7).require_absent("req/7").put("n", "5").remove("m");
  WriteOptions options{.require_revision_in = RevisionSet{{1, 2}},
                       .lease = 9,
                       .ttl = std::chrono::seconds{3},
                       .fence = Fence{"lock", 11}};
  return batch_command(batch, options);
}

std::string mutated(std::string bytes, RandomTxns& random) {
  for (auto n = 1 + random.below(3); n > 0; --n) {
    const std::size_t at = random.below(bytes.size());
    bytes[at] = static_cast<char>(random.below(random.below(2) == 0 ? 8 : 256));
  }
  if (random.below(8) == 0) bytes.resize(random.below(bytes.size()));
  return bytes;
}

TEST(TxnCodec, ExtendedWrite_ComesBackWholeAtLevelThree) {
  const Command back = decode_command(encode_command(extended_batch())).value();
  EXPECT_EQ(back.level, kCoordinationLevel);
  EXPECT_EQ(back.requirements.at(0).revision, 7u);
  EXPECT_EQ(back.requirements.at(1).key, "req/7");
  EXPECT_EQ(back.operations.at(0).lease, 9u);
  EXPECT_EQ(back.operations.at(0).ttl_ms, 3000u);
  EXPECT_EQ(back.operations.at(1).lease, 0u);
  EXPECT_EQ(back.fence.value().token, 11u);
  EXPECT_EQ(encode_command(back), encode_command(extended_batch()));
}

TEST(TxnCodec, NumericConditionAndTimedAdd_NeedLevelFive_AndNothingElseDoes) {
  const auto sent = [](Txn txn) {
    return decode_command(encode_command(command_of(std::move(txn)))).value();
  };
  EXPECT_EQ(sent({.then = {TxnOp::add("n", 1)}}).level, kCoordinationLevel);
  const Command timed = sent({.otherwise = {TxnOp::add("n", 1, std::chrono::seconds{3})}});
  EXPECT_EQ(timed.level, kFifthLevel);
  EXPECT_EQ(timed.txn.otherwise.at(0).ttl, std::chrono::seconds{3});
  EXPECT_EQ(
      sent({.conditions = {Compare::value_as_number("n", Compare::Relation::kLess, -1)}}).level,
      kFifthLevel);
}

TEST(TxnCodec, CommandThatServesAgain_KeepsNothingOfTheOneBefore) {
  WriteOptions none;
  const std::string plain = encode_command(put_command("k", "v", none));
  Command reused;
  for (const Command& before :
       {extended_batch(), command_of({.then = {TxnOp::get("k")}, .attempt = true})}) {
    ASSERT_TRUE(decode_command(encode_command(before), reused));
    ASSERT_TRUE(decode_command(plain, reused));
    EXPECT_EQ(reused.level, kFirstLevel);
    EXPECT_EQ(encode_command(reused), plain);
  }
}

TEST(TxnCodec, MutatedCommands_AreRefusedOrCanBeEncodedAgain) {
  RandomTxns random(1);
  int refused = 0;
  for (int i = 0; i < 20'000; ++i) {
    const Command command = i % 3 == 0 ? extended_batch() : command_of(random.txn(100));
    const auto decoded = decode_command(mutated(encode_command(command), random));
    refused += decoded ? 0 : 1;
    ASSERT_TRUE(!decoded || decode_command(encode_command(*decoded))) << "seed 1, round " << i;
  }
  EXPECT_GT(refused, 1000);
  EXPECT_LT(refused, 19'000);
}

TEST(TxnCodec, MutatedResults_GiveAResultOrAnUnknownOutcome) {
  std::string record = begin_results(true);
  append_result(record, {.kind = TxnOp::Kind::kAdd, .version = 1, .number = -3});
  append_result(record, {.kind = TxnOp::Kind::kRemove, .deleted = 1, .item = Item{"k", "v"}});
  append_result(record, {.kind = TxnOp::Kind::kList, .items = {{"a", "1"}, {"b", "2"}}});
  RandomTxns random(1);
  Answer answer;
  for (int i = 0; i < 20'000; ++i) {
    answer.record = mutated(record, random);
    const auto result = txn_result_of(answer);
    ASSERT_TRUE(result || result.error().committed == Committed::kUnknown) << "seed 1, round " << i;
  }
}

/// Stored answers are in the state hash, so members of different builds must write the same bytes.
TEST(TxnCodec, AnswerWithoutFieldsOfLevelThree_KeepsItsBytes) {
  Answer answer;
  answer.revision = 5;
  std::string expected(64, '\0');
  expected[4] = 7;   // words in the segment
  expected[12] = 4;  // words of data
  expected[14] = 2;  // pointers
  expected[16] = 1;  // version
  expected[24] = 5;  // revision
  EXPECT_EQ(encode_answer(answer), expected);
}

TEST(TxnCodec, AnswerOfLevelThree_ComesBackWhole) {
  Answer answer;
  answer.error = Errc::kStaleToken;
  answer.revision = 12;
  answer.previous = Item{"k", "v", 1, 2, 3, 4};
  answer.record = "record";
  answer.member = "then[2]";
  const Answer back = decode_answer(encode_answer(answer)).value();
  EXPECT_EQ(back.previous.value().lease, 4u);
  EXPECT_EQ(back.record, "record");
  EXPECT_EQ(refusal_of(back).revision, 12u);
  EXPECT_TRUE(refusal_of(back).message().starts_with("stale_token: then[2]: "));
}

}  // namespace
}  // namespace cairn::kv::test
