// Recoveries whose survivors lack whole partitions, or one side of a handover.
#include <algorithm>
#include <memory>
#include <set>

#include "kv/command/codec/lease_id.h"
#include "kv/engine/core/undecided.h"
#include "tests/kv/offline/disk_tools.h"
#include "tests/kv/offline/workbench.h"
#include "tests/kv/resharding/resharding.h"

namespace cairn::kv::sim {
namespace {

constexpr int kLossKeys = 40;

std::string loss_key(int i) {
  return "k" + std::to_string(i);
}

void one_replica(Options& options) {
  options.replicas = 1;
}

/// The survivors run in a world of their own, whose oracles know nothing of the lost logs. Its
/// clocks begin anew, so they are behind the old ones unless the nodes start `later`.
struct Successor : MemberStory {
  Successor(Workbench& bench, const Recovery& recovery, Time later = {})
      : MemberStory(Story::options(77, std::max<NodeId>(2, std::ranges::max(recovery.survivors)))),
        at(recovery.survivors.front()) {
    world.run_for(later);
    for (const NodeId id : recovery.survivors) {
      bench.give_back(world, id);
      EXPECT_TRUE(world.start(id));
    }
    EXPECT_TRUE(ready(seconds{60}));
  }
  /// It finishes what was under way, takes writes everywhere, and can be backed up.
  void expect_sound() {
    EXPECT_TRUE(world.run_until([&] { return !world.node(at).cluster().resharding; }, seconds{60}));
    put_many(at, 0, kLossKeys);
    expect_all(at, kLossKeys);
    const auto backup = take_backup(*this, at);
    ASSERT_TRUE(backup) << backup.error().message();
    ASSERT_TRUE(
        world.disk(at).open("b", wal::OpenMode::kCreateTruncate).value()->write_at(0, *backup));
    EXPECT_TRUE(BackupFile::open(world.disk(at), "b").value().check(nullptr));
    converge();
  }
  const NodeId at;
};

/// A cluster that loses every node with a replica of one partition.
struct LosingStory : ReshardStory {
  using ReshardStory::ReshardStory;

  void lose(std::uint32_t partition) {
    const std::vector<NodeId> lost = replicas(1, partition);
    for (int i = 0; i < kLossKeys; ++i) {
      const auto is_lost = [&](NodeId id) { return std::ranges::count(lost, id) != 0; };
      if (std::ranges::all_of(world.node(1).ring(loss_key(i)).nodes, is_lost))
        lost_keys.insert(loss_key(i));
    }
    for (const NodeId id : world.running()) {
      world.crash(id, CrashKind::kPower);
      if (std::ranges::count(lost, id) == 0) bench.take(world, id);
    }
  }
  LeaseId grant_near(const std::string& key) {
    return ask(1,
               LeaseRequest{
                   .action = LeaseRequest::Action::kGrant, .ttl = seconds{3600}, .near = key})
        .value()
        .id;
  }
  std::uint32_t partition_of(const std::string& key) {
    return world.node(1).record().partition_map().partition_of(key);
  }

