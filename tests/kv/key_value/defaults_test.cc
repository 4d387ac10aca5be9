// What a call does with an option that was left out, or that an unset variable left 0 or empty.
#include <string>

#include "tests/kv/key_value/contract.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

Store store_with_keys(int keys, std::size_t value_bytes = 1) {
  Store store = Store::open({.partitions = 4, .timeout = 60s, .storage = Storage::kMemory}).value();
  for (int i = 0; i < keys;) {
    WriteBatch batch;
    for (int j = 0; j < 50 && i < keys; ++j)
      batch.put("k/" + std::to_string(i++), std::string(value_bytes, 'v'));
    store.write(batch).value();
  }
  return store;
}

std::uint64_t keys_in(const Store& store) {
  return store.scan({.count_only = true}).value().count;
}

TEST(Defaults, AnEmptyPrefixOrBound_DeletesNothing) {
  Store store = store_with_keys(3);
  const std::string unset;
  EXPECT_EQ(outcome_of(store.remove_prefix(unset)), "bad_request");
  EXPECT_EQ(outcome_of(store.remove_prefix(unset, {.limit = 5})), "bad_request");
  EXPECT_EQ(outcome_of(store.remove_prefix("k/", {.start = unset})), "bad_request");
  EXPECT_EQ(outcome_of(store.remove_all("k/", {.end = unset})), "bad_request");
  EXPECT_EQ(outcome_of(store.txn({.then = {TxnOp::remove_prefix(unset)}})), "bad_request");
  EXPECT_EQ(outcome_of(store.txn({.otherwise = {TxnOp::remove_prefix(unset)}})), "bad_request");
  EXPECT_EQ(keys_in(store), 3u);
}

TEST(Defaults, RemovePrefix_DeletesAll_AndItsRepeatNothingMore) {
  Store store = store_with_keys(3500);
  EXPECT_EQ(store.remove_prefix("k/", {.cursor = ""}).value().deleted, 1000u);
  EXPECT_EQ(store.remove_prefix("k/", {.idempotency_key = "once"}).value().deleted, 2500u);
  store.put("k/999", "later").value();
  const RemovePrefixResult again = store.remove_prefix("k/", {.idempotency_key = "once"}).value();
  EXPECT_TRUE(again.replayed && !again.next);
  EXPECT_EQ(keys_in(store), 1u);
}

