// What each user makes a partition keep is counted, bounded, and leaves room for others.
#include <cstdint>
#include <string>
#include <vector>

#include "cairn/kv/options.h"
#include "kv/command/codec/holdings.h"
#include "kv/command/codec/lease_command.h"
#include "kv/engine/engine.h"
#include "tests/kv/engine/fixture.h"

namespace cairn::kv::test {
namespace {

constexpr std::uint64_t kAnn = 7, kBob = 8;

Command by_user(std::uint64_t user, Command command) {
  command.principal = user;
  return command;
}

Command lock_command(LeaseCommand::Kind kind, const std::string& name, std::uint64_t number,
                     std::size_t value_bytes = 0) {
  return lease_table_command(
      {.kind = kind,
       .flag = kind == LeaseCommand::Kind::kAcquire,
       .revision = kind == LeaseCommand::Kind::kRelease ? number : 0,
       .name = name,
       .claim = {.ticket = number, .ttl_ms = 10'000, .value = std::string(value_bytes, 'v')}});
}

class HoldingsTest : public EngineTest {
 protected:
  void raise_to(FeatureLevel level) {
    Command command = raise_level();
    command.level = level;
    run(command);
  }
  Answer keyed_put(std::uint64_t user, std::uint32_t keys_max = 100) {
    return run(by_user(user, with_key(put("k", "v"), std::to_string(++keys_), 1000, keys_max)));
  }
  /// Returns how many keyed puts pass before the first refusal.
  int fill_keys(std::uint64_t user) {
    int passed = 0;
    while (!(refusal_ = keyed_put(user)).error) ++passed;
    return passed;
  }
  Answer acquire(std::uint64_t user, const std::string& name, std::size_t value_bytes = 0) {
    return run(
        by_user(user, lock_command(LeaseCommand::Kind::kAcquire, name, ++keys_, value_bytes)));
  }
  std::uint64_t held(std::uint64_t user, HoldingKind kind) {
    return engine_->holdings(kGroup, true).by_principal[user][kind];
  }
  /// The rolling hash must be that of the records, and a snapshot must carry the same accounts.
  void expect_replicable() {
    const auto view = engine_->state_view(kGroup).value();
    StateView::Count count;
    ASSERT_TRUE(view->count(count, SIZE_MAX));
    EXPECT_EQ(count.buckets, view->buckets());
    wal::MemoryFileSystem disk;
    auto other = Engine::open(disk, "e", kCluster, 2, small_options(), nullptr, nullptr).value();
    ASSERT_TRUE(other->create_group(kGroup, three_voters(), kEpoch));
    raft::SnapshotMeta meta;
    const auto chunks = chunks_of(*engine_, kGroup, 1u << 20, &meta);
    ASSERT_FALSE(install_chunks(*other, meta, chunks));
    EXPECT_EQ(other->holdings(kGroup, true).by_principal,
              engine_->holdings(kGroup, true).by_principal);
  }

  std::uint64_t keys_ = 0;
  Answer refusal_;
};

TEST_F(HoldingsTest, OneUser_GetsNineTenthsOfTheKeys_AndOthersTheRest) {
  raise_to(kFifthLevel);
  EXPECT_EQ(fill_keys(kAnn), 90);
  EXPECT_EQ(refusal_.error, Errc::kOverloaded);
  EXPECT_EQ(refusal_.member, "idempotency_keys/share");
  EXPECT_NE(refusal_of(refusal_).detail.find("reserved for other users"), std::string::npos);
  EXPECT_EQ(fill_keys(kBob), 9);
  EXPECT_EQ(fill_keys(0), 1);
  EXPECT_EQ(refusal_.member, "idempotency_keys/partition");
  EXPECT_EQ(engine_->holdings(kGroup, false).refused[kHeldIdempotencyKeys][1], 2u);
  expect_replicable();
}

TEST_F(HoldingsTest, BelowLevelFive_OneUserTakesAll_AsInEarlierReleases) {
  raise_to(kAccessLevel);
  EXPECT_EQ(fill_keys(kAnn), 100);
  EXPECT_EQ(refusal_.member, "");
}

TEST_F(HoldingsTest, Release_GoesWhenNoKeyHasRoom) {
  raise_to(kFifthLevel);
  const Revision token = acquire(kAnn, "lock").revision;
  fill_keys(0);
  const Command release = lock_command(LeaseCommand::Kind::kRelease, "lock", token);
  EXPECT_FALSE(run(by_user(kAnn, with_key(release, "give back"))).error);
  EXPECT_EQ(held(kAnn, kHeldLocks), 0u);
}

TEST_F(HoldingsTest, RecordsOfLevelFour_AreCountedInSteps_WhileOthersComeAndGo) {
  raise_to(kAccessLevel);
  std::vector<Command> old;
  old.reserve(4500);
  for (int i = 0; i < 4500; ++i)
    old.push_back(by_user(i % 2 == 0 ? kAnn : kBob,
                          with_key(put("k", "v"), "old" + std::to_string(i), 500, 10'000)));
  run_batch(old);
  acquire(kAnn, "older than the table");
  raise_to(kFifthLevel);
  ASSERT_TRUE(engine_->holdings(kGroup, false).counting);
  EXPECT_TRUE(run(old.back()).replayed);
  run(put("k", "later"), 600);
  for (const std::uint64_t user : {kAnn, kBob}) keyed_put(user, 10'000);
  expect_replicable();
  ASSERT_TRUE(flush());
  reopen();
  int steps = 1;
  while (run(holdings_command({})).more) ++steps;
  EXPECT_EQ(steps, 36) << "128 records go in each";
  EXPECT_FALSE(engine_->holdings(kGroup, false).counting);
  EXPECT_EQ(engine_->metrics().idempotency_records, 2u);
  EXPECT_EQ(held(kAnn, kHeldIdempotencyKeys), 1u);
  EXPECT_EQ(held(kBob, kHeldAnswerBytes), held(kAnn, kHeldAnswerBytes));
  EXPECT_EQ(held(0, kHeldLocks), 1u);
  expect_replicable();
}

TEST_F(HoldingsTest, LargeAnswers_FillTheirOwnRoom_AndGoAFewAtATime) {
  raise_to(kFifthLevel);
  run(holdings_command({.answer_bytes = 10u << 20}));
  Command swap = put("big", std::string(1u << 20, 'v'));
  swap.return_previous = true;
  run(swap);
  const auto keyed = [&] { return run(by_user(kAnn, with_key(swap, std::to_string(++keys_)))); };
  for (int i = 0; i < 9; ++i) ASSERT_FALSE(keyed().error);
  EXPECT_EQ(keyed().member, "answer_bytes/share");
  EXPECT_FALSE(keyed_put(kBob).error);
  EXPECT_TRUE(run(holdings_command({}), 2000).more);
  EXPECT_EQ(held(kAnn, kHeldIdempotencyKeys), 5u);
}

TEST_F(HoldingsTest, LocksAndLeases_CountForTheirUser_UpToItsLimits) {
  raise_to(kFifthLevel);
  HoldingLimits limits{.lock_bytes = 10'000};
  limits.per_user[kHeldLeases] = 1;
  run(holdings_command(limits));
  const Command grant = lease_table_command({.kind = LeaseCommand::Kind::kGrant, .ttl_ms = 5000});
  EXPECT_FALSE(run(by_user(kAnn, grant)).error);
  EXPECT_EQ(run(by_user(kAnn, grant)).member, "leases/user");
  EXPECT_FALSE(run(by_user(kBob, grant)).error);

  const Revision token = acquire(kAnn, "a", 8000).revision;
  EXPECT_EQ(acquire(kAnn, "b", 1500).member, "lock_bytes/share");
  EXPECT_FALSE(acquire(kBob, "a", 1500).error);
  EXPECT_EQ(held(kBob, kHeldLocks), 1u) << "it waits";
  run(lock_command(LeaseCommand::Kind::kRelease, "a", token));
  EXPECT_EQ(held(kAnn, kHeldLockBytes), 0u);
  EXPECT_EQ(held(kBob, kHeldLockBytes), 1 + 1500 + 32u);
  expect_replicable();
}

TEST_F(HoldingsTest, Sessions_OfOneUser_LeaveAPlace_AndKeepBoundedAnswers) {
  raise_to(kFifthLevel);
  HoldingLimits limits;
  limits.per_user[kHeldSessionBytes] = 1;
  run(holdings_command(limits));
  for (std::uint64_t client = 1; client <= 3; ++client)
    ASSERT_FALSE(run(by_user(kAnn, open_session(client))).error);
  EXPECT_EQ(run(by_user(kAnn, open_session(4))).member, "sessions/share");
  EXPECT_FALSE(run(by_user(kBob, open_session(5))).error);
  EXPECT_FALSE(run(by_user(kAnn, with_session(put("k", "1"), 1, 1))).error);
  EXPECT_EQ(run(by_user(kAnn, with_session(put("k", "2"), 1, 2))).member, "session_bytes/user");
  EXPECT_FALSE(run(by_user(kAnn, with_session(put("k", "2"), 1, 2, 1))).error);
  expect_replicable();
  for (int i = 0; i < 2; ++i) run(put("k", "3"), 2000);
  EXPECT_TRUE(engine_->holdings(kGroup, true).by_principal.empty());
}

TEST_F(HoldingsTest, CountOfAPrefixWithACounter_VisitsNoKey_AndUsageReadsInSteps) {
  raise_to(kFifthLevel);
  for (int batch = 0; batch < 12; ++batch) {
    Command command;
    for (int i = 0; i < 1000; ++i)
      command.operations.push_back(
          {Operation::Kind::kPut, "q/k" + std::to_string(batch * 1000 + i), "v"});
    run(command);
  }
  const auto view = engine_->view();
  const auto page =
      view->scan(kGroup, {.start = "q/", .end = "q0", .limit = 1, .count_only = true}).value();
  EXPECT_EQ(page.count, 12'000u);
  EXPECT_FALSE(page.more);
  EngineView::UsageProgress so_far;
  EXPECT_FALSE(view->usage_step(kGroup, {.prefix = "q/k"}, so_far).value());
  EXPECT_TRUE(view->usage_step(kGroup, {.prefix = "q/k"}, so_far).value());
  EXPECT_EQ(so_far.usage.total.keys, 12'000u);
}

// The window and both bounds are a twenty-thousandth of their defaults.
TEST_F(HoldingsTest, DefaultBounds_TakeTheHighestAdvertisedRate_OfOneUser) {
  constexpr std::uint32_t kScale = 20'000, kPutsEachMs = 160;
  const Options defaults;
  const auto window_ms = static_cast<std::uint32_t>(defaults.idempotency_window.count() / kScale);
  const std::uint32_t keys_max = defaults.idempotency_keys_max / kScale;
  const std::uint64_t bytes_max = defaults.limits.answer_bytes_max / kScale;
  raise_to(kFifthLevel);
  run(holdings_command({.answer_bytes = bytes_max}));
  for (std::uint32_t n = 0; n < 3 * window_ms / 2 * kPutsEachMs; ++n) {
    const Command keyed = with_key(put("k", "v"), std::to_string(n), window_ms, keys_max);
    ASSERT_FALSE(run(by_user(1, keyed), n % kPutsEachMs == 0 ? 1 : 0).error) << n;
  }
  EXPECT_EQ(held(1, kHeldIdempotencyKeys), window_ms * kPutsEachMs);
  EXPECT_LT(held(1, kHeldIdempotencyKeys), keys_max * 8 / 10) << "nobody is warned";
  EXPECT_LT(held(1, kHeldAnswerBytes), bytes_max * 8 / 10);
}

TEST(WantedHoldingLimits, DefaultForAnswers_IsProposedBeforeItIsNeeded_AndThenStays) {
  const LimitOptions defaults;
  HoldingAmounts held{};
  EXPECT_EQ(wanted_holding_limits(defaults, {}, held), HoldingLimits());
  EXPECT_EQ(wanted_holding_limits({.answer_bytes_max = 2ull << 30}, {}, held).answer_bytes,
            2ull << 30);
  held[kHeldAnswerBytes] = 256u << 20;
  const HoldingLimits raised = wanted_holding_limits(defaults, {}, held);
  EXPECT_EQ(raised.answer_bytes, defaults.answer_bytes_max);
  EXPECT_EQ(wanted_holding_limits(defaults, raised, {}), raised);
}

}  // namespace
}  // namespace cairn::kv::test
