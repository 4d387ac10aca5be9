// Quotas on simulated clusters (hazard O9).
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "cairn/kv/sim/cluster.h"
#include "kv/offline/restore/restore.h"
#include "kv/offline/verify.h"
#include "tests/kv/offline/disk_tools.h"

namespace cairn::kv::sim {
namespace {

using QuotaAction = QuotaRequest::Action;

template <class T>
std::string outcome_of(const Result<T>& result) {
  return result ? "ok" : name(result.error().code);
}

class QuotaStory : public Story {
 public:
  QuotaStory(std::uint64_t seed, std::size_t nodes, std::uint32_t partitions,
             std::uint32_t replicas = 3)
      : Story(Story::options(seed, nodes, [=](Options& options) {
          options.partitions = partitions;
          options.replicas = replicas;
          options.log_entries_kept = 100;
          options.unflushed_entries_max = 100;
        })) {}

  bool begin() { return up() && at_level(); }
  Result<Quotas> set(const std::string& prefix, std::optional<std::uint64_t> keys,
                     std::optional<std::uint64_t> bytes = {}) {
    return ask(1, QuotaRequest{QuotaAction::kSet, prefix, keys, bytes});
  }
  Quota quota(const std::string& prefix, NodeId at = 1) {
    return ask(at, QuotaRequest{.prefix = prefix}).value().quotas.at(0);
  }
  std::string try_put(const std::string& key, WriteOptions options = {}, NodeId at = 1) {
    return outcome_of(finish(world.put(at, key, "value", std::move(options))));
  }
  /// Puts keys side by side, through all nodes, and counts the outcomes.
  std::map<std::string, int> put_many(const std::string& prefix, int keys) {
    const std::vector<NodeId> nodes = world.running();
    std::vector<CallPtr<PutResult>> calls;
    for (int i = 0; i < keys; ++i)
      calls.push_back(
          world.put(nodes[calls.size() % nodes.size()], prefix + std::to_string(i), "v"));
    std::map<std::string, int> outcomes;
    for (const auto& call : calls) ++outcomes[outcome_of(finish(call))];
    return outcomes;
  }
  double metric(const std::string& family) {
    double sum = 0;
    for (const NodeId id : world.running())
      for (const Sample& sample : world.node(id).metrics())
        if (sample.name == family) sum += sample.value;
    return sum;
  }
};

TEST(Quota, OverManyPartitions_ExactlyTheQuotaIsLetIn) {
  for (const std::uint64_t seed : seeds(2)) {
    QuotaStory story(seed, 4, 5, 2);  // No node has all partitions.
    ASSERT_TRUE(story.begin() && story.set("q/", 37));
    const std::map<std::string, int> expected{{"ok", 37}, {"quota_exceeded", 63}};
    EXPECT_EQ(story.put_many("q/", 100), expected);
    EXPECT_EQ(story.quota("q/", 2).keys, 37u);
    const double rounds = story.metric("cairn_quota_rounds_total");
    EXPECT_EQ(story.put_many("q/more", 20).at("quota_exceeded"), 20);
    EXPECT_EQ(story.metric("cairn_quota_rounds_total"), rounds) << "a full quota needs no rounds";
    EXPECT_EQ(story.try_put("r"), "ok");
  }
}

TEST(Quota, OneBusyPartitionGetsAllOfIt_InFewRounds) {
  QuotaStory story(1, 1, 8);
  ASSERT_TRUE(story.begin() && story.set("q/", 300));
  for (int i = 0; i < 300; ++i) ASSERT_EQ(story.try_put("q/{one}" + std::to_string(i)), "ok");
  EXPECT_EQ(story.try_put("q/{one}more"), "quota_exceeded");
  EXPECT_LE(story.metric("cairn_quota_rounds_total"), 10);
}

TEST(Quota, ChangesThatOvertakeEachOtherAllSucceed_AndTheLastOneHolds) {
  for (const std::uint64_t seed : seeds(2)) {
    QuotaStory story(seed, 3, 4);
    ASSERT_TRUE(story.begin());
    std::vector<CallPtr<Quotas>> changes;
    for (std::uint64_t i = 0; i < 12; ++i) {
      const bool removes = i % 4 == 1;
      changes.push_back(
          story.world.request(1 + i % 3, removes ? QuotaRequest{QuotaAction::kRemove, "q/"}
                                                 : QuotaRequest{QuotaAction::kSet, "q/", 10 + i}));
      story.world.run_for(milliseconds(i));
    }
    for (const auto& change : changes) EXPECT_EQ(outcome_of(story.finish(change)), "ok");
    EXPECT_EQ(story.put_many("q/", 30).at("ok"), story.quota("q/").keys_max);
  }
}

TEST(Quota, KeysThatEndWithTheirLeaseOrTtlMakeRoom_AndARefusalIsNotKeptForItsIdempotencyKey) {
  QuotaStory story(2, 3, 1);
  ASSERT_TRUE(story.begin() && story.set("q/", 2));
  const LeaseId lease =
      story.ask(1, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = seconds{2}})->id;
  EXPECT_EQ(story.try_put("q/leased", {.lease = lease}), "ok");
  EXPECT_EQ(story.try_put("q/ttl", {.ttl = seconds{2}}), "ok");
  EXPECT_EQ(story.try_put("q/leased2", {.lease = lease}), "quota_exceeded");
  EXPECT_EQ(story.try_put("q/third", {.idempotency_key = "once"}, 2), "quota_exceeded");
  story.world.run_for(seconds{3});
  EXPECT_EQ(story.quota("q/").bytes, 0u);
  EXPECT_EQ(story.try_put("q/third", {.idempotency_key = "once"}, 3), "ok");
}

TEST(Quota, WhileAPartitionIsDown_TheOthersUseTheirShares_AndAChangeFinishesLater) {
  QuotaStory story(3, 3, 6, 1);
  ASSERT_TRUE(story.begin() && story.set("q/", 600));
  const auto node_of_key = [&](const std::string& key) {
    return story.world.leader(story.world.node(1).cluster_map().partition_map.group_of(key));
  };
  const NodeId here = node_of_key("q/");
  NodeId down = here;
  for (int i = 0; down == here; ++i) down = node_of_key(std::to_string(i));
  std::string tag = "q/{0}";
  for (int i = 1; node_of_key(tag) != here; ++i) tag = "q/{" + std::to_string(i) + "}";
  story.world.crash(down, CrashKind::kProcess);

  for (int i = 0; i < 100; ++i) ASSERT_EQ(story.try_put(tag + std::to_string(i), {}, here), "ok");
  EXPECT_EQ(story.try_put(tag + "beyond the share", {}, here), "no_leader");
  EXPECT_TRUE(story.finish(story.world.remove(here, tag + "0")));
  const auto lowered = story.ask(here, QuotaRequest{QuotaAction::kSet, "q/", 5});
  ASSERT_EQ(outcome_of(lowered), "timeout");
  EXPECT_EQ(lowered.error().committed, Committed::kYes);

  story.world.crash(here, CrashKind::kProcess);
  ASSERT_TRUE(story.up());
  story.world.run_for(seconds{2});
  EXPECT_TRUE(story.quota("q/").settled);
  EXPECT_EQ(story.put_many("q/new", 20).at("quota_exceeded"), 20);
}

TEST(Quota, ComesWithASnapshot_AndWithABackup) {
  QuotaStory old(4, 3, 2);
  ASSERT_TRUE(old.begin());
  ASSERT_TRUE(old.world.stop(3));
  ASSERT_TRUE(old.set("", {}, 1'000'000) && old.set("q/", 900));
  ASSERT_EQ(old.put_many("q/", 890).at("ok"), 890);
  old.world.run_for(seconds{15});
  ASSERT_TRUE(old.up());
  old.converge();
  ASSERT_GT(old.metric("cairn_snapshots_installed_total"), 0);
  EXPECT_EQ(old.put_many("q/more", 12).at("ok"), 10);
  old.converge();
  const std::string backup = take_backup(old, 3).value();

  QuotaStory fresh(5, 1, 2);
  wal::MemoryFileSystem& disk = fresh.world.disk(1);
  ASSERT_TRUE(disk.open("backup", wal::OpenMode::kCreateTruncate).value()->write_at(0, backup));
  RestoreOptions options;
  options.backup = "backup";
  options.data_dir = "node";
  std::uint64_t chance = 1;
  ASSERT_TRUE(restore_backup(
      disk, options, [&chance] { return ++chance; }, nullptr));
  ASSERT_TRUE(fresh.begin());
  EXPECT_EQ(fresh.try_put("q/last"), "quota_exceeded");
  ASSERT_TRUE(fresh.finish(fresh.world.remove(1, "q/7")));
  EXPECT_EQ(fresh.put_many("q/last", 8).at("ok"), 1);
  ASSERT_TRUE(fresh.world.stop(1));
  EXPECT_TRUE(verify_directory(disk, "node").value().findings.empty());
}

TEST(Quota, RefusesWhatMakesNoSense) {
  QuotaStory story(6, 3, 1);
  ASSERT_TRUE(story.begin());
  EXPECT_EQ(outcome_of(story.set("q/", {})), "bad_request");
  EXPECT_EQ(outcome_of(story.set(std::string(5000, 'q'), 1)), "key_too_large");
  EXPECT_EQ(outcome_of(story.ask(1, QuotaRequest{QuotaAction::kRemove, "q/", 1})), "bad_request");
  EXPECT_TRUE(story.ask(1, QuotaRequest{QuotaAction::kRemove, "q/"}).value().quotas.empty());
}

/// Decides by adding everything up again.
struct QuotaModel {
  using Items = std::map<std::string, std::string>;
  Items items;
  std::map<std::string, Quota> quotas;