TEST(Defaults, AListWithoutALimit_HasAllItems_OrFails) {
  Store store = store_with_keys(10'000);
  const Txn list{.then = {TxnOp::list("k/")}};
  EXPECT_EQ(store.scan({.prefix = "k/"}).value().items.size(), 10'000u);
  EXPECT_EQ(store.snapshot().value().scan({}).value().items.size(), 10'000u);
  EXPECT_EQ(store.txn(list).value().results.at(0).items.size(), 10'000u);
  EXPECT_EQ(store.scan({.cursor = ""}).value().items.size(), 100u);
  EXPECT_EQ(outcome_of(store.txn({.then = {TxnOp::list("j")}, .otherwise = {TxnOp::remove("a")}})),
            "bad_request");

  store.put("k/more", "v").value();
  EXPECT_EQ(outcome_of(store.scan({.prefix = "k/"})), "too_large");
  EXPECT_EQ(outcome_of(store.snapshot().value().scan({})), "too_large");
  EXPECT_EQ(outcome_of(store.txn(list)), "too_large");
  EXPECT_EQ(store.for_each_page({}, [](const ScanResult&) { return true; }).value(), 101u);
}

TEST(Defaults, AScanWithoutALimit_EndsAtEightMiB) {
  Store store = store_with_keys(80, 100'000);
  EXPECT_EQ(store.scan({}).value().items.size(), 80u);
  store.put("large", std::string(1u << 20, 'v')).value();
  EXPECT_EQ(outcome_of(store.scan({})), "too_large");
}

TEST(Defaults, LeasesAndLocks_AreAllListed) {
  Store store = store_with_keys(0);
  for (int i = 0; i < 150; ++i) {
    store.grant_lease(10min).value();
    store.ask(LockRequest{LockRequest::Action::kAcquire, std::to_string(i), "", 10min}).value();
  }
  EXPECT_EQ(store.list_leases().value().leases.size(), 150u);
  EXPECT_EQ(store.list_locks().value().locks.size(), 150u);
  EXPECT_EQ(store.list_locks({.cursor = ""}).value().locks.size(), 100u);
}

TEST_P(Contract, Conditions_HoldOrAreRefused) {
  EXPECT_TRUE(kv().put(key("a"), "theirs", {.if_revision = 0}));
  EXPECT_EQ(outcome_of(kv().put(key("a"), "mine", {.if_revision = 0})), "revision_mismatch");
  EXPECT_EQ(outcome_of(kv().remove(key("a"), {.if_revision = 0})), "revision_mismatch");
  const WriteBatch both = WriteBatch().put(key("b"), "mine").put(key("a"), "mine");
  EXPECT_EQ(outcome_of(kv().write(both, {.if_absent = true})), "bad_request");
  EXPECT_EQ(outcome_of(kv().put(key("a"), "mine", {.timeout = 0ms})), "timeout");
  EXPECT_EQ(kv().get(key("a")).value().value().value, "theirs");
}

TEST_P(Contract, APlainAdd_KeepsItsKeysLifetime) {
  const LeaseId lease = kv().grant_lease(std::chrono::hours{1}).value().id;
  kv().put(key("timed"), "1", {.ttl = std::chrono::hours{1}}).value();
  kv().put(key("leased"), "1", {.lease = lease}).value();
  kv().txn({.then = {TxnOp::add(key("timed"), 1)}}).value();
  kv().transact([&](Transaction& t) { t.add(key("leased"), 1); }).value();
  EXPECT_GT(kv().get(key("timed")).value().value().ttl, std::chrono::minutes{50});
  EXPECT_EQ(kv().get(key("leased")).value().value().lease, lease);
}

TEST_P(Contract, AComputedTtlOfZero_IsRefused_AndAnItemsTtlCanBePassedOn) {
  const std::string k = key("session");
  const auto left = std::chrono::floor<std::chrono::seconds>(900ms);
  WriteOptions counted_down{.ttl = 5s};
  counted_down.ttl -= 5s;
  const auto put = [&](Transaction& t) { t.put(k, "v", {.ttl = left}); };
  const auto add = [&](Transaction& t) { t.add(k, 1, {.ttl = left}); };
  for (const std::string& outcome :
       {outcome_of(kv().put(k, "v", {.ttl = left})), outcome_of(kv().put(k, "v", counted_down)),
        outcome_of(kv().write(WriteBatch().put(k, "v"), {.ttl = left})),
        outcome_of(kv().txn({.then = {TxnOp::add(k, 1, left)}})),
        outcome_of(kv().txn({.then = {TxnOp::add(k, 1U, left)}})), outcome_of(kv().transact(put)),
        outcome_of(kv().transact(add))})
    EXPECT_EQ(outcome, "bad_request");
  EXPECT_EQ(at("session"), "-");

  for (const Ttl ttl : {Ttl(), Ttl(1h)}) {
    kv().put(k, "v", {.ttl = ttl}).value();
    kv().put(key("copy"), "v", {.ttl = kv().get(k).value().value().ttl}).value();
    EXPECT_EQ(std::chrono::round<std::chrono::hours>(kv().get(key("copy")).value()->ttl), ttl);
  }
}

TEST_P(Contract, AScanOfAPrefixOrBoundThatNoKeyCanHave_IsRefused) {
  const std::string longest(4096, 'k'), longer = longest + "kk";
  for (const ScanOptions& range :
       {ScanOptions{.prefix = longer}, ScanOptions{.start = longer}, ScanOptions{.end = longer}}) {
    EXPECT_EQ(outcome_of(kv().scan(range)), "key_too_large");
    EXPECT_EQ(outcome_of(kv().for_each(range, [](const Item&) { return true; })), "key_too_large");
    Answers<ScanResult> answers;
    kv().async_scan(range, answers.callback());
    EXPECT_EQ(outcome_of(answers.take(kv())), "key_too_large");
  }
  EXPECT_EQ(outcome_of(kv().scan({.prefix = longest})), "ok");
  EXPECT_EQ(outcome_of(kv().list_locks({.cursor = longer})), "bad_request");
}

TEST(Defaults, AFunctionThatReadsOrWritesWithoutEnd_IsStoppedAtTheLimit) {
  Store store = store_with_keys(0);
  const auto steps_of = [&store](const std::function<void(Transaction&, std::string)>& step) {
    int steps = 0;
    const auto run = [&](Transaction& t) {
      for (steps = 0; steps < 70'000; ++steps) step(t, "{t}" + std::to_string(steps));
    };
    EXPECT_EQ(outcome_of(store.transact(run)), "too_large");
    return steps;
  };
  const std::string mebibyte(1 << 20, 'v');
  EXPECT_EQ(steps_of([](Transaction& t, const std::string& key) { (void)t.get(key); }), 65'536);
  EXPECT_EQ(steps_of([](Transaction& t, const std::string& key) { t.remove(key); }), 65'536);
  EXPECT_EQ(
      steps_of([&](Transaction& t, const std::string& key) { t.put(key.substr(0, 5), mebibyte); }),
      15);
}

TEST(Defaults, ASlowTransaction_IsToldOfItsFunction) {
  Store store = store_with_keys(0);
  const auto slow = [&store](Transaction& t) {
    store.sleep(30ms).value();
    t.put("k", "v");
  };
  const Error error = store.transact(slow, {.timeout = 20ms}).error();
  EXPECT_EQ(error.code, Errc::kTimeout);
  EXPECT_NE(error.detail.find("20 ms was used up; attempt 1 of its function"), std::string::npos)
      << error.detail;
}

}  // namespace
}  // namespace cairn::kv
