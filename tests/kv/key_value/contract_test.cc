// The same logic on a member of a cluster, on a Client and on a simulated node.
#include <algorithm>
#include <atomic>
#include <limits>
#include <stdexcept>
#include <stop_token>

#include "tests/kv/key_value/contract.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

INSTANTIATE_TEST_SUITE_P(Doors, Contract, testing::Values("Store", "Client", "Simulated"),
                         [](const auto& door) { return door.param; });

TEST_P(Contract, ForEach_WalksThePages_UntilItIsToldToStop) {
  WriteBatch batch;
  for (char c = 'a'; c <= 'g'; ++c) batch.put(key({c}), std::string{c});
  ASSERT_TRUE(kv().write(batch));
  std::string seen;
  const auto until_e = [&](const Item& item) { return (seen += item.value).back() != 'e'; };
  EXPECT_EQ(kv().for_each({.prefix = key(""), .limit = 2}, until_e).value(), 5u);
  Answers<std::uint64_t> visited;
  kv().async_for_each({.prefix = key(""), .limit = 2, .reverse = true}, until_e,
                      visited.callback());
  EXPECT_EQ(visited.take(kv()).value(), 3u);
  EXPECT_EQ(seen, "abcdegfe");
  const auto whole = [](const ScanResult& page) { return !page.filtered; };
  EXPECT_EQ(kv().for_each_page({.prefix = key("none")}, whole).value(), 1u);
  kv().async_for_each_page({.prefix = key(""), .limit = 2}, whole, visited.callback());
  EXPECT_EQ(visited.take(kv()).value(), 4u);
  EXPECT_EQ(kv().usage({.prefix = key("")}).value().total.keys, 7u);
  EXPECT_EQ(kv().remove_prefix(key("")).value().deleted, 7u);
}

TEST_P(Contract, Conditions_OfWrites_AllArrive) {
  const Revision first = set("k", "1");
  const auto put_if = [](RevisionSet among) {
    return outcome_of(kv().put(key("k"), "2", {.require_revision_in = among}));
  };
  EXPECT_EQ(put_if({.revisions = {first}, .all_but = true}), "revision_mismatch");
  EXPECT_EQ(put_if({}), "revision_mismatch");
  EXPECT_EQ(put_if({.revisions = {7, first}}), "ok");
  EXPECT_EQ(outcome_of(kv().write(WriteBatch().put(key("b"), "1").require_absent(key("k")))),
            "revision_mismatch");
  EXPECT_EQ(outcome_of(kv().txn({.then = {TxnOp::put(key("b"), ""), TxnOp::remove(key("b"))}})),
            "duplicate_key");
  EXPECT_EQ(at("b"), "-");
}

TEST_P(Contract, Reads_SayHowTheyWereServed_AndWhereTheTimeWent) {
  ASSERT_TRUE(kv().history({.change = HistorySettings{.window = 10min}}));
  const PutResult first = kv().put(key("k"), "1", {.explain = true}).value();
  ASSERT_TRUE(first.timing);
  EXPECT_FALSE(first.timing->phases.empty());
  const TxnResult second = kv().txn({.then = {TxnOp::add(key("k"), 1)}, .explain = true}).value();
  EXPECT_TRUE(second.timing);

  const ReadResult past =
      kv().read(key("k"), {.revision = first.revision, .explain = true}).value();
  EXPECT_EQ(past.item.value().value, "1");
  EXPECT_EQ(past.served.path, ReadPath::kHistory);
  EXPECT_TRUE(past.timing);
  const ReadOptions causal{.consistency = Consistency::kCausal, .min_revision = second.revision};
  EXPECT_EQ(kv().get(key("k"), causal).value().value().value, "2");
  const ReadOptions bounded{.consistency = Consistency::kBounded, .max_age = 1min};
  EXPECT_LE(kv().read(key("k"), bounded).value().served.age.value(), 1min);
  EXPECT_EQ(outcome_of(kv().get(key("k"), {.revision = 1})), "compacted");
}

