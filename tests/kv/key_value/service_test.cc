// What a small replicated service needs: counters that expire, a task on one node at a time, and
// growth from one node to three.
#include <sstream>

#include "cairn/kv/restore.h"
#include "cairn/kv/sim/cluster.h"
#include "tests/kv/key_value/support.h"
#include "tests/kv/store/support.h"
#include "wal/posix_file_system.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

sim::Cluster service_cluster() {
  sim::Cluster cluster(1, {.adjust = [](Options& options) { options.partitions = 4; }});
  EXPECT_TRUE(cluster.start());
  EXPECT_TRUE(takes_transactions(cluster.node(1)));
  return cluster;
}

TEST(KeepTtl, Counters_EndOnTime_HoweverOftenTheyAreHit) {
  // One key is in one partition, and eight take a two-phase commit.
  for (const int counters : {1, 8}) {
    sim::Cluster cluster = service_cluster();
    KeyValue& kv = cluster.node(1);
    Txn hit;
    for (int i = 0; i < counters; ++i)
      hit.then.push_back(TxnOp::add("hits/" + std::to_string(i), 1, 3s).keeping_ttl());
    const auto begun = kv.now();
    std::vector<std::chrono::microseconds> restarts(hit.then.size());
    while (kv.now() - begun < 5s) {
      const TxnResult counted = kv.txn(hit).value();
      for (std::size_t i = 0; i < restarts.size(); ++i)
        if (counted.results[i].number == 1) restarts[i] = kv.now() - begun;
      cluster.run_for(50ms);
    }
    for (const std::chrono::microseconds restart : restarts) {
      EXPECT_GE(restart, 3s) << counters;
      EXPECT_LT(restart, 4s) << counters;
    }
    cluster.run_for(3s);
    EXPECT_TRUE(kv.scan({.prefix = "hits/"}).value().items.empty());
    EXPECT_TRUE(cluster.failures().empty()) << cluster.failures().front();
  }
}

TEST(KeepTtl, KeepsWhatAKeyHas_AndOtherwiseSetsWhatIsGiven) {
  sim::Cluster cluster = service_cluster();
  KeyValue& kv = cluster.node(1);
  const auto ttl_at = [&](const char* key) { return kv.get(key).value().value().ttl; };
  const LeaseId lease = kv.grant_lease(1h).value().id;
  kv.put("leased", "1", {.lease = lease}).value();
  kv.put("permanent", "1").value();
  for (const char* key : {"kept", "plain", "restarted"}) kv.put(key, "1", {.ttl = 1min}).value();
  cluster.run_for(10s);
  kv.txn({.then = {TxnOp::add("kept", 1).keeping_ttl(), TxnOp::add("leased", 1, 5s).keeping_ttl(),
                   TxnOp::add("permanent", 1, 1h).keeping_ttl(), TxnOp::add("new", 1).keeping_ttl(),
                   TxnOp::add("plain", 1), TxnOp::add("restarted", 1, 1min)}})
      .value();
  EXPECT_TRUE(ttl_at("kept") > 45s && ttl_at("kept") < 52s);
  EXPECT_GT(ttl_at("permanent"), 59min);
  EXPECT_GT(ttl_at("restarted"), 58s);
  EXPECT_TRUE(ttl_at("plain") > 45s && ttl_at("plain") < 52s);
  EXPECT_EQ(ttl_at("new") + ttl_at("leased"), 0s);
  kv.revoke_lease(lease).value();
  EXPECT_EQ(value_at(kv, "leased"), "-");

  const auto twice = [](Transaction& t) {
    t.add("kept", 1, {.ttl = 1h, .keep_ttl = true}).add("kept", 1, {.ttl = 2h, .keep_ttl = true});
    t.remove("restarted").add("restarted", 1, {.ttl = 1h, .keep_ttl = true});
  };
  kv.transact(twice).value();
  EXPECT_EQ(value_at(kv, "kept"), "4");
  EXPECT_LT(ttl_at("kept"), 52s);
  EXPECT_GT(ttl_at("restarted"), 59min);
  EXPECT_EQ(outcome_of(kv.txn({.then = {TxnOp::remove("kept").keeping_ttl()}})), "bad_request");
  EXPECT_TRUE(cluster.failures().empty()) << cluster.failures().front();
}

TEST(RunWithLock, StartsTheTaskAnew_AfterTheLockWasLost) {
  sim::Cluster cluster = service_cluster();
  KeyValue& kv = cluster.node(1);
  std::vector<Revision> tokens;
  const auto task = [&](const Lock& lock, const std::stop_token& stop) -> Result<void> {
    tokens.push_back(lock.token());
    if (tokens.size() == 2) return Error(Errc::kNoLeader);
    if (tokens.size() == 3) return {};
    cluster.isolate(1);
    EXPECT_TRUE(eventually(kv, [&] { return stop.stop_requested(); }));
    cluster.heal_all();
    return {};
  };
  EXPECT_EQ(outcome_of(kv.run_with_lock("task", task, {.ttl = 2s})), "ok");
  ASSERT_EQ(tokens.size(), 3u);
  EXPECT_TRUE(tokens[0] < tokens[1] && tokens[1] < tokens[2]);
  EXPECT_FALSE(kv.inspect_lock("task").value().held);
}

