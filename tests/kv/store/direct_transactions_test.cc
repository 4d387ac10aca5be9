// The reads of transactions and of get_many() that run on their caller's thread.
#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "cairn/kv/test_cluster.h"
#include "tests/kv/store/threads.h"

namespace cairn::kv {
namespace {

class DirectTransactionsTest : public StoreFixture {
 protected:
  Store& open_partitions(std::uint32_t partitions) {
    Options settings = options();
    settings.partitions = partitions;
    settings.storage = Storage::kBackgroundSync;
    Store& opened = open(settings);
    const auto is_ready = [&] {
      const auto adds = opened.txn({.then = {TxnOp::add("ready", 1)}});
      return adds && opened.scan({.limit = 1});
    };
    EXPECT_TRUE(eventually(opened, is_ready));
    return opened;
  }
  double direct_reads() { return metric_of(store(), "cairn_direct_reads_total"); }
  std::vector<std::string> fill(const std::string& prefix, int count) {
    std::vector<std::string> keys;
    for (int i = 0; i < count; ++i) put(keys.emplace_back(prefix + std::to_string(1000 + i)), "1");
    return keys;
  }
  static std::int64_t sum_of(Transaction& t, const std::vector<std::string>& keys) {
    std::int64_t sum = 0;
    for (const std::string& key : keys) sum += t.number(key);
    return sum;
  }
};

TEST_F(DirectTransactionsTest, Reads_NeedNoTaskOfTheLoop) {
  for (const std::uint32_t partitions : {1U, 4U}) {
    Options settings = options(std::to_string(partitions));
    settings.partitions = partitions;
    ASSERT_TRUE(open(settings).wait_ready(seconds{60}));
    const auto keys = fill("k/", 100);
    ASSERT_TRUE(eventually(store(), [&] {
      const double before = direct_reads();
      const auto lists = [](Transaction& t) { (void)t.list("k/"); };
      return store().transact(lists).has_value() && direct_reads() > before;
    }));
    const BlockedCallback held(store());
    const auto items = store().get_many({keys[7], "absent", keys[7]}).value();
    EXPECT_EQ(value(items[0]) + value(items[1]) + value(items[2]), "1-1");
    const auto sum = store().try_transact([&](Transaction& t) -> Result<std::int64_t> {
      EXPECT_EQ(t.list("k/").size(), 100U);
      EXPECT_EQ(t.list("k/", 2, {.start = keys[50]}).back().key, keys[51]);
      return t.number("absent");
    });
    EXPECT_EQ(sum.value(), 0);
    const auto add_up = [&](Transaction& t) -> Result<std::int64_t> { return sum_of(t, keys); };
    EXPECT_EQ(store().try_transact(add_up).value(), 100);
  }
}

TEST_F(DirectTransactionsTest, Member_NeedsTheLoopOnlyForItsFirstRead_AndSeesEveryAnsweredWrite) {
  auto cluster = TestCluster::start(3, [](Options& o) { o.timeout = seconds{60}; }).value();
  cluster.node(1).wait_for_replicas(3).value();
  const std::vector<std::string> keys{"k/a", "k/b", "k/c"};
  for (std::int64_t round = 1; round <= 60; ++round) {
    WriteBatch all;
    for (const std::string& key : keys) all.put(key, std::to_string(round));
    cluster.node(1 + round % 3).write(all).value();
    Store& member = cluster.node(1 + round / 3 % 3);
    if (round % 2 == 0) {
      ASSERT_EQ(value(member.get_many(keys).value().back()), std::to_string(round));
    }
    const double before = metric_of(member, "cairn_direct_reads_total");
    const auto add_up = [&](Transaction& t) -> Result<std::int64_t> {
      return sum_of(t, keys) + std::ssize(t.list("k/"));
    };
    ASSERT_EQ(member.try_transact(add_up).value(), 3 * round + 3);
    EXPECT_EQ(metric_of(member, "cairn_direct_reads_total") - before, 4);
  }
}

TEST_F(DirectTransactionsTest, Member_WithoutAMajority_ReadsNothing) {
  auto cluster = TestCluster::start(3).value();
  cluster.node(1).wait_for_replicas(3).value();
  cluster.node(1).put("k", "v").value();
  cluster.stop(2);
  cluster.stop(3);
  const auto read = [](Transaction& t) {
    (void)t.get("k");
    ADD_FAILURE() << "the read has returned";
  };
  EXPECT_TRUE(cluster.node(1).transact(read, {.timeout = milliseconds{600}}).has_error());
  EXPECT_TRUE(cluster.node(1).get_many({"k"}, {.timeout = milliseconds{600}}).has_error());
}

TEST_F(DirectTransactionsTest, Reader_KeepsItsSnapshot_AndNamesItsRevision) {
  open_partitions(1);
  const Revision written =
      store().write(WriteBatch().put("a", "1").put("b", "1").put("gone", "1")).value().revision;
  Revision changed = 0;
  const auto look = [&](Transaction& t) {
    EXPECT_EQ(t.number("a"), 1);
    WriteBatch all;
    all.put("a", "2").put("b", "2").put("new", "2").remove("gone");
    changed = store().write(all).value().revision;
    EXPECT_EQ(t.number("b") + t.number("gone") + t.number("new"), 2);
    EXPECT_EQ(t.list("g").size() + t.list("n").size(), 1U);
  };
  const TransactResult result = store().transact(look).value();
  EXPECT_EQ(result.attempts, 1U);
  EXPECT_GE(result.revision, written);
  EXPECT_LT(result.revision, changed);
}

TEST_F(DirectTransactionsTest, Reader_OfSeveralPartitions_NamesARevisionThatAllHaveReached) {
  open_partitions(4);
  const auto keys = fill("k/", 20);
  const Revision written = store().put(keys.back(), "5").value().revision;
  const auto add_up = [&](Transaction& t) { EXPECT_EQ(sum_of(t, keys), 24); };
  const Revision read = store().transact(add_up).value().revision;
  EXPECT_GE(read, written);
  for (const std::string& key : keys) EXPECT_GT(store().put(key, "0").value().revision, read);
}

TEST_F(DirectTransactionsTest, Commit_ChecksAllThatWasRead) {
  open_partitions(1);
  put("p/1", "x");
  const std::vector<WriteBatch> intruders = {
      WriteBatch().put("read", "1"), WriteBatch().put("absent", "1"), WriteBatch().put("p/2", "y"),
      WriteBatch().remove("p/1"), WriteBatch().put("other", "1")};
  std::size_t runs = 0;
  const auto copy = [&](Transaction& t) {
    const std::int64_t sum = t.number("read") + t.number("absent");
    t.put("seen", std::to_string(sum) + t.list("p/").back().value);
    store().write(intruders.at(runs++)).value();
  };
  EXPECT_EQ(store().transact(copy).value().attempts, 5U);
  EXPECT_EQ(get("seen"), "2y");
}

TEST_F(DirectTransactionsTest, Writer_ThatReadsABusyKeyLast_Commits) {
  open_partitions(1);
  for (const auto& [count, attempts] : {std::pair(10, 1U), std::pair(100, 2U)}) {
    const auto keys = fill("k/", count);
    put("busy", "0");
    const auto invoice = [&](Transaction& t) {
      const std::int64_t sum = sum_of(t, keys);
      store().txn({.then = {TxnOp::add("busy", 1)}}).value();
      t.put("busy", t.number("busy") + sum);
    };
    EXPECT_EQ(store().transact(invoice).value().attempts, attempts);
    EXPECT_EQ(get("busy"), std::to_string(count + attempts));
  }
}

TEST_F(DirectTransactionsTest, Transfers_AcrossPartitions_AreNeverSeenInPart) {
  open_partitions(4);
  const auto keys = fill("account/", 8);
  std::atomic<int> moved{0};
  const std::jthread mover([&] {
    for (std::size_t i = 0; i < 200; ++i, ++moved) {
      const auto move = [&](Transaction& t) {
        const std::string &from = keys[i % 8], &to = keys[(i + 3) % 8];
        t.put(from, t.number(from) - 1).put(to, t.number(to) + 1);
      };
      EXPECT_TRUE(store().transact(move, {.timeout = seconds{60}}));
    }
  });
  const auto audit = [&](Transaction& t) {
    EXPECT_EQ(sum_of(t, keys), 8);
    std::int64_t listed = 0;
    for (const Item& item : t.list("account/")) listed += std::stoll(item.value);
    EXPECT_EQ(listed, 8);
  };
  while (moved < 200 && !HasFailure()) {
    EXPECT_TRUE(store().transact(audit, {.timeout = seconds{60}}));
    std::int64_t sum = 0;
    const auto items = store().get_many(keys, {.timeout = seconds{60}}).value();
    for (const auto& item : items) sum += std::stoll(item.value().value);
    EXPECT_EQ(sum, 8);
  }
}

TEST_F(DirectTransactionsTest, Workers_ClaimEachJobOnce) {
  open_partitions(1);
  fill("job/", 400);
  const auto claim = [](Transaction& t) {
    const std::vector<Item> head = t.list("job/", 1);
    if (head.empty()) return t.abort();
    t.remove(head.front().key).add("claimed", 1);
  };
  const auto work = [&] {
    while (store().transact(claim, {.timeout = seconds{60}}).value().committed) {
    }
  };
  {
    std::vector<std::jthread> workers;
    workers.reserve(16);
    for (int i = 0; i < 16; ++i) workers.emplace_back(work);
  }
  EXPECT_EQ(get("claimed"), "400");
}

TEST_F(DirectTransactionsTest, Limits_HoldAsOnTheLoop) {
  Options settings = options();
  settings.batch_operations_max = 6000;
  open(settings);
  WriteBatch batch;
  for (int i = 0; i < 6000; ++i) batch.put((i < 4000 ? "a/" : "b/") + std::to_string(i), "");
  store().write(batch).value();
  put("large", std::string(500'000, 'x'));
  const auto refusal = [&](const std::vector<std::string>& keys) {
    return store().get_many(keys).error().code;
  };
  EXPECT_EQ(refusal({""}), Errc::kKeyEmpty);
  EXPECT_EQ(refusal({std::string(5000, 'k')}), Errc::kKeyTooLarge);
  EXPECT_EQ(refusal(std::vector<std::string>(6001, "k")), Errc::kTooLarge);
  EXPECT_EQ(refusal(std::vector<std::string>(20, "large")), Errc::kTooLarge);
  EXPECT_EQ(store().get_many({"k"}, {.timeout = milliseconds{0}}).error().code, Errc::kTimeout);
  const auto lists = [](Transaction& t) {
    for (const char* prefix : {"a/", "b/", "c/"}) (void)t.list(prefix);
  };
  EXPECT_EQ(store().transact(lists).error().code, Errc::kTooLarge);
}

TEST_F(DirectTransactionsTest, Guest_ReadsOnlyWhatItMay_AndLosesItsRightsAtOnce) {
  using Action = AuthRequest::Action;
  open_partitions(1);
  put("open/a", "1");
  ASSERT_TRUE(store().auth({.action = Action::kInit}));
  ASSERT_TRUE(store().auth(
      {.action = Action::kPutRole, .name = "r", .grants = {{.prefix = "open/", .read = true}}}));
  ASSERT_TRUE(store().auth({.action = Action::kPutUser, .name = "ann", .roles = {"r"}}));
  const AuthState made = store().auth({.action = Action::kCreateToken, .name = "ann"}).value();
  Store ann = store().as({.token = made.secret});
  ASSERT_TRUE(eventually(store(), [&] {
    const double before = direct_reads();
    return ann.get_many({"open/a"}) && direct_reads() > before;
  }));
  EXPECT_EQ(ann.get_many({"open/a", "secret"}).error().code, Errc::kForbidden);
  EXPECT_EQ(ann.transact([](Transaction& t) { (void)t.list(""); }).error().code, Errc::kForbidden);
  const auto revoked = ann.transact([&](Transaction& t) {
    EXPECT_TRUE(t.get("open/a"));
    EXPECT_TRUE(store().auth({.action = Action::kRevokeToken, .token_id = made.tokens.at(0).id}));
    (void)t.get("open/b");
  });
  EXPECT_EQ(revoked.error().code, Errc::kUnauthenticated);
}

TEST_F(DirectTransactionsTest, Stop_EndsARunThatHoldsASnapshot) {
  KeyValue handle = open_partitions(1);
  const auto stops = [this](Transaction& t) {
    (void)t.get("a");
    close();
    (void)t.get("b");
  };
  EXPECT_EQ(handle.transact(stops).error().code, Errc::kShuttingDown);
}

}  // namespace
}  // namespace cairn::kv