TEST_P(Contract, Watch_GivesBatchesOnDemand_AndGoesOnFromItsCursor) {
  set("before", "0");
  Watch watch = kv().watch({.prefix = key(""), .bytes_max = 1}).value();
  EXPECT_TRUE(watch.next({.wait = 0ms}).value().events.empty());
  ASSERT_TRUE(kv().write(WriteBatch().put(key("a"), "1").put(key("b"), "2")));
  set("c", "3");
  EXPECT_EQ(watch.next().value().events.size(), 2u);
  Watch resumed = kv().watch({.prefix = key(""), .cursor = watch.cursor()}).value();
  EXPECT_EQ(resumed.next().value().events.at(0).item.value, "3");

  std::stop_source stop;
  Answers<EventBatch> waiting;
  resumed.async_next({.stop = stop.get_token()}, waiting.callback());
  EXPECT_EQ(outcome_of(resumed.next()), "bad_request");
  stop.request_stop();
  EXPECT_EQ(outcome_of(waiting.take(kv())), "cancelled");
  set("d", "4");
  EXPECT_EQ(resumed.next().value().events.at(0).item.value, "4");
  EXPECT_EQ(outcome_of(kv().watch({.prefix = key(""), .cursor = "nonsense"})), "bad_request");
}

TEST_P(Contract, Watch_CallsBack_UntilItIsCancelled) {
  Answers<EventBatch> told;
  Watch watch = kv().watch({.key = key("k")}, told.callback()).value();
  Watch witness = kv().watch({.key = key("k"), .only = Event::Kind::kRemove}).value();
  set("k", "1");
  EXPECT_EQ(told.take(kv()).value().events.at(0).item.value, "1");
  watch.cancel();
  ASSERT_TRUE(kv().remove(key("k")));
  ASSERT_TRUE(witness.next());
  EXPECT_EQ(told.size(), 0u);
}

TEST_P(Contract, Watch_WhoseCallbackThrows_StaysBeforeThatBatch) {
  Answers<EventBatch> told;
  const auto choke_on_two = [tell = told.callback()](const Result<EventBatch>& batch) {
    if (batch && batch->events.at(0).item.value == "2") throw std::runtime_error("mine");
    tell(batch);
  };
  const Watch watch = kv().watch({.key = key("k")}, choke_on_two).value();
  set("k", "1");
  const std::string behind_one = told.take(kv()).value().cursor;
  set("k", "2");
  EXPECT_EQ(outcome_of(told.take(kv())), "bad_request");
  Watch resumed = kv().watch({.key = key("k"), .cursor = watch.cursor()}).value();
  EXPECT_EQ(watch.cursor(), behind_one);

  Answers<Watch::Offer> offers;
  resumed.async_offer({}, offers.callback());
  ASSERT_TRUE(offers.take(kv())) << "this offer is dropped";
  resumed.async_offer({}, offers.callback());
  EXPECT_THROW(offers.take(kv()).value()(choke_on_two), std::runtime_error);
  EXPECT_EQ(resumed.next({.wait = 0ms}).value().events.at(0).item.value, "2");
}

TEST_P(Contract, Lease_EndsItsKeys) {
  const LeaseId lease = kv().grant_lease(1min, key("")).value().id;
  ASSERT_TRUE(kv().put(key("a"), "1", {.lease = lease}));
  ASSERT_TRUE(kv().transact([&](Transaction& t) { t.put(key("b"), "2", {.lease = lease}); }));
  EXPECT_EQ(kv().get(key("a")).value().value().lease, lease);
  EXPECT_EQ(kv().keep_alive(lease).value().ttl, 1min);
  EXPECT_EQ(kv().inspect_lease(lease).value().keys.size(), 2u);
  ASSERT_TRUE(kv().revoke_lease(lease));
  EXPECT_TRUE(eventually(kv(), [] { return at("a") + at("b") == "--"; }));
  EXPECT_EQ(outcome_of(kv().keep_alive(lease)), "lease_not_found");
  EXPECT_EQ(outcome_of(kv().put(key("a"), "1", {.ttl = 1ms})), "bad_request");
}