TEST(RunWithLock, EndsWithALastingError_OrAtTheCallersStop) {
  sim::Cluster cluster = service_cluster();
  KeyValue& kv = cluster.node(1);
  const auto fails = [](const Lock&, const std::stop_token&) { return Error(Errc::kForbidden); };
  EXPECT_EQ(outcome_of(kv.run_with_lock("task", fails)), "forbidden");
  std::stop_source caller;
  const auto stopped = [&](const Lock&, const std::stop_token& stop) {
    caller.request_stop();
    EXPECT_TRUE(stop.stop_requested());
    return Result<void>();
  };
  EXPECT_EQ(outcome_of(kv.run_with_lock("task", stopped, {.stop = caller.get_token()})),
            "cancelled");
  EXPECT_FALSE(kv.inspect_lock("task").value().held);
}

TEST(WaitForReplicas, CountsOnlyThoseThatWork) {
  sim::Cluster cluster = service_cluster();
  const KeyValue& kv = cluster.node(1);
  EXPECT_EQ(outcome_of(kv.wait_for_replicas(3)), "ok");
  EXPECT_EQ(kv.wait_for_replicas(4).error().message(),
            "timeout: the cluster has 3 members: add more with change_members()");
  cluster.stop(3);
  cluster.run_for(5s);
  EXPECT_EQ(outcome_of(kv.wait_for_replicas(2)), "ok");
  EXPECT_EQ(kv.wait_for_replicas(3).error().message(),
            "timeout: partition 0 has 2 working replicas; node 3 is not connected");
  cluster.at(cluster.now() + 2s, [&] { cluster.restart(3); });
  EXPECT_EQ(outcome_of(kv.wait_for_replicas(3, 1min)), "ok");
}

using EmbeddedService = StoreFixture;

TEST_F(EmbeddedService, Errors_NameOptions_UnlessTheyAreKvds) {
  const MemberChange grow{.add = {{2, "127.0.0.1:9002"}}};
  const std::string told = open().change_members(grow).error().detail;
  EXPECT_NE(told.find("restart it with Options::peer before"), std::string::npos) << told;
  Options of_kvd = options();
  of_kvd.name_kvd_flags = true;
  EXPECT_NE(open(of_kvd).change_members(grow).error().detail.find("with --peer"),
            std::string::npos);
  put("raises", "the feature level");
  ASSERT_TRUE(eventually(store(), [&] { return store().status().feature_level > 10; }));
  close();
  Options lowered = options();
  lowered.feature_level = 9;
  EXPECT_NE(Store::open(lowered).error().detail.find("remove it under the old version first"),
            std::string::npos);
  lowered.feature_level = 10;
  const std::string refused = Store::open(lowered).error().detail;
  EXPECT_NE(refused.find("remove Options::feature_level"), std::string::npos) << refused;
}

TEST_F(EmbeddedService, BackupToFile_ReplacesTheFileOnlyWhenItIsWhole) {
  const std::string file = directory("daily.cairn");
  open().put("a", "1").value();
  store().backup_to_file(file).value();
  store().put("b", "2").value();
  store().backup_to_file(file, {.compress = true}).value();
  EXPECT_EQ(verify_backup(file).value().items, 2u);
  EXPECT_EQ(outcome_of(store().backup_to_file(directory("absent/daily.cairn"))), "io");
  store().stop();
  EXPECT_EQ(outcome_of(store().backup_to_file(file)), "shutting_down");
  EXPECT_EQ(verify_backup(file).value().items, 2u);
  EXPECT_FALSE(std::filesystem::exists(file + ".partial"));
  const std::string refused = restore({.backup = file, .data_dir = directory()}).error().detail;
  EXPECT_NE(refused.find("another RestoreOptions::data_dir"), std::string::npos) << refused;
}

TEST_F(EmbeddedService, BackupToFile_LeavesTheFileOfARunningBackupAlone) {
  const std::string file = directory("daily.cairn");
  open().put("a", "1").value();
  auto running = wal::PosixFileSystem().lock(file + ".partial").value();
  EXPECT_EQ(outcome_of(store().backup_to_file(file)), "locked");
  EXPECT_TRUE(running->in_place());
  running.reset();  // The partial file stays, as after a crash.
  store().backup_to_file(file).value();
  EXPECT_EQ(verify_backup(file).value().items, 1u);
}

TEST(ErrorValue, IsPrinted_AndComparedWithACode) {
  const Error error(Errc::kTimeout, "no answer");
  std::ostringstream printed;
  printed << error;
  EXPECT_EQ(printed.str(), "timeout: no answer");
  EXPECT_TRUE(error == Errc::kTimeout && Errc::kTimeout == error && error != Errc::kIo);
  EXPECT_TRUE(error.retryable());
  EXPECT_FALSE(Error(Errc::kOutcomeUnknown).retryable());
}

}  // namespace
}  // namespace cairn::kv
