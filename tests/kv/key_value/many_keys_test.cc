// remove_all() and get_many(), and bytes as keys and values.
#include <array>
#include <cstddef>
#include <span>
#include <stop_token>

#include "tests/kv/key_value/contract.h"
#include "tests/kv/key_value/forwarding_driver.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

/// Puts 2,500 keys from PREFIX1000 on. Without a tag in the prefix, they lie in all partitions.
void fill(KeyValue& kv, const std::string& prefix) {
  for (int first = 1000; first < 3500; first += 500) {
    WriteBatch batch;
    for (int i = first; i < first + 500; ++i) batch.put(prefix + std::to_string(i), "v");
    ASSERT_TRUE(eventually(kv, [&] { return kv.write(batch).has_value(); }));
  }
}

std::uint64_t count_of(const KeyValue& kv, const std::string& prefix) {
  return kv.scan({.prefix = prefix, .count_only = true}).value().count;
}

std::string text_of(const std::vector<std::optional<Item>>& items) {
  std::string text;
  for (const auto& item : items) text += item ? item->value : "-";
  return text;
}

/// Calls `interrupt` before the second step of a prefix delete, which fails if that returns true.
class InterruptsRemoval final : public ForwardingDriver {
 public:
  InterruptsRemoval(const KeyValue& real, std::function<bool()> interrupt)
      : ForwardingDriver(real), interrupt_(std::move(interrupt)) {}

  void remove_prefix(std::string&& prefix, RemovePrefixOptions&& options,
                     Callback<RemovePrefixResult>&& done) override {
    if (++steps_ == 2 && interrupt_()) return done(Error(Errc::kNoLeader));
    ForwardingDriver::remove_prefix(std::move(prefix), std::move(options), std::move(done));
  }

 private:
  const std::function<bool()> interrupt_;
  int steps_ = 0;
};

TEST_P(Contract, RemoveAll_LeavesNoKeyOfItsRange) {
  const std::string prefix = "remove-all/" + GetParam() + "/";
  fill(kv(), prefix);
  EXPECT_EQ(
      kv().remove_all(prefix, {.start = prefix + "1100", .end = prefix + "2300"}).value().deleted,
      1200u);
  const RemoveAllResult rest = kv().remove_all(prefix).value();
  EXPECT_EQ(rest.deleted, 1300u);
  EXPECT_GT(rest.revision, 0u);
  EXPECT_EQ(count_of(kv(), prefix), 0u);
}

TEST_P(Contract, RemoveAll_ThatIsCutOff_SaysThatItHasDeletedKeys) {
  fill(kv(), key(""));
  KeyValue failing(std::make_shared<InterruptsRemoval>(kv(), [] { return true; }));
  const auto failed = failing.remove_all(key(""));
  ASSERT_EQ(outcome_of(failed), "no_leader");
  EXPECT_EQ(failed.error().committed, Committed::kPartial);
  EXPECT_EQ(count_of(kv(), key("")), 1500u);

  fill(kv(), key(""));
  std::stop_source stop;
  KeyValue stopping(
      std::make_shared<InterruptsRemoval>(kv(), [&] { return !stop.request_stop(); }));
  const auto stopped = stopping.remove_all(key(""), {.stop = stop.get_token()});
  ASSERT_EQ(outcome_of(stopped), "cancelled");
  EXPECT_EQ(stopped.error().committed, Committed::kPartial);
  EXPECT_GE(count_of(kv(), key("")), 500u);
}

/// Answers a prefix delete in two steps, and notes their idempotency keys.
class RemovesInTwoSteps final : public ForwardingDriver {
 public:
  using ForwardingDriver::ForwardingDriver;

  void remove_prefix(std::string&& /*prefix*/, RemovePrefixOptions&& options,
                     Callback<RemovePrefixResult>&& done) override {
    keys.push_back(options.idempotency_key);
    RemovePrefixResult result;
    if (keys.size() == 1) result.next = "cursor";
    done(std::move(result));
  }

  std::vector<std::string> keys;
};

