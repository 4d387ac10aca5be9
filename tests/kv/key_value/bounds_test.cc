// A `start` and an `end` narrow a prefix delete and a transaction's list.
#include "cairn/kv/ordered_key.h"
#include "tests/kv/key_value/contract.h"

namespace cairn::kv {
namespace {

void put_letters(KeyValue& kv, const std::string& prefix) {
  for (const std::string letter : {"a", "b", "c", "d", "e", "f"})
    kv.put(prefix + letter, letter).value();
}

std::string letters_at(KeyValue& kv, const std::string& prefix) {
  std::string letters;
  for (const Item& item : kv.scan({.prefix = prefix}).value().items) letters += item.value;
  return letters;
}

std::uint64_t remove_in_steps(KeyValue& kv, const std::string& prefix,
                              RemovePrefixOptions options) {
  for (std::uint64_t deleted = 0;;) {
    const RemovePrefixResult step = kv.remove_prefix(prefix, options).value();
    deleted += step.deleted;
    if (!step.next) return deleted;
    options.cursor = *step.next;
  }
}

TEST_P(Contract, RemovePrefix_WithBounds_DeletesOnlyBetweenThem) {
  // The first prefix is in one partition, and the second in all.
  for (const std::string& p : {key("p/"), "removed by " + GetParam() + "/"}) {
    put_letters(kv(), p);
    EXPECT_EQ(outcome_of(kv().remove_prefix(p, {.start = p + "d", .end = p + "b"})), "bad_request");
    EXPECT_EQ(remove_in_steps(kv(), p, {.start = p + "b", .end = p + "b"}), 0u);
    EXPECT_EQ(remove_in_steps(kv(), p, {.limit = 1, .start = p + "b", .end = p + "e"}), 3u);
    EXPECT_EQ(letters_at(kv(), p), "aef");
    EXPECT_EQ(remove_in_steps(kv(), p, {.end = p}), 0u);
    EXPECT_EQ(remove_in_steps(kv(), p, {.start = p + "f"}), 1u);
    EXPECT_EQ(remove_in_steps(kv(), p, {.end = p + "e"}), 1u);
    EXPECT_EQ(letters_at(kv(), p), "e");
  }
}

TEST_P(Contract, Scan_TakesAPrefixWithBounds) {
  for (const std::string& p : {key("p/"), "scanned by " + GetParam() + "/"}) {
    put_letters(kv(), p);
    kv().put(p.substr(0, p.size() - 1) + "0", "beyond").value();
    const KeyValue& reader = kv();
    EXPECT_EQ(values_of(reader.scan({.prefix = p, .start = p + "d"}).value().items), "def");
    std::string walked;
    const auto note = [&](const Item& item) { return !(walked += item.value).empty(); };
    reader
        .for_each({.prefix = p, .start = p + "b", .end = p + "f", .limit = 3, .reverse = true},
                  note)
        .value();
    EXPECT_EQ(walked, "edcb");
    EXPECT_EQ(reader.scan({.prefix = p, .end = p + "c", .count_only = true}).value().count, 2u);
    EXPECT_EQ(outcome_of(reader.scan({.prefix = p, .start = "d"})), "bad_request");
  }
}

TEST_P(Contract, RemovePrefix_OfOrderedKeys_DeletesTheOlderOnes) {
  const auto entry = [](std::int64_t time) { return OrderedKey(key("log/")).add(time); };
  for (const std::int64_t time : {-5, 9, 10, 300})
    kv().put(entry(time), std::to_string(time)).value();
  EXPECT_EQ(kv().remove_prefix(key("log/"), {.end = entry(10)}).value().deleted, 2u);
  EXPECT_EQ(letters_at(kv(), key("log/")), "10300");
}

TEST_P(Contract, Bounds_OutsideOfThePrefix_OrChangedInARepeat_AreRefused) {
  const std::string p = key("p/");
  put_letters(kv(), p);
  EXPECT_EQ(outcome_of(kv().remove_prefix(p, {.start = "c"})), "bad_request");
  EXPECT_EQ(outcome_of(kv().remove_prefix(p, {.end = p + std::string(5000, 'c')})),
            "key_too_large");
  EXPECT_EQ(outcome_of(kv().txn({.then = {TxnOp::list(p, 9, {.end = "~"})}})), "bad_request");
  EXPECT_EQ(outcome_of(kv().transact([&](Transaction& t) { (void)t.list(p, 9, {.end = "~"}); })),
            "bad_request");
  TxnOp removal = TxnOp::remove_prefix(p);
  removal.end = p + "b";
  EXPECT_EQ(outcome_of(kv().txn({.then = {removal}})), "bad_request");

  EXPECT_EQ(kv().remove_prefix(p, {.idempotency_key = p, .end = p + "b"}).value().deleted, 1u);
  EXPECT_EQ(kv().remove_prefix(p, {.idempotency_key = p, .end = p + "b"}).value().deleted, 1u);
  EXPECT_EQ(outcome_of(kv().remove_prefix(p, {.idempotency_key = p, .end = p + "c"})),
            "idempotency_mismatch");
  EXPECT_EQ(letters_at(kv(), p), "bcdef");
}

TEST_P(Contract, List_Backward_SeesOwnWrites_AndConflictsOnlyWithWhatItHasListed) {
  for (const std::string& p : {key("p/"), "listed backward by " + GetParam() + "/"}) {
    put_letters(kv(), p);
    const TxnOp last_three = TxnOp::list(p, 3, {.end = p + "f", .reverse = true});
    const auto listed_by = [&](const Txn& txn) { return kv().txn(txn).value().results.back(); };
    EXPECT_EQ(values_of(listed_by({.then = {last_three}}).items), "edc");
    const TxnOpResult own =
        listed_by({.then = {TxnOp::remove(p + "e"), TxnOp::put(p + "cc", "X"), last_three}});
    EXPECT_EQ(values_of(own.items), "dXc");
    EXPECT_TRUE(own.more);
    const auto attempts_beside = [&](const std::string& rival) {
      bool first = true;
      const auto function = [&](Transaction& t) {
        t.put(p + "z", "Z").put(p + "a", "A");
        t.result(values_of(t.list(p, 3, {.reverse = true})));
        if (std::exchange(first, false)) kv().put(p + rival, rival).value();
      };
      const TransactResult done = kv().transact(function).value();
      return done.result + std::to_string(done.attempts);
    };
    EXPECT_EQ(attempts_beside("b"), "Zfd1");
    EXPECT_EQ(attempts_beside("g"), "Zgf2");
  }
}

TEST_P(Contract, Claim_TakesTheFirstFreeJobs_AndALongTtlStays) {
  using namespace std::chrono_literals;
  const std::string jobs = key("jobs/"), claims = key("claims/");
  put_letters(kv(), jobs);
  const Txn take{.then = {TxnOp::claim(jobs, claims, {.limit = 4, .ttl = 90 * 24h})}};
  const TxnResult first = kv().txn(take).value();
  EXPECT_EQ(values_of(first.results[0].items), "abcd");
  EXPECT_EQ(values_of(kv().txn(take).value().results[0].items), "ef");
  const Item claim = kv().get(claims + "d").value().value();
  EXPECT_EQ(claim.create_revision, first.revision);
  EXPECT_GT(claim.ttl, 90 * 24h - 10min);
  EXPECT_LE(claim.ttl, 90 * 24h);
  kv().put(key("archive"), "v", {.ttl = kLeaseTtlMax}).value();
  EXPECT_GT(kv().get(key("archive")).value().value().ttl, kLeaseTtlMax - 10min);
  EXPECT_EQ(outcome_of(kv().put(key("archive"), "v", {.ttl = kLeaseTtlMax + 1ms})), "bad_request");
}

TEST_P(Contract, List_WithBounds_SeesOwnWrites_AndConflictsOnlyBetweenThem) {
  for (const std::string& p : {key("p/"), "listed by " + GetParam() + "/"}) {
    put_letters(kv(), p);
    const KeyBounds middle{p + "b", p + "e"};
    EXPECT_EQ(values_of(kv().txn({.then = {TxnOp::list(p, 9, middle)}}).value().results[0].items),
              "bcd");
    const auto attempts_beside = [&](const std::string& rival) {
      bool first = true;
      const auto function = [&](Transaction& t) {
        t.put(p + "a", "A").remove(p + "b").put(p + "bb", "X").put(p + "e", "E");
        const std::string listed = values_of(t.list(p, {}, middle));
        t.result(listed + values_of(t.list(p, 1, {.start = p + "c"})));
        if (std::exchange(first, false)) kv().put(p + rival, rival).value();
      };
      const TransactResult done = kv().transact(function).value();
      return done.result + std::to_string(done.attempts);
    };
    EXPECT_EQ(attempts_beside("aa"), "Xcdc1");
    EXPECT_EQ(attempts_beside("ee"), "Xcdc1");
    EXPECT_EQ(attempts_beside("dd"), "Xcdddc2");
  }
}

}  // namespace
}  // namespace cairn::kv