  static Quota measured(Quota quota, const Items& in) {
    for (const auto& [key, value] : in) {
      if (!key.starts_with(quota.prefix)) continue;
      ++quota.keys;
      quota.bytes += key.size() + value.size();
    }
    return quota;
  }
  std::string become(const Items& next) {
    for (const auto& [prefix, quota] : quotas) {
      const Quota before = measured(quota, items), after = measured(quota, next);
      if (after.keys > std::max(before.keys, quota.keys_max.value_or(UINT64_MAX)) ||
          after.bytes > std::max(before.bytes, quota.bytes_max.value_or(UINT64_MAX)))
        return "quota_exceeded";
    }
    items = next;
    return "ok";
  }
};

class RandomQuotaRun {
 public:
  explicit RandomQuotaRun(std::uint64_t seed)
      : story_(seed, 1 + seed % 2 * 2, 1 + seed % 4), random_(seed) {}

  void run() {
    ASSERT_TRUE(story_.begin());
    for (int step = 0; step < 250 && !testing::Test::HasFailure(); ++step) {
      SCOPED_TRACE("step " + std::to_string(step));
      const NodeId at = 1 + random_() % story_.world.nodes();
      if (step % 100 == 99) restart(at);
      step % 12 == 0 ? change_quota(at) : write(at);
      if (step % 25 == 0) compare(at);
    }
    story_.converge();
    EXPECT_GT(outcomes_["ok"], 20);
    EXPECT_GT(outcomes_["quota_exceeded"], 5);
  }