TEST_P(Contract, Lock_IsHandedOn_AndFencesItsOldHolderOut) {
  Lock first = kv().lock(key("lock"), {.value = "first"}).value();
  const Fence old = first.fence();
  const Result<Lock> tried = kv().lock(key("lock"), {.wait = 0ms});
  ASSERT_EQ(outcome_of(tried), "lock_held");
  EXPECT_EQ(tried.error().revision, first.token());

  const auto waiting = [] { return kv().inspect_lock(key("lock")).value().waiting; };
  std::stop_source stop;
  Answers<Lock> impatient, patient;
  kv().async_lock(key("lock"), {.stop = stop.get_token()}, impatient.callback());
  ASSERT_TRUE(eventually(kv(), [&] { return waiting() == 1; }));
  kv().async_lock(key("lock"), {}, patient.callback());
  ASSERT_TRUE(eventually(kv(), [&] { return waiting() == 2; }));
  stop.request_stop();
  EXPECT_EQ(outcome_of(impatient.take(kv())), "cancelled");
  ASSERT_TRUE(eventually(kv(), [&] { return waiting() == 1; }));

  first = Lock();
  {
    const Lock second = patient.take(kv()).value();
    EXPECT_TRUE(second.held());
    EXPECT_GT(second.token(), old.token);
    EXPECT_TRUE(kv().put(key("k"), "new", {.fence = second.fence()}));
    EXPECT_EQ(outcome_of(kv().put(key("k"), "old", {.fence = old})), "stale_token");
    EXPECT_EQ(outcome_of(kv().get(key("k"), {.fence = old})), "stale_token");
    EXPECT_EQ(outcome_of(kv().transact(pay_ten, {.fence = old})), "stale_token");
  }
  EXPECT_FALSE(kv().inspect_lock(key("lock")).value().held);
}

TEST_P(Contract, ValueAsNumber_ComparesNumbers_AndValueComparesBytes) {
  const auto at_least = [](const char* name, std::int64_t least) {
    return kv().txn({.conditions = {Compare::value_as_number(
                         key(name), Compare::Relation::kGreaterOrEqual, least)}});
  };
  set("stock", "9");
  set("text", "nine");
  EXPECT_FALSE(at_least("stock", 10).value().succeeded);
  EXPECT_TRUE(at_least("stock", -10).value().succeeded);
  EXPECT_TRUE(at_least("absent", 0).value().succeeded);
  EXPECT_EQ(outcome_of(at_least("text", 0)), "not_a_number");
  Compare bytes{key("stock"), Compare::Field::kValue, Compare::Relation::kGreaterOrEqual, 0, "10"};
  EXPECT_TRUE(kv().txn({.conditions = {bytes}}).value().succeeded);
  bytes.number = 500;
  EXPECT_EQ(outcome_of(kv().txn({.conditions = {bytes}})), "bad_request");
}

TEST_P(Contract, PartsThatWouldBeIgnored_AreRefused) {
  set("k", "v");
  EXPECT_EQ(outcome_of(kv().remove(key("k"), {.ttl = 1h})), "bad_request");
  EXPECT_EQ(outcome_of(kv().write(WriteBatch().remove(key("k")), {.lease = 7})), "bad_request");
  EXPECT_EQ(outcome_of(kv().get(key("k"), {.consistency = Consistency::kEventual, .max_age = 1s})),
            "bad_request");
  const WriteBatch batch = WriteBatch().put(key("k"), "w");
  EXPECT_EQ(outcome_of(kv().write(batch, {.return_previous = true})), "bad_request");
  EXPECT_EQ(outcome_of(kv().write(WriteBatch(), {.ttl = 1h})), "bad_request");
  EXPECT_EQ(at("k"), "v");
  const AuthRequest guest{.action = AuthRequest::Action::kPutUser, .name = "guest", .ttl = 1h};
  EXPECT_EQ(outcome_of(kv().auth(guest)), "bad_request");
  EXPECT_EQ(outcome_of(kv().ask(LogLevelRequest{.timeout = -1ms})), "timeout");

  LeaseRequest lease{.action = LeaseRequest::Action::kGrant, .ttl = 1min};
  lease.id = kv().ask(lease).value().id;
  const bool may_choose_id = kv().ask(ClusterRequest()).value().partitions.size() == 1;
  EXPECT_EQ(outcome_of(kv().ask(lease)), may_choose_id ? "lease_exists" : "bad_request");
  lease.action = LeaseRequest::Action::kKeepAlive;
  EXPECT_EQ(outcome_of(kv().ask(lease)), "ok");
  lease.ttl = 1h;
  EXPECT_EQ(outcome_of(kv().ask(lease)), "bad_request");

  LockRequest lock{LockRequest::Action::kAcquire, key("lock"), "me", 1min};
  lock.token = kv().ask(lock).value().token;
  EXPECT_EQ(outcome_of(kv().ask(lock)), "bad_request");
  lock.action = LockRequest::Action::kRenew;
  EXPECT_EQ(outcome_of(kv().ask(lock)), "ok");
  lock.value = "another";
  EXPECT_EQ(outcome_of(kv().ask(lock)), "bad_request");
}