TEST(RemovePrefix, ALaterStep_HasTheSameIdempotencyKeyInAnyBuild) {
  const Store store = Store::open({.storage = Storage::kMemory}).value();
  const auto driver = std::make_shared<RemovesInTwoSteps>(store);
  ASSERT_TRUE(KeyValue(driver).remove_prefix("k/", {.idempotency_key = "once"}));
  EXPECT_EQ(driver->keys, (std::vector<std::string>{"once", "once#1#6270919877440861465"}));
}

TEST(RemoveAll, DeletesEveryKey_OnlyIfAskedByName) {
  Store store = Store::open({.storage = Storage::kMemory}).value();
  ASSERT_TRUE(store.write(WriteBatch().put("a", "1").put("b", "2").put("c", "3")));
  const auto refused = store.remove_all("");
  ASSERT_EQ(outcome_of(refused), "bad_request");
  EXPECT_EQ(refused.error().committed, Committed::kNo);
  EXPECT_EQ(store.remove_all("", {.end = "b"}).value().deleted, 1u);
  EXPECT_EQ(store.remove_all("", {.all_keys = true}).value().deleted, 2u);
}

TEST_P(Contract, GetMany_AnswersInTheOrderOfItsKeys_NowAndInThePast) {
  ASSERT_TRUE(kv().history({.change = HistorySettings{.window = 10min}}));
  set("a", "1");
  const Revision past = set("b", "2");
  set("a", "3");
  const KeyValue& reader = kv();
  const std::vector<std::string> keys{key("b"), key("none"), key("a"), key("b")};
  EXPECT_EQ(text_of(reader.get_many(keys).value()), "2-32");
  EXPECT_EQ(text_of(reader.get_many(keys, {.revision = past}).value()), "2-12");
  EXPECT_EQ(text_of(reader.get_many({}).value()), "");
  EXPECT_EQ(outcome_of(reader.get_many({key("a"), ""})), "key_empty");
  const std::vector<std::string> too_many(65'537, "k");
  EXPECT_EQ(outcome_of(reader.get_many(too_many)), "too_large");
  EXPECT_EQ(outcome_of(reader.get_many(too_many, {.revision = past})), "too_large");
}

TEST_P(Contract, GetMany_SeesABatchWholeOrNotAtAll) {
  std::vector<std::string> keys;
  for (const char name : std::string("abcdef")) keys.push_back("get-many/" + GetParam() + name);
  Answers<BatchResult> written;
  for (char value = '0'; value <= '9'; ++value) {
    WriteBatch batch;
    for (const std::string& one : keys) batch.put(one, std::string{value});
    kv().async_write(batch, {}, written.callback());
    do {
      const std::string seen = text_of(kv().get_many(keys).value());
      ASSERT_EQ(seen, std::string(keys.size(), seen.at(0)));
    } while (written.size() == 0);
    ASSERT_TRUE(written.take(kv()));
  }
}

TEST_P(Contract, Bytes_ServeAsKeysAndValues) {
  const std::string name = key(std::string("\0\xff", 2));
  const std::vector<unsigned char> bytes(name.begin(), name.end());
  const std::array zeros{std::byte{0}, std::byte{0}};
  ASSERT_TRUE(kv().put(bytes, zeros));
  EXPECT_EQ(kv().get(std::as_bytes(std::span(name))).value().value().value, std::string(2, '\0'));
  ASSERT_TRUE(kv().write(WriteBatch().put(std::span(bytes), std::vector<std::byte>())));
  EXPECT_EQ(value_at(kv(), name), "");
  ASSERT_TRUE(kv().txn({.then = {TxnOp::put(bytes, std::vector{'a'})}}));
  ASSERT_TRUE(
      kv().transact([&](Transaction& t) { t.put(bytes, std::vector(2, t.get(bytes)->value[0])); }));
  EXPECT_EQ(value_at(kv(), name), "aa");
  static_assert(!std::convertible_to<std::vector<int>, StringViewArg>);
}

}  // namespace
}  // namespace cairn::kv