 private:
  std::string pick(const std::vector<std::string>& among) {
    return among[random_() % among.size()];
  }

  void restart(NodeId at) {
    story_.world.crash(at, CrashKind::kPower);
    ASSERT_TRUE(story_.up());
    story_.world.run_for(seconds{3});
  }

  void change_quota(NodeId at) {
    Quota quota{pick({"", "a", "a/", "a/{x}", "a/{x}1", "b/", "b/{y}", "c"})};
    if (random_() % 4 == 0) {
      const auto removed = story_.ask(at, QuotaRequest{QuotaAction::kRemove, quota.prefix});
      EXPECT_EQ(removed.value().quotas.size(), model_.quotas.erase(quota.prefix));
      return;
    }
    if (random_() % 3 != 0) quota.keys_max = random_() % 10;
    if (!quota.keys_max || random_() % 2 == 0) quota.bytes_max = random_() % 200;
    model_.quotas[quota.prefix] = quota;
    const auto set = story_.ask(
        at, QuotaRequest{QuotaAction::kSet, quota.prefix, quota.keys_max, quota.bytes_max});
    EXPECT_EQ(set.value().quotas.at(0).bytes, QuotaModel::measured(quota, model_.items).bytes);
  }

  /// A batch may name a key twice, and a transaction may clear a prefix first.
  void write(NodeId at) {
    const std::string tag = pick({"{x}", "{y}", "{z}", "{w}"});
    const bool as_txn = random_() % 2 == 0;
    QuotaModel::Items next = model_.items;
    WriteBatch batch;
    Txn txn;
    if (as_txn && random_() % 4 == 0) {
      txn.then.push_back(TxnOp::remove_prefix("b/" + tag));
      std::erase_if(next, [&](const auto& item) { return item.first.starts_with("b/" + tag); });
    }
    const std::vector<std::string> folders = txn.then.empty()
                                                 ? std::vector<std::string>{"a/", "ab", "b/"}
                                                 : std::vector<std::string>{"a/"};
    for (std::uint64_t i = 0, count = 1 + random_() % 3; i < count; ++i) {
      const std::string key = pick(folders) + tag + std::to_string(as_txn ? i : random_() % 3);
      const std::string value(random_() % 30, 'v');
      const bool removes = random_() % 3 == 0;
      txn.then.push_back(removes ? TxnOp::remove(key) : TxnOp::put(key, value));
      removes ? batch.remove(key) : batch.put(key, value);
      removes ? void(next.erase(key)) : void(next[key] = value);
    }
    const std::string outcome = as_txn ? outcome_of(story_.ask(at, txn))
                                       : outcome_of(story_.finish(story_.world.write(at, batch)));
    EXPECT_EQ(outcome, model_.become(next));
    ++outcomes_[outcome];
  }

