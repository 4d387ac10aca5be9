// Repeated requests and prefix deletes while the number of partitions changes.
#include "kv/command/codec/builders.h"
#include "tests/kv/resharding/resharding.h"

namespace cairn::kv::sim {
namespace {

/// An emptied partition leaves the map when its past has expired.
void retire_soon(Options& options) {
  options.history = seconds{0};
  options.watch_window = seconds{1};
}

struct RetryStory : ReshardStory {
  using ReshardStory::ReshardStory;

  Result<PutResult> put_once(const std::string& key, const std::string& idempotency_key) {
    return finish(world.put(1, key, "v", {.idempotency_key = idempotency_key}));
  }

  /// Sends again while no leader is known, as a client does.
  Answer send(const Command& command) {
    const auto attempt = [&] {
      return finish(world.call<Answer>(1, [command](Node& node, const Callback<Answer>& done) {
        node.client_command(command, 0, {}, done);
      }));
    };
    Result<Answer> answer = attempt();
    for (int left = 50; !answer && left > 0; --left, answer = attempt())
      world.run_for(milliseconds{100});
    return answer.value();
  }
  void open_as_founded(std::uint64_t client) {
    Command command = open_session_command(client);
    command.epoch = PartitionMap::kFoundingEpoch;
    EXPECT_FALSE(send(command).error);
  }
  Answer numbered_put(std::uint64_t client, std::uint64_t sequence, const std::string& key) {
    return send({.session = {client, sequence}, .operations = {{.key = key, .value = "v"}}});
  }

  RemovePrefixResult clear(const RemovePrefixOptions& options) {
    return finish(world.remove_prefix(1, "k", options)).value();
  }
  std::size_t keys_left() { return finish(world.scan(1, {})).value().items.size(); }