  Workbench bench;
  std::set<std::string> lost_keys;
};

TEST(LostPartition, IsRefusedByName_AndGivenUpOnRequest) {
  for (const std::uint32_t founded_with : {12U, 5U}) {
    LosingStory s(1, founded_with, 6, [](Options& options) { options.history = seconds{600}; });
    ASSERT_TRUE(founded_with == 12 || s.reshard(12));
    s.put_many(1, 0, kLossKeys);
    const Revision before = s.finish(s.world.put(1, "k0", "0")).value().revision;
    s.converge();
    const std::uint32_t partition = s.partition_of("k0");
    s.lose(partition);
    const auto refused = s.bench.recover(true);
    ASSERT_FALSE(refused);
    EXPECT_NE(refused.error().detail.find("--give-up"), std::string::npos);
    EXPECT_FALSE(s.bench.changed());

    s.bench.options.gives_up = true;
    const auto done = s.bench.recover(true);
    ASSERT_TRUE(done) << done.error().message();
    EXPECT_TRUE(std::ranges::any_of(done->losses.partitions, [&](const auto& one) {
      return one.number == partition && one.lost_share == 1 && !one.has_replica;
    }));
    Successor next(s.bench, *done, s.world.now());
    for (int i = 0; i < kLossKeys; ++i)
      EXPECT_EQ(next.get(next.at, loss_key(i)),
                s.lost_keys.contains(loss_key(i)) ? "-" : std::to_string(i));
    const auto past = next.finish(next.world.scan(next.at, {.read = {.revision = before}}));
    EXPECT_EQ(past ? Errc::kInternal : past.error().code, Errc::kCompacted) << "not a part of it";
    next.expect_sound();
  }
}

TEST(LostPartition, OfWhichOnlyOldCopiesSurvive_IsFilledFromANewerBackup) {
  LosingStory s(3, 4, 5);
  s.put_many(1, 0, kLossKeys);
  s.converge();
  for (const NodeId id : {4U, 5U}) {
    s.world.crash(id, CrashKind::kPower);
    s.bench.take(s.world, id);
    ASSERT_TRUE(s.world.start(id));
  }
  for (int i = 0; i < kLossKeys; ++i) ASSERT_TRUE(s.put_until_ok(1, loss_key(i), "later"));
  s.bench.fill_from(take_backup(s, 1).value());
  const auto done = s.bench.recover(true);
  ASSERT_TRUE(done) << done.error().message();
  EXPECT_TRUE(std::ranges::any_of(done->parts, &RecoveredPart::outdated));
  Successor next(s.bench, *done);
  for (int i = 0; i < kLossKeys; ++i) EXPECT_EQ(next.get(next.at, loss_key(i)), "later");
  next.expect_sound();
}

TEST(LostPartition, IsFilledFromABackup_OfAnyNumberOfPartitions) {
  for (const auto& [then, now] : {std::pair{6U, 6U}, {1U, 6U}, {4U, 6U}, {6U, 3U}}) {
    SCOPED_TRACE(std::to_string(then) + " to " + std::to_string(now));
    LosingStory s(2, then, 3, one_replica);
    s.put_many(1, 0, kLossKeys);
    s.bench.fill_from(take_backup(s, 1).value());
    ASSERT_TRUE(then == now || s.reshard(now));
    for (int i = 0; i < kLossKeys; ++i) ASSERT_TRUE(s.put_until_ok(1, loss_key(i), "later"));
    s.world.run_for(seconds{2});
    s.lose(now - 1);
    const auto done = s.bench.recover(true);
    ASSERT_TRUE(done) << done.error().message();
    EXPECT_NE(done->backup_ms, 0U);
    Successor next(s.bench, *done);
    for (int i = 0; i < kLossKeys; ++i)
      EXPECT_EQ(next.get(next.at, loss_key(i)),
                s.lost_keys.contains(loss_key(i)) ? std::to_string(i) : "later");
    EXPECT_EQ(all_items(next, next.at).size(), kLossKeys);
    next.expect_sound();
  }
}

TEST(LostPartition, BackupOfAnotherCluster_IsRefused) {
  LosingStory s(3, 3, 3, one_replica), other(4, 3, 3, one_replica);
  s.bench.fill_from(take_backup(other, 1).value());
  s.lose(0);
  EXPECT_EQ(s.bench.recover(true).error().code, Errc::kForeign);
}

TEST(LostPartition, ItsLeasesEnd_TheOthersGoOn_AndQuotasAndUsersStay) {
  LosingStory s(5, 3, 6, one_replica);
  ASSERT_TRUE(s.ask(1, QuotaRequest{QuotaRequest::Action::kSet, "q/", 5}));
  std::string in[3];
  for (int i = 0; i < kLossKeys; ++i) in[s.partition_of(loss_key(i))] = loss_key(i);
  const LeaseId doomed = s.grant_near(in[0]), living = s.grant_near(in[1]);
  ASSERT_EQ(home_of(doomed), 0U);
  ASSERT_TRUE(s.finish(s.world.put(1, in[1], "v", {.lease = doomed})));
  for (const std::string& key : {in[0], in[2]})
    ASSERT_TRUE(s.finish(s.world.put(1, key, "v", {.lease = living})));
  ASSERT_TRUE(s.ask(1, AuthRequest{.action = AuthRequest::Action::kPutUser, .name = "ann"}));
  const NodeId first = s.replicas(1, 0).front();
  const std::uint64_t auth_revision = s.world.node(first).engine()->auth_floor(1);
  ASSERT_NE(auth_revision, 0U);
  s.lose(0);
  ASSERT_FALSE(s.lost_keys.contains(in[1]) || s.lost_keys.contains(in[2]));
  s.bench.options.gives_up = true;
  const auto done = s.bench.recover(true);
  ASSERT_TRUE(done) << done.error().message();
  EXPECT_EQ(done->losses.leases, 1U);

  Successor next(s.bench, *done);
  const NodeId holder = next.replicas(next.at, 0).front();
  EXPECT_EQ(next.world.node(holder).engine()->auth_floor(1), auth_revision);
  EXPECT_EQ(next.get(next.at, in[1]) + next.get(next.at, in[2]), "-v");
  ASSERT_TRUE(next.finish(next.world.put(next.at, in[0], "again", {.lease = living})));
  ASSERT_TRUE(
      next.ask(next.at, LeaseRequest{.action = LeaseRequest::Action::kRevoke, .id = living}));
  EXPECT_TRUE(all_items(next, next.at).empty());
  int taken = 0;
  for (int i = 0; i < 30; ++i)
    taken += next.finish(next.world.put(next.at, "q/" + std::to_string(i), "v")) ? 1 : 0;
  EXPECT_EQ(taken, 5);
}

TEST(LostPartition, TransactionThatItWasToDecide_IsCounted_AndHoldsNoKey) {
  LosingStory s(6, 3, 3, one_replica);
  Txn txn;
  for (int i = 0; i < kLossKeys; ++i) txn.then.push_back(TxnOp::put(loss_key(i), "txn"));
  const std::uint32_t decider = s.partition_of("k0"), other = (decider + 1) % 3;
  const Engine& engine = *s.world.node(s.replicas(1, other).front()).engine();
  const auto call = s.world.request(1, txn);
  ASSERT_TRUE(s.world.run_until([&] { return engine.undecided(other + 1).any(); }, seconds{5}));
  s.lose(decider);
  s.bench.options.gives_up = true;
  const auto done = s.bench.recover(true);
  ASSERT_TRUE(done) << done.error().message();
  EXPECT_EQ(done->losses.transactions, 1U);
  Successor next(s.bench, *done);
  EXPECT_TRUE(all_items(next, next.at).empty());
  next.expect_sound();
}

TEST(LostPartition, SurvivorWhoseReplicasHadBeenMadeAnew_CatchesUpByASnapshot) {
  LosingStory s(1, 4, 5, [](Options& options) { options.replace_after = seconds{10}; });
  s.put_many(1, 0, kLossKeys);
  s.world.crash(1, CrashKind::kProcess);
  s.world.run_for(seconds{20});
  s.put_many(2, 0, kLossKeys);
  s.world.crash(2, CrashKind::kProcess);
  for (const NodeId id : {1, 2}) s.bench.take(s.world, id);
  s.bench.options.gives_up = true;
  const auto done = s.bench.recover(true);
  ASSERT_TRUE(done) << done.error().message();
  Successor(s.bench, *done).expect_sound();
}

TEST(LostPartition, GivenUpOrFilled_AreTwoClusters) {
  LosingStory s(9, 2, 2, one_replica);
  s.put_many(1, 0, kLossKeys);
  const std::string backup = take_backup(s, 1).value();
  s.lose(1);
  Workbench filled = s.bench;
  filled.fill_from(backup);
  s.bench.options.gives_up = true;
  const std::uint64_t planned = filled.recover(false).value().cluster;
  EXPECT_EQ(filled.recover(true).value().cluster, planned);
  EXPECT_NE(s.bench.recover(true).value().cluster, planned) << "their directories must not mix";
}

/// Node 3 has missed a split, and dies soon after it has heard of it.
void miss_a_split(LosingStory& s) {
  s.put_many(1, 0, kLossKeys);
  const LeaseId lease = s.grant_near("k0");
  ASSERT_TRUE(s.finish(s.world.put(1, s.key_that(true, "leased"), "v", {.lease = lease})));
  ASSERT_TRUE(s.finish(s.world.put(1, s.key_that(true, "brief"), "v", {.ttl = seconds{100}})));
  s.converge();
  s.world.crash(3, CrashKind::kProcess);
  const Image behind = s.world.disk(3).image();
  ASSERT_TRUE(s.reshard(2) && s.world.start(3) && s.resharded(2) && s.world.stop(3));
  Image image = behind;
  image.files["node/cluster"] = s.world.disk(3).image().files.at("node/cluster");
  s.world.disk(3).load(image);
  s.bench.take(s.world, 3);
}

TEST(LostHandover, OnlySurvivorHasHeardOfASplit_ItsKeysAreMoved_WithLeasesAndTtls) {
  LosingStory s(7);
  miss_a_split(s);
  const auto done = s.bench.recover(true);
  ASSERT_TRUE(done) << done.error().message();
  ASSERT_EQ(done->losses.partitions.size(), 1U);
  EXPECT_EQ(done->losses.partitions[0].taken_from, std::vector<std::uint32_t>{0});
  Successor next(s.bench, *done);
  EXPECT_EQ(next.world.node(3).cluster().partitions.size(), 2U);
  Items items = all_items(next, 3);
  EXPECT_EQ(items.size(), kLossKeys + 2);
  const LeaseId lease = items[s.key_that(true, "leased")].lease;
  ASSERT_TRUE(next.ask(3, LeaseRequest{.action = LeaseRequest::Action::kRevoke, .id = lease}));
  EXPECT_EQ(all_items(next, 3).size(), kLossKeys + 1);
  next.world.run_for(seconds{105});
  EXPECT_EQ(all_items(next, 3).size(), kLossKeys);
  next.expect_sound();
}

/// Each directory is of another moment of a split and a merge, so keys have two owners or none.
TEST(LostHandover, DirectoriesOfAnyMoments_EndWithEveryKeyOnce) {
  for (const std::uint64_t seed : seeds(12)) {
    LosingStory s(seed, 2, 3, one_replica);
    s.put_many(1, 0, kLossKeys);
    s.bench.fill_from(take_backup(s, 1).value());
    raft::Random random(seed);
    for (NodeId turn = 0; turn < 3; ++turn) {
      if (turn < 2) s.request_partitions(turn == 0 ? 5 : 3);
      s.world.run_for(milliseconds{random.next() % (seed % 2 == 0 ? 200 : 2000)});
      s.bench.take(s.world, (seed + turn) % 3 + 1);
    }
    const auto done = s.bench.recover(true);
    ASSERT_TRUE(done) << done.error().message();
    Successor next(s.bench, *done);
    next.expect_all(1, kLossKeys);
    EXPECT_EQ(next.finish(next.world.scan(1, {})).value().items.size(), kLossKeys);
    next.expect_sound();
  }
}

TEST(LostPartition, PowerGoesDuringTheRepair_ARepeatFinishesIt) {
  LosingStory behind(8), filled(9, 2, 2, one_replica);
  miss_a_split(behind);
  filled.put_many(1, 0, kLossKeys);
  filled.bench.fill_from(take_backup(filled, 1).value());
  ASSERT_TRUE(filled.reshard(4));
  filled.world.run_for(seconds{2});
  filled.lose(3);
  for (const Workbench& untouched : {behind.bench, filled.bench}) {
    bool whole = false;
    for (std::uint64_t change = 1; !whole && !HasFailure(); change += 5) {
      SCOPED_TRACE("power cut at change " + std::to_string(change));
      Workbench bench = untouched;
      whole = bench.recover(true, change).has_value();
      const auto done = bench.recover(true);
      ASSERT_TRUE(done) << done.error().message();
      Successor next(bench, *done);
      next.expect_all(next.at, kLossKeys);
    }
  }
}

}  // namespace
}  // namespace cairn::kv::sim
