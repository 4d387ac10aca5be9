// Requests across partitions, through the nodes of a simulated cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/txn.h"
#include "kv/engine/core/undecided.h"
#include "kv/sim/oracles/backup_items.h"
#include "tests/kv/offline/disk_tools.h"
#include "tests/kv/sim/member_story.h"
#include "tests/kv/watch/watch_story.h"

namespace cairn::kv::sim {
namespace {

using testing::HasSubstr;

/// Alice and Bob have accounts in two partitions, and Alice's decides their transfers.
class Bank : public WatchStory {
 public:
  Bank(std::uint64_t seed, std::size_t nodes, std::uint32_t partitions, std::uint32_t replicas = 3)
      : WatchStory(seed, nodes, [=](Options& options) {
          options.partitions = partitions;
          options.replicas = replicas;
          options.segment_bytes = 64u << 10;
        }) {}

  /// The two partitions have different leaders if the cluster has such partitions.
  bool open() {
    if (!up() || !at_level()) return false;
    alice = key_in(1, "bank/alice");
    while (world.leader(bobs_group) == world.leader(1) && world.leader(bobs_group + 1) != 0)
      ++bobs_group;
    bob = key_in(bobs_group, "bank/bob");
    return true;
  }
  std::string key_in(raft::GroupId group, const std::string& prefix) {
    for (int n = 0;; ++n)
      if (std::string key = prefix + std::to_string(n);
          world.node(world.running().front()).ring(key).partition + 1 == group)
        return key;
  }
  [[nodiscard]] Txn transfer(std::string idempotency_key = {}) const {
    return {.then = {TxnOp::add(alice, -1), TxnOp::add(bob, 1)},
            .idempotency_key = std::move(idempotency_key)};
  }
  Result<ScanResult> accounts(NodeId at) { return finish(world.scan(at, {.prefix = "bank/"})); }
  bool has_unfinished() {
    for (const NodeId id : world.running())
      for (const auto& group : world.node(id).groups())
        if (world.node(id).engine()->undecided(group.group).any()) return true;
    return false;
  }
  std::uint64_t disk_changes() {
    std::uint64_t sum = 0;
    for (const NodeId id : world.running()) sum += world.disk(id).changes();
    return sum;
  }