  const std::string moving = key_that(true), staying = key_that(false);
};

TEST(ReshardedRetryTest, KeyedPutsAndGrants_GetTheirFirstAnswers) {
  RetryStory s(1);
  const LeaseRequest grant{
      .action = LeaseRequest::Action::kGrant, .ttl = seconds{600}, .idempotency_key = s.moving};
  const LeaseId lease = s.ask(1, grant).value().id;
  const Revision moved = s.put_once(s.moving, "a").value().revision;
  const Revision stayed = s.put_once(s.staying, "b").value().revision;
  for (const std::uint32_t count : {2U, 3U, 1U}) {
    ASSERT_TRUE(s.reshard(count));
    EXPECT_EQ(s.put_once(s.moving, "a").value().revision, moved);
    EXPECT_EQ(s.put_once(s.staying, "b").value().revision, stayed);
    EXPECT_EQ(s.ask(2, grant).value().id, lease);
    if (count != 2) continue;
    EXPECT_TRUE(s.put_once(s.moving, "b")) << "a record went where no repeat can come";
  }
  s.converge();
}

TEST(ReshardedRetryTest, Revocation_GetsItsFirstAnswerAfterTheHomeHasLeftTheMap) {
  using Action = LeaseRequest::Action;
  RetryStory s(7, 2, 1, retire_soon);
  const LeaseRequest grant{.action = Action::kGrant, .ttl = seconds{600}, .near = s.moving};
  const LeaseRequest revoke{
      .action = Action::kRevoke, .id = s.ask(1, grant).value().id, .idempotency_key = "r"};
  ASSERT_TRUE(s.reshard(1) && s.ask(1, revoke));
  s.world.run_for(seconds{15});
  ASSERT_EQ(s.world.node(1).cluster_map().partitions.size(), 1U);
  EXPECT_TRUE(s.ask(1, revoke).value().replayed);
}

TEST(ReshardedRetryTest, OneKeyForTwoRequests_KeepsBothAnswersUntilTheyExpire) {
  RetryStory s(2, 2, 1, [](Options& options) { options.idempotency_window = seconds{20}; });
  const auto attempt = [&s](const std::string& key) {
    const Txn txn{.then = {TxnOp::put(key, "v")}, .idempotency_key = "t", .attempt = true};
    return s.ask(1, txn).value().revision;
  };
  const auto answers = [&](const std::string& key) {
    return std::array{s.put_once(key, "p").value().revision, attempt(key)};
  };
  const auto stayed = answers(s.staying);
  s.world.run_for(seconds{10});
  const auto moved = answers(s.moving);
  ASSERT_TRUE(s.reshard(1));
  EXPECT_EQ(answers(s.staying), stayed);
  EXPECT_EQ(s.put_once("third", "p").error().code, Errc::kIdempotencyMismatch);
  s.world.run_for(seconds{12});
  EXPECT_EQ(answers(s.moving), moved);
  s.world.run_for(seconds{12});
  EXPECT_TRUE(s.put_once("third", "p"));
}

TEST(ReshardedRetryTest, NumberedWrites_RunOnce_WheneverTheirSessionWasOpened) {
  RetryStory s(3);
  s.open_as_founded(7);
  const Revision before = s.numbered_put(7, 1, s.moving).revision;
  ASSERT_TRUE(s.request_partitions(2));
  s.run_to(HandoverPhase::kFrozen, 0);
  for (const NodeId id : s.world.running()) s.world.crash(id, CrashKind::kPower);
  ASSERT_TRUE(s.up() && s.resharded(2));
  s.open_as_founded(8);
  const Answer moved = s.numbered_put(8, 1, s.moving), stayed = s.numbered_put(8, 2, s.staying);
  ASSERT_FALSE(moved.error || stayed.error);
  std::uint64_t sequence = 1;
  for (const std::uint32_t count : {3U, 1U}) {
    ASSERT_TRUE(s.reshard(count));
    EXPECT_EQ(s.numbered_put(7, 1, s.moving).revision, before);
    EXPECT_EQ(s.numbered_put(8, 1, s.moving).revision, moved.revision);
    EXPECT_EQ(s.numbered_put(8, 2, s.staying).revision, stayed.revision);
    EXPECT_FALSE(s.numbered_put(7, ++sequence, s.moving).error);
  }
  s.converge();
}

TEST(ReshardedRetryTest, SessionThatExpiredOnOneSide_RunsNothingAgainAfterTheMerge) {
  RetryStory s(4, 1, 1);
  ASSERT_TRUE(s.reshard(2));
  for (const std::uint64_t client : {7U, 8U}) s.open_as_founded(client);
  ASSERT_FALSE(s.numbered_put(7, 1, s.moving).error || s.numbered_put(8, 1, s.staying).error);
  for (const std::uint32_t sequence : {2U, 3U}) {
    s.world.run_for(seconds{400});
    ASSERT_FALSE(s.numbered_put(7, sequence, s.staying).error);
    ASSERT_FALSE(s.numbered_put(8, sequence, s.moving).error);
  }
  ASSERT_TRUE(s.reshard(1) && s.world.stop(1) && s.up());
  EXPECT_TRUE(s.numbered_put(7, 1, s.moving).session_unknown);
  EXPECT_TRUE(s.numbered_put(8, 1, s.staying).session_unknown);
  EXPECT_FALSE(s.numbered_put(7, 4, s.staying).error || s.numbered_put(8, 4, s.moving).error);
}

TEST(ReshardedRetryTest, AKeyThatMovesAfterAJumpOfTheClock_KeepsItsWindow) {
  RetryStory s(4, 1, 1, [](Options& options) { options.idempotency_window = seconds{60}; });
  ASSERT_TRUE(s.put_once(s.staying, "first"));
  s.world.set_wall_offset(1, 86'400'000);
  s.world.run_for(seconds{15});
  ASSERT_TRUE(s.put_once(s.moving, "once") && s.reshard(2));
  EXPECT_TRUE(s.put_once(s.moving, "once").value().replayed);
  s.world.run_for(seconds{65});
  EXPECT_FALSE(s.put_once(s.moving, "once").value().replayed);
}

TEST(ReshardedRetryTest, RepeatedPrefixDelete_GetsItsFirstAnswerAndSparesNewKeys) {
  RetryStory s(5, 2, 1, retire_soon);
  s.put_many(1, 0, 20);
  for (const std::uint32_t count : {4U, 1U, 3U}) {
    const RemovePrefixOptions once{.idempotency_key = std::to_string(count)};
    ASSERT_EQ(s.clear(once).deleted, 20U);
    s.put_many(1, 0, 20);
    ASSERT_TRUE(s.reshard(count));
    s.world.run_for(seconds{15});
    const RemovePrefixResult again = s.clear(once);
    EXPECT_TRUE(again.replayed && !again.next);
    EXPECT_EQ(again.deleted, 20U);
    EXPECT_EQ(s.keys_left(), 20U);
  }
}

TEST(ReshardedRetryTest, PrefixDelete_FindsTheKeysThatMoveBehindItsCursor) {
  RetryStory s(6, 3, 1);
  int page = 0;
  for (const std::uint32_t count : {1U, 4U, 2U}) {
    s.put_many(1, 0, 40);
    RemovePrefixResult last = s.clear({.limit = 25});
    std::uint64_t deleted = last.deleted;
    ASSERT_TRUE(s.request_partitions(count));
    s.run_to(HandoverPhase::kFrozen,
             static_cast<std::uint32_t>(s.world.node(1).cluster().partitions.size()) - 1);
    for (; last.next && page < 100; deleted += last.deleted)
      last = s.clear({.limit = 4, .cursor = *last.next, .idempotency_key = std::to_string(++page)});
    EXPECT_EQ(deleted, 40U);
    ASSERT_TRUE(s.resharded(count));
    EXPECT_EQ(s.keys_left(), 0U);
  }
}

}  // namespace
}  // namespace cairn::kv::sim