TEST_P(Contract, Item_ShowsWhatIsLeftOfItsTtl) {
  const TxnResult added =
      kv().txn({.then = {TxnOp::add(key("hits"), 1, 1h), TxnOp::get(key("hits"))}}).value();
  EXPECT_EQ(added.results.at(1).item.value().ttl, 1h);
  ASSERT_TRUE(eventually(kv(), [] { return kv().get(key("hits")).value().value().ttl < 1h; }));
  for (const Item& item :
       {kv().scan({.prefix = key("hits")}).value().items.at(0),
        kv().txn({.then = {TxnOp::get(key("hits"))}}).value().results.at(0).item.value(),
        kv().put(key("hits"), "0", {.return_previous = true}).value().previous.value()}) {
    EXPECT_TRUE(item.ttl > 59min && item.ttl < 1h) << item.ttl.count();
    EXPECT_EQ(item.lease, 0u);
  }
  EXPECT_EQ(kv().get(key("hits")).value().value().ttl, 0ms);
}

TEST_P(Contract, LeasesAndLocks_AreListedInPages_AcrossPartitions) {
  std::vector<LeaseId> granted, listed;
  std::vector<Lock> locks;
  for (int i = 0; i < 5; ++i) {
    granted.push_back(kv().grant_lease(7h).value().id);
    kv().put(key(std::to_string(i)), "", {.lease = granted.back()}).value();
    locks.push_back(kv().lock(GetParam() + "/" + std::to_string(i), {.value = "me"}).value());
  }
  locks.back().release().value();
  for (LeaseListRequest page{.limit = 2};;) {
    const LeaseList list = kv().list_leases(page).value();
    for (const ListedLease& lease : list.leases)
      if (lease.ttl == 7h) listed.push_back(lease.id);
    if (!list.next) break;
    page.cursor = *list.next;
  }
  std::ranges::sort(granted);
  EXPECT_EQ(listed, granted);
  for (const LeaseId id : granted) kv().revoke_lease(id).value();

  const LockList first = kv().list_locks({.prefix = GetParam() + "/", .limit = 3}).value();
  const LockList rest =
      kv().list_locks({.prefix = GetParam() + "/", .cursor = first.next.value()}).value();
  EXPECT_EQ(first.locks.size(), 3u);
  ASSERT_EQ(rest.locks.size(), 1u);
  EXPECT_EQ(rest.locks[0].token, locks[3].token());
  EXPECT_FALSE(rest.next);
}

TEST_P(Contract, InitialWatch_GivesTheItemsOfOneMoment_AndThenTheChanges) {
  for (const char* name : {"a", "b", "c"}) set(name, name);
  Watch watch = kv().watch({.prefix = key(""), .bytes_max = 1, .initial = true}).value();
  set("c", "C");
  std::string told;
  for (bool more = true; more;) {
    const EventBatch batch = watch.next().value();
    ASSERT_TRUE(batch.initial);
    for (const Event& event : batch.events) told += event.item.value;
    more = batch.more;
  }
  EXPECT_EQ(told, "abc");
  const EventBatch change = watch.next().value();
  EXPECT_FALSE(change.initial);
  EXPECT_EQ(change.events.at(0).item.value, "C");

  const EventBatch none = kv().watch({.key = key("none"), .initial = true}).value().next().value();
  EXPECT_TRUE(none.initial && !none.more && none.events.empty());
  EXPECT_EQ(outcome_of(kv().watch({.prefix = key(""), .after = 1, .initial = true})),
            "bad_request");
}

TEST_P(Contract, Watch_ResumesInsideABatch_BehindAnyEvent) {
  const Revision before = set("k", "0");
  kv().write(WriteBatch().put(key("k"), "1").put(key("j"), "2").put(key("k"), "3")).value();
  WatchOptions options{.prefix = key(""), .after = before, .cursor_per_event = true};
  for (const char* rest : {"123", "23", "3"}) {
    const EventBatch batch = kv().watch(options).value().next().value();
    std::string told;
    for (const Event& event : batch.events) told += event.item.value;
    ASSERT_EQ(told, rest);
    options.cursor = batch.events.front().cursor;
  }
}

TEST_P(Contract, InACallback_PlainCallsAreRefused_ButALockIsGivenBack) {
  Answers<TransactResult> inside;
  kv().async_lock(key("lock"), {.ttl = 1h}, [tell = inside.callback()](const Result<Lock>& lock) {
    EXPECT_TRUE(lock);
    tell(kv().transact(pay_ten));
  });
  EXPECT_EQ(outcome_of(inside.take(kv())), "bad_request");
  EXPECT_TRUE(kv().lock(key("lock"), {.wait = 20s}));
}

}  // namespace
}  // namespace cairn::kv