  std::string alice, bob;
  raft::GroupId bobs_group = 2;
};

TEST(Spanning, ATransferAtAnyNode_HasOneRevision_AndItsEventsComeTogether) {
  Bank bank(1, 5, 4);
  ASSERT_TRUE(bank.open());
  WatchOptions watch = bank.begin(1, {.prefix = "bank/"});
  for (NodeId node = 1; node <= 5; ++node) {
    const auto waiting = bank.await(node % 5 + 1, watch);
    const Revision paid = bank.ask(node, bank.transfer()).value().revision;
    const ReadOptions causal{.consistency = Consistency::kCausal, .min_revision = paid};
    EXPECT_EQ(bank.get(node % 5 + 1, bank.bob, causal), std::to_string(node));
    const EventBatch batch = bank.finish(waiting).value();
    ASSERT_EQ(batch.events.size(), 2u);
    for (const kv::Event& event : batch.events) EXPECT_EQ(event.item.mod_revision, paid);
    watch.cursor = batch.cursor;
  }
}

TEST(Spanning, PowerCutsAtEveryStep_LeaveEachTransferPaidOnce_AndNothingLocked) {
  for (const std::uint64_t seed : seeds(2)) {
    Bank bank(seed, 3, 3);
    ASSERT_TRUE(bank.open());
    constexpr int kTransfers = 24;
    int interrupted = 0;
    for (int i = 0; i < kTransfers; ++i) {
      const Txn transfer = bank.transfer("transfer " + std::to_string(i));
      const NodeId victim = i % 3 + 1;
      bank.world.request(1, transfer);
      bank.world.run_for(Time(400 * i));
      interrupted += bank.has_unfinished() ? 1 : 0;
      bank.world.crash(victim, CrashKind::kPower);
      bool paid = false;
      for (int attempt = 0; !paid && attempt < 20; ++attempt)
        paid = bank.ask(bank.other_than(victim), transfer).has_value();
      ASSERT_TRUE(paid && bank.world.start(victim) && bank.ready());
      bank.world.run_for(seconds{4});
      EXPECT_FALSE(bank.has_unfinished()) << "transfer " << i;
    }
    EXPECT_GT(interrupted, 0);
    EXPECT_EQ(bank.get(1, bank.alice), std::to_string(-kTransfers));
    EXPECT_EQ(bank.get(1, bank.bob), std::to_string(kTransfers));
  }
}

TEST(Spanning, TransfersInBothDirectionsAtOnce_AllSucceed) {
  Bank bank(1, 3, 3);
  ASSERT_TRUE(bank.open());
  const Txn back{.then = {TxnOp::add(bank.bob, -2), TxnOp::add(bank.alice, 2)}};
  std::vector<CallPtr<TxnResult>> calls;
  for (int i = 0; i < 60; ++i)
    calls.push_back(bank.world.request(i % 3 + 1, i % 2 == 0 ? bank.transfer() : back));
  for (const auto& call : calls) EXPECT_TRUE(bank.finish(call));
  EXPECT_EQ(bank.get(1, bank.alice), "30");
  EXPECT_EQ(bank.get(1, bank.bob), "-30");
}

TEST(Spanning, WhileTheDecidingPartitionIsDown_OnlyTheLockedKeysWait) {
  Bank bank(1, 3, 3, 1);
  ASSERT_TRUE(bank.open());
  const NodeId decider = bank.world.leader(1), at = bank.world.leader(bank.bobs_group);
  const std::string neighbour = bank.key_in(bank.bobs_group, "bank/carol");
  const WatchOptions watch = bank.begin(at, {.key = neighbour});
  bank.world.request(decider, bank.transfer());
  ASSERT_TRUE(bank.world.run_until([&] { return bank.has_unfinished(); }, seconds{1}));
  bank.world.crash(decider, CrashKind::kPower);

  const Error held = bank.finish(bank.world.put(at, bank.bob, "9")).error();
  EXPECT_EQ(held.committed, Committed::kNo);
  EXPECT_THAT(held.detail, HasSubstr("partition 0"));
  EXPECT_THAT(bank.get(at, bank.bob), HasSubstr("partition 0"));
  EXPECT_THAT(bank.accounts(at).error().detail, HasSubstr("partition 0"));
  const NodeId without_bob = 6 - decider - at;
  EXPECT_THAT(bank.get(without_bob, bank.bob), HasSubstr("partition 0"));
  EXPECT_THAT(bank.ask(without_bob, Txn{.then = {TxnOp::get(bank.bob)}}).error().detail,
              HasSubstr("partition 0"));
  EXPECT_EQ(bank.metric(at, "cairn_txn_undecided"), 1);
  EXPECT_GT(bank.metric(at, "cairn_txn_undecided_oldest_seconds"), 1);

  const Time before = bank.world.now();
  ASSERT_TRUE(bank.put(at, neighbour, "free"));
  EXPECT_EQ(bank.get(at, neighbour), "free");
  EXPECT_EQ(bank.read(at, watch), Lines{neighbour + "=free"});
  EXPECT_LT(bank.world.now() - before, milliseconds{100});

  ASSERT_TRUE(bank.world.start(decider) && bank.ready());
  EXPECT_EQ(bank.get(at, bank.bob), "-");
}

TEST(Spanning, APartitionWithoutALeader_MakesNobodyLockKeysElsewhere_AndGetsNoLease) {
  Bank bank(1, 3, 3, 1);
  ASSERT_TRUE(bank.open());
  const NodeId at = bank.world.leader(bank.bobs_group);
  bank.world.crash(bank.world.leader(1), CrashKind::kProcess);
  bank.world.run_for(seconds{1});
  const auto waiting = bank.world.request(at, bank.transfer());
  EXPECT_FALSE(bank.world.run_until([&] { return bank.has_unfinished(); }, seconds{1}));
  EXPECT_THAT(bank.finish(waiting).error().detail, HasSubstr("partition 0"));
  const LeaseRequest grant{.action = LeaseRequest::Action::kGrant, .ttl = seconds{5}};
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(bank.ask(at, grant));
}

TEST(Spanning, ARepeatedRevocation_NeedsOnlyTheLeasesHome) {
  Bank bank(1, 3, 3, 1);
  ASSERT_TRUE(bank.open());
  using Action = LeaseRequest::Action;
  const NodeId home = bank.world.leader(1);
  const LeaseRequest grant{.action = Action::kGrant, .ttl = seconds{60}, .near = bank.alice};
  const LeaseRequest revoke{
      .action = Action::kRevoke, .id = bank.ask(home, grant).value().id, .idempotency_key = "once"};
  ASSERT_TRUE(bank.finish(bank.world.put(home, bank.bob, "1", {.lease = revoke.id})));
  const Revision gone = bank.ask(home, revoke).value().revision;
  bank.world.crash(bank.world.leader(bank.bobs_group), CrashKind::kProcess);
  EXPECT_EQ(bank.ask(home, revoke).value().revision, gone);
}

TEST(Spanning, RightAfterATransaction_ItsLeaseListsAllKeys_AndUsageCountsThem) {
  Bank bank(1, 3, 3);
  ASSERT_TRUE(bank.open());
  using enum LeaseRequest::Action;
  const LeaseId id = bank.ask(1, LeaseRequest{.action = kGrant, .ttl = seconds{60}}).value().id;
  bank.world.slow_down(bank.world.leader(bank.bobs_group), World::Part::kAll, 20);
  for (std::size_t i = 1; i <= 10; ++i) {
    WriteBatch batch;
    for (const raft::GroupId group : {raft::GroupId{1}, bank.bobs_group})
      batch.put(bank.key_in(group, "bank/" + std::to_string(i) + "-"), "v");
    const NodeId at = bank.world.leader(1);
    ASSERT_TRUE(bank.finish(bank.world.write(at, batch, {.lease = id})));
    const auto usage = bank.world.request(at, UsageRequest{.prefix = "bank/"});
    EXPECT_EQ(bank.ask(at, LeaseRequest{.action = kInspect, .id = id}).value().keys.size(), 2 * i);
    EXPECT_EQ(bank.finish(usage).value().total.keys, 2 * i);
  }
}

TEST(Spanning, AWatchOfOneKey_CanBeginAtARevisionOfAnotherPartition) {
  Bank bank(1, 1, 3);
  ASSERT_TRUE(bank.open());
  bank.world.run_for(seconds{5});
  const Revision put = bank.finish(bank.world.put(1, bank.alice, "1")).value().revision;
  EXPECT_EQ(bank.refusal(1, {.key = bank.bob, .after = put + 1}), Errc::kBadRequest);
  const WatchOptions watch = bank.begin(1, {.key = bank.bob, .after = put});
  ASSERT_TRUE(bank.put(1, bank.bob, "2"));
  EXPECT_EQ(bank.read(1, watch), Lines{bank.bob + "=2"});
}

TEST(Spanning, UnderSkewedClocks_WritesThroughOneNodeKeepTheirOrder) {
  Bank bank(1, 3, 3, 1);
  ASSERT_TRUE(bank.open());
  const WatchOptions watch = bank.begin(1, {.prefix = "bank/"});
  bank.world.set_wall_offset(bank.world.leader(1), 20'000);
  ASSERT_TRUE(bank.put(1, bank.alice, "first") && bank.put(1, bank.bob, "second"));
  EXPECT_EQ(bank.accounts(2).value().items.size(), 2u);
  ASSERT_TRUE(bank.put(1, bank.bob, "after the list"));
  EXPECT_EQ(bank.read(3, watch),
            (Lines{bank.alice + "=first", bank.bob + "=second", bank.bob + "=after the list"}));
}

TEST(Spanning, InAnIdleCluster_EventsDoNotWaitForHeartbeats) {
  Bank bank(1, 3, 8);
  ASSERT_TRUE(bank.open());
  WatchOptions watch = bank.begin(1, {.prefix = "bank/"});
  Time waited{0};
  for (raft::GroupId group = 1; group <= 8; ++group) {
    const auto waiting = bank.await(1, watch);
    const auto put = bank.world.put(2, bank.key_in(group, "bank/"), "v");
    watch.cursor = bank.finish(waiting).value().cursor;
    waited += waiting->answered - put->invoked;
  }
  EXPECT_LT(waited / 8, milliseconds{25});
}

TEST(Spanning, AWatcherThatKeepsUp_NeedsNoEventsOfOtherKeys) {
  WatchStory story(1, 3, [](Options& options) {
    options.partitions = 4;
    options.watch_window = seconds{1};
  });
  ASSERT_TRUE(story.up() && story.at_level());
  const auto waiting = story.await(1, story.begin(1, {.prefix = "w/"}));
  story.put_many(1, 0, 20);
  story.world.run_for(seconds{5});
  ASSERT_TRUE(story.put(1, "w/a", "1"));
  EXPECT_EQ(story.lines(waiting), Lines{"w/a=1"});
}

TEST(Spanning, AtRest_ListsAndWatchersWriteNothing) {
  Bank bank(1, 3, 8);
  ASSERT_TRUE(bank.open() && bank.ask(1, bank.transfer()));
  bank.world.run_for(seconds{1});  // The transfer's last entries follow its answer.
  const WatchOptions watch = bank.begin(1, {.prefix = "bank/"});
  bank.world.run_for(seconds{120});
  const std::uint64_t changes = bank.disk_changes();
  for (NodeId node = 1; node <= 3; ++node) {
    EXPECT_EQ(bank.lines(bank.await(node, watch, seconds{20})), Lines());
    EXPECT_EQ(bank.accounts(node).value().items.size(), 2u);
  }
  EXPECT_EQ(bank.disk_changes(), changes);
}

/// Fills the disks through one partition, so that the others' revisions stay behind.
void expect_one_moment_once_full(Bank& bank) {
  ASSERT_TRUE(bank.ask(1, bank.transfer()));
  bank.world.run_for(seconds{1});
  raft::Random random = bank.world.random("values");
  std::size_t keys = 2;
  for (std::string value(20'000, ' ');; ++keys) {
    ASSERT_LT(keys, 2000u) << "the disk never filled";
    for (char& byte : value) byte = static_cast<char>(random.next());
    if (!bank.finish(bank.world.put(1, "{filler}" + std::to_string(keys), value))) break;
  }
  const auto counted = bank.finish(bank.world.scan(1, {.count_only = true}));
  ASSERT_TRUE(counted) << counted.error().message();
  EXPECT_EQ(counted->count, keys);
  const auto backup = take_backup(bank, 1);
  ASSERT_TRUE(backup) << backup.error().message();
  EXPECT_EQ(items_of_backup(*backup).items.size(), keys);
}

TEST(Spanning, WhenEveryDiskIsFull_ACountAndABackupShowAllThatWasAnswered) {
  Bank bank(1, 3, 4);
  for (NodeId id = 1; id <= 3; ++id) bank.world.set_disk_size(id, 8u << 20);
  ASSERT_TRUE(bank.open());
  expect_one_moment_once_full(bank);
}

TEST(Spanning, WhenTheLogCannotGrowAtAll_ACountAndABackupNeedNoEntry) {
  Bank bank(1, 1, 4);
  ASSERT_TRUE(bank.open());
  bank.world.allow_failure(1);
  bank.world.disk(1).set_capacity(bank.world.disk(1).used_bytes() + 100'000);
  expect_one_moment_once_full(bank);
}

/// Returns the revision of a list that Bob's partition could not close, far ahead of the clock.
Revision list_on_a_failed_disk_and_restart(Bank& bank) {
  bank.world.allow_failure(1);
  bank.world.set_wall_offset(1, 600'000);
  bank.world.run_for(seconds{12});
  EXPECT_TRUE(bank.put(1, bank.alice, "listed"));
  bank.world.set_wall_offset(1, 0);
  bank.world.disk(1).fail_changes(1, EIO);
  EXPECT_FALSE(bank.finish(bank.world.put(1, bank.bob, "in flight")));
  const Revision listed = bank.accounts(1).value().revision;
  bank.world.crash(1, CrashKind::kPower);
  EXPECT_TRUE(bank.world.start(1) && bank.ready());
  return listed;
}

TEST(Spanning, AfterAListOnAFailedDisk_AndARestartWithAnEarlierClock_AWatchMissesNothing) {
  Bank bank(1, 1, 4);
  ASSERT_TRUE(bank.open());
  const Revision listed = list_on_a_failed_disk_and_restart(bank);
  ASSERT_TRUE(bank.put(1, bank.bob, "later"));
  EXPECT_THAT(bank.read(1, {.prefix = "bank/", .after = listed}),
              testing::Contains(bank.bob + "=later"));
}

TEST(Spanning, AfterAListOnAFailedDisk_ANewMemberLearnsThatItsRevisionIsClosed) {
  Bank bank(1, 2, 2, 1);
  ASSERT_TRUE(bank.open());
  const auto change = [&bank](const MemberChange& wanted) {
    EXPECT_TRUE(
        bank.finish(bank.world.call<MemberPlan>(1, [wanted](Node& node, Callback<MemberPlan> done) {
          node.change_members(wanted, std::move(done));
        })));
    bank.world.run_for(seconds{10});
  };
  bank.world.allow_failure(2);
  change(removing(2));
  bank.world.crash(2, CrashKind::kProcess);
  const Revision listed = list_on_a_failed_disk_and_restart(bank);
  ASSERT_LT(bank.world.node(1).engine()->revision(bank.bobs_group), listed);
  const NodeId added = bank.world.add_node();
  ASSERT_TRUE(bank.world.start(added));
  change(adding(added));
  const NodeId leader = bank.world.leader(bank.bobs_group);
  EXPECT_EQ(leader, added);
  EXPECT_GE(bank.world.node(leader).engine()->revision(bank.bobs_group), listed);
}

TEST(Spanning, AFullLog_RefusesAListAtARevisionThatOnlyAnotherNodeKnows) {
  Bank bank(1, 3, 3, 1);
  ASSERT_TRUE(bank.open());
  const NodeId failing = bank.world.leader(bank.bobs_group);
  bank.world.allow_failure(failing);
  bank.world.disk(failing).set_capacity(bank.world.disk(failing).used_bytes());
  EXPECT_FALSE(bank.finish(bank.world.put(failing, bank.bob, std::string(200'000, 'v'))));
  ASSERT_TRUE(bank.put(bank.world.leader(1), bank.alice, "1"));
  const auto listed = bank.accounts(failing);
  ASSERT_FALSE(listed);
  EXPECT_EQ(listed.error().code, Errc::kDiskFull) << listed.error().message();
}

TEST(Spanning, LargeValuesInConditionsAndInTheOtherBranch_CountAsInOnePartition) {
  Bank bank(1, 1, 4);
  ASSERT_TRUE(bank.open());
  const std::string value(1'000'000, 'v');
  Txn txn{.conditions = {Compare::absent(bank.alice)}};
  for (int i = 0; i < 10; ++i) {
    const std::string key = bank.key_in(bank.bobs_group, "big/" + std::to_string(i));
    ASSERT_TRUE(bank.put(1, key, value));
    txn.otherwise.push_back(TxnOp::get(key));
  }
  txn.then = {TxnOp::put(bank.alice, "1"), txn.otherwise.front()};
  const Compare all_greater{.key = "big/",
                            .field = Compare::Field::kValue,
                            .relation = Compare::Relation::kGreater,
                            .value = "vvv",
                            .scope = Compare::Scope::kPrefix};
  txn.conditions.insert(txn.conditions.end(), 7, all_greater);
  EXPECT_EQ(bank.ask(1, txn).error().code, Errc::kTooLarge) << "it reads 70 MB";
  txn.conditions.pop_back();
  txn.idempotency_key = "once";
  for (int repeat = 0; repeat < 2; ++repeat)
    EXPECT_TRUE(bank.ask(1, txn).value().results.at(1).item.value().value == value);
  txn.idempotency_key.clear();
  EXPECT_EQ(bank.ask(1, txn).error().code, Errc::kTooLarge) << "it now answers 10 MB";
  txn.then = {TxnOp::list("big/")};
  txn.otherwise.resize(1);
  EXPECT_TRUE(bank.ask(1, txn).value().results.at(0).item.value().value == value);
}

TEST(Spanning, WhatFitsNoEntry_ComesInPages) {
  Bank bank(1, 1, 4);
  ASSERT_TRUE(bank.open());
  const std::string value(1'000'000, 'v');
  Txn swap{.conditions = {Compare::absent(bank.alice)}, .idempotency_key = "once"};
  for (int i = 0; i < 20; ++i) {
    const std::string key = bank.key_in(bank.bobs_group, "big/" + std::to_string(i) + "/");
    ASSERT_TRUE(bank.put(1, key, value));
    if (i < 8) swap.then.emplace_back(TxnOp::put(key, value.substr(1))).return_previous = true;
  }
  const Txn all_equal{.conditions = {Compare::absent(bank.alice),
                                     {.key = "big/",
                                      .field = Compare::Field::kValue,
                                      .relation = Compare::Relation::kEqual,
                                      .value = value,
                                      .scope = Compare::Scope::kPrefix}}};
  EXPECT_TRUE(bank.ask(1, all_equal).value().succeeded) << "it compares 20 MB";
  EXPECT_NEAR(bank.metric(1, "cairn_txn_page_bytes_total"), 20e6, 1e6);
  for (int repeat = 0; repeat < 2; ++repeat)
    EXPECT_TRUE(bank.ask(1, swap).value().results.at(7).item.value().value == value)
        << "it brings 8 MB, and answers with as much";
  EXPECT_FALSE(bank.ask(1, all_equal).value().succeeded);
  EXPECT_TRUE(bank.world.run_until([&] { return !bank.has_unfinished(); }, seconds{2}));
}

TEST(Spanning, ALargeTransactionThatRunsOutOfTime_AsksForALongerTimeout) {
  Bank bank(1, 3, 3, 1);
  ASSERT_TRUE(bank.open());
  const NodeId at = bank.world.leader(1), other = bank.world.leader(bank.bobs_group);
  Txn txn{.conditions = {Compare::absent(bank.alice)}, .then = {TxnOp::put(bank.alice, "1")}};
  for (int i = 0; i < 10; ++i) {
    const std::string key = bank.key_in(bank.bobs_group, "big/" + std::to_string(i) + "/");
    ASSERT_TRUE(bank.put(other, key, std::string(1'000'000, 'v')));
    txn.then.push_back(TxnOp::get(key));
  }
  const auto call = bank.world.request(at, txn);
  const auto has_a_page = [&] { return bank.metric(at, "cairn_txn_page_bytes_total") > 0; };
  ASSERT_TRUE(bank.world.run_until(has_a_page, seconds{4}));
  bank.world.crash(other, CrashKind::kPower);
  const Error error = bank.finish(call).error();
  EXPECT_EQ(error.committed, Committed::kNo);
  EXPECT_THAT(error.detail, HasSubstr("may need a longer timeout"));
}

TEST(Spanning, TheLongestKeys_CanBeWrittenAndRemovedTogether) {
  Bank bank(1, 1, 4);
  ASSERT_TRUE(bank.open());
  const auto count = [&] {
    return bank.finish(bank.world.scan(1, {.prefix = "long/", .count_only = true})).value().count;
  };
  for (int first = 0; first < 5'000; first += 1000) {
    WriteBatch batch;
    batch.put(bank.alice, "decides");
    for (int i = first; i < first + 1000; ++i)
      batch.put(bank.key_in(bank.bobs_group, "long/" + std::to_string(i) + std::string(4080, 'k')),
                std::string(4000, 'v'));
    ASSERT_TRUE(bank.finish(bank.world.write(1, batch)));
  }
  EXPECT_EQ(count(), 5'000u);
  const Txn removal{.then = {TxnOp::get(bank.alice), TxnOp::remove_prefix("long/")}};
  EXPECT_EQ(bank.ask(1, removal).value().results.at(1).deleted, 5'000u) << "20 MB of keys";
  EXPECT_EQ(count(), 0u);
}

TEST(Spanning, WithHundredsOfPartitions_OnlyTheLimitsOfTheWholeApply) {
  Bank bank(1, 1, 200);
  ASSERT_TRUE(bank.open());
  EXPECT_LT(bank.begin(1).cursor.size(), 512u);
  for (int first = 0; first < 11'000; first += 1000) {
    WriteBatch batch;
    for (int i = first; i < first + 1000; ++i) batch.put("k" + std::to_string(i), "v");
    ASSERT_TRUE(bank.finish(bank.world.write(1, batch)));
  }
  EXPECT_EQ(bank.ask(1, Txn{.then = {TxnOp::remove_prefix("k")}}).error().code, Errc::kTooLarge);
  const TxnResult removed = bank.ask(1, Txn{.then = {TxnOp::remove_prefix("k2")}}).value();
  EXPECT_EQ(removed.results.at(0).deleted, 1111u);
  EXPECT_EQ(bank.finish(bank.world.scan(1, {.count_only = true})).value().count, 11'000u - 1111);
}

}  // namespace
}  // namespace cairn::kv::sim