  void compare(NodeId at) {
    const std::vector<Quota> listed = story_.ask(at, QuotaRequest{}).value().quotas;
    ASSERT_EQ(listed.size(), model_.quotas.size());
    for (const Quota& quota : listed) {
      const Quota expected = QuotaModel::measured(model_.quotas.at(quota.prefix), model_.items);
      EXPECT_EQ(std::tie(quota.keys_max, quota.bytes_max, quota.keys, quota.bytes),
                std::tie(expected.keys_max, expected.bytes_max, expected.keys, expected.bytes));
    }
  }

  QuotaStory story_;
  std::mt19937_64 random_;
  QuotaModel model_;
  std::map<std::string, int> outcomes_;
};

TEST(Quota, RandomWritesAreRefusedExactlyWhereTheModelRefusesThem) {
  for (const std::uint64_t seed : seeds(4)) RandomQuotaRun(seed).run();
}

/// Keys are only added, so a quota that was ever passed is still passed at the end.
TEST(Quota, IsNeverPassedInTrouble_AndNoShareIsLost) {
  constexpr std::uint64_t kKeys = 60;
  for (const std::uint64_t seed : seeds(3)) {
    SCOPED_TRACE(replay(seed));
    cairn::sim::Cluster cluster(seed, {.adjust = [](Options& options) { options.partitions = 4; }});
    ASSERT_TRUE(cluster.start());
    cluster.run_for(seconds{1});
    ASSERT_TRUE(cluster.node(1).quotas({QuotaAction::kSet, "q/", kKeys}));
    cluster.begin_trouble();
    std::vector<std::string> refused;
    for (int i = 0; i < 90; ++i) {
      const std::string key = "q/" + (i % 2 == 0 ? "{busy}" : std::string()) + std::to_string(i);
      cluster.async_put(1 + cluster.random() % 3, key, "v", {},
                        [&, key](const Result<PutResult>& put) {
                          if (!put && put.error().committed == Committed::kNo)
                            refused.push_back(key);
                        });
      cluster.run_for(milliseconds(cluster.random() % 3 == 0 ? 500 : 1));
    }
    cluster.end_trouble();
    ASSERT_TRUE(cluster.start());
    cluster.run_for(seconds{6});
    std::string last = "ok";
    for (int i = 0; last == "ok" && i < 100; ++i)
      last = outcome_of(cluster.put(2, "q/after" + std::to_string(i), "v"));
    EXPECT_EQ(last, "quota_exceeded");
    EXPECT_EQ(cluster.node(3).usage({.prefix = "q/"}).value().total.keys, kKeys);
    for (const std::string& key : refused) EXPECT_FALSE(cluster.get(1, key).value().item) << key;
    EXPECT_EQ(cluster.failures(), std::vector<std::string>());
  }
}

TEST(Quota, NearlyFull_TransactionsOverManyPartitionsFareAsInOne) {
  for (const std::uint64_t seed : seeds(1)) {
    std::map<std::uint32_t, std::vector<std::string>> outcomes;
    for (const std::uint32_t partitions : {1u, 5u}) {
      QuotaStory story(seed, 1, partitions);
      ASSERT_TRUE(story.begin() && story.set("q/", 6, 100) && story.set("q/in/", 2) &&
                  story.set("q/{tag}", 1));
      raft::Random random(seed);
      for (int i = 0; i < 150; ++i) {
        Txn txn{.conditions = {Compare::absent("q/0")}, .idempotency_key = std::to_string(i)};
        WriteBatch batch;
        for (const char* key : {"q/0", "q/1", "q/2", "q/3", "q/4", "q/in/0", "q/in/1", "q/in/2",
                                "q/{tag}0", "q/{tag}1"}) {
          const std::string value(random.between(0, 20), 'v');
          const bool puts = random.between(0, 9) < 6;
          (random.between(0, 1) == 0 ? txn.then : txn.otherwise)
              .push_back(puts ? TxnOp::put(key, value) : TxnOp::remove(key));
          puts ? batch.put(key, value) : batch.remove(key);
        }
        outcomes[partitions].push_back(i % 3 == 0
                                           ? outcome_of(story.finish(story.world.write(1, batch)))
                                           : outcome_of(story.ask(1, txn)));
      }
    }
    EXPECT_EQ(outcomes[5], outcomes[1]);
    EXPECT_GT(std::ranges::count(outcomes[1], "quota_exceeded"), 10);
  }
}

TEST(Quota, Full_RenamesAcrossPartitionsPass_AndLeaveNoRoomToRacingPuts) {
  for (const std::uint64_t seed : seeds(2)) {
    QuotaStory story(seed, 3, 5);
    ASSERT_TRUE(story.begin() && story.set("q/", 8));
    ASSERT_EQ(story.put_many("q/0-", 8).at("ok"), 8);
    story.world.slow_down(2, World::Part::kAll, 5);
    const auto key = [](int age, int i) {
      return "q/" + std::to_string(age) + "-" + std::to_string(i);
    };
    for (int age = 0; age < 4; ++age) {
      std::vector<CallPtr<TxnResult>> renames;
      for (int i = 0; i < 8; ++i) {
        const Txn rename{.then = {TxnOp::remove(key(age, i)), TxnOp::put(key(age + 1, i), "v")}};
        renames.push_back(story.world.request(i % 3 + 1, rename));
        story.world.request(1, QuotaRequest{QuotaAction::kSet, "q/", 8});  // begins a round
        EXPECT_EQ(story.put_many("q/extra", 5)["ok"], 0);
      }
      for (const auto& call : renames) EXPECT_EQ(outcome_of(story.finish(call)), "ok");
    }
    story.world.run_for(seconds{1});
    EXPECT_EQ(story.quota("q/").keys, 8u);
  }
}

}  // namespace
}  // namespace cairn::kv::sim
